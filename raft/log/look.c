/* look.c - the log of a node that does not run, for whoever saves what is in it: reading as a start does, but taking
 * what a start refuses. */
#include "raft/log/log_internal.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* By its first file, as meta may be what was lost. */
static int read_whose(struct log *l, uint64_t number, char error[256])
{
    struct segment_header header;
    int rc = reader_open(&l->reader, l->io, number, &header, error);
    reader_close(&l->reader);
    if (rc != 0)
        return rc;
    memcpy(l->options.cluster_id, header.cluster_id, LOG_CLUSTER_ID_BYTES);
    l->options.node_id = header.node_id;
    return 0;
}

static int read_files(struct log *l, const struct recovery_names *names, struct log_position end, char error[256])
{
    struct recovery v = log_begin_recovery(l, error);
    int rc = recovery_run(&v, names, end);
    recovery_release(&v);
    return rc;
}

static bool is_damage(int rc)
{
    return rc == LOG_ECORRUPT || rc == LOG_EIO;
}

/* Without "meta" and the watermark, a log that has lost its end looks intact. `error` says so, or is empty. */
static int read_expected_end(struct log *l, char error[256])
{
    char why[256];
    int rc = meta_open(&l->meta, l->io, error);
    if (rc == LOG_EVERSION)
        return rc;
    error[0] = '\0';
    if (log_read_watermark(l, why) == LOG_EIO)
        memcpy(error, why, sizeof why);
    else if (rc != 0 || log_lacks_watermark(l))
        log_explain_unknown_end(rc != 0 ? META_NAME : WATERMARK_NAME, error);
    return 0;
}

/* A file that has no header keeps all from being read: then those before it are. */
static int read_what_is_whole(struct log *l, struct recovery_names names, char error[256])
{
    char later[256];
    int rc = read_expected_end(l, error);
    if (rc != 0)
        return rc;
    rc = read_files(l, &names, log_expected_end(l), error);
    if (rc == 0 && log_lost(l).term != 0)
        snprintf(error, 256, "fsynced entries were lost, and the node has not received them again");
    for (; is_damage(rc) && l->segments.n == 0 && names.n_logs > 0; names.n_logs--)
        rc = read_files(l, &names, (struct log_position){0}, later);
    return is_damage(rc) && l->segments.n > 0 ? 0 : rc;
}

static int look(struct log *l, char error[256])
{
    struct recovery_names names;
    int rc = recovery_list(l->io, &names, error);
    if (rc != 0)
        return rc;
    rc = names.n_logs > 0 ? read_whose(l, names.logs[0], error) : LOG_ENOENT;
    if (rc == 0)
        rc = read_what_is_whole(l, names, error);
    recovery_names_release(&names);
    return rc;
}

int log_look(struct io *io, char error[256], struct log_options *ret_whose, struct log **ret)
{
    struct log *l = calloc(1, sizeof *l);
    snprintf(error, 256, "out of memory");
    if (l == NULL)
        return LOG_ENOMEM;
    l->io = l->group.io = io;
    l->failed = true;            /* It writes nothing. */
    l->options.has_peers = true; /* A missing watermark is reported for any node. */
    cache_init(&l->cache, 1);
    spares_init(&l->spares, io, 0, 0, log_spares_changed);
    int rc = terms_init(&l->terms, 0, 0);
    if (rc == 0)
        rc = look(l, error);
    if (rc != 0) {
        log_destroy(l);
        return rc;
    }
    *ret_whose = l->options;
    *ret = l;
    return 0;
}
