/* recovery.c - recover plan and apply: finds the best plan, judges its losses, and carries it out. */
#include "node/cli/full/recovery.h"
#include "node/cli/full/recovery_losses.h"
#include "node/cli/full/recovery_report.h"
#include "node/cli/full/replay_guard.h"
#include "node/cli/recover/joined.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool suffices(const struct plan *p, uint64_t until)
{
    return p->mixes_clusters || p->has_fork || p->is_complete || (p->index != 0 && until != UINT64_MAX);
}

static void note_lost_rows(struct plan *p, const struct losses *losses, bool forgets_users)
{
    char rest[PLAN_WORDS_BYTES] = "";
    for (const struct loss *loss = losses->all; loss < losses->all + losses->n; loss++)
        p->has_loss |= loss->space != SPACE_USERS || !forgets_users;
    if (!p->is_complete)
        snprintf(rest, sizeof rest, "; and %.400s", p->words);
    p->is_complete = false;
    snprintf(p->words, sizeof p->words,
             "the rows that could not be salvaged, and the writes after index %" PRIu64 " that depend on them%.410s",
             losses->index, rest);
}

static enum ctl_exit reject_time(const struct recovery *v, const char *why)
{
    char when[MOMENT_TEXT_BYTES], spans[SPANS_TEXT_BYTES];
    return ctl_say(CTL_INPUT, "cannot reach %s (reachable times: %s); %s", moment_text(v->until.time_ms, when),
                   recovery_spans_text(&v->timeline, spans), why);
}

/* Combines the intact parts of the copies only if that can add something. A state is salvaged only if no intact state
 * and log lead to its index. */
static enum ctl_exit choose_plan(struct recovery *v, uint64_t until)
{
    char error[256];
    size_t n_copies = v->n;
    plan_make(v->all, v->n, until, &v->plan);
    if (!suffices(&v->plan, until)) {
        if (!joined_add(v->all, &v->n, until, error))
            return ctl_say(CTL_INPUT, "cannot join the logs: %s", error);
        plan_make(v->all, v->n, until, &v->plan);
    }
    if (!suffices(&v->plan, until)) {
        progress_say(&v->progress, "checking whether any state file needs to be salvaged");
        bool ok = salvaged_make(&v->salvaged, v->all, n_copies, v->plan.index, until, error);
        progress_end(&v->progress);
        if (!ok)
            return ctl_say(CTL_INPUT, "cannot salvage the state: %s. TMPDIR needs space for two state files", error);
        if (v->salvaged.trouble[0] != '\0') /* If that costs any write, plan_expect() records the loss. */
            ctl_note("cannot salvage %s", v->salvaged.trouble);
    }
    if (v->salvaged.owner != NULL) {
        while (v->n > n_copies)
            remains_close(&v->all[--v->n]);
        if (!joined_add(v->all, &v->n, until, error))
            return ctl_say(CTL_INPUT, "cannot join the logs: %s", error);
    }
    remains_share_members(v->all, v->n);
    if (!plan_make(v->all, v->n, until, &v->plan))
        return v->until.kind != MOMENT_NUMBER ? reject_time(v, v->plan.words) : ctl_say(CTL_INPUT, "%s", v->plan.words);
    for (const struct remains *r = v->all; !suffices(&v->plan, until) && r < v->all + n_copies; r++)
        if (r->log != NULL && log_read_error(r->log)[0] != '\0') /* That sector may have the missing entries. */
            return ctl_say(CTL_INPUT, "%s: %s. Retry, or copy the readable files to another disk and use the copy",
                           r->path, log_read_error(r->log));
    if (until == UINT64_MAX)
        plan_expect(&v->plan, v->salvaged.latest_index, v->salvaged.latest);
    plan_expect(&v->plan, (uint64_t)option_number(v->options, "expect-index", 0), "another node");
    if (v->salvaged.losses.n > 0)
        note_lost_rows(&v->plan, &v->salvaged.losses, v->rebuild.forgets_users);
    return CTL_OK;
}

/* The entry after the chosen index proves that no earlier write is missing, but only if it was committed. */
static void check_proof(struct recovery *v)
{
    struct plan next;
    uint64_t index = v->timeline.after.index;
    if (index == 0)
        ctl_note("the logs have no write after that time, so this is their latest state");
    else if (!v->timeline.latest.is_complete && plan_make(v->all, v->n, index, &next) && next.committed < index)
        v->unproven_index = index;
}

static enum ctl_exit find_index(struct recovery *v, uint64_t *ret)
{
    char why[PLAN_WORDS_BYTES], error[256];
    const struct plan *latest = &v->timeline.latest;
    size_t n_copies = v->n;
    timeline_scan(v->all, v->n, v->until.time_ms, UINT64_MAX, &v->timeline);
    if (latest->mixes_clusters || latest->has_fork)
        return ctl_say(CTL_INPUT, "%s%s", latest->has_fork ? "the result would lack " : "", latest->words);
    if ((*ret = timeline_index(&v->timeline, why)) == 0) { /* Each log may be corrupt somewhere. */
        if (!joined_add(v->all, &v->n, v->timeline.unchanged_until, error))
            return ctl_say(CTL_INPUT, "cannot join the logs: %s", error);
        timeline_scan(v->all, v->n, v->until.time_ms, UINT64_MAX, &v->timeline);
        if ((*ret = timeline_index(&v->timeline, why)) == 0)
            return reject_time(v, why);
    }
    check_proof(v);
    while (v->n > n_copies)
        remains_close(&v->all[--v->n]);
    return CTL_OK;
}

static enum ctl_exit make_plan(struct recovery *v, int n, char **paths)
{
    char error[256];
    uint64_t until = v->until.kind == MOMENT_NUMBER ? (uint64_t)v->until.number : 0;
    for (int i = 0; i < n; i++) {
        progress_say(&v->progress, "checking %s", paths[i]);
        bool opened = remains_open(&v->all[v->n++], paths[i], error);
        progress_end(&v->progress);
        if (!opened)
            return ctl_say(CTL_INPUT, "%s: %s", paths[i], error);
        if (!v->options->json)
            recovery_print_copy(&v->all[i]);
    }
    enum ctl_exit status = v->until.kind != MOMENT_NUMBER ? find_index(v, &until) : CTL_OK;
    if (status != CTL_OK || (status = choose_plan(v, until != 0 ? until : UINT64_MAX)) != CTL_OK)
        return status;
    if (v->until.kind == MOMENT_NUMBER)
        timeline_scan(v->all, v->n, INT64_MAX, v->plan.index, &v->timeline);
    if (!v->options->json)
        recovery_print_plan(v);
    return CTL_OK;
}

static enum ctl_exit read_members(const char *text, struct join *ret)
{
    static struct config config;
    char error[CONFIG_ERROR_MAX] = "the list is empty; expected ID=HOST:PORT,...";
    if (config_set(&config, config_setting_find("members", strlen("members")), text, error) != 0 ||
        config.n_members == 0)
        return ctl_say(CTL_USAGE, "--members: %s", error);
    for (size_t i = 0; i < config.n_members; i++)
        if (replica_address_is_any(config.members[i].address))
            return ctl_say(CTL_USAGE,
                           "--members: %s is a wildcard address; use an address that the other nodes can connect to",
                           config.members[i].address);
    memcpy(ret->members, config.members, sizeof ret->members);
    ret->n_members = config.n_members;
    ret->node_id = config.members[0].id;
    return CTL_OK;
}

static uint64_t id_at(const struct remains *r, const char *address, size_t len)
{
    for (size_t i = 0; i < r->n_members; i++)
        if (strlen(r->members[i].address) == len && memcmp(r->members[i].address, address, len) == 0)
            return r->members[i].id;
    return 0;
}

/* An address without an ID keeps the ID that it has in `source`, which is also the ID in its node's certificate. */
static enum ctl_exit choose_members(const char *text, const struct remains *source, struct join *ret)
{
    char list[JOIN_TEXT_MAX] = "";
    for (size_t at = 0, len; *(text += strspn(text, ", ")) != '\0'; text += len) {
        char id[24] = "";
        len = strcspn(text, ",");
        bool has_id = memchr(text, '=', len) != NULL;
        if (!has_id && id_at(source, text, len) == 0)
            return ctl_say(CTL_USAGE,
                           "--members: %s has no member at '%.*s'; use a listed peer address, or ID=HOST:PORT",
                           source->path, (int)len, text);
        if (!has_id)
            snprintf(id, sizeof id, "%" PRIu64 "=", id_at(source, text, len));
        at += (size_t)snprintf(list + at, sizeof list - at, "%s%s%.*s", at > 0 ? "," : "", id, (int)len, text);
        if (at >= sizeof list)
            return ctl_say(CTL_USAGE, "--members: the list is too long (limit: %zu bytes)", sizeof list - 1);
    }
    return read_members(list, ret);
}

/* Without --members it is the node that was named first, alone and where it was. */
static enum ctl_exit keep_member(const struct remains *r, struct join *ret)
{
    for (size_t i = 0; i < r->n_members; i++) {
        if (r->members[i].id != r->node_id)
            continue;
        ret->node_id = ret->members[0].id = r->node_id;
        memcpy(ret->members[0].address, r->members[i].address, sizeof ret->members[0].address);
        ret->n_members = 1;
        return CTL_OK;
    }
    return ctl_say(CTL_USAGE, "%s does not identify a member: use --members ID=HOST:PORT,...", r->path);
}

static void on_progress(void *ctx, uint64_t index)
{
    struct recovery *v = ctx;
    progress_say(&v->progress, "applying the log: index %" PRIu64 " of %" PRIu64, index, v->plan.index);
}

static enum ctl_exit read_skips(const char *text, const struct plan *p, struct skips *ret)
{
    if (text != NULL && !skips_parse(text, ret))
        return ctl_say(CTL_USAGE,
                       "invalid value '%s' for --omit-command: expected up to %d of INDEX:N, such as 4711:2,4713:1",
                       text, SKIPS_MAX);
    for (size_t i = 0; i < ret->n; i++)
        if (ret->all[i].index > p->index)
            return ctl_say(CTL_USAGE, "--omit-command: the copies end at index %" PRIu64 ", before log entry %" PRIu64,
                           p->index, ret->all[i].index);
    return CTL_OK;
}

static uint64_t highest_id(const struct recovery *v)
{
    uint64_t highest = 0;
    for (size_t i = 0; i < v->n; i++) {
        uint64_t id = remains_highest_id(&v->all[i]);
        highest = id > highest ? id : highest;
    }
    return highest;
}

/* Operators rehearse with backups, and inspect earlier states, while the old cluster is in production. */
static enum successor_kind choose_successor(const struct recovery *v)
{
    if (option_given(v->options, "supersede"))
        return SUCCESSOR_ANNOUNCED;
    if (option_given(v->options, "clone"))
        return SUCCESSOR_CLONE;
    if (option_given(v->options, "until"))
        return option_given(v->options, "members") ? SUCCESSOR_DEFAULT : SUCCESSOR_CLONE;
    return plan_source(&v->plan)->is_directory ? SUCCESSOR_CONFIRMED : SUCCESSOR_DEFAULT;
}

/* Decides all that does not depend on the members, and writes nothing. */
static enum ctl_exit prepare(struct recovery *v)
{
    struct rebuild *b = &v->rebuild;
    if (read_skips(option_text(v->options, "omit-command"), &v->plan, &b->skips) != CTL_OK)
        return CTL_USAGE;
    if (losses_include_default_user(&v->salvaged.losses) && !b->forgets_users)
        return ctl_say(CTL_INPUT, "the user 'default' may be lost, which could leave the cluster without a password: "
                                  "add a backup to the copies, or use --forget-users and create the users again");
    b->successor = choose_successor(v);
    b->handoff.has_old_users = !plan_source(&v->plan)->is_directory || option_given(v->options, "until");
    b->highest_id = highest_id(v);
    b->copies = v->all;
    b->n_copies = v->n;
    b->settings.is_clone = b->successor == SUCCESSOR_CLONE;
    b->settings.forgets_users = b->forgets_users;
    b->settings.is_row_lost = losses_include(&v->salvaged.losses, SPACE_SETTINGS, bytes_of_text(""));
    carried_settings_read(&b->settings, v->all, v->n, &v->plan);
    return recovery_losses_foresee(v);
}

static void note_omissions(const struct skips *s)
{
    char text[APPLY_MARK_TEXT_BYTES];
    for (const struct skip *skip = s->all; skip < s->all + s->n; skip++)
        if (skip->mark.index != 0)
            ctl_note("omitted %s", apply_mark_text(&skip->mark, text));
}

static enum ctl_exit apply(struct recovery *v)
{
    const char *members = option_text(v->options, "members");
    if ((members != NULL ? choose_members(members, plan_source(&v->plan), &v->rebuild.join)
                         : keep_member(&v->all[0], &v->rebuild.join)) != CTL_OK)
        return CTL_USAGE;
    enum ctl_exit status = prepare(v);
    if (status != CTL_OK)
        return status == CTL_REFUSED ? ctl_say(status, "no cluster was created") : status;
    v->is_made = rebuild_run(&v->rebuild);
    progress_end(&v->progress);
    if (!v->is_made)
        return ctl_say(v->rebuild.skips.is_rejected ? CTL_USAGE : CTL_OUTPUT, "%s; no cluster was created",
                       v->rebuild.error);
    note_omissions(&v->rebuild.skips);
    if (!v->options->json)
        recovery_print_result(v);
    return CTL_OK;
}

static enum ctl_exit dry_run(struct recovery *v)
{
    enum ctl_exit status = prepare(v);
    if (status == CTL_OK && !v->options->json)
        puts("\nWhat to do next: run 'holdfast recover apply' with the same copies, --into DIR and --members "
             "HOST:PORT,...\nIf 'holdfast setup' made this cluster, run 'holdfast setup recover' instead.");
    return status;
}

static enum ctl_exit read_until(const char *text, struct moment *ret)
{
    enum ctl_exit status = text != NULL ? moment_parse("until", text, "a log index", ret) : CTL_OK;
    if (status == CTL_OK && text != NULL && ret->kind == MOMENT_NUMBER && ret->number == 0)
        return ctl_say(CTL_USAGE, "invalid value '%s' for --until: a log index is a positive integer", text);
    return status;
}

static enum ctl_exit recover(struct ctl *ctl, struct apply_mark *mark)
{
    const struct command_line *o = ctl->options;
    struct recovery v = {
        .options = o, .rebuild = {.plan = &v.plan, .into = option_text(o, "into"), .progress = on_progress, .ctx = &v}};
    if (read_until(option_text(o, "until"), &v.until) != CTL_OK)
        return CTL_USAGE;
    v.rebuild.forgets_users = option_given(o, "forget-users");
    v.rebuild.mark = mark;
    v.all = calloc((size_t)ctl->argc, sizeof *v.all); /* The copies, and the joined log. */
    progress_begin(&v.progress);
    enum ctl_exit status = v.all != NULL ? make_plan(&v, ctl->argc - 1, ctl->argv + 1) : ctl_failed(ctl, CLIENT_ENOMEM);
    if (status == CTL_OK)
        status = v.rebuild.into != nullptr ? apply(&v) : dry_run(&v);
    if (o->json && status == CTL_OK)
        status = recovery_print_json(&v);
    else if (o->json && status == CTL_REFUSED)
        recovery_print_json(&v);
    while (v.n > 0)
        remains_close(&v.all[--v.n]);
    free(v.all);
    salvaged_release(&v.salvaged);
    handoff_release(&v.rebuild.handoff);
    buf_release(&v.rebuild.settings.map);
    return status;
}

enum ctl_exit recovery_plan(struct ctl *ctl)
{
    return recover(ctl, NULL);
}

enum ctl_exit recovery_apply(struct ctl *ctl)
{
    if (option_given(ctl->options, "clone") && option_given(ctl->options, "supersede"))
        return ctl_say(CTL_USAGE, "--clone and --supersede cannot be combined");
    return option_given(ctl->options, "into")
               ? replay_guard_run(ctl, recover)
               : ctl_say(CTL_USAGE, "--into DIR is required: it names the new data directory");
}
