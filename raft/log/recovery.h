/* recovery.h - reading the whole log when it is opened: what the files hold, what is damaged, what is a torn tail.
 * Blocking; reads only, but for what recovery_finish_tail() says. */
#pragma once
#include "raft/log/cache.h"
#include "raft/log/segments.h"
#include "raft/log/terms.h"
#include "raft/log/watermark.h"

struct recovery_names {
    uint64_t *logs, *spares; /* Numbers, sorted. */
    size_t n_logs, n_spares;
    bool meta; /* The meta file is there. */
    /* While listing: */
    size_t logs_capacity, spares_capacity;
    bool out_of_memory;
};

struct recovery {
    struct io *io;
    const struct log_options *options;
    const struct watermark_state *watermark;
    struct segments *segments; /* To be filled. */
    struct terms *terms;
    struct cache *cache;
    char *error; /* 256 bytes */

    struct segment_reader reader;
    struct segment_header header; /* Of the file being read. */
    bool passing;                 /* Those behind it will fill the cache: its entries are not copied there. */
    size_t first;                 /* names.logs[first] is the first file that counts: those before are obsolete. */
    bool begins_anew;             /* That file began the log after a snapshot. */
    uint64_t end;                 /* Of the records of the last file read so far, */
    uint32_t seed, chain;         /* its header's crc and its last record's crc. */
    uint64_t file_bytes;          /* Its size. */
    uint64_t last_index;          /* Of the last record in it that was an entry; 0: none. */
    bool marked;                  /* Its last record is a mark. */
    uint64_t synced;              /* What of it is known to have been synced ends here. */
    uint64_t leftover_end;        /* Whole records behind a torn tail end here; 0: none. */
    uint64_t resumed;             /* The offset in that file after its last damage; 0: it has none. */
    bool has_skipped;             /* There is damage, which `error` describes even if the recovery succeeds. */
    struct {
        bool is_open; /* No record after the damage has been connected to the log or to the state yet. */
        size_t n_segments;
        uint64_t end; /* The log before the damage has so many files, and ends at this offset. */
    } gap;
};

/* What is in the directory. 0, LOG_EIO, LOG_ENOMEM with a sentence. */
int recovery_list(struct io *io, struct recovery_names *ret, char error[256]);
void recovery_names_release(struct recovery_names *n);

/* Read names->logs, at least one, whose entries must reach the position `synced`.
 * Fills segments, terms and cache, which are empty, and the fields after `reader`. After LOG_ECORRUPT, they describe the
 * log up to the damage.
 * Errors, with a sentence: LOG_EIO, LOG_ENOMEM, LOG_ECORRUPT, LOG_EVERSION, LOG_EFOREIGN. */
int recovery_run(struct recovery *v, const struct recovery_names *names, struct log_position synced);
/* Before the last file is synced: wipe whole records left behind a torn tail, so that they never count, and write what
 * may never have been synced once more. 0 or LOG_EIO, with a sentence. */
int recovery_finish_tail(struct recovery *v, struct io_file *f);
void recovery_release(struct recovery *v);
/* "node 3 of cluster 00112233445566778899aabbccddeeff" */
void recovery_identity(char text[80], const uint8_t cluster_id[LOG_CLUSTER_ID_BYTES], uint64_t node_id);
