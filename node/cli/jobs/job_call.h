/* job_call.h - sends the requests of `holdfast queue`, `holdfast workflow` and `holdfast schedule`.
 *
 * Writes go through the client's session, so each is applied once even if it is retried during a failover. A function
 * that returns anything but CTL_OK has printed the reason, and has no result to free. */
#pragma once
#include "node/cli/base/action.h"
#include "node/cli/base/namespace.h"

#define JOB_CALL_PAGE 1000

/* ctl_run_verb(), after the verb's first argument has become a full name. The verb converts any further names. */
enum ctl_exit job_run_verb(struct ctl *ctl);

/* Returns the PREFIX for a listing: the full `prefix` unless that is NULL or empty, or else the namespace, if any. */
const char *job_call_prefix(const char *prefix);

/* If *reply is an error, prints and frees it, and returns its exit status. NOTFOUND becomes CTL_NO. */
enum ctl_exit job_call_check(struct resp_value **reply);
enum ctl_exit job_call_send(const struct ctl_request *r, struct resp_value **ret);
/* Sends a write whose reply is an integer, or OK, which counts as 1. */
enum ctl_exit job_call_write(const struct ctl_request *r, int64_t *ret);
/* Sends a read whose reply is a map. For nil it reports that the `kind` of that name does not exist. */
enum ctl_exit job_call_get(const struct ctl_request *r, const char *kind, const char *name, struct resp_value **ret);
/* Reports what holds up the job or run. True: it has reported something, and is not called again. */
typedef bool job_note_fn(const struct ctl *ctl, const char *name);
/* Repeats a blocking request, to which it adds the time in ms, until the reply is a map or --timeout has expired. */
enum ctl_exit job_call_wait(struct ctl_request *r, const char *kind, const char *name, struct resp_value **ret);
/* The same, with a limit instead of --timeout. A negative limit is none. `note` may be NULL. It is called before each
 * request that blocks. */
enum ctl_exit job_call_wait_for(struct ctl_request *r, const char *kind, const char *name, int64_t limit_ms,
                                job_note_fn *note, struct resp_value **ret);
/* Prints the result of a job or run that is done. For any other state, it reports the error and returns CTL_NO. */
enum ctl_exit job_print_outcome(const struct ctl *ctl, const struct resp_value *map, const char *kind,
                                const char *name);

/* Is the reply an array of a cursor and an array? */
bool job_call_is_page(const struct resp_value *reply);
/* Receives one page of maps, and may reorder or overwrite them. */
typedef enum ctl_exit job_page_fn(const struct ctl *ctl, struct resp_value *maps, int64_t n, void *context);
/* Fetches all pages of a listing. `cursor_word` is the option that continues it: FROM or CURSOR. */
enum ctl_exit job_call_pages(struct ctl_request *r, const char *cursor_word, job_page_fn *visit, void *context);
/* A job_page_fn whose context is a struct view_table. */
job_page_fn job_call_print_page;
/* Returns CTL_NO, with a message, if no queue, run or schedule has a name that starts with the full `prefix`. */
enum ctl_exit job_call_require_prefix(const struct ctl *ctl, const char *prefix);
/* Runs an action that reads with LIST. Prints all pages, restricted to the verb's optional argument PREFIX. */
enum ctl_exit job_call_list(struct ctl *ctl);
