/* action.h - commands and verbs that send one request and print its reply. Such a verb is a row, not a function:
 *
 *     .name = "info", .usage = "NAME", .args_min = 1, .args_max = 1, .run = action_run,
 *     .action = ACTION(.prepare = action_expand_name, .read = "LOCK INFO $1", .print = action_print_map,
 *                      .none = "lock '$1' is free"),
 *
 * action_run() calls `prepare`, sends the request with the `send` function of the command, and passes a reply that is
 * not an error to `print`. A verb with several requests has its own `run` function, which may call action_run().
 * A paged listing of queues, runs or schedules has `.run = job_call_list`, and no `print`. */
#pragma once
#include "node/cli/base/request.h"
#include "node/cli/base/view.h"

/* Prints a reply for people or as JSON. The caller frees the reply. */
typedef enum ctl_exit action_print_fn(const struct ctl *ctl, struct resp_value *reply);

struct ctl_action {
    /* Optional. Checks the command line, and may replace arguments or fill ctl->value. Unless it returns CTL_OK, it has
     * reported the reason, and nothing is sent. */
    enum ctl_exit (*prepare)(const struct ctl *ctl);
    /* One of them is the template of the request (request.h). A read is retried freely if its reply is lost. */
    const char *read, *write;
    action_print_fn *print; /* One of those below, or a function of the verb. */

    /* For `print`. */
    const char *json_name;
    const char *const *fields;
    const struct view_column *columns;
    const char *none; /* The message if there is no result. It may contain $1 to $9, and $name of a text option. */
};

// clang-format off
#define ACTION(...) (&(const struct ctl_action){__VA_ARGS__})
#define FIELDS(...) (const char *const[]){__VA_ARGS__, NULL}
#define COLUMNS(...) (const struct view_column[]){__VA_ARGS__, {NULL}}
// clang-format on

/* Runs the action of the current verb or command. */
enum ctl_exit action_run(struct ctl *ctl);
/* Runs another action, for a verb that has several forms. */
enum ctl_exit action_run_other(const struct ctl *ctl, const struct ctl_action *action);
/* Builds the request of ctl->action, for a `run` function that sends it in its own way. */
void action_request(const struct ctl *ctl, struct ctl_request *ret);

/* ---- For `prepare` ---- */

/* These put the namespace before $1. See namespace_key() and namespace_name(). The verbs of `queue`, `workflow` and
 * `schedule` must not use them, because job_run_verb() has done that. */
enum ctl_exit action_expand_key(const struct ctl *ctl);
enum ctl_exit action_expand_name(const struct ctl *ctl);
/* Sets $VALUE. */
[[gnu::format(printf, 2, 3)]] enum ctl_exit action_set_value(const struct ctl *ctl, const char *format, ...);

/* ---- For `print`. A reply of another type is reported as unexpected. ---- */

/* An integer or OK, as "OK" or {"changed": ...}. */
action_print_fn action_print_changed;
/* An integer, whose field in JSON is `json_name`. If `none` is set, 0 is followed by action_report_none(). */
action_print_fn action_print_integer;
/* The `fields` of a map, or without them the plain format of view.h. If `none` is set, nil is action_report_none(). */
action_print_fn action_print_map;
/* The `columns` of an array of maps, or without them the plain format. An empty table prints `none` and succeeds. */
action_print_fn action_print_table;
/* Reports `none` unless it is empty, and returns CTL_NO. */
enum ctl_exit action_report_none(const struct ctl *ctl);
