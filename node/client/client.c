/* client.c - opening and closing a client, and its public calls. call.c retries, and session.c has the session. */
#include "node/client/client_internal.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- Opening ---- */

bool client_guesses_nodes(const struct client *c)
{
    return client_group_guesses_nodes(c->group);
}

bool client_has_password(const struct client *c)
{
    return leader_conn_password(c->leader_conn) != NULL;
}

const char *client_bundle_user(const struct client *c)
{
    return leader_conn_bundle_user(c->leader_conn);
}

struct tls_files client_tls_files(const struct client *c)
{
    return certs_files(&c->leader_conn->certs);
}

const char *client_profile(const struct client *c)
{
    const struct profile *p = client_group_profile(c->group);
    return p->path[0] != '\0' && !p->is_ignored ? p->path : NULL;
}

const char *client_ignored_profile(const struct client *c)
{
    const struct profile *p = client_group_profile(c->group);
    return p->is_ignored ? p->path : NULL;
}

static struct client *client_new(void)
{
    struct client *c = calloc(1, sizeof *c);
    if (c == NULL)
        return NULL;
    pthread_mutex_init(&c->own_session.mutex, NULL);
    c->session = &c->own_session;
    c->pid = getpid();
    c->node = "";
    return c;
}

bool client_is_prepared(const struct client *c)
{
    return c->leader_conn != NULL;
}

bool client_prepare(struct client *c)
{
    if (c->leader_conn == NULL && (c->leader_conn = malloc(sizeof *c->leader_conn)) != NULL)
        leader_conn_init(c->leader_conn, c->group);
    return c->leader_conn != NULL;
}

int client_open(const struct client_options *options, struct client **ret)
{
    struct client *c = client_new();
    if (c == NULL)
        return CLIENT_ENOMEM;
    client_set_timeout(c, options->timeout_ms);
    c->extended_timeout_ms = options->extended_timeout_ms;
    c->session->ttl_ms = options->session_ttl_ms;
    int rc = client_group_open(options, c->message, &c->group);
    if (rc == 0 && !client_prepare(c))
        rc = CLIENT_ENOMEM;
    if (options->session_name != NULL && (c->session->name = strdup(options->session_name)) == NULL)
        rc = CLIENT_ENOMEM;
    if (rc == CLIENT_ENOMEM)
        client_close(c);
    else
        *ret = c;
    return rc;
}

static struct client *client_new_like(const struct client *like)
{
    struct client *c = client_new();
    if (c == NULL)
        return NULL;
    client_set_timeout(c, 0);
    c->extended_timeout_ms = like->extended_timeout_ms;
    c->group = client_group_share(like->group);
    return c;
}

struct client *client_open_like(const struct client *like)
{
    struct client *c = client_new_like(like);
    if (c != NULL && client_prepare(c))
        return c;
    client_close(c);
    return NULL;
}

struct client *client_open_sibling(const struct client *like)
{
    const char *name = like->own_session.name;
    struct client *c = client_new_like(like);
    if (c != NULL && (name == NULL || (c->own_session.name = strdup(name)) != NULL)) {
        c->own_session.ttl_ms = like->own_session.ttl_ms;
        return c;
    }
    client_close(c);
    return NULL;
}

void client_act_for(struct client *c, struct client *owner)
{
    c->session = &owner->own_session;
}

void client_set_name(struct client *c, const char *name)
{
    snprintf(c->leader_conn->name, sizeof c->leader_conn->name, "%s", name);
}

void client_set_timeout(struct client *c, unsigned timeout_ms)
{
    c->has_default_timeout = timeout_ms == 0;
    c->timeout_ms = timeout_ms != 0 ? timeout_ms : CLIENT_TIMEOUT_MS_DEFAULT;
}

void client_set_delay(struct client *c, unsigned delay_ms)
{
    c->delay_ms = delay_ms;
}

/* A cleanup may need a new connection, and then a commit that waits for the previous one. */
unsigned client_cleanup_ms(const struct client *c)
{
    if (c == NULL || c->group == NULL)
        return CLIENT_CLEANUP_MS_MIN;
    int64_t ms = 4 * client_group_latency_ms(c->group, LATENCY_ROUND_TRIP) +
                 2 * client_group_latency_ms(c->group, LATENCY_COMMIT);
    return CLIENT_CLEANUP_MS_MIN + (unsigned)(ms > 0 ? ms : 0);
}

int64_t client_commit_ms(const struct client *c)
{
    return client_group_latency_ms(c->group, LATENCY_COMMIT);
}

int64_t client_lookup_ms(const struct client *c)
{
    return c->lookup_ms;
}

static int64_t extension_left_ms(const struct client *c)
{
    int64_t ms = c->has_default_timeout ? UINT32_MAX : (int64_t)c->extended_timeout_ms - c->timeout_ms - c->lookup_ms;
    return ms > 0 ? ms : 0;
}

int64_t client_discount_lookup(struct client *c, int64_t took_ms)
{
    int64_t left_ms = extension_left_ms(c), ms = took_ms < left_ms ? took_ms : left_ms;
    c->lookup_ms += ms;
    return ms;
}

static int64_t deadline_from_now(const struct client *c)
{
    return channel_now_ms() + c->timeout_ms - c->delay_ms;
}

const char *client_message(const struct client *c)
{
    return c->message;
}

enum cause client_cause(const struct client *c)
{
    return c->cause;
}

const char *client_node(const struct client *c)
{
    return c->node;
}

int client_node_count(const struct client *c)
{
    return client_is_prepared(c) ? c->leader_conn->nodes.n_listed : 0;
}

/* Converts a place among the listed nodes to an index into all nodes. */
static int listed_index(const struct client *c, int node)
{
    assert(node >= 0 && node < client_node_count(c));
    return c->leader_conn->nodes.listed[node];
}

const char *client_node_name(const struct client *c, int node)
{
    return c->leader_conn->nodes.all[listed_index(c, node)].address.name;
}

int client_add_node(struct client *c, const char *address)
{
    struct address parsed;
    if (client_node_count(c) == CLIENT_NODES_MAX)
        snprintf(c->message, sizeof c->message, "more than %d nodes are listed", CLIENT_NODES_MAX);
    else if (!address_parse(address, strlen(address), &parsed))
        snprintf(c->message, sizeof c->message, "'%.80s' is not host:port", address);
    else {
        node_list_add(&c->leader_conn->nodes, &parsed);
        return 0;
    }
    return CLIENT_EINVAL;
}

void client_check_process(struct client *c)
{
    if (c->pid == getpid())
        return;
    if (client_is_prepared(c))
        leader_conn_disconnect(c->leader_conn);      /* Only our copy of it: the parent's goes on undisturbed. */
    pthread_mutex_init(&c->own_session.mutex, NULL); /* Another thread of the parent may have held it. */
    c->own_session.keepalive = NULL;
    c->own_session.id = 0;
    c->own_session.outer_serial = 0;
    c->pid = getpid();
}

bool client_is_connected(const struct client *c)
{
    return leader_conn_is_connected(c->leader_conn);
}

const char *client_cluster(const struct client *c)
{
    return c->leader_conn->cluster;
}

void client_disconnect(struct client *c)
{
    client_check_process(c);
    if (client_is_prepared(c))
        leader_conn_disconnect(c->leader_conn);
}

int client_no_memory(struct client *c)
{
    snprintf(c->message, sizeof c->message, "out of memory");
    return CLIENT_ENOMEM;
}

uint64_t client_replacements(const struct client *c)
{
    return client_is_prepared(c) ? c->leader_conn->n_replacements : 0;
}

/* Hanging up wakes whoever waits for an answer. */
void client_interrupt(struct client *c)
{
    c->is_interrupted = 1;
    leader_conn_visit_channels(c->leader_conn, channel_shut_down);
}

void client_abandon_call(struct client *c)
{
    if (c->is_exchanging)
        client_disconnect(c);
    client_resume(c);
}

void client_resume(struct client *c)
{
    c->is_interrupted = 0;
}

void client_close(struct client *c)
{
    if (c == NULL)
        return;
    client_act_for(c, c);
    client_leave_session(c);
    if (client_is_prepared(c))
        leader_conn_release(c->leader_conn);
    free(c->leader_conn);
    client_group_close(c->group);
    buf_release(&c->out);
    pthread_mutex_destroy(&c->own_session.mutex);
    free(c->own_session.name);
    free(c);
}

/* ---- The calls ---- */

int client_continue_call(struct client *c, bool is_write, unsigned wait_ms, const struct client_request *request,
                         const struct client_progress *progress, struct resp_value **ret)
{
    struct resp_value *reply = NULL;
    struct call call = {.is_write = is_write,
                        .deadline_ms = deadline_from_now(c) + wait_ms,
                        .sent_ms = progress->sent_ms,
                        .wait_ms = wait_ms,
                        .session = progress->session,
                        .serial = progress->serial,
                        .maybe = progress->may_be_done,
                        .n = 1,
                        .replies = &reply};
    client_check_process(c);
    int rc = is_write && c->session->ttl_ms != 0 ? call_once(c, &call, request) : call_many(c, &call, request);
    c->sent_ms = call.sent_ms;
    if (rc == 0)
        *ret = reply;
    return rc;
}

int64_t client_sent_ms(const struct client *c)
{
    return c->sent_ms;
}

int client_call_wait(struct client *c, bool is_write, unsigned wait_ms, int argc, const char *const *argv,
                     const size_t *lens, struct resp_value **ret)
{
    const struct client_request request = {argc, argv, lens};
    return client_continue_call(c, is_write, wait_ms, &request, &(struct client_progress){0}, ret);
}

int client_call(struct client *c, bool is_write, int argc, const char *const *argv, const size_t *lens,
                struct resp_value **ret)
{
    return client_call_wait(c, is_write, 0, argc, argv, lens, ret);
}

int client_call_many(struct client *c, bool is_write, size_t n, const struct client_request *requests,
                     struct resp_value **ret)
{
    if (n == 0)
        return 0;
    struct resp_value **replies = calloc(n, sizeof *replies);
    struct call call = {.is_write = is_write, .deadline_ms = deadline_from_now(c), .n = n, .replies = replies};
    client_check_process(c);
    int rc = replies == NULL ? client_no_memory(c) : call_many(c, &call, requests);
    if (rc == 0)
        memcpy(ret, replies, n * sizeof *ret);
    free(replies);
    return rc;
}

int client_call_unwrapped(struct client *c, int argc, const char *const *argv, const size_t *lens,
                          struct resp_value **ret)
{
    return client_call_many(c, true, 1, &(struct client_request){argc, argv, lens}, ret);
}

int client_read_many(struct client *c, size_t n, const struct client_request *requests, struct resp_value **ret)
{
    return client_call_many(c, false, n, requests, ret);
}

static int call_channel(struct client *c, int node, struct channel *ch, int64_t deadline_ms, struct resp_value **ret)
{
    int rc = channel_send(ch, c->out.text, c->out.len, deadline_ms);
    if (rc != 0)
        return leader_conn_from_channel(c->leader_conn, node, ch, rc);
    rc = channel_receive(ch, deadline_ms, ret);
    if (rc == 0) {
        c->node = c->leader_conn->nodes.all[node].address.name;
        return 0;
    }
    rc = leader_conn_from_channel(c->leader_conn, node, ch, rc);
    return rc == CLIENT_EUNAVAILABLE ? CLIENT_EUNKNOWN : rc;
}

unsigned client_await_lookup(struct client *c, int node)
{
    const struct address *address = &c->leader_conn->nodes.all[listed_index(c, node)].address;
    int64_t start_ms = channel_now_ms(), until_ms = deadline_from_now(c) + extension_left_ms(c);
    while (channel_awaits_lookup(address, until_ms) && !c->is_interrupted)
        ;
    int64_t took_ms = channel_now_ms() - start_ms;
    return (unsigned)(took_ms - client_discount_lookup(c, took_ms));
}

int client_dial(struct client *c, int node, struct channel *ret)
{
    unsigned spent_ms = client_await_lookup(c, node);
    int rc = node_conn_dial(c->leader_conn, listed_index(c, node), deadline_from_now(c) - spent_ms, ret);
    snprintf(c->message, sizeof c->message, "%s", rc != 0 ? c->leader_conn->message : "");
    c->cause = rc != 0 ? c->leader_conn->cause : CAUSE_OTHER;
    return rc;
}

int client_call_node(struct client *c, int node, int argc, const char *const *argv, const size_t *lens,
                     struct resp_value **ret)
{
    unsigned spent_ms = client_await_lookup(c, node);
    int64_t deadline_ms = deadline_from_now(c) - spent_ms;
    struct client_request request = {argc, argv, lens};
    struct channel channel;
    client_check_process(c);
    int rc = call_begin(c, 1, &request);
    if (rc != 0)
        return rc;
    rc = node_conn_dial(c->leader_conn, listed_index(c, node), deadline_ms, &channel);
    if (rc == 0)
        rc = call_channel(c, listed_index(c, node), &channel, deadline_ms, ret);
    channel_close(&channel);
    if (rc != 0) {
        snprintf(c->message, sizeof c->message, "%s", c->leader_conn->message);
        c->cause = c->leader_conn->cause;
    }
    return rc;
}
