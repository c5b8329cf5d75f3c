/* saver.h - backups that this node makes, one at a time: into SAVER_FILE of its data directory (SAVE), or into a file
 * without a name that a client fetches (BACKUP). A second saver makes exports, which are copies reduced to what one user
 * may read (EXPORT). The two never copy at once: a backup ends an export, and waits until it is IDLE. Loop thread.
 *
 *     state       event                                                      then
 *     IDLE        saver_begin()                                              ASKED
 *     ASKED       a barrier begins                                           CONFIRMING
 *                 it may be stale                                            FLUSHING
 *     CONFIRMING  the barrier has passed                                     FLUSHING
 *     both        SAVER_CONFIRM_MS pass                                      IDLE, failed
 *     FLUSHING    the state file has all that was applied then               COPYING
 *                 the disk is too full for that                              IDLE, failed
 *     COPYING     the thread has ended                                       READY; IDLE if saved or failed
 *     any         its client ends it, or is silent for SAVER_PATIENCE_MS     IDLE
 *     READY       the same, for an export                                    COPYING, to free the file
 *
 * node_tick_saver() takes the steps that need the cluster. */
#pragma once
#include "node/settings/config.h"
#include "node/server/requests/barriers.h"
#include "store/dump/scope.h"
#include "store/files/snapshot.h"
#include "store/base/thread.h"

#define SAVER_FILE "dump.db"
#define SAVER_CONFIRM_MS 10000
#define SAVER_PATIENCE_MS 20000
#define SAVER_EXPORT_MS_MAX 3600000 /* So that one client cannot keep other users from exporting. */

enum saver_state { SAVER_IDLE, SAVER_ASKED, SAVER_CONFIRMING, SAVER_FLUSHING, SAVER_COPYING, SAVER_READY };
enum saver_kind { SAVER_KEPT, SAVER_FETCHED, SAVER_FETCHED_STALE, SAVER_EXPORT };

struct saver {
    const struct config *config;
    enum saver_state state;
    enum saver_kind kind;
    uint64_t id;                 /* Of the one under way, or the last. */
    uint64_t began_ms, asked_ms; /* By the loop's clock; asked: its client last did. */
    uint64_t awaited;            /* FLUSHING: an index. */
    int64_t began_s;             /* Unix time, as all that ends in _s. */
    int fd;                      /* READY */
    uint64_t bytes;
    char error[256]; /* Why the last one failed, or ""; the thread's while COPYING. */
    char policy[2 * CONFIG_VALUE_BYTES];
    uint64_t highest_id;
    struct thread thread;
    atomic_bool stop, done;
    struct barrier barrier;

    /* Of an export. */
    char user[USER_NAME_BYTES_MAX + 1];
    uint64_t narrowed; /* Of that user, when the export began. */
    struct scope scope;
    const char *abort_reply; /* The error for its client, if the node has ended it. */

    uint64_t saves;             /* That have ended since the start, */
    char save_error[256];       /* and why the last of them failed, or "". */
    int64_t saved_s, fetched_s; /* The last good one of each kind; 0: never. */
};

/* start: the node's start number, so that ids are never given twice. */
void saver_init(struct saver *s, const struct config *config, uint64_t start);
/* False: one is under way. */
bool saver_begin(struct saver *s, enum saver_kind kind, uint64_t now_ms);
/* From FLUSHING to COPYING. A backup records the policy text and the highest node ID, for a recovery. */
void saver_copy(struct saver *s, struct bytes policy, uint64_t highest_id);
void saver_fail(struct saver *s, const char *why);
void saver_tick(struct saver *s, uint64_t now_ms);
/* Give up what is under way. waits: for the thread, as the node ends. One that was only zeroed is fine. */
void saver_end(struct saver *s, bool waits);
/* Ends an export that is under way. `reply` is a literal. */
void saver_abort(struct saver *s, const char *reply);
/* A client says that it holds a good backup of now, from whichever node. */
void saver_note_fetched(struct saver *s);
/* A peer knows of a backup at this Unix time. A time in the future is ignored, because it would hide later backups. */
void saver_learn(struct saver *s, int64_t at_s);
bool saver_is_saving(const struct saver *s);
/* The later of saved_s and fetched_s. */
int64_t saver_last_s(const struct saver *s);
