/* redis_replica.c - checks that a replica has all writes of its master. A replica reports its link as up until a
 * timeout of a minute, and does not know how far behind it is. So the master is asked for its replication offset, and
 * the replica must reach that offset. Offsets are comparable between servers with the same replication ID, also along
 * a chain of replicas. */
#include "node/client/fields.h"
#include "node/cli/import/redis.h"
#include "store/base/host_port.h"
#include <inttypes.h>
#include <poll.h>

#define CHAIN_MAX 8
#define POLL_MS 20
#define SILENCE_S_MAX 25 /* By default, a master pings its replicas every 10 s. */
#define REPLICATION_ID_BYTES 41

static bool is_replica(const struct resp_value *info)
{
    return redis_info_is(info, "role", "slave");
}

bool redis_check_link(struct dialog *d, const struct resp_value *info)
{
    if (!redis_info_is(info, "master_link_status", "down") && !redis_info_is(info, "master_sync_in_progress", "1"))
        return true;
    return job_fail(d->job, JOB_INPUT,
                    "%s is a replica that is not in sync with its master, so it may lack data: import from the "
                    "master. If the master is lost, promote the replica with REPLICAOF NO ONE",
                    d->name);
}

static bool parse_master(const struct resp_value *info, struct address *ret)
{
    char host[ADDRESS_HOST_MAX + 1], text[ADDRESS_HOST_MAX + 16];
    int64_t port;
    if (!fields_copy(info->bytes, "master_host", host, sizeof host) ||
        !fields_number(info->bytes, "master_port", &port))
        return false;
    host_port_format(host, (unsigned)port, text, sizeof text);
    return address_parse(text, strlen(text), ret);
}

/* After a promotion, master_replid2 has the previous ID. */
static bool has_same_history(const struct resp_value *replica, const struct resp_value *master)
{
    char id[REPLICATION_ID_BYTES];
    return fields_copy(replica->bytes, "master_replid", id, sizeof id) &&
           (redis_info_is(master, "master_replid", id) || redis_info_is(master, "master_replid2", id));
}

/* The INFO of the replica's master, to be freed by the caller. NULL: the login's job has failed. */
static struct resp_value *ask_master(const struct redis_login *login, const struct resp_value *replica)
{
    struct address address;
    struct dialog d;
    if (!parse_master(replica, &address)) {
        job_fail(login->job, JOB_INPUT, "INFO has no address of the master");
        return NULL;
    }
    struct resp_value *info = redis_connect(login, &address, NULL, &d) ? redis_info(&d) : NULL;
    dialog_close(&d);
    if (info == NULL || has_same_history(replica, info))
        return info;
    job_fail(login->job, JOB_INPUT, "%s has another replication ID", address.name);
    resp_value_free(info);
    return NULL;
}

/* The offset of the master at the head of the chain. False: the login's job has failed. */
static bool read_master_offset(const struct redis_login *login, const struct resp_value *replica, int64_t *ret)
{
    struct resp_value *info = ask_master(login, replica);
    for (int i = 1; info != NULL && is_replica(info) && i < CHAIN_MAX; i++) {
        struct resp_value *next = ask_master(login, info);
        resp_value_free(info);
        info = next;
    }
    bool ok = info != NULL && !is_replica(info) && fields_number(info->bytes, "master_repl_offset", ret);
    resp_value_free(info);
    return ok || job_fail(login->job, JOB_INPUT, "no master reports an offset");
}

static bool await_offset(struct dialog *d, int64_t master_offset, unsigned timeout_ms)
{
    int64_t deadline_ms = channel_now_ms() + timeout_ms, offset = 0;
    for (;; poll(NULL, 0, POLL_MS)) {
        struct resp_value *info = redis_info(d);
        if (info == NULL)
            return false;
        fields_number(info->bytes, "slave_repl_offset", &offset);
        resp_value_free(info);
        if (offset >= master_offset)
            return true;
        if (channel_now_ms() >= deadline_ms)
            return job_fail(d->job, JOB_INPUT,
                            "%s is a replica that is still %" PRId64 " bytes behind its master after %g s, so it "
                            "lacks writes: import from the master, or wait longer with --timeout",
                            d->name, master_offset - offset, timeout_ms / 1000.0);
        job_tell(d->job, "waiting for the replica to catch up with its master");
    }
}

/* A master behind a firewall can be accepted if the replica still receives its pings. */
static bool accept_unverified(struct dialog *d, const struct resp_value *info, const char *why, struct sink *s)
{
    int64_t silence_s = 0;
    fields_number(info->bytes, "master_last_io_seconds_ago", &silence_s);
    if (silence_s > SILENCE_S_MAX)
        return job_fail(d->job, JOB_INPUT,
                        "%s is a replica that has received nothing from its master for %" PRId64 " s, so it may lack "
                        "data (%s). If the master is lost, promote the replica with REPLICAOF NO ONE",
                        d->name, silence_s, why);
    return sink_foresee_loss(s, JOB_INPUT, "accept-loss", "replica_unverified",
                             "%s is a replica that may lack recent writes, because its offset cannot be compared with "
                             "its master's (%.300s): import from the master",
                             d->name, why);
}

bool redis_check_replica(const struct redis_login *login, struct dialog *d, const struct resp_value *info,
                         struct sink *s)
{
    struct job attempt = {.progress = d->job->progress, .ctx = d->job->ctx};
    struct source quick = *login->source;
    struct redis_login master_login = *login;
    int64_t master_offset = 0;
    if (!is_replica(info))
        return true;
    if (!redis_check_link(d, info))
        return false;
    quick.timeout_ms = quick.probe_ms;
    master_login.source = &quick;
    master_login.job = &attempt;
    return read_master_offset(&master_login, info, &master_offset) ? await_offset(d, master_offset, quick.probe_ms)
                                                                   : accept_unverified(d, info, attempt.why, s);
}
