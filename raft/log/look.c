/* look.c - the log of a node that does not run, for whoever saves what is in it: reading as a start does, but taking
 * what a start refuses. */
#include "raft/log/log_internal.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* From the first intact header, because "meta" may be what was lost, or else from "meta". */
static int read_whose(struct log *l, const struct recovery_names *names, char error[256])
{
    struct segment_header h = {.is_corrupt = true};
    for (size_t i = 0; h.is_corrupt && i < names->n_logs; i++) {
        int rc = reader_open(&l->reader, l->io, names->logs[i], &h, error);
        reader_close(&l->reader);
        if (rc != 0 && rc != LOG_ECORRUPT)
            return rc;
    }
    memcpy(l->options.cluster_id, h.is_corrupt ? l->meta.state.cluster_id : h.cluster_id, LOG_CLUSTER_ID_BYTES);
    l->options.node_id = h.is_corrupt ? l->meta.state.node_id : h.node_id;
    return l->options.node_id != 0 ? 0 : LOG_ECORRUPT;
}

/* Sets `error` only if the log ends early. */
static int read_files(struct log *l, const struct recovery_names *names, struct log_position end, char error[256])
{
    char why[256];
    struct recovery v = log_begin_recovery(l, why);
    int rc = recovery_run(&v, names, end);
    log_end_recovery(l, &v);
    if (rc != 0)
        memcpy(error, why, sizeof why);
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
    if (rc != 0)
        l->meta.state.term = UINT64_MAX; /* The log may have had entries of any term. */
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
    int rc = read_files(l, &names, log_expected_end(l), error);
    if (is_damage(rc))
        memcpy(l->damage, error, sizeof l->damage);
    if (rc == 0 && log_lost(l).term != 0)
        snprintf(error, 256, "fsynced entries were lost, and the node has not received them again");
    for (; is_damage(rc) && l->segments.n == 0 && names.n_logs > 0; names.n_logs--)
        rc = read_files(l, &names, (struct log_position){0}, later);
    if (l->segments.n == 0)
        terms_reset(&l->terms, 0, 0);
    return is_damage(rc) ? 0 : rc;
}

static void note_loss(struct log *l, const struct recovery_names *names)
{
    char ignored[256];
    struct log_id last;
    if (log_find_last_entry(l, names, ignored, &last) != 0 || log_term(l) == UINT64_MAX)
        last = (struct log_id){log_term(l), LOG_INDEX_UNKNOWN};
    l->meta.state.lost = log_id_max(l->meta.state.lost, last);
}

static int look(struct log *l, char error[256])
{
    char why[256] = "corrupt: neither a log file nor the file " META_NAME " has a node ID";
    struct recovery_names names;
    int rc = recovery_list(l->io, &names, error);
    if (rc != 0)
        return rc;
    rc = names.n_logs > 0 ? read_expected_end(l, error) : LOG_ENOENT;
    if (rc == 0 && (rc = read_whose(l, &names, why)) != 0)
        memcpy(error, why, sizeof why);
    if (rc == 0)
        rc = read_what_is_whole(l, names, error);
    if (rc == 0 && error[0] != '\0')
        note_loss(l, &names);
    recovery_names_release(&names);
    return rc;
}

struct log *log_new_read_only(struct io *io)
{
    struct log *l = calloc(1, sizeof *l);
    if (l == NULL)
        return NULL;
    l->io = l->group.io = io;
    l->failed = true; /* It writes nothing. */
    cache_init(&l->cache, 1);
    spares_init(&l->spares, io, 0, 0, log_spares_changed);
    if (terms_init(&l->terms, 0, 0) == 0)
        return l;
    log_destroy(l);
    return NULL;
}

int log_look(struct io *io, char error[256], struct log_options *ret_whose, struct log **ret)
{
    struct log *l = log_new_read_only(io);
    snprintf(error, 256, "out of memory");
    if (l == NULL)
        return LOG_ENOMEM;
    l->options.has_peers = true; /* A missing watermark is reported for any node. */
    int rc = look(l, error);
    if (rc != 0) {
        log_destroy(l);
        return rc;
    }
    *ret_whose = l->options;
    *ret = l;
    return 0;
}

uint64_t log_look_end(struct io *io)
{
    char ignored[256];
    struct log *l = log_new_read_only(io);
    if (l == NULL)
        return 0;
    uint64_t index = read_expected_end(l, ignored) == 0 ? l->found.last.index : 0;
    log_destroy(l);
    return index;
}
