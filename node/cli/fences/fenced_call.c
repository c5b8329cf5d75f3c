/* fenced_call.c - a client learns its cluster only with its first request. A write is therefore sent with every fence
 * that may belong to that cluster. If a GUARD rejects it, nothing has run, and the write is sent again without the
 * fences that have turned out to belong to another cluster. */
#include "node/cli/fences/fenced_call.h"
#include "node/cli/fences/fences.h"
#include "node/cli/fences/request_words.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Before feature level 7, a request can have only one GUARD. The text is fixed. */
#define REPLY_ONE_GUARD "ERR 'guard' cannot be used inside 'guard'"

static const char never_fenced[] =
    "lock session acl member versions|load "
    "queue|take queue|takeany queue|complete queue|fail queue|release queue|progress "
    "workflow|resume workflow|step workflow|checkpoint workflow|complete workflow|fail workflow|sleep workflow|await "
    "workflow|map workflow|onundo workflow|patch workflow|lock workflow|unlock workflow|finish workflow|abort "
    "workflow|release";

static char message[FENCE_NAME_BYTES_MAX + 200];

/* The fences of one request, outermost first. */
struct guards {
    const struct fence *fences[FENCES_MAX];
    size_t n;
};

/* ---- Choosing the fences ---- */

static struct guards guards_for(const struct client_request *request)
{
    struct guards g = {};
    const struct client_request command = request_innermost(request);
    const struct fence *all = fences_all(&g.n);
    if (request_is_command(&command, never_fenced))
        g.n = 0;
    for (size_t i = 0; i < g.n; i++)
        g.fences[i] = &all[i];
    return g;
}

/* A recovery continues its cluster, so a lock from before the recovery still counts. Returns true if a fence went. */
static bool drop_foreign(struct guards *g, const char *cluster)
{
    size_t n_before = g->n;
    g->n = 0;
    for (size_t i = 0; i < n_before; i++)
        if (cluster_may_be_same(cluster, g->fences[i]->cluster) || cluster_supersedes(cluster, g->fences[i]->cluster))
            g->fences[g->n++] = g->fences[i];
    return g->n < n_before;
}

static bool drop_outermost(struct guards *g)
{
    if (g->n == 0 || g->fences[0]->is_explicit)
        return false;
    memmove(g->fences, g->fences + 1, --g->n * sizeof *g->fences);
    return true;
}

/* ---- Reading a rejection ---- */

static const char *after_code(const struct resp_value *reply, const char *code)
{
    return reply->type == RESP_ERROR && strncmp(reply->bytes, code, strlen(code)) == 0 ? reply->bytes + strlen(code)
                                                                                       : nullptr;
}

/* `detail` is "NAME CURRENT". An error reply has spaces for line breaks, and ends at a NUL in the name. */
static bool is_about(const char *detail, const struct fence *fence)
{
    for (const char *c = fence->name; *c != '\0'; c++, detail++)
        if (*detail != (*c == '\r' || *c == '\n' ? ' ' : *c))
            return false;
    if (strlen(fence->name) < fence->name_len)
        return *detail == '\0';
    return *detail == ' ' && detail[1 + strspn(detail + 1, "0123456789")] == '\0';
}

/* The command inside can reply STALETOKEN too, about a job or a GUARD of its own. */
static const struct fence *find_stale(const struct guards *g, const struct resp_value *reply)
{
    const char *detail = after_code(reply, "STALETOKEN ");
    for (size_t i = 0; detail != nullptr && i < g->n; i++)
        if (is_about(detail, g->fences[i]))
            return g->fences[i];
    return nullptr;
}

/* ---- Sending ---- */

struct words {
    const char **argv;
    size_t *lens;
    int argc;
};

static void add(struct words *w, struct bytes word)
{
    w->argv[w->argc] = (const char *)word.base;
    w->lens[w->argc++] = word.len;
}

/* GUARD may be inside ONCE, but not around it. */
static void add_guarded(struct words *w, const struct guards *g, const struct client_request *request)
{
    int n_once = request_once_words(request);
    for (int i = 0; i < n_once; i++)
        add(w, request_word(request, i));
    for (size_t i = 0; i < g->n; i++) {
        add(w, bytes_of_text("GUARD"));
        add(w, bytes_at(g->fences[i]->name, g->fences[i]->name_len));
        add(w, bytes_of_text(g->fences[i]->token));
    }
    for (int i = n_once; i < request->argc; i++)
        add(w, request_word(request, i));
}

static int send_guarded(struct client *c, bool is_write, unsigned wait_ms, const struct guards *g,
                        const struct client_request *request, struct resp_value **ret)
{
    size_t argc = (size_t)request->argc + GUARD_WORDS * g->n;
    struct words w = {calloc(argc, sizeof *w.argv), calloc(argc, sizeof *w.lens)};
    int rc = CLIENT_ENOMEM;
    if (w.argv != nullptr && w.lens != nullptr) {
        add_guarded(&w, g, request);
        rc = client_call_wait(c, is_write, wait_ms, w.argc, w.argv, w.lens, ret);
    }
    free(w.argv);
    free(w.lens);
    return rc;
}

/* Returns true if the request was rejected for a fence that can be left out, and leaves that fence out. */
static bool should_resend(struct guards *g, const struct client *c, int rc, const struct resp_value *reply)
{
    bool has_too_many = rc == 0 && after_code(reply, REPLY_ONE_GUARD) != nullptr;
    bool is_rejected = rc == CLIENT_EDENIED || has_too_many || (rc == 0 && find_stale(g, reply) != nullptr);
    return is_rejected && (drop_foreign(g, client_cluster(c)) || (has_too_many && drop_outermost(g)));
}

static void explain_loss(const struct fence *fence)
{
    snprintf(message, sizeof message, "lock '%s' is no longer held, so the write was rejected%s", fence->name,
             fence->is_explicit ? "" : "; to write without that lock, add --unfenced");
}

static void explain_denial(const struct fence *innermost)
{
    snprintf(message, sizeof message,
             "a write under lock '%s' also needs the permission to run GUARD and to read the enclosing locks; to write "
             "without them, add --unfenced",
             innermost->name);
}

int fenced_call(struct client *c, bool is_write, unsigned wait_ms, const struct client_request *request,
                struct resp_value **ret)
{
    struct guards g = guards_for(request);
    struct resp_value *reply = nullptr;
    int rc;
    message[0] = '\0';
    drop_foreign(&g, client_cluster(c));
    do {
        resp_value_free(reply);
        reply = nullptr;
        rc = send_guarded(c, is_write, wait_ms, &g, request, &reply);
    } while (should_resend(&g, c, rc, reply));
    if (rc == CLIENT_EDENIED && g.n > 0 && strstr(client_message(c), "NOPERM") != nullptr)
        explain_denial(g.fences[g.n - 1]);
    if (rc != 0)
        return rc;
    const struct fence *stale = find_stale(&g, reply);
    if (stale == nullptr) {
        *ret = reply;
        return 0;
    }
    explain_loss(stale);
    resp_value_free(reply);
    return FENCED_CALL_ELOST;
}

const char *fenced_call_message(void)
{
    return message;
}

void fenced_call_overhead(int64_t *ret_args, int64_t *ret_bytes)
{
    size_t n;
    const struct fence *all = fences_all(&n);
    *ret_args = GUARD_WORDS * (int64_t)n;
    *ret_bytes = 0;
    for (size_t i = 0; i < n; i++)
        *ret_bytes += (int64_t)(strlen("GUARD") + all[i].name_len + strlen(all[i].token));
}
