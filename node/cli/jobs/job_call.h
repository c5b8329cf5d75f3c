/* job_call.h - builds and sends the requests of `holdfast queue`, `holdfast workflow` and `holdfast schedule`.
 *
 * Writes go through the client's session, so each is applied once even if it is retried during a failover. A function
 * that returns anything but CTL_OK has printed the reason, and has no result to free. */
#pragma once
#include "node/cli/base/namespace.h"
#include "node/cli/base/view.h"

#define JOB_CALL_ARGS_MAX 40
#define JOB_CALL_PAGE 1000

/* It points to its arguments and into itself, so it must not be copied. */
struct job_call {
    int argc;
    const char *argv[JOB_CALL_ARGS_MAX];
    size_t lens[JOB_CALL_ARGS_MAX];
    char numbers[JOB_CALL_ARGS_MAX][sizeof "-9223372036854775808"];
};

/* ctl_run_verb(), after the verb's first argument has become a full name. The verb converts any further names. */
enum ctl_exit job_run_verb(struct ctl *ctl);

/* `name` may be NULL. */
void job_call_init(struct job_call *call, const char *command, const char *subcommand, const char *name);
void job_call_bytes(struct job_call *call, const char *bytes, size_t len);
void job_call_text(struct job_call *call, const char *text);
void job_call_int(struct job_call *call, int64_t n);
/* Adds nothing if `value` is NULL. */
void job_call_option(struct job_call *call, const char *word, const char *value);
/* Adds nothing unless the command line has the option `name`. */
void job_call_int_option(struct job_call *call, const struct command_line *o, const char *name, const char *word);
/* Restricts a listing to the namespace, and to the full `prefix` unless that is NULL or empty. */
void job_call_prefix(struct job_call *call, const char *prefix);

/* If *reply is an error, prints and frees it, and returns its exit status. NOTFOUND becomes CTL_NO. */
enum ctl_exit job_call_check(struct resp_value **reply);
enum ctl_exit job_call_send(const struct ctl *ctl, bool is_write, const struct job_call *call, struct resp_value **ret);
/* For a valid request that needs feature level 4, and has an older alternative. Returns CTL_OK with NULL in *ret if the
 * cluster is older, or if the user lacks the permission. */
enum ctl_exit job_call_try(const struct ctl *ctl, bool is_write, const struct job_call *call, struct resp_value **ret);
/* Sends a write whose reply is an integer, or OK, which counts as 1. */
enum ctl_exit job_call_write(const struct ctl *ctl, const struct job_call *call, int64_t *ret);
/* Sends `command subcommand NAME`, where NAME is the verb's argument, and reports whether anything changed. */
enum ctl_exit job_call_change(const struct ctl *ctl, const char *command, const char *subcommand);
/* Sends a read whose reply is a map. For nil it reports that the `kind` of that name does not exist. */
enum ctl_exit job_call_get(const struct ctl *ctl, const struct job_call *call, const char *kind, const char *name,
                           struct resp_value **ret);
/* The same, but prints the map with view_map(). */
enum ctl_exit job_call_show(const struct ctl *ctl, const struct job_call *call, const char *kind, const char *name,
                            const char *const *fields);
/* Repeats a blocking request, to which it adds the time in ms, until the reply is a map or --timeout has expired. */
enum ctl_exit job_call_wait(const struct ctl *ctl, struct job_call *call, const char *kind, const char *name,
                            struct resp_value **ret);
/* The same, with a limit instead of --timeout. A negative limit is none. */
enum ctl_exit job_call_wait_for(const struct ctl *ctl, struct job_call *call, const char *kind, const char *name,
                                int64_t limit_ms, struct resp_value **ret);
/* Prints the result of a job or run that is done. For any other state, it reports the error and returns CTL_NO. */
enum ctl_exit job_print_outcome(const struct ctl *ctl, const struct resp_value *map, const char *kind,
                                const char *name);

/* Is the reply an array of a cursor and an array? */
bool job_call_is_page(const struct resp_value *reply);
/* Receives one page of maps, and may reorder or overwrite them. */
typedef enum ctl_exit job_page_fn(const struct ctl *ctl, struct resp_value *maps, int64_t n, void *context);
/* Fetches all pages of a listing. `cursor_word` is the option that continues it: FROM or CURSOR. */
enum ctl_exit job_call_pages(const struct ctl *ctl, struct job_call *call, const char *cursor_word, job_page_fn *visit,
                             void *context);
/* A job_page_fn whose context is a struct view_table. */
job_page_fn job_call_print_page;
/* Prints all pages of a LIST subcommand, restricted to the verb's optional argument PREFIX. */
enum ctl_exit job_call_list(const struct ctl *ctl, struct job_call *call, const struct view_column *columns,
                            const char *none);
