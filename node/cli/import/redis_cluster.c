/* redis_cluster.c - reads all masters of a Redis Cluster, which it finds with CLUSTER SLOTS as clients do. A key that
 * moves between masters could be missed by both scans. So each master must confirm its slots before any key is read,
 * and again after the last one, with the same configuration epoch and with no migration in progress. */
#include "node/cli/import/redis.h"
#include "store/base/host_port.h"
#include <stdlib.h>

#define NODE_ID_BYTES 41
#define NO_MASTER (-1)

struct master {
    char id[NODE_ID_BYTES], hostname[ADDRESS_HOST_MAX + 1];
    struct address address;
    char epoch[24]; /* Empty until the master has been checked. */
};

struct topology {
    const struct redis_login *login;
    struct master *masters;
    int n_masters;
    int owners[KEY_SLOTS]; /* Indexes into masters. */
};

/* ---- CLUSTER SLOTS ---- */

/* A node is [endpoint, port, ID, metadata]. Without an endpoint, it has the host that the request was sent to. */
static bool parse_node(const struct topology *t, const struct resp_value *node, struct master *ret)
{
    char text[ADDRESS_HOST_MAX + 32];
    if (node->type != RESP_ARRAY || node->n < 3 || node->parts[1].type != RESP_INT || node->parts[2].type != RESP_BULK)
        return false;
    const char *host =
        node->parts[0].type == RESP_BULK && node->parts[0].len > 0 ? node->parts[0].bytes : t->login->address.host;
    const struct resp_value *hostname =
        node->n > 3 ? resp_value_typed_field(&node->parts[3], "hostname", RESP_BULK) : NULL;
    *ret = (struct master){0};
    snprintf(ret->id, sizeof ret->id, "%s", node->parts[2].bytes);
    snprintf(ret->hostname, sizeof ret->hostname, "%s", hostname != NULL ? hostname->bytes : "");
    host_port_format(host, (unsigned)node->parts[1].n, text, sizeof text);
    return address_parse(text, strlen(text), &ret->address);
}

/* A range is [first slot, last slot, master, replicas...]. */
static bool add_range(struct topology *t, const struct resp_value *range)
{
    struct master *added = &t->masters[t->n_masters];
    if (range->type != RESP_ARRAY || range->n < 3 || range->parts[0].n < 0 || range->parts[1].n >= KEY_SLOTS ||
        !parse_node(t, &range->parts[2], added))
        return false;
    int owner = 0;
    while (strcmp(t->masters[owner].id, added->id) != 0)
        owner++;
    t->n_masters += owner == t->n_masters;
    for (int64_t slot = range->parts[0].n; slot <= range->parts[1].n; slot++)
        t->owners[slot] = owner;
    return true;
}

static bool check_coverage(const struct topology *t, struct dialog *seed)
{
    int n = 0, first = 0;
    for (int slot = KEY_SLOTS - 1; slot >= 0; slot--) {
        if (t->owners[slot] == NO_MASTER) {
            n++;
            first = slot;
        }
    }
    return n == 0 || job_fail(seed->job, JOB_INPUT,
                              "%s belongs to a Redis Cluster in which %d of %d slots have no master, such as slot %d: "
                              "repair the cluster first; see 'redis-cli --cluster check'",
                              seed->name, n, KEY_SLOTS, first);
}

static bool read_topology(struct topology *t, struct dialog *seed)
{
    if (!dialog_ask(seed, RESP_ARRAY, DIALOG_NO_ARG, "CLUSTER SLOTS"))
        return false;
    t->masters = calloc((size_t)seed->reply->n + 1, sizeof *t->masters);
    if (t->masters == NULL)
        return job_fail(seed->job, JOB_OUTPUT, "out of memory");
    for (int slot = 0; slot < KEY_SLOTS; slot++)
        t->owners[slot] = NO_MASTER;
    for (int64_t i = 0; i < seed->reply->n; i++)
        if (!add_range(t, &seed->reply->parts[i]))
            return redis_fail_form(seed, "CLUSTER SLOTS");
    return check_coverage(t, seed);
}

/* ---- CLUSTER NODES ---- */

/* `ranges` is the end of a node's line, such as "0-5460 7000". Are these exactly the slots of that master? */
static bool has_slots(const struct topology *t, int master, const char *ranges)
{
    long n = 0;
    for (int slot = 0; slot < KEY_SLOTS; slot++)
        n += t->owners[slot] == master;
    for (char *end; ranges[0] == ' '; ranges = end) {
        long first = strtol(ranges + 1, &end, 10), last = *end == '-' ? strtol(end + 1, &end, 10) : first;
        for (long slot = first; slot <= last; slot++, n--)
            if (slot < 0 || slot >= KEY_SLOTS || t->owners[slot] != master)
                return false;
    }
    return n == 0;
}

/* A line has: ID, address, flags, master, ping sent, pong received, epoch, link state, slots. */
static bool check_master(struct topology *t, int index, struct dialog *d)
{
    struct master *m = &t->masters[index];
    char id[NODE_ID_BYTES], epoch[sizeof m->epoch];
    int len = 0;
    if (!dialog_ask(d, RESP_BULK, DIALOG_NO_ARG, "CLUSTER NODES"))
        return false;
    const char *line = strstr(d->reply->bytes, " myself,");
    while (line != NULL && line > d->reply->bytes && line[-1] != '\n')
        line--;
    if (line == NULL || sscanf(line, "%40s %*s %*s %*s %*s %*s %23s %*s%n", id, epoch, &len) != 2 || len == 0)
        return redis_fail_form(d, "CLUSTER NODES");
    const char *slots = line + len, *migration = memchr(slots, '[', strcspn(slots, "\n"));
    if (migration != NULL)
        return job_fail(d->job, JOB_INPUT, "%s: slot %ld is being migrated: retry when resharding has finished",
                        d->name, strtol(migration + 1, NULL, 10));
    if (strcmp(id, m->id) != 0)
        return job_fail(d->job, JOB_INPUT, "%s is node %s, but the cluster announces this address for node %s", d->name,
                        id, m->id);
    if (!has_slots(t, index, slots) || (m->epoch[0] != '\0' && strcmp(m->epoch, epoch) != 0))
        return job_fail(
            d->job, JOB_INPUT,
            "%s: its slots have changed, because of resharding or a failover: retry when the cluster is stable",
            d->name);
    memcpy(m->epoch, epoch, sizeof epoch);
    return true;
}

/* ---- Reading ---- */

/* Checks each master. With a sink, it also reads the master's keys. All masters have the same functions. */
static bool visit_masters(struct topology *t, struct sink *s)
{
    bool ok = true;
    for (int i = 0; ok && i < t->n_masters; i++) {
        const struct master *m = &t->masters[i];
        struct dialog d;
        ok = redis_connect(t->login, &m->address, m->hostname[0] != '\0' ? m->hostname : NULL, &d) ||
             job_add_advice(d.job, "this is a master of the Redis Cluster, and the import needs all masters");
        ok = ok && check_master(t, i, &d) &&
             (s == NULL || (redis_scan(&d, s, NULL) && (i > 0 || redis_omit_functions(&d, s))));
        dialog_close(&d);
    }
    return ok;
}

bool redis_read_cluster(const struct redis_login *login, struct dialog *seed, struct sink *s)
{
    struct topology *t = calloc(1, sizeof *t);
    if (t == NULL)
        return job_fail(s->job, JOB_OUTPUT, "out of memory");
    t->login = login;
    bool ok = read_topology(t, seed) && visit_masters(t, NULL) && visit_masters(t, s) && visit_masters(t, NULL);
    free(t->masters);
    free(t);
    return ok;
}
