/* queue_errors.c - `holdfast queue errors`: adds up the pages of QUEUE ERRORS, and prints the causes by frequency. */
#include "node/cli/base/json.h"
#include "node/cli/base/text.h"
#include "node/cli/jobs/queue.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define ID_WIDTH_MAX 40

struct error_cause {
    char *pattern, *id;
    json_t *json; /* Of the last page that had this cause. */
    int64_t count;
    size_t arrival;
};

struct causes {
    struct error_cause *all;
    size_t n, cap;
};

static void cause_release(struct error_cause *c)
{
    free(c->pattern);
    free(c->id);
    json_decref(c->json);
}

static enum ctl_exit add_page(const struct ctl *ctl, const struct resp_value *page, struct causes *causes)
{
    const struct resp_value *maps = view_field(page, "causes");
    if (maps == NULL || maps->type != RESP_ARRAY || view_text(page, "cursor")[0] == '\0')
        return ctl_surprised();
    if (!vec_reserve(&causes->all, &causes->cap, causes->n + (size_t)maps->n))
        return ctl_failed(ctl, CLIENT_ENOMEM);
    for (const struct resp_value *map = maps->parts; map < maps->parts + maps->n; map++) {
        struct error_cause *c = &causes->all[causes->n++];
        *c = (struct error_cause){strdup(view_text(map, "cause")), strdup(view_text(map, "id")), view_json(map),
                                  view_int(map, "count"), causes->n};
        if (c->pattern == NULL || c->id == NULL || c->json == NULL)
            return ctl_failed(ctl, CLIENT_ENOMEM);
    }
    return CTL_OK;
}

static enum ctl_exit fetch(const struct ctl *ctl, struct causes *causes)
{
    struct resp_value *page = NULL;
    enum ctl_exit status;
    do {
        const char *cursor = page != NULL ? view_text(page, "cursor") : NULL;
        struct resp_value *next = NULL;
        status = job_call_send(NEW_READ(ctl, "QUEUE ERRORS $1 [STATE $state] [CURSOR %s]", cursor), &next);
        resp_value_free(page);
        page = next;
        if (status == CTL_OK)
            status = add_page(ctl, page, causes);
    } while (status == CTL_OK && strcmp(view_text(page, "cursor"), "0") != 0);
    resp_value_free(page);
    return status;
}

static int by_pattern_and_latest(const void *left, const void *right)
{
    const struct error_cause *a = left, *b = right;
    int order = strcmp(a->pattern, b->pattern);
    return order != 0 ? order : (a->arrival < b->arrival) - (a->arrival > b->arrival);
}

static int by_count(const void *left, const void *right)
{
    const struct error_cause *a = left, *b = right;
    return a->count != b->count ? (a->count < b->count) - (a->count > b->count) : strcmp(a->pattern, b->pattern);
}

/* There is at least one cause. */
static void merge_and_sort(struct causes *causes)
{
    size_t n = 1;
    qsort(causes->all, causes->n, sizeof *causes->all, by_pattern_and_latest);
    for (struct error_cause *c = causes->all + 1; c < causes->all + causes->n; c++) {
        if (strcmp(c->pattern, causes->all[n - 1].pattern) != 0) {
            causes->all[n++] = *c;
        } else {
            causes->all[n - 1].count += c->count;
            cause_release(c);
        }
    }
    causes->n = n;
    qsort(causes->all, causes->n, sizeof *causes->all, by_count);
}

static enum ctl_exit print_json(const struct ctl *ctl, const struct causes *causes)
{
    enum ctl_exit status = CTL_OK;
    for (const struct error_cause *c = causes->all; status == CTL_OK && c < causes->all + causes->n; c++) {
        if (json_object_set_new(c->json, "count", json_integer(c->count)) != 0)
            return ctl_failed(ctl, CLIENT_ENOMEM);
        status = ctl_print_json(json_incref(c->json));
    }
    return status;
}

/* A table would cut a long cause on a terminal, and the cause would no longer work as a pattern. */
static void print_for_people(const struct causes *causes)
{
    int id_width = (int)strlen("LAST JOB");
    for (const struct error_cause *c = causes->all; c < causes->all + causes->n; c++) {
        int width = (int)text_print(NULL, c->id, strlen(c->id), ID_WIDTH_MAX);
        id_width = width > id_width ? width : id_width;
    }
    int count_width = snprintf(NULL, 0, "%5" PRId64, causes->all[0].count);
    printf("%-*s  %-*s  CAUSE\n", count_width, "COUNT", id_width, "LAST JOB");
    for (const struct error_cause *c = causes->all; c < causes->all + causes->n; c++) {
        printf("%-*" PRId64 "  ", count_width, c->count);
        int width = (int)text_print(stdout, c->id, strlen(c->id), ID_WIDTH_MAX);
        printf("%*s  ", id_width - width, "");
        text_print_shell_word(c->pattern);
        putchar('\n');
    }
}

static enum ctl_exit print(const struct ctl *ctl, struct causes *causes)
{
    if (causes->n == 0) {
        if (!ctl->options->json)
            fputs("no errors\n", stderr);
        return CTL_OK;
    }
    merge_and_sort(causes);
    if (ctl->options->json)
        return print_json(ctl, causes);
    print_for_people(causes);
    return CTL_OK;
}

static enum ctl_exit queue_errors(struct ctl *ctl)
{
    struct causes causes = {0};
    enum ctl_exit status = queue_check_state(ctl);
    if (status == CTL_OK)
        status = queue_require(ctl);
    if (status == CTL_OK)
        status = fetch(ctl, &causes);
    if (status == CTL_OK)
        status = print(ctl, &causes);
    for (size_t i = 0; i < causes.n; i++)
        cause_release(&causes.all[i]);
    free(causes.all);
    return status;
}

// clang-format off
const struct ctl_verb queue_errors_verb = {
    .name = "errors", .usage = "QUEUE [--state STATE]", .args_min = 1, .args_max = 1, .run = queue_errors,
    .options = OPTIONS(
        {"state", "STATE", .help = "Count the jobs in STATE. Delayed jobs include those that wait for a retry "
                                   "(default: dead)."},
        OPTION_NAMESPACE),
    .help = {
        .summary = "Count the errors of failed jobs by their cause",
        .details = "A cause is the first line of a job's last error, with '*' in place of IDs, addresses and quoted "
                   "texts. It is quoted for bash and zsh, and works as the value of --error in 'holdfast queue jobs' "
                   "and 'holdfast queue retry'.",
        .examples = "holdfast queue errors mail\n"
                    "holdfast queue errors mail --state delayed"}};
// clang-format on
