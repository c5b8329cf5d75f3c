/* predecessors.c - old and new members may share IDs, so the old ones get a set of links of their own. These links never
 * come up: their HELLO is addressed to node 0, which every receiver rejects. */
#include "node/server/member/identity/predecessors.h"
#include "node/server/logging/log.h"
#include "node/server/member/identity/identity.h"
#include "node/server/member/node_state.h"
#include "store/base/text_file.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define REDIAL_MS 500 /* Below the default election timeout. */

static int load(struct node *n, char error[256])
{
    struct predecessors *p = n->predecessors;
    char path[NODE_PATH_BYTES], text[PREDECESSORS_TEXT_MAX + 1] = "";
    const char *rest = text;
    node_path_in(n, PREDECESSORS_FILE, path);
    if (!text_file_read_state(path, text, sizeof text) && errno != ENOENT) {
        snprintf(error, 256, "cannot read %.160s: %s", path,
                 errno == EILSEQ ? "it is not text; delete it" : strerror(errno));
        return NODE_EXIT_DATA_DIR;
    }
    for (int len; p->n < CONFIG_MEMBERS_MAX; rest += len, p->n++)
        if (sscanf(rest, "%" SCNu64 " %255s %n", &p->members[p->n].id, p->members[p->n].address, &len) != 2)
            break;
    if (*rest == '\0')
        return 0;
    snprintf(error, 256, "the file %.140s is invalid: expected up to %d lines of 'ID HOST:PORT'; correct or delete it",
             path, CONFIG_MEMBERS_MAX);
    return NODE_EXIT_DATA_DIR;
}

static void introduce(void *ctx, struct frame_greeting *g)
{
    node_introduce(ctx, g);
    g->to = 0;
}

/* A node of this cluster has taken over the address, under another name. */
static void on_refused(void *ctx, uint64_t peer, const struct frame_greeting *g)
{
    struct node *n = ctx;
    struct predecessors *p = n->predecessors;
    for (size_t i = 0; i < p->n; i++)
        if (p->members[i].id == peer && memcmp(g->cluster_id, n->cluster_id, sizeof n->cluster_id) == 0)
            p->members[i].address[0] = '\0';
}

static void on_log(void *ctx, enum link_level level, const char *text)
{
    (void)ctx;
    (void)level;
    log_write(LOG_DEBUG, "superseded cluster: %s", text);
}

int predecessors_open(struct node *n, const struct links_options *peers, char error[256])
{
    struct links_options o = {.loop = n->loop,
                              .node_id = peers->node_id,
                              .backoff_max_ms = REDIAL_MS,
                              .proofs = peers->proofs,
                              .dials_with = peers->dials_with,
                              .ctx = n,
                              .introduce = introduce,
                              .on_refused = on_refused,
                              .on_log = on_log};
    int rc = load(n, error);
    if (rc != 0 || n->predecessors->n == 0)
        return rc;
    memcpy(o.cluster_id, n->cluster_id, sizeof o.cluster_id);
    log_info("dialing the members of the superseded cluster, which the file " PREDECESSORS_FILE " lists, to stop them");
    return links_open(&o, error, &n->predecessors->links) == 0 ? 0 : NODE_EXIT_INTERNAL;
}

static bool is_held_by_member(struct node *n, const char *address)
{
    struct replica_status s;
    replica_status(n->cluster.replica, &s);
    for (size_t i = 0; i < s.n_members; i++)
        if (node_is_at(n, s.members[i].member.id, address))
            return true;
    return false;
}

void predecessors_dial(struct node *n)
{
    const struct predecessors *p = n->predecessors;
    for (const struct config_member *m = p->members; p->links != NULL && m < p->members + p->n; m++)
        links_peer(p->links, m->id, m->address[0] == '\0' || is_held_by_member(n, m->address) ? NULL : m->address);
}

static void on_closed(void *ctx)
{
    struct predecessors *p = ctx;
    p->links = NULL;
}

void predecessors_close(struct node *n)
{
    links_close(n->predecessors->links, on_closed, n->predecessors);
    while (n->predecessors->links != NULL)
        uv_run(n->loop, UV_RUN_ONCE);
}
