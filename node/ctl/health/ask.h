/* ask.h - one request to many nodes at the same time, so that those that are silent cost their deadline once. */
#pragma once
#include "node/ctl/ctl.h"

struct ask {
    const char *address;      /* host:port, borrowed */
    bool is_signed;           /* operator_sign() */
    struct resp_value *reply; /* NULL: there was none, and why: */
    char why[200];
    enum cause cause;         /* Of the failure, or of an error reply. */
    int64_t sent_us, came_us; /* This machine's wall clock. */
};

/* Each has ctl->timeout_ms. Replies are freed by ask_release(). 0, or CLIENT_ENOMEM. */
int ask_all(const struct ctl *ctl, struct ask *asks, size_t n, int argc, const char *const *argv);
void ask_release(struct ask *asks, size_t n);
/* A client's message without the node's address in front, for output that already shows the address. */
const char *ask_without_address(const char *message, const char *address);
