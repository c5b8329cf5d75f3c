/* joined.c - the joined log takes part in the plan like the log of one more node. */
#include "node/cli/recover/joined.h"
#include "raft/log/join.h"
#include "raft/member_list.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct remains *first_with_log(const struct remains *all, size_t n)
{
    for (const struct remains *r = all; r < all + n; r++)
        if (r->log != NULL)
            return r;
    return NULL;
}

bool joined_log(const struct remains *all, size_t n, struct log_id base, char error[256], struct log **ret)
{
    const struct remains *first = first_with_log(all, n);
    *ret = NULL;
    if (first == NULL)
        return true;
    struct log_join_source *sources = calloc(n, sizeof *sources);
    size_t n_sources = 0;
    snprintf(error, 256, "out of memory");
    if (sources == NULL)
        return false;
    for (const struct remains *r = all; r < all + n; r++)
        if (r->log != NULL)
            sources[n_sources++] = (struct log_join_source){r->io, remains_log_end(r)};
    int rc = log_join(sources, n_sources, first->cluster_id, base, error, ret);
    free(sources);
    return rc == 0;
}

static const struct remains *latest_state(const struct remains *all, size_t n, uint64_t until, struct log_id *ret)
{
    const struct remains *latest = NULL;
    *ret = (struct log_id){0};
    for (const struct remains *r = all; r < all + n; r++) {
        struct log_id id = {r->copy.state.applied_term, r->copy.state.applied};
        if (r->runs_index > id.index && r->runs_index <= until)
            id = (struct log_id){r->runs_term, r->runs_index};
        if (r->has_state && id.index > ret->index && id.index <= until) {
            latest = r;
            *ret = id;
        }
    }
    return latest;
}

bool joined_add(struct remains *all, size_t *n, uint64_t until, char error[256])
{
    struct log_id base;
    struct log *log;
    const struct remains *state = latest_state(all, *n, until, &base), *first = first_with_log(all, *n);
    if (!joined_log(all, *n, base, error, &log))
        return false;
    if (log == NULL || log_last(log) == base.index) {
        log_close(log);
        return true;
    }
    struct remains *r = &all[(*n)++];
    *r = (struct remains){.path = first->path,
                          .is_directory = true,
                          .is_joined = true,
                          .identity = first->identity,
                          .node_id = first->node_id,
                          .log = log};
    memcpy(r->cluster_id, first->cluster_id, sizeof r->cluster_id);
    if (state != NULL) {
        struct snapshot_info at_base = state->copy.state;
        if (base.index > at_base.applied)
            copy_follow_runs(state->path, &at_base);
        r->n_members = member_list_decode(at_base.conf, at_base.conf_len, r->members);
    }
    remains_find_members(r, 0);
    return true;
}
