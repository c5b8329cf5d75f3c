/* compare.c - nodes are never at the same index in the same moment while the cluster writes. So each tells its hash at
 * the index where it is and at the round indexes where it was (INFO marks), again and again, and what they told is kept
 * until all have told of one index. An entry of the log at which all would note their hash was rejected: it would need
 * a cluster that can write. */
#include "node/cli/cluster/compare.h"
#include "node/client/channel.h"
#include "node/client/fields.h"
#include "node/cli/base/progress.h"
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SAMPLES_MAX 1024 /* Of one node; then no more are taken: the time is nearly over anyway. */
#define COMPARE_MS 10000
#define STANDSTILL_MS 1000 /* Who has not moved for so long is not waited for, */
#define PATIENCE_MS 3000   /* or for so long, while there is nothing to compare by. */
#define PAUSE_MS 20

struct sample {
    int64_t index;
    uint64_t hash;
};

struct told {
    const struct report_node *node;
    struct sample samples[SAMPLES_MAX];
    int n;
    int64_t applied; /* Where it was last. */
    bool gone;
};

struct telling {
    struct told nodes[CLIENT_NODES_MAX];
    int n;
    int64_t target;            /* All of them shall have been as far. */
    int64_t slowest, moved_ms; /* Where the slowest was, and when it last came further. */
};

/* ---- What one node tells ---- */

static const struct sample *find(const struct told *t, int64_t index)
{
    for (int i = t->n - 1; i >= 0; i--)
        if (t->samples[i].index == index)
            return &t->samples[i];
    return NULL;
}

static void take(struct told *t, int64_t index, uint64_t hash)
{
    if (t->n < SAMPLES_MAX && index > 0 && find(t, index) == NULL)
        t->samples[t->n++] = (struct sample){index, hash};
}

static void take_marks(struct told *t, const char *info)
{
    static const char key[] = "\nmark_";
    for (const char *p = strstr(info, key); p != NULL; p = strstr(p, key)) {
        char *colon;
        p += sizeof key - 1;
        int64_t index = strtoll(p, &colon, 10);
        if (*colon == ':')
            take(t, index, strtoull(colon + 1, NULL, 16));
    }
}

static void take_info(struct told *t, const struct resp_value *reply)
{
    char hash[20];
    t->gone = reply == NULL || (reply->type != RESP_BULK && reply->type != RESP_VERBATIM) ||
              !fields_copy(reply->bytes, "state_hash", hash, sizeof hash);
    if (t->gone)
        return;
    fields_number(reply->bytes, "applied_index", &t->applied);
    take(t, t->applied, strtoull(hash, NULL, 16));
    take_marks(t, reply->bytes);
}

static int ask_once(const struct ctl *ctl, struct telling *all)
{
    static const char *const argv[] = {"INFO", "holdfast", "marks"};
    struct ask asks[CLIENT_NODES_MAX] = {{0}};
    for (int i = 0; i < all->n; i++)
        asks[i].address = all->nodes[i].node->address;
    int rc = ask_all(ctl, asks, (size_t)all->n, 3, argv);
    for (int i = 0; rc == 0 && i < all->n; i++)
        take_info(&all->nodes[i], asks[i].reply);
    ask_release(asks, (size_t)all->n);
    return rc;
}

/* ---- All of them ---- */

static bool all_told(const struct telling *all, int64_t index)
{
    for (int i = 0; i < all->n; i++)
        if (!all->nodes[i].gone && find(&all->nodes[i], index) == NULL)
            return false;
    return true;
}

static const struct told *first_there(const struct telling *all)
{
    for (int i = 0; i < all->n; i++)
        if (!all->nodes[i].gone)
            return &all->nodes[i];
    return NULL;
}

/* The newest index of which all have told; 0: none. */
static int64_t common_index(const struct telling *all)
{
    int64_t newest = 0;
    const struct told *first = first_there(all);
    for (int i = 0; first != NULL && i < first->n; i++)
        if (first->samples[i].index > newest && all_told(all, first->samples[i].index))
            newest = first->samples[i].index;
    return newest;
}

static const struct told *slowest(const struct telling *all)
{
    const struct told *found = first_there(all);
    for (int i = 0; i < all->n; i++)
        if (!all->nodes[i].gone && all->nodes[i].applied < found->applied)
            found = &all->nodes[i];
    return found;
}

static bool is_hopeless(const struct progress *p, struct telling *all, bool any_common)
{
    const struct told *t = slowest(all);
    int64_t now_ms = channel_now_ms();
    if (t == NULL || t->applied > all->slowest || all->moved_ms == 0) {
        all->slowest = t != NULL ? t->applied : 0;
        all->moved_ms = now_ms;
    }
    return t == NULL || now_ms > p->began_ms + COMPARE_MS ||
           now_ms > all->moved_ms + (any_common ? STANDSTILL_MS : PATIENCE_MS);
}

static void tell_progress(struct progress *p, const struct telling *all)
{
    const struct told *t = slowest(all);
    if (t == NULL)
        return;
    progress_say(p, "comparing states: %s is at index %" PRId64 " of %" PRId64, t->node->name, t->applied,
                 all->target > t->applied ? all->target : t->applied);
}

static int listen_until_common(const struct ctl *ctl, struct telling *all, int64_t *ret_index)
{
    struct progress p;
    int rc;
    progress_begin(&p);
    while ((rc = ask_once(ctl, all)) == 0) {
        *ret_index = common_index(all);
        if (*ret_index >= all->target || is_hopeless(&p, all, *ret_index > 0))
            break;
        tell_progress(&p, all);
        poll(NULL, 0, PAUSE_MS);
    }
    progress_end(&p);
    return rc;
}

/* ---- Judging ---- */

static int count_same(const struct telling *all, int64_t index, uint64_t hash)
{
    int n = 0;
    for (int i = 0; i < all->n; i++)
        n += !all->nodes[i].gone && find(&all->nodes[i], index)->hash == hash;
    return n;
}

static void judge_hashes(struct report *r, const struct telling *all, struct comparison *c)
{
    int most = 0;
    for (int i = 0; i < all->n; i++) {
        if (all->nodes[i].gone)
            continue;
        uint64_t hash = find(&all->nodes[i], c->index)->hash;
        int same = count_same(all, c->index, hash);
        c->n_nodes++;
        c->hash = same > most ? hash : c->hash;
        most = same > most ? same : most;
    }
    for (int i = 0; i < all->n; i++) {
        const struct sample *s = all->nodes[i].gone ? NULL : find(&all->nodes[i], c->index);
        if (s == NULL || s->hash == c->hash)
            continue;
        c->differ = true;
        report_find(r, FINDING_WRONG,
                    "the state of %s differs from the state that %d of %d nodes share: hash %016" PRIx64
                    ", not %016" PRIx64 " at index %" PRId64,
                    all->nodes[i].node->name, most, c->n_nodes, s->hash, c->hash, c->index);
        if (2 * most > r->n_voters)
            report_advise(r, "check again in a minute, because a node that differs from the majority resyncs "
                             "automatically; then test that node's disk and memory");
    }
}

static void judge_gone(struct report *r, const struct telling *all)
{
    for (int i = 0; i < all->n; i++)
        if (all->nodes[i].gone)
            report_find(r, FINDING_WRONG, "%s stopped responding during the state comparison",
                        all->nodes[i].node->name);
}

static void begin(struct report *r, struct telling *all)
{
    const struct report_node *first = r->leader >= 0 ? &r->nodes[r->leader] : NULL; /* Whose cluster it is. */
    for (int i = 0; i < r->n_nodes; i++) {
        const struct report_node *node = &r->nodes[i];
        first = first == NULL && node->up ? node : first;
        if (!node->up || !report_same_cluster(node, first))
            continue;
        all->nodes[all->n++].node = node;
        all->target = node->commit_index > all->target ? node->commit_index : all->target;
    }
}

int compare_states(const struct ctl *ctl, struct report *r, struct comparison *ret)
{
    struct telling *all = calloc(1, sizeof *all);
    *ret = (struct comparison){.index = 0};
    if (all == NULL)
        return CLIENT_ENOMEM;
    begin(r, all);
    int rc = listen_until_common(ctl, all, &ret->index);
    if (rc == 0)
        judge_gone(r, all);
    if (rc == 0 && ret->index > 0)
        judge_hashes(r, all, ret);
    else if (rc == 0 && slowest(all) != NULL)
        report_find(r, FINDING_WRONG,
                    "the states could not be compared: the nodes reported no common index; %s is at index %" PRId64,
                    slowest(all)->node->name, slowest(all)->applied);
    free(all);
    return rc;
}
