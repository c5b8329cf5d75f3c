/* commands_internal.h - what each family of commands is written with. A family is one file: its encoders and handlers,
 * and at its end their rows of the table.
 *
 *     name, arity, flags, keys, DATA(encoder) or LOCAL(handler), group, since, complexity, summary, syntax
 *
 * COMMAND DOCS and the HELP subcommands are made from the summary and the syntax (see syntax.h). Every row also needs
 * an entry with an example in node/server/commands/docs/, from which tests/docs/commands_page.py makes the command reference.
 *
 * Syntax is checked in Redis's order, which decides which of two errors a client sees. What only the state can tell
 * (wrong type, not an integer, no such key) is left to the store. */
#pragma once
#include "node/server/commands/help.h"
#include "node/server/conn/call.h"
#include "node/server/dispatch/reply.h"

#define WRITE ROW_WRITE
#define READ ROW_READONLY
#define FAST ROW_FAST
#define OOM ROW_DENYOOM
#define ADMIN (ROW_ADMIN | ROW_DANGEROUS | ROW_NOSCRIPT)
#define ANYTIME (ROW_LOADING | ROW_STALE)
#define ADMIN_CONN (ROW_ADMIN | ROW_DANGEROUS | ROW_NOSCRIPT | ROW_LOADING | ROW_STALE | ROW_CONNECTION)
#define CONN (ROW_NOSCRIPT | ROW_LOADING | ROW_STALE | ROW_CONNECTION)
#define STRING ROW_STRING
#define LIST ROW_LIST
#define BLOCK (ROW_NOSCRIPT | ROW_BLOCKING)
#define HASH ROW_HASH
#define SET ROW_SET
#define SORTEDSET ROW_SORTEDSET
#define STREAM ROW_STREAM
#define BITMAP ROW_BITMAP
#define HYPERLOGLOG ROW_HYPERLOGLOG
#define SCRIPT (ROW_NOSCRIPT | ROW_SCRIPTING)
#define ALONE (ROW_NOSCRIPT | ROW_NO_MULTI) /* Renews or ends sessions. */
#define SUB (ROW_PUBSUB | ROW_LOADING | ROW_STALE)
#define SUBSCRIBES (SUB | ROW_NOSCRIPT | ROW_SUBSCRIBER)
#define TX (ROW_NOSCRIPT | ROW_LOADING | ROW_STALE | ROW_TRANSACTION | ROW_TX_NOW)
#define KEYSPACE ROW_KEYSPACE
#define NO_KEYS 0, 0, 0, KEYS_NONE
#define COUNTED_KEYS(use) 0, 0, 0, use /* The row also sets key_count_at. */
#define STREAMS_KEYS(use) 0, 0, 0, use /* The row also sets streams_from. */
#define ONE_KEY(use) 1, 1, 1, use
#define ALL_KEYS(use) 1, -1, 1, use
#define DATA(f) NULL, f
#define LOCAL(f) f, NULL
#define CONTAINER NULL, NULL
#define EXPIRY_SYNTAX "EX seconds:int | PX milliseconds:int | EXAT unix-seconds:time | PXAT unix-milliseconds:time"

/* Each ends with a row that has no name. */
extern const struct command_row strings_commands[], typed_commands[], lists_commands[], hashes_commands[],
    keys_commands[], expiry_commands[], sessions_commands[], locks_commands[], limits_commands[],
    transactions_commands[], scripts_commands[], pubsub_commands[], history_commands[], waitfor_commands[],
    connection_commands[], info_commands[], command_commands[], config_commands[], status_commands[], scrub_commands[],
    clock_commands[], backup_commands[], server_commands[], memory_commands[], slow_commands[], module_commands[],
    cluster_commands[], sentinel_commands[], member_commands[], acl_commands[], sets_commands[], bitmaps_commands[],
    hyperloglog_commands[], zsets_commands[], streams_commands[], stream_groups_commands[], sort_commands[],
    queues_commands[], workflows_commands[], schedules_commands[], import_jobs_commands[], versions_commands[];

/* For the rows of QUEUE, WORKFLOW and SCHEDULE (store/codec/job_args.h). */
int encode_job_command(struct encoding *e);
#define JOB_COMMAND NO_KEYS, DATA(encode_job_command), "jobs", "7.2.0"
#define JOB_OP(name) .op = (name), .reach = REACH_JOB, .level = LEVEL_THIRD
#define JOB_OP_4(name) .op = (name), .reach = REACH_JOB, .level = LEVEL_FOURTH
#define JOB_OP_5(name) .op = (name), .reach = REACH_JOB, .level = LEVEL_FIFTH
#define JOB_TYPES "(RAW | INT | FLOAT | BOOL | JSON | STR)"

/* CLUSTER MYID, which is SENTINEL MYID, too. */
void run_cluster_myid(struct call *call);
