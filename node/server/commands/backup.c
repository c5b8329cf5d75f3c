/* backup.c - SAVE and its kin, BACKUP, by which a client fetches a copy of the state, and EXPORT, by which it fetches
 * the part that its user may read. node/server/member/backup/saver.h makes them all. STAGED makes a restore take effect
 * atomically. */
#include "node/server/commands/commands_internal.h"
#include "node/server/conn/login.h"
#include "node/server/member/backup/backup.h"
#include "node/server/member/node.h"
#include "node/server/member/backup/saver.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define BACKUP_PIECE_BYTES (256u << 10)
#define EXPORT_FLAGS (READ | ROW_NOSCRIPT | ROW_NO_MULTI)

/* ---- SAVE ---- */

/* Like Redis, a node that has never saved reports its startup. redis-py would turn 0 into None. */
static void run_lastsave(struct call *call)
{
    int64_t saved_s = node_saver(call->node)->saved_s;
    resp_int(call->out, saved_s != 0 ? saved_s : server_started_wall_s(call->server));
}

static bool begin_save(struct call *call)
{
    bool begun = saver_begin(node_saver(call->node), SAVER_KEPT, node_now_ms(call->node));
    if (!begun)
        resp_error(call->out, REPLY_SAVE_BUSY);
    return begun;
}

static void run_bgsave(struct call *call)
{
    if (call->n > 2 || (call->n == 2 && !arg_is(&call->args[1], "schedule")))
        resp_error(call->out, REPLY_SYNTAX);
    else if (begin_save(call))
        resp_simple(call->out, "Background saving started");
}

/* ctx: how many saves had ended before it. */
static bool answer_save(void *ctx, struct buf *out, int proto, struct node *node, bool now)
{
    const struct saver *s = node_saver(node);
    bool ended = s->saves > *(uint64_t *)ctx;
    (void)proto;
    if (ended && s->save_error[0] == '\0')
        resp_ok(out);
    else if (ended)
        resp_errorf(out, REPLY_BACKUP_FAILED, s->save_error);
    else if (now)
        resp_error(out, REPLY_SAVE_GOES_ON);
    return ended || now;
}

static void run_save(struct call *call)
{
    if (!begin_save(call))
        return;
    uint64_t *saves = malloc(sizeof *saves);
    if (saves == NULL) {
        resp_error(call->out, REPLY_SAVE_GOES_ON);
        return;
    }
    *saves = node_saver(call->node)->saves;
    conn_wait(call->conn, (struct conn_wait){WAIT_POLLED, answer_save, free, saves}, 0);
}

/* ---- BACKUP and EXPORT ---- */

static void run_backup_start(struct call *call)
{
    struct saver *s = node_saver(call->node);
    if (call->n > 3 || (call->n == 3 && !arg_is(&call->args[2], "stale")))
        resp_error(call->out, REPLY_SYNTAX);
    else if (saver_begin(s, call->n == 3 ? SAVER_FETCHED_STALE : SAVER_FETCHED, node_now_ms(call->node)))
        resp_int(call->out, (int64_t)s->id);
    else
        resp_error(call->out, REPLY_BACKUP_BUSY);
}

static bool may_back_up(struct bytes rights)
{
    return user_may_read_all(rights) && rights_allow_any(rights, "backup|start") &&
           rights_allow_any(rights, "backup|read");
}

static void run_export_start(struct call *call)
{
    struct saver *s = node_exporter(call->node);
    bool if_limited = call->n > 2 && arg_is(&call->args[2], "iflimited");
    size_t at = if_limited ? 3 : 2; /* The permission check has handled IFREADABLE. */
    if (call->n != at && (call->n != at + 2 || !arg_is(&call->args[at], "ifreadable"))) {
        resp_error(call->out, REPLY_SYNTAX);
    } else if (if_limited && may_back_up(login_rights(call->conn))) {
        resp_nil(call->out, call->proto);
    } else if (node_saver(call->node)->state == SAVER_IDLE && saver_begin(s, SAVER_EXPORT, node_now_ms(call->node))) {
        snprintf(s->user, sizeof s->user, "%s", login_user(call->conn));
        s->narrowed = login_narrowed(call->conn);
        scope_init(&s->scope, login_rights(call->conn), rights_allow_any);
        resp_int(call->out, (int64_t)s->id);
    } else {
        resp_error(call->out, REPLY_EXPORT_BUSY);
    }
}

static bool names_id(const struct call *call, const struct saver *s)
{
    int64_t id;
    return arg_int(&call->args[2], &id) && id > 0 && (uint64_t)id == s->id && s->kind != SAVER_KEPT;
}

/* The reason for a failure is not shown, because it could name a key of another user. */
static struct saver *named_export(struct call *call)
{
    struct saver *s = node_exporter(call->node);
    bool is_it = names_id(call, s) && strcmp(s->user, login_user(call->conn)) == 0;
    if (is_it && s->state != SAVER_IDLE && !s->stop) {
        s->asked_ms = node_now_ms(call->node);
        return s;
    }
    if (is_it && s->abort_reply != NULL)
        resp_error(call->out, s->abort_reply);
    else if (is_it && !s->stop && s->error[0] != '\0')
        resp_error(call->out, REPLY_EXPORT_FAILED);
    else
        resp_errorf(call->out, REPLY_EXPORT_GONE, SAVER_PATIENCE_MS / 1000);
    return NULL;
}

/* The backup or export that args[2] names, if it lives; else NULL, and the error is written. */
static struct saver *named(struct call *call)
{
    if (arg_is(&call->args[0], "export"))
        return named_export(call);
    struct saver *s = node_saver(call->node);
    bool is_it = names_id(call, s);
    if (is_it && s->state != SAVER_IDLE) {
        s->asked_ms = node_now_ms(call->node);
        return s;
    }
    if (is_it && s->error[0] != '\0')
        resp_errorf(call->out, REPLY_BACKUP_FAILED, s->error);
    else
        resp_errorf(call->out, REPLY_BACKUP_GONE, SAVER_PATIENCE_MS / 1000);
    return NULL;
}

static void run_backup_size(struct call *call)
{
    const struct saver *s = named(call);
    if (s != NULL)
        resp_int(call->out, s->state == SAVER_READY ? (int64_t)s->bytes : 0);
}

/* The next pieces are asked for ahead, so that the loop seldom waits for the disk. */
static void put_piece(struct call *call, int fd, off_t at)
{
    static char piece[BACKUP_PIECE_BYTES];
    size_t most = server_config(call->server)->max_output_bytes / 2;
    ssize_t len = pread(fd, piece, most < sizeof piece ? most : sizeof piece, at);
    if (len < 0)
        resp_errorf(call->out, REPLY_BACKUP_FAILED, strerror(errno));
    else
        resp_bulk(call->out, piece, (size_t)len);
    posix_fadvise(fd, at, 8 * sizeof piece, POSIX_FADV_WILLNEED);
}

static void run_backup_read(struct call *call)
{
    const struct saver *s = named(call);
    int64_t at;
    if (s == NULL)
        return;
    if (s->state == SAVER_READY && arg_int(&call->args[3], &at) && (uint64_t)at <= s->bytes)
        put_piece(call, s->fd, at);
    else
        resp_error(call->out, s->kind == SAVER_EXPORT ? REPLY_EXPORT_OFFSET : REPLY_BACKUP_OFFSET);
}

static void run_backup_end(struct call *call)
{
    struct saver *s = named(call);
    if (s == NULL)
        return;
    saver_end(s, false);
    resp_ok(call->out);
}

static void run_backup_kept(struct call *call)
{
    saver_note_fetched(node_saver(call->node));
    resp_ok(call->out);
}

/* STAGED RESET [revision] | ADOPT */
static int encode_staged(struct encoding *e)
{
    int64_t revision = 0;
    e->flags = arg_is(&e->argv[1], "adopt") ? CMD_XX : 0;
    if (e->flags != 0 ? e->argc > 2 : e->argc > 3 || !arg_is(&e->argv[1], "reset"))
        return encode_refuse(e, REPLY_SYNTAX);
    if (e->argc == 3 && (!arg_int(&e->argv[2], &revision) || revision < 0 || revision > STAGED_REVISION_MAX))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    encode_num(e, revision);
    return encode_op(e, OP_STAGED);
}

const struct command_row backup_commands[] = {
    {"lastsave", 1, FAST | ANYTIME | ROW_ADMIN | ROW_DANGEROUS, NO_KEYS, LOCAL(run_lastsave), "server", "1.0.0", "O(1)",
     "Return the time of this node's last SAVE or BGSAVE"},
    {"save", 1, ADMIN | ROW_NO_MULTI, NO_KEYS, LOCAL(run_save), "server", "1.0.0",
     "O(N) in the size of the data, in the background",
     "Write a backup to " SAVER_FILE " in this node's data directory"},
    {"bgsave", -1, ADMIN, NO_KEYS, LOCAL(run_bgsave), "server", "1.0.0", "O(1)",
     "Start a SAVE and return without waiting for it", "[SCHEDULE]"},
    {"backup", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "server", "7.2.0", "depends on the subcommand",
     "Download a backup from this node", .level = LEVEL_DATABASES},
    {"backup|end", 3, ADMIN | ROW_NO_MULTI, NO_KEYS, LOCAL(run_backup_end), "server", "7.2.0", "O(1)",
     "Delete a prepared backup from the node", "id:int", .level = LEVEL_DATABASES},
    {"backup|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "server", "7.2.0", "O(1)", "List the subcommands",
     .level = LEVEL_DATABASES},
    {"backup|kept", 2, ADMIN | ROW_NO_MULTI, NO_KEYS, LOCAL(run_backup_kept), "server", "7.2.0", "O(1)",
     "Record that a backup has been stored safely", .level = LEVEL_DATABASES},
    {"backup|read", 4, ADMIN | ROW_NO_MULTI, NO_KEYS, LOCAL(run_backup_read), "server", "7.2.0", "O(1)",
     "Return the next chunk of a prepared backup", "id:int offset:int", .reach = REACH_ALL_KEYS,
     .level = LEVEL_DATABASES},
    {"backup|size", 3, ADMIN | ROW_NO_MULTI, NO_KEYS, LOCAL(run_backup_size), "server", "7.2.0", "O(1)",
     "Return the size of a backup, or 0 while it is being prepared", "id:int", .level = LEVEL_DATABASES},
    {"backup|start", -2, ADMIN | ROW_NO_MULTI | ROW_AUDITED, NO_KEYS, LOCAL(run_backup_start), "server", "7.2.0",
     "O(N) in the size of the data, in the background", "Start preparing a backup and return its ID", "[STALE]",
     .reach = REACH_ALL_KEYS, .level = LEVEL_DATABASES},
    {"export", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "server", "7.2.0", "depends on the subcommand",
     "Download a snapshot of what the user may read", .level = LEVEL_FIFTH},
    {"export|end", 3, EXPORT_FLAGS, NO_KEYS, LOCAL(run_backup_end), "server", "7.2.0", "O(1)",
     "Delete a prepared export from the node", "id:int", .level = LEVEL_FIFTH},
    {"export|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "server", "7.2.0", "O(1)", "List the subcommands",
     .level = LEVEL_FIFTH},
    {"export|read", 4, EXPORT_FLAGS, NO_KEYS, LOCAL(run_backup_read), "server", "7.2.0", "O(1)",
     "Return the next chunk of a prepared export", "id:int offset:int", .level = LEVEL_FIFTH},
    {"export|size", 3, EXPORT_FLAGS, NO_KEYS, LOCAL(run_backup_size), "server", "7.2.0", "O(1)",
     "Return the size of an export, or 0 while it is being prepared", "id:int", .level = LEVEL_FIFTH},
    {"export|start", -2, EXPORT_FLAGS | ROW_AUDITED, NO_KEYS, LOCAL(run_export_start), "server", "7.2.0",
     "O(N) in the size of all data, in the background", "Start preparing an export and return its ID",
     "[IFLIMITED] [IFREADABLE pattern]", .level = LEVEL_FIFTH},
    {"staged", -2, WRITE | ADMIN | KEYSPACE | ROW_AUDITED, NO_KEYS, DATA(encode_staged), "server", "7.2.0",
     "O(N) in the number of keys discarded", "Activate or discard the databases that a restore has filled",
     "(RESET [revision:int] | ADOPT)", .level = LEVEL_DATABASES, .reach = REACH_ALL_KEYS},
    {NULL},
};
