/* crashes.c - only writes with an effect count. A take that can block has no point before it, because nobody knows
 * yet whether it will get work. Other takes have one, because a worker may acknowledge its work with LPOP or LMOVE. */
#include "node/cli/test/crashes.h"
#include "node/cli/base/view.h"
#include <stdio.h>

bool crash_point_parse(const char *text, struct crash_point *ret)
{
    char side[8], again[CRASH_POINT_TEXT_MAX];
    if (sscanf(text, "%7[a-z]:%47[^:]:%9d", side, ret->command, &ret->number) != 3)
        return false;
    ret->is_after = strcmp(side, "after") == 0;
    return ret->number > 0 && strcmp(crash_point_format(ret, again), text) == 0;
}

const char *crash_point_format(const struct crash_point *p, char ret[CRASH_POINT_TEXT_MAX])
{
    snprintf(ret, CRASH_POINT_TEXT_MAX, "%s:%s:%d", p->is_after ? "after" : "before", p->command, p->number);
    return ret;
}

static bool is_about(const struct crash_point *p, const struct request *q)
{
    return q->is_write && strcmp(p->command, q->name) == 0;
}

static void list_points(struct crashes *c, const struct request *q)
{
    struct crash_point point = {.number = 1};
    memcpy(point.command, q->name, sizeof point.command);
    for (size_t i = c->n_points; i > 0 && point.number == 1; i--)
        if (is_about(&c->points[i - 1], q))
            point.number += c->points[i - 1].number;
    if (!vec_reserve(&c->points, &c->points_cap, c->n_points + 2)) {
        c->is_out_of_memory = true;
        return;
    }
    if (!q->is_take || !q->may_block)
        c->points[c->n_points++] = point;
    point.is_after = true;
    c->points[c->n_points++] = point;
}

/* A child run is left to its parent. The node replies 0 for a run that has finished or is already ending. */
static bool cancel_run(struct local_node *node, const struct resp_value *run)
{
    const struct resp_value *name = view_field(run, "name");
    if (name == NULL || view_field(run, "parent") != NULL)
        return false;
    struct resp_value *reply = local_node_ask_with(node, "WORKFLOW CANCEL ?", bytes_at(name->bytes, name->len));
    bool is_canceled = reply != NULL && reply->type == RESP_INT && reply->n == 1;
    resp_value_free(reply);
    return is_canceled;
}

/* Returns how many runs were canceled. */
static size_t cancel_runs(struct local_node *node)
{
    size_t n = 0;
    struct resp_value *page = local_node_ask(node, "WORKFLOW LIST"), *next;
    for (; page != NULL && page->type == RESP_ARRAY && page->n == 2; page = next) {
        const struct resp_value *from = &page->parts[0], *runs = &page->parts[1];
        for (int64_t i = 0; i < runs->n; i++)
            n += cancel_run(node, &runs->parts[i]);
        next = from->type == RESP_NIL
                   ? NULL
                   : local_node_ask_with(node, "WORKFLOW LIST FROM ?", bytes_at(from->bytes, from->len));
        resp_value_free(page);
    }
    resp_value_free(page);
    return n;
}

static bool reaches_target(struct crashes *c, int worker, const struct request *q, bool is_after, int number)
{
    if (c->what[0] != '\0' || c->target.is_after != is_after || c->target.number != number)
        return false;
    const char *side = is_after ? "after" : "before";
    if (c->cancels_on != NULL) {
        size_t n = cancel_runs(c->cancels_on);
        const char *runs = n == 0 ? "no run was" : n == 1 ? "the run was" : "the runs were";
        snprintf(c->what, sizeof c->what, "%s canceled just %s worker %d %s", runs, side, worker, q->text);
        c->was_tested = n > 0;
        return false;
    }
    snprintf(c->what, sizeof c->what, "worker %d was killed just %s it %s", worker, side, q->text);
    c->was_tested = true;
    return true;
}

bool crashes_on_request(struct crashes *c, int worker, const struct request *q)
{
    return is_about(&c->target, q) && reaches_target(c, worker, q, false, ++c->n_sent);
}

bool crashes_on_reply(struct crashes *c, int worker, const struct request *q, const struct resp_value *reply)
{
    bool had_effect = q->is_write && request_had_effect(q, reply);
    if (had_effect && c->lists_points)
        list_points(c, q);
    if (!is_about(&c->target, q))
        return false;
    c->n_sent -= !had_effect;
    return had_effect && reaches_target(c, worker, q, true, ++c->n_applied);
}

bool crashes_need_reply(const struct crashes *c, const struct request *q)
{
    if (c->lists_points)
        return q->is_write;
    return c->target.is_after && c->what[0] == '\0' && is_about(&c->target, q);
}
