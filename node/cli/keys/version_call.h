/* version_call.h - sends the VERSIONS requests of `holdfast versions`, `holdfast revert` and `holdfast get --at`. */
#pragma once
#include "node/cli/base/action.h"
#include "node/cli/base/moment.h"
#include "node/cli/base/namespace.h"

#define MOMENT_HELP "MOMENT is a revision from 'holdfast versions list', " MOMENT_TIME_FORMS "."

/* Adds the value of --`option` as a target of two words. Returns CTL_USAGE, with a message, if it is invalid. */
enum ctl_exit version_call_target(struct ctl_request *r, const char *option);
/* ctl_request_ask(), which also prints the command to run next after the error NOVERSION. */
enum ctl_exit version_call_send(const struct ctl_request *r, struct resp_value **ret);

/* The cluster's feature level, or 0 if the user may not read it. */
int64_t version_call_level(const struct ctl *ctl);

struct version_limits {
    int64_t last; /* -1: no rule is known. */
    int64_t for_ms;
    bool is_own;     /* The rule has exactly that prefix. */
    bool has_failed; /* The rules could not be read. */
};
/* Of the rule that covers a key or prefix. */
struct version_limits version_call_limits(const struct ctl *ctl, const char *name);

/* Set `call` and `cursor_word`, and zero the rest. The caller frees `page` at the end. */
struct version_pages {
    struct ctl_request *call;
    const char *cursor_word;
    int argc;                 /* Of the call without its cursor. */
    bool keeps_pages;         /* The caller frees every page. */
    bool ignores_errors;      /* An error reply ends the pages, and is not reported. */
    bool keeps_namespace;     /* The keys of `items` keep their full names. */
    struct resp_value *page;  /* Begins with the cursor, and ends with `items`. */
    struct resp_value *items; /* An array of maps, whose keys have lost the namespace. */
};

/* Fetches the next page. Returns false after the last page, or if *status is or becomes a failure. */
bool version_pages_next(struct version_pages *p, enum ctl_exit *status);
