/* effects.h - from feature level 4, the log holds what a script did instead of the script.
 *
 * The leader runs a command that contains scripts in a dry run (store/dry_run.h), and logs OP_EFFECTS in its place:
 *
 *     nums    the revision before the command, and the length of the command that the client sent;
 *             from level 5, if a script has called TIME: last_us and offset_us after the command (script_time.h)
 *     args    that command with a placeholder for each script; one record for each script that ran
 *
 * ONCE, GUARD and the other commands of a transaction stay as they are. The dry run and every node run the same command
 * with placeholders. At a placeholder, the dry run runs the script, and a node replays the next record:
 *
 *     u64 revision, u64 state hash, u64 footprint, u64 work   all after the script; its own work only
 *     u32 length, the writes     each: u32 the script's work before it, and the encoded command
 *     u32 length, a change of the stored scripts (stored.h)
 *     u32 length, the reply
 *
 * From level 5, a large reply is omitted unless a session keeps it. Its field then holds a zero byte, the reply's u32
 * length and u64 hash, and the script's inputs (inputs.h). Before the origin replays such a record, it runs the script
 * again and rolls it back, which gives it the reply. Other nodes put an error of the same length in its place, because
 * the length of a reply counts against replicated limits.
 *
 * A write can depend on the meters of work and footprint, so a replay sets them to what the dry run has seen.
 * The revisions and the hash only detect faults: a node whose state differs still applies the effects, as the others do. */
#pragma once
#include "store/coordination/wait.h"
#include "store/script/script.h"
#include "store/script/script_context.h"
#include "store/script/script_time.h"

/* The scripts of one command of the log. Zero-initialize. */
struct effects {
    struct buf command;    /* Dry run: with placeholders. */
    struct bytes *scripts; /* Dry run: the encoded scripts, in the order of their placeholders. */
    size_t n_scripts, scripts_cap;
    struct buf recorded;   /* Dry run: the records so far, */
    size_t recorded_max;   /* and their limit. */
    uint64_t quota_room;   /* Dry run: beyond this many recorded bytes, a script may not add data. */
    struct bytes records;  /* Replay: the records that are left. */
    struct bytes original; /* Replay on the origin: the command as its client sent it. Otherwise empty. */
    bool is_recording;
    char blocked_sha[SCRIPT_SHA_LEN + 1]; /* Dry run: the script for which the command is rejected, or "". */
    const char *rejection;                /* Dry run: see effects_reject(). Otherwise NULL. */
    uint64_t revision, state_hash;        /* Before the command. */
    size_t command_len;                   /* As the client sent it. */
    struct script_time time;              /* What the log has for the command. last_us is 0 if it has none. */
    struct command decoded;               /* Dry run: the current script. Replay: the current write. */
    struct outcome_buf out;               /* Replay: the outcome of a write, which nobody reads. */

    /* When the current script began. */
    size_t record_at;
    uint64_t work_before;
    struct wait_ready ready_before; /* Only its lengths are valid. */

    uint64_t script_work; /* Of all scripts since the owner last reset it. */
    bool has_omitted;     /* A reply was omitted since then. */
    uint64_t mismatches;  /* Replays that did not reproduce their dry run: a bug, or diverged states. */
};
void effects_release(struct effects *e);

/* Is the encoded command a script, or does it contain one? SCRIPT LOAD counts, because it compiles. */
bool effects_has_script(struct bytes command);
/* Appends a command at which every node cuts the batch short. The origin then sends the rest again. */
void effects_add_cut(struct buf *batch);

/* Both prepare a command of the log, and decode its form with placeholders into *c. They return 0, COMMAND_ENOMEM, or
 * COMMAND_EMALFORMED if the batch must be cut before the command. */
/* `room` is the limit on the length of the resulting OP_EFFECTS. */
int effects_begin_recording(struct op_context *cx, struct bytes command, size_t room, struct command *c);
/* *c is a command that is OP_EFFECTS or has a script. */
int effects_begin_replay(struct effects *e, uint64_t revision, unsigned level, struct command *c);
/* Replaces the command that is being recorded, *c, by one placeholder with the same user. */
int effects_reduce_to_placeholder(struct effects *e, struct command *c);
/* Appends the OP_EFFECTS of the command that was recorded, *c. */
void effects_end_recording(struct effects *e, struct command *c, struct buf *batch);

/* Replies to a script with a temporary error, a string constant. In a dry run, the log then gets only that error instead
 * of the whole command: no part of a transaction runs, and ONCE stores nothing. The state of the dry run no longer
 * matches the log, so no further command may be recorded. */
void effects_reject(struct op_context *cx, const char *error);

/* ---- One script. cx->scripts->effects is not NULL. ---- */

/* Starts a record, and returns the script that the placeholder stands for. NULL: an error has been replied. */
const struct command *effects_open_record(struct op_context *cx, const struct command *placeholder);
/* Runs a command of the script, and records it if it has changed something or sent an event. A rerun, for which
 * cx->scripts->effects is NULL, records nothing. */
void effects_run(struct op_context *cx, const struct command *c, struct bytes encoded);
/* The size of the current record, and how many more bytes the log entry has room for. */
size_t effects_record_bytes(const struct effects *e);
size_t effects_room(const struct effects *e);
/* Keeps room for the change of the stored scripts, which is at most effects_room() bytes long. */
void effects_reserve(struct effects *e, size_t bytes);
/* The script has been rolled back. */
void effects_drop_writes(struct op_context *cx);
/* Applies the change of the stored scripts, and ends the record. The reply begins at offset reply_at of cx->out. */
void effects_close_record(struct op_context *cx, struct bytes stored_change, size_t reply_at);

/* On the origin: the script of the next record if its reply is omitted, and its inputs. Otherwise NULL. */
const struct command *effects_find_rerun(struct op_context *cx, const struct command *placeholder,
                                         struct bytes *ret_inputs);
/* Applies the next record, and writes its reply at offset reply_at of cx->out, where a rerun has left its own. */
void effects_replay(struct op_context *cx, size_t reply_at);
