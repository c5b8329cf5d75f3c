/* recovery_losses.c - all losses are reported at once, because one option accepts them all. */
#include "node/cli/full/recovery_losses.h"
#include "node/cli/backup/bare_state.h"
#include "node/cli/base/loss.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

constexpr size_t MESSAGE_BYTES = 1500;

struct verdict {
    struct recovery *recovery;
    enum ctl_exit status;
};

[[gnu::format(printf, 2, 3)]] static void foresee(struct verdict *verdict, const char *format, ...)
{
    char message[MESSAGE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    verdict->recovery->has_loss = true;
    verdict->status = loss_foresee(CTL_REFUSED, verdict->recovery->options, "accept-loss", "%s", message);
}

static void judge_missing(struct verdict *verdict, const struct plan *p)
{
    if (p->has_loss)
        foresee(verdict, "the recovery loses %s. Other copies may have this data", p->words);
    else if (!p->is_complete && plan_source(p)->was_rejected)
        foresee(verdict,
                "other nodes have rejected %s, because it lacks writes that its node had acknowledged. The "
                "directory of another node may have them",
                plan_source(p)->path);
    else if (!plan_source(p)->is_directory && plan_source(p)->copy.made_s == 0 &&
             !bare_state_is_in_place(plan_source(p)->path))
        foresee(verdict,
                "%s was not made by 'holdfast backup', and may lack writes from before it was copied. The node's whole "
                "data directory has them",
                plan_source(p)->path);
}

static bool have_diverged(const struct remains *a, const struct remains *b)
{
    return a->has_state && b->has_state && memcmp(a->cluster_id, b->cluster_id, sizeof a->cluster_id) == 0 &&
           a->copy.state.applied == b->copy.state.applied && a->copy.source_hash != b->copy.source_hash;
}

static void judge_divergence(struct verdict *verdict, const struct remains *all, size_t n)
{
    for (const struct remains *b = all; b < all + n; b++)
        for (const struct remains *a = all; a < b; a++)
            if (have_diverged(a, b))
                foresee(verdict,
                        "the states of %s and %s differ at index %" PRIu64 ", and the recovery may use the "
                        "wrong one. Leave that copy out (docs/operating/runbook.md#states-have-diverged)",
                        a->path, b->path, a->copy.state.applied);
}

/* The complete logs of a majority would show any leader that has overwritten an entry. */
static void judge_until(struct verdict *verdict, const struct recovery *v)
{
    if (!option_given(v->options, "until") || v->timeline.latest.is_complete)
        return;
    if (v->plan.committed < v->plan.index)
        foresee(verdict,
                "the copies do not show that the entries after index %" PRIu64 " were committed, so the result "
                "may contain writes that never took effect. The data directory of a node that was up to date and shut "
                "down cleanly would show it",
                v->plan.committed);
    if (v->unproven_index != 0)
        foresee(verdict,
                "the copies do not show that entry %" PRIu64 ", the first after that time, was committed, so "
                "another leader may have acknowledged earlier writes. Another node's data directory may show it",
                v->unproven_index);
}

static void judge_omissions(struct verdict *verdict, const struct skips *s, const struct plan *p)
{
    for (const struct skip *skip = s->all; skip < s->all + s->n; skip++)
        if (skip->index <= p->from)
            foresee(verdict,
                    "--omit-command cannot leave out log entry %" PRIu64 ", because the state of %s has "
                    "already applied it, so the result keeps that command",
                    skip->index, p->state->path);
}

enum ctl_exit recovery_losses_foresee(struct recovery *v)
{
    struct verdict verdict = {v, CTL_OK};
    fflush(stdout);
    judge_missing(&verdict, &v->plan);
    judge_divergence(&verdict, v->all, v->n);
    judge_until(&verdict, v);
    judge_omissions(&verdict, &v->rebuild.skips, &v->plan);
    if (v->rebuild.settings.trouble[0] != '\0')
        foresee(&verdict,
                "the old settings cannot be read (%s), so the new cluster may lack some, such as the password or the "
                "quota. Another node's data directory may have them",
                v->rebuild.settings.trouble);
    return verdict.status;
}
