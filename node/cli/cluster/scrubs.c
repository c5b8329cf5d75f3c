/* scrubs.c - SCRUB START once, SCRUB STATUS until each has come to an end. A node that finds its file damaged may go
 * away or take its state from the others; either way that is told. */
#include "node/cli/cluster/scrubs.h"
#include "node/cli/base/progress.h"
#include "node/cli/base/view.h"
#include <poll.h>
#include <stdio.h>
#include <string.h>

#define PAUSE_MS 50

static const char *const words[] = {"not asked", "unable", "running", "sound", "damaged", "failed", "gone"};

const char *scrub_word(enum scrub_state state)
{
    return words[state];
}

bool scrub_is_denied(const struct scrub *s)
{
    return s->state == SCRUB_UNABLE && cause_is_denial(s->cause);
}

/* ---- What a node answers ---- */

static void take_map(struct scrub *s, const struct resp_value *map)
{
    const char *state = view_text(map, "state");
    if (strcmp(state, "never") == 0) { /* It was begun, so this is another process by now. */
        s->state = SCRUB_GONE;
        return;
    }
    s->state = SCRUB_FAILED;
    for (size_t i = SCRUB_RUNNING; i <= SCRUB_FAILED; i++)
        if (strcmp(state, words[i]) == 0)
            s->state = (enum scrub_state)i;
    s->rows = view_int(map, "rows");
    s->of = view_int(map, "of");
    s->index = view_int(map, "index");
    s->took_ms = view_int(map, "took_ms");
    snprintf(s->error, sizeof s->error, "%s", view_text(map, "error"));
}

static void take_reply(struct scrub *s, const struct ask *ask)
{
    s->cause = ask->cause;
    if (ask->reply == NULL) {
        s->state = SCRUB_GONE;
        snprintf(s->error, sizeof s->error, "%s", ask->why);
    } else if (view_pairs(ask->reply) >= 0) {
        take_map(s, ask->reply);
    } else {
        s->state = SCRUB_UNABLE;
        snprintf(s->error, sizeof s->error, "%.255s",
                 ask->reply->bytes != NULL ? ask->reply->bytes : "unexpected reply");
    }
}

/* Those of which nothing is known in the end yet. */
static int ask_open(const struct ctl *ctl, const struct report *r, struct scrub *scrubs, enum scrub_state open,
                    const char *verb)
{
    const char *const argv[] = {"SCRUB", verb};
    struct ask asks[CLIENT_NODES_MAX] = {{0}};
    int whose[CLIENT_NODES_MAX], n = 0;
    for (int i = 0; i < r->n_nodes; i++) {
        if (!r->nodes[i].up || scrubs[i].state != open)
            continue;
        whose[n] = i;
        asks[n++].address = r->nodes[i].address;
    }
    int rc = ask_all(ctl, asks, (size_t)n, 2, argv);
    for (int i = 0; rc == 0 && i < n; i++)
        take_reply(&scrubs[whose[i]], &asks[i]);
    ask_release(asks, (size_t)n);
    return rc;
}

/* ---- All of them ---- */

static bool any_runs(const struct report *r, const struct scrub *scrubs)
{
    for (int i = 0; i < r->n_nodes; i++)
        if (scrubs[i].state == SCRUB_RUNNING)
            return true;
    return false;
}

/* "n1:7401 45%, n3:7401 80%" */
static void tell_progress(struct progress *p, const struct report *r, const struct scrub *scrubs)
{
    char line[1024] = "";
    for (int i = 0; i < r->n_nodes; i++) {
        size_t len = strlen(line);
        if (scrubs[i].state == SCRUB_RUNNING)
            snprintf(line + len, sizeof line - len, "%s%s %d%%", len > 0 ? ", " : "", r->nodes[i].address,
                     scrubs[i].of > 0 ? (int)(100 * scrubs[i].rows / scrubs[i].of) : 0);
    }
    progress_say(p, "verifying the state files: %s", line);
}

static void judge(struct report *r, const struct report_node *node, const struct scrub *s)
{
    if (scrub_is_denied(s)) {
        report_find(r, FINDING_WRONG, "this user lacks the permission to verify the state file of %s", node->name);
        report_advise(r, "log in as a user with the +scrub permission, or use --quick");
        return;
    }
    if (s->state == SCRUB_DAMAGED)
        report_find(r, FINDING_WRONG, "%s: %s", node->name, s->error);
    else if (s->state == SCRUB_FAILED)
        report_find(r, FINDING_WRONG, "the state file of %s could not be verified: %s", node->name, s->error);
    else if (s->state == SCRUB_GONE)
        report_find(r, FINDING_WRONG,
                    "%s exited or restarted while its state file was being verified, possibly because it found "
                    "corruption: see its log",
                    node->name);
    else if (s->state == SCRUB_UNABLE)
        report_find(r, FINDING_WRONG, "%s cannot verify its state file: %s", node->name, s->error);
    else
        return;
    report_advise(r,
                  "read the log of %s and test its disk; a node with a corrupt state file resyncs from the other nodes",
                  node->name);
}

int scrub_files(const struct ctl *ctl, struct report *r, struct scrub ret[CLIENT_NODES_MAX])
{
    struct progress p;
    progress_begin(&p);
    int rc = ask_open(ctl, r, ret, SCRUB_NOT_ASKED, "START");
    while (rc == 0 && any_runs(r, ret)) {
        tell_progress(&p, r, ret);
        poll(NULL, 0, PAUSE_MS);
        rc = ask_open(ctl, r, ret, SCRUB_RUNNING, "STATUS");
    }
    progress_end(&p);
    for (int i = 0; rc == 0 && i < r->n_nodes; i++)
        judge(r, &r->nodes[i], &ret[i]);
    return rc;
}
