/* ask.h - one request to many nodes at the same time, so that those that are silent cost their deadline once. */
#pragma once
#include "node/cli/base/ctl.h"
#include "node/health/obstacle.h"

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
/* Did the node send an error before the request, for example in reply to AUTH? ask->why then holds the error. */
bool ask_got_error(const struct ask *ask);
/* What a node did that sent no reply to the request, such as "does not respond". */
const char *ask_failure(const struct ask *ask);
/* obstacle_from_cause(), with advice that fits the source of this client's login. */
const struct obstacle *ask_obstacle(const struct ctl *ctl, enum cause cause, bool tls_works);
#define ASK_PROFILE_NOTE_MAX 400
/* Says which client profile is in use, or was ignored. False: there is no profile. */
bool ask_profile_note(const struct ctl *ctl, char ret[ASK_PROFILE_NOTE_MAX]);
/* ask_all() for the nodes of the client's list; *ret_n is their number. If a failure may be on the client's side, this
 * prints a line with the cause and its fix to standard error. */
int ask_listed(const struct ctl *ctl, int argc, const char *const *argv, struct ask ret[CLIENT_NODES_MAX],
               size_t *ret_n);

/* For commands that query every node, one of which may not respond. */
#define QUICK_TIMEOUT_MS 2000
#define NODE_TIMEOUT_NOTE "Wait at most TIME for each node (default: 2 s)."
