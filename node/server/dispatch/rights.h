/* rights.h - what a user's rights (store/codec/user.h) allow. Scripts are judged by this inside the state: so the
 * categories, keys and reach of a command that they can call are for ever, as its encoder is. */
#pragma once
#include "node/server/dispatch/table.h"
#include "store/base/slice.h"
#include "store/codec/user.h"

/* The categories of commands, "@read" and so on, by number from 0; NULL past the last. */
const char *category_name(size_t category);
/* By its name without the @, in any case. */
bool category_find(struct bytes name, size_t *ret);
bool category_has(size_t category, const struct command_row *row);

enum denial_reason { DENIED_NOTHING, DENIED_AUTH, DENIED_COMMAND, DENIED_KEY, DENIED_CHANNEL, DENIED_N };
struct denial {
    enum denial_reason reason;
    struct bytes object; /* The command's name, the key or the channel. */
    const char *error;   /* For DENIED_KEY: the reply, if it is not the usual one. */
};
const char *denial_reason_name(enum denial_reason reason);
/* The error that a client gets. It has Redis's text, unless the user has hide-names, which Redis does not know. */
void denial_reply(const struct denial *d, const char *user, struct bytes rights, char error[ENCODING_ERROR_MAX]);

/* Do the rights allow one of these commands, such as "get queue|info", whatever its keys are? */
bool rights_allow_any(struct bytes rights, const char *commands);
/* Do they allow reading some name that has this prefix, or that matches this pattern? */
bool rights_read_some(struct bytes rights, struct bytes selection, bool is_pattern);
/* Do they allow receiving from this channel or pattern, whatever commands they allow? */
bool rights_allow_subscription(struct bytes rights, struct bytes name, bool is_pattern);
/* Of a request that has the arguments its row demands; of what stands in its frames, too. */
struct denial rights_judge(struct bytes rights, const struct command_row *row, const struct bytes *args, size_t n);
/* The same, but pauses when the slice is over. The result then means nothing: call it again with a new slice. */
struct rights_progress {
    struct slice slice;
    size_t n_passed, n_seen; /* Names. Reset n_passed for another request, or for other rights. */
    uint64_t user_version;   /* For the caller: whose rights they have passed. */
    bool is_paused;
};
struct denial rights_judge_in_slice(struct bytes rights, const struct command_row *row, const struct bytes *args,
                                    size_t n, struct rights_progress *p);
/* The same inside a script, where the result must be that of the versions at this feature level. */
struct denial rights_judge_script(struct bytes rights, const struct command_row *row, const struct bytes *args,
                                  size_t n, unsigned level);
/* May the user read all keys, locks and channels that another client's request names? For MONITOR. */
bool rights_may_observe(struct bytes rights, const struct command_row *row, const struct bytes *args, size_t n);
