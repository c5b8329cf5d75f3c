/* command.h - the language of the log: commands, and batches of them.
 * A log entry of type command holds one batch:
 *
 *     batch header, 48 bytes:
 *       u8  version       1; 2 in a batch that raises the feature level, so that older programs stop at it
 *       u8  level         version 2: the feature level from this batch on; else 0
 *       u16 work budget   in units of BATCH_BUDGET_UNIT; 0: none. From feature level 3 on: see store_apply()
 *       u32 n commands
 *       u64 node          the origin: id of the node that gathered the batch
 *       u64 start         the origin's start number, which grows with each start of that node
 *       u64 seq           1 for the origin's first batch, then one more for each
 *       u64 clock_ms      replicated clock, stamped by the leader
 *       u32 value max     bytes past which a command of this batch may not grow a value; 0: the default. The origin's
 *                         setting travels with the batch, so that every node applies it alike
 *       u32 change max    KiB that a command may change (footprint.h), stamped by the leader from feature level 4 on;
 *                         0: the default. A batch without commands that raises the level to 3 or higher holds a
 *                         random cluster identity in place of the last two fields
 *     then n commands:
 *       u8 op   u8 n_nums, and in its upper half the database   u16 flags   u32 n_args   u32 body bytes
 *       n_nums x i64, then n_args x (u32 length, bytes)
 *
 * From feature level 4, a command whose op or flags do not fit has the op OP_ESCAPE, and one more number before its
 * own: u32 the real op, u16 the upper half of the flags, u16 zero. Encoding adds that number, and decoding removes it.
 *
 * All numbers little-endian. A batch with node 0 comes from the leader itself (expiry, ticks) and
 * is outside the exactly-once bookkeeping. Encoded by the receiving node, which has checked every
 * limit; decoded by every node, which checks bounds again: the bytes come from disks and peers. */
#pragma once
#include "store/base/buf.h"
#include "store/base/bytes.h"
#include "store/codec/level.h"
#include <stddef.h>
#include <stdint.h>

enum command_err { COMMAND_ENOMEM = -1, COMMAND_EMALFORMED = -2, COMMAND_EVERSION = -3 };

/* Part of the log's format: never renumber, never give an op another meaning. Old logs are replayed, so a new meaning
 * is a new op or flag. Add a new op just before OP_END. Its row (store/context/op_row.h) says whether it writes.
 * Reads stand here too, since a read that follows unanswered writes of its connection rides in the log with them. */
enum command_op {
    OP_NOP = 0, /* Answers nil; what an expired request is turned into before a re-send. */

    /* Writes. "left" is milliseconds from now on the replicated clock (<= 0: at once gone), "wall" is
     * the wall clock time in unix ms for which the user asked, kept only to be told back. */
    OP_SET = 1,         /* args: key value [for CMD_IFEQ or CMD_IFNE]; nums: [left wall] with CMD_EXPIRE */
    OP_MSET = 2,        /* args: key value ...; CMD_NX: only if none exists, answers 1/0, else OK */
    OP_APPEND = 3,      /* args: key tail; answers length */
    OP_SETRANGE = 4,    /* args: key piece; nums: offset (>= 0) */
    OP_GETDEL = 5,      /* args: key */
    OP_GETEX = 6,       /* args: key; CMD_EXPIRE with nums left wall, or CMD_PERSIST */
    OP_INCRBY = 7,      /* args: key; nums: delta. Answers the new number; row type becomes int */
    OP_INCRBYFLOAT = 8, /* args: key delta-text; answers BULK text; row type becomes float */
    OP_DEL = 9,         /* args: keys; answers how many existed */
    OP_EXPIRE = 10,     /* args: key; nums: left wall; CMD_NX XX GT LT; answers 1/0 */
    OP_PERSIST = 11,    /* args: key; answers 1/0 */
    OP_RENAME = 12,     /* args: from to; CMD_NX answers 1/0, else OK */
    OP_COPY = 13,       /* args: from to; nums: the database of `from`, unless it is the command's own, which is that of
                           `to`; CMD_XX means REPLACE; answers 1/0 */
    OP_FLUSHALL = 14,   /* CMD_XX: only the command's database; answers OK */
    OP_VSET = 15,       /* args: key value [ifeq]; nums: type left wall ifver; see CMD_* ; answers version or nil */
    OP_CAS = 16,        /* args: key old new; nums: told tnew left wall; CMD_EXPIRE; answers 1/0 */
    OP_DELIF = 17,      /* args: key value; CMD_IFEQ or CMD_IFNE; answers 1/0 */
    OP_EXPIRED = 18,    /* args: keys; the leader names what is due; each is deleted if really due; answers count */
    OP_TICK = 19,       /* moves the clock only */
    OP_VINCR = 20,      /* args: key delta-text; nums: row type of delta (int or float); Lua's increment, typed answer;
                           CMD_NX: a whole number that is there and past 64 bits is refused. From feature level 3,
                           nums may go on with left wall: the TTL for a key that has none */
    OP_VAPPEND = 21,    /* args: key tail separator; answers length; separator only between */
    OP_MOVE = 22,       /* args: key; nums: the database it comes from; answers 1/0 */
    OP_SWAPDB = 23,     /* nums: two databases; answers OK */
    OP_STAGED = 24,     /* A database that has the key STAGED_KEY is being filled for the one which its value names.
                           nums: a revision to go on from, if it is higher. All such are emptied; with CMD_XX they take
                           their places, unless one of those has keys. Answers how many, or nil */

    /* Sessions. A nested command is one encoded command as an argument. */
    OP_SESSION_OPEN = 30,      /* args: name; nums: ttl ms; answers the session's id */
    OP_SESSION_KEEPALIVE = 31, /* nums: session; answers OK */
    OP_SESSION_CLOSE = 32,     /* nums: session; ends it and frees what it owns; answers OK */
    OP_SESSION_EXPIRED = 33,   /* args: id version(8 bytes) ..., an id as decimal text; the leader names who is due and
                                  the version it saw: a renewal that is in the log first wins; answers how many ended */
    OP_ONCE = 34,       /* args: nested; nums: session serial ack; the first time the nested command is run and its
                           answer remembered, a repeat gets that answer; ack: serials up to it may be forgotten */
    OP_ONCE_LEAVE = 35, /* args: the name of a lock, or none for a list; nums: session token version; who asked for it
                           through ONCE has hung up: unless the session has been renewed since it had that version, the
                           request leaves the queue and what it got there, and is forgotten; answers 1/0 */
    /* OP_VSET with a session as its fifth number. The key then belongs to that session. Feature level 3. */
    OP_VSET_SESSION = 36,

    /* Locks. A request's token is the revision at which it arrived. */
    OP_LOCK_ACQUIRE = 40, /* args: name; nums: session lease wait longest (ms, 0: none) permits of (0 0: a plain lock);
                             CMD_SHARED CMD_REENTRANT; answers the token, nil, or LATER when it waits */
    OP_LOCK_RELEASE = 41, /* args: name; nums: session token (0: the oldest hold of the session); answers 1/0 */
    OP_LOCK_BREAK = 42,   /* args: name reason who; puts out all holders, answers how many */
    OP_LOCK_LEAVE = 43,   /* args: name; nums: session token; nobody waits for that request any more; answers 1/0 */
    /* args: nested name, and from level 7 a name and a token of 8 bytes for each further lock; nums: token; the nested
     * command's answer, or a refusal */
    OP_GUARD = 44,
    OP_LOCK_DUE = 45, /* args: names; the leader names locks with a deadline that is over; answers how many changed */
    OP_LOCK_EXTEND = 46, /* args: name; nums: session token lease (ms); answers 1/0. Feature level 3 */

    /* Users (user.h). */
    OP_USER_SET = 25, /* args: name rules; answers OK */
    OP_USER_DEL = 26, /* args: names; answers how many there were */

    /* Messages. */
    OP_SPUBLISH = 94, /* As OP_PUBLISH, to a shard channel. Feature level 3 */
    OP_PUBLISH = 95,  /* args: channel message; answers how many hear it where it is answered */

    /* Reads. */
    OP_GET = 128,       /* args: key */
    OP_MGET = 129,      /* args: keys; a key of another kind reads as nil */
    OP_STRLEN = 130,    /* args: key */
    OP_GETRANGE = 131,  /* args: key; nums: start end */
    OP_EXISTS = 132,    /* args: keys; each mention counts */
    OP_TYPE = 133,      /* args: key; SIMPLE "string", "list", "hash" or "none" */
    OP_TTL = 134,       /* args: key; nums: 0 TTL s, 1 PTTL ms, 2 EXPIRETIME s, 3 PEXPIRETIME ms */
    OP_KEYS = 135,      /* args: glob */
    OP_SCAN = 136,      /* args: glob (empty: all); nums: cursor count, kind (-1 any, else enum value_kind) */
    OP_RANDOMKEY = 137, /* nums: salt (may be left out): chance from the encoder, so that all nodes pick alike */
    OP_DBSIZE = 138,
    OP_OBJECT = 139,       /* args: key; nums: 0 ENCODING, 1 REFCOUNT, 2 IDLETIME (s), 3 FREQ; nil on missing */
    OP_MEMORY_USAGE = 140, /* args: key; bytes or nil */
    OP_VGET = 141,         /* args: key; ARRAY value, type word, version, ttl ms (-1 none), or nil */
    OP_SORT = 142,         /* args: key; empty array when missing, else refused */
    OP_VMGET = 143,        /* args: keys; ARRAY of VGET answers */
    OP_LCS = 144,          /* args: key key; nums: 0 the string, 1 LEN */
    OP_GETBIT = 145,       /* args: key; nums: offset, from the highest bit of the first byte; answers 1/0 */
    /* args: prefix from; nums: count (1 to VLIST_COUNT_MAX), keys only (1/0); ARRAY of the entries, the next `from` or
     * nil, and the revision. An entry is a key, or ARRAY key, value, type word, version, ttl ms. Feature level 3. */
    OP_VLIST = 146,

    OP_SESSION_INFO = 160, /* nums: session; a MAP, or a refusal when there is none */
    OP_SESSION_LIST = 161, /* ARRAY of MAPs, in no order that means anything */
    OP_LOCK_INFO = 162,    /* args: name; a MAP, or nil when nobody holds it or waits */
    OP_LOCK_LIST = 163,    /* args: glob; ARRAY of MAPs */
    /* Transactions. args: encoded commands, then pairs of a watched key and its version (u64, little-endian; 0:
     * absent; then, unless it is the command's own, u8 its database); nums: how many of the args are commands. A
     * watched key that has another version by now: NIL_ARRAY, nothing is done. Else an ARRAY of the commands' outcomes,
     * refusals among them. */
    OP_EXEC = 50,
    OP_EXEC_READ = 170, /* The same of reads only: a read itself. */
    OP_VERSIONS = 171,  /* args: keys; ARRAY of their versions, 0 where there is none */

    /* Lists. where: 0 the head, 1 the tail. An index below 0 counts from the tail. */
    OP_PUSH = 60,    /* args: key elements; nums: where; CMD_XX: only to a list that is there; answers the length */
    OP_POP = 61,     /* args: key; nums: where count (-1: one, and not as an array) */
    OP_LSET = 62,    /* args: key element; nums: index; answers OK */
    OP_LREM = 63,    /* args: key element; nums: count (below 0: from the tail, 0: all); answers how many */
    OP_LTRIM = 64,   /* args: key; nums: start end; answers OK */
    OP_LINSERT = 65, /* args: key pivot element; nums: 0 before it, 1 behind it; answers the length, -1 or 0 */
    OP_LMOVE = 66,   /* args: from to; nums: where where; answers the element or nil */
    OP_LMPOP = 67,   /* args: keys; nums: where count; answers [key, elements] or NIL_ARRAY */
    /* Those that wait. timeout: ms, 0 for ever. Answer at once, or LATER with the token of a waiter, whose name is
     * empty. */
    OP_BPOP = 68,       /* args: keys; nums: where timeout count (-1: as BLPOP answers, else as LMPOP) */
    OP_BMOVE = 69,      /* args: from to; nums: where where timeout */
    OP_WAIT_TAKE = 70,  /* nums: token; what was offered to that waiter is taken: the answer to its request */
    OP_WAIT_LEAVE = 71, /* nums: token; nobody waits any more: what was offered goes back; answers 1/0 */
    OP_WAIT_DUE = 72,  /* args: tokens (8 bytes); the leader names who has waited long enough; answers how many ended */
    OP_TRASH_DUE = 73, /* args: ids (8 bytes) of deleted large values; takes away some of the rest; answers how many */
    /* Blocking on sorted sets and streams (blocking_ops.h). Feature level 3. */
    OP_BZPOP = 54,  /* args: keys; nums: BZPOP_*; returns [key, member, score], NIL_ARRAY or LATER */
    OP_BZMPOP = 55, /* The same, but returns what OP_ZMPOP does. */
    /* Only a node runs these two, on its own state, for a blocked XREAD. */
    OP_XREAD_AGAIN = 236, /* args: keys, IDs; nums: XREAD_*; returns what OP_XREAD does, or LATER */
    OP_XNEWEST = 237,     /* args: key; returns the ID of the stream's newest entry, or 0-0 */
    /* A JSON array or a Redis list, whichever the key holds. Feature level 3. */
    OP_VPUSH = 85, /* args: key value; nums: the value's type; answers the length */
    OP_VPOP = 86,  /* args: key; nums: where; answers ARRAY item, type word; or nil */
    OP_VLEN = 179, /* args: key; a read */
    /* Hashes. */
    OP_HSET = 75,    /* args: key (field value)...; nums: 0 answers how many are new, 1 answers OK; CMD_NX: HSETNX */
    OP_HDEL = 76,    /* args: key fields; answers how many there were */
    OP_HINCRBY = 77, /* args: key field; nums: delta; answers the new number */
    OP_HINCRBYFLOAT = 78, /* args: key field delta-text; answers BULK text */

    /* Sets. Feature level 3. */
    OP_SADD = 96,            /* args: key members; returns how many are new */
    OP_SREM = 97,            /* args: key members; returns how many existed */
    OP_SMOVE = 98,           /* args: from to member; returns 1/0 */
    OP_SPOP = 99,            /* args: key; nums: seed; returns a member or nil */
    OP_SPOP_MANY = 100,      /* args: key; nums: seed count; returns a SET */
    OP_SCOMBINE_STORE = 101, /* args: destination keys; nums: enum set_operation; returns the size of the result */
    OP_SCARD = 192,          /* args: key */
    OP_SISMEMBER = 193,      /* args: key members; nums: 0 returns 1/0 for the first member, 1 an ARRAY for all */
    OP_SMEMBERS = 194,       /* args: key */
    OP_SSCAN = 195,          /* args: key glob (empty: all); nums: cursor count */
    OP_SRANDMEMBER = 196,    /* args: key; nums: seed [count] */
    OP_SCOMBINE = 197,       /* args: keys; nums: enum set_operation; returns a SET */
    OP_SINTERCARD = 198,     /* args: keys; nums: limit (0: none) */

    /* Sorted sets. store/ops/zset_ops.h defines the enums and the longer lists of nums. Feature level 3. */
    OP_ZADD = 110,           /* args: key, options as written, (score member)...; nums: ZADD_*; CMD_NX XX GT LT */
    OP_ZREM = 111,           /* args: key members; returns how many existed */
    OP_ZPOP = 112,           /* args: key; nums: enum zset_end, count, enum zset_shape */
    OP_ZMPOP = 113,          /* args: keys; nums: enum zset_end, count; returns [key, pairs] or NIL_ARRAY */
    OP_ZREMRANGE = 114,      /* args: key [low high]; nums: ZRANGE_*; returns how many were removed */
    OP_ZRANGESTORE = 115,    /* args: destination key [low high]; nums: ZRANGE_*; returns the size of the result */
    OP_ZCOMBINE_STORE = 116, /* args: destination, the rest as written; nums: ZCOMBINE_*; returns the same */
    OP_ZCARD = 206,          /* args: key */
    OP_ZSCORE = 207,         /* args: key member */
    OP_ZMSCORE = 208,        /* args: key members */
    OP_ZRANK = 209,          /* args: key member; nums: the enum zset_end to count from, 1 with the score */
    OP_ZCOUNT = 210,         /* args: key [low high]; nums: ZRANGE_* */
    OP_ZRANGE = 211,         /* args: key [low high]; nums: ZRANGE_* */
    OP_ZCOMBINE = 212,       /* args: as written; nums: ZCOMBINE_* */
    OP_ZINTERCARD = 213,     /* args: as written; nums: ZCOMBINE_* */
    OP_ZRANDMEMBER = 214,    /* args: key; nums: seed [count, enum zset_shape] */
    OP_ZSCAN = 215,          /* args: key glob (empty: all); nums: cursor count */

    /* Streams. Feature level 3. store/ops/stream_ops.h names the numbers of the first four. Among nums, an ID takes
     * two, and wall is the Unix time in ms. The replies are those of the commands. */
    OP_XADD = 120,           /* args: those of the command; CMD_XX: only to a stream that exists */
    OP_XTRIM = 121,          /* args: key */
    OP_XREAD = 222,          /* args: those of the command */
    OP_XREADGROUP = 80,      /* args: those of the command */
    OP_XDEL = 122,           /* args: key IDs */
    OP_XSETID = 123,         /* args: key; nums: last ID, entries added (-1: keep), greatest deleted ID (0-0: keep) */
    OP_XLEN = 220,           /* args: key */
    OP_XRANGE = 221,         /* args: key; nums: start ID, end ID, count (-1: all), reversed (1/0) */
    OP_XACK = 81,            /* args: key group IDs */
    OP_XCLAIM = 82,          /* args: those of the command; nums: wall */
    OP_XAUTOCLAIM = 83,      /* args: key group consumer; nums: idle ms, start ID, count, only IDs (1/0), wall */
    OP_XGROUP_CREATE = 124,  /* args: key group ID; nums: entries read (-1: unknown), create the stream (1/0) */
    OP_XGROUP_SETID = 125,   /* args: key group ID; nums: entries read */
    OP_XGROUP_DESTROY = 126, /* args: key group */
    OP_XGROUP_CREATECONSUMER = 127, /* args: key group consumer; nums: wall */
    OP_XGROUP_DELCONSUMER = 79,     /* args: key group consumer */
    OP_XPENDING_SUMMARY = 223,      /* args: key group */
    OP_XPENDING_RANGE = 224,        /* args: key group [consumer]; nums: start ID, end ID, count, idle ms */
    OP_XINFO_STREAM = 225,          /* args: key */
    OP_XINFO_FULL = 226,            /* args: key; nums: count (0: all) */
    OP_XINFO_GROUPS = 227,          /* args: key */
    OP_XINFO_CONSUMERS = 228,       /* args: key group */

    /* Bitmaps. Feature level 3. A range is: start, end, 1 if they count bits and 0 if bytes. */
    OP_SETBIT = 104,      /* args: key; nums: offset bit; returns the previous bit */
    OP_BITOP = 105,       /* args: destination keys; nums: enum bitop; returns the length */
    OP_BITFIELD = 106,    /* args: key subcommands (bitfield.h); returns an ARRAY */
    OP_BITCOUNT = 200,    /* args: key; nums: a range */
    OP_BITPOS = 201,      /* args: key; nums: a range, the bit, 1 if the client gave the end */
    OP_BITFIELD_RO = 202, /* as OP_BITFIELD, with GET only */

    /* SORT from feature level 3 on. args: key options (sort_options.h); nums: 1 if a script calls it */
    OP_SORT_STORE = 109, /* with STORE; returns the length of the list */
    OP_SORT_READ = 204,  /* without STORE */

    /* HyperLogLog. Feature level 3. */
    OP_PFADD = 107,   /* args: key elements; returns 1 if the value has changed, else 0 */
    OP_PFMERGE = 108, /* args: destination keys; returns OK */
    OP_PFCOUNT = 203, /* args: keys */

    /* Queues, workflows and schedules. Feature level 3. args: those after the subcommand, as written; nums: JOB_NUM_*
     * (job_args.h). The replies are those of the commands. */
    OP_JOBS_DUE = 74,    /* args: keys of rows; the leader names expired timers; returns how many were handled */
    OP_JOBS_IMPORT = 56, /* args: items (job_items.h); CMD_NX keeps what exists; returns how many heads were written */
    OP_QUEUE_PUT = 239,
    OP_QUEUE_PUTMANY = 240,
    OP_QUEUE_TAKE = 241,
    OP_QUEUE_COMPLETE = 242,
    OP_QUEUE_FAIL = 243,
    OP_QUEUE_RELEASE = 244,
    OP_QUEUE_PROGRESS = 245,
    OP_QUEUE_CANCEL = 246,
    OP_QUEUE_RETRY = 247,
    OP_QUEUE_REMOVE = 248,
    OP_QUEUE_PAUSE = 249,
    OP_QUEUE_RESUME = 250,
    OP_QUEUE_CONFIG = 251,
    OP_QUEUE_DELETE = 252,
    OP_QUEUE_WAIT = 253,
    OP_QUEUE_WAITBATCH = 254,
    OP_QUEUE_GET = 229,
    OP_QUEUE_BATCH = 230,
    OP_QUEUE_JOBS = 231,
    OP_QUEUE_INFO = 232,
    OP_QUEUE_LIST = 233,

    /* WORKFLOW */
    OP_WORKFLOW_START = 150,
    OP_WORKFLOW_STEP = 151,
    OP_WORKFLOW_CHECKPOINT = 152,
    OP_WORKFLOW_COMPLETE = 153,
    OP_WORKFLOW_FAIL = 154,
    OP_WORKFLOW_SLEEP = 155,
    OP_WORKFLOW_AWAIT = 156,
    OP_WORKFLOW_SIGNAL = 157,
    OP_WORKFLOW_FINISH = 158,
    OP_WORKFLOW_ABORT = 159,
    OP_WORKFLOW_RELEASE = 164,
    OP_WORKFLOW_CANCEL = 165,
    OP_WORKFLOW_RETRY = 166,
    OP_WORKFLOW_SKIP = 167,
    OP_WORKFLOW_DELETE = 168,
    OP_WORKFLOW_WAIT = 169,
    OP_WORKFLOW_GET = 147,
    OP_WORKFLOW_LIST = 148,
    OP_WORKFLOW_COUNTS = 149,

    /* SCHEDULE */
    /* Proposed by the leader. nums: the Unix time minus the replicated clock in ms, and 1 if a provisional time began
     * in an earlier term (job_time.h); OK */
    OP_JOBS_TIME = 37,
    OP_SCHEDULE_SET = 175, /* Two more nums hold the rule of the time zone (zone.h). */
    OP_SCHEDULE_PAUSE = 176,
    OP_SCHEDULE_RESUME = 177,
    OP_SCHEDULE_DELETE = 178,
    OP_SCHEDULE_DUE = 38,
    OP_SCHEDULE_GET = 87,
    OP_SCHEDULE_LIST = 88,
    OP_SCHEDULE_NOW = 89,

    /* Limits and breakers: keys of kinds of their own. */
    /* args: key; nums: enum limit_algo, rate, per ms, burst, cost [reserve ms, from level 6]; ARRAY of allowed (1/0), what
     * is left, ms until the reserved slot or a retry, ms until nothing is used any more */
    OP_LIMIT = 90,
    OP_BREAKER = 91, /* args: key; nums: enum breaker_verb, failures, window ms, cooldown ms, probes; ARRAY of its
                        state, a reason, may a call be made (1/0), ms until it is worth asking again */

    /* Scripts. args: source (or, with CMD_BY_SHA, the sha of a kept one), number of keys as text, keys, other
     * arguments; nums: the wall clock for TIME, a seed. CMD_NX: garbage is collected before memory counts as short. */
    OP_EVAL = 51,
    OP_SCRIPT_LOAD = 52,    /* args: source; answers its sha */
    OP_SCRIPT_FLUSH = 53,   /* answers OK */
    OP_EVAL_RO = 172,       /* as OP_EVAL, changes nothing and keeps nothing */
    OP_SCRIPT_EXISTS = 173, /* args: shas; ARRAY of 1/0 */

    OP_AWAIT = 174, /* args: key (value); nums: enum await_mode, a version, timeout (ms); ARRAY value (nil unless it is
                       a string), version (0: absent) when the key is so; else nil, or LATER when there is time */

    OP_LLEN = 180,       /* args: key */
    OP_LRANGE = 181,     /* args: key; nums: start end */
    OP_LINDEX = 182,     /* args: key; nums: index */
    OP_LPOS = 183,       /* args: key element; nums: rank count (-1: one, and not as an array) maxlen */
    OP_HGET = 184,       /* args: key field */
    OP_HMGET = 185,      /* args: key fields */
    OP_HGETALL = 186,    /* args: key; nums: 0 a MAP of all, 1 the fields, 2 the values */
    OP_HEXISTS = 187,    /* args: key field */
    OP_HLEN = 188,       /* args: key */
    OP_HSTRLEN = 189,    /* args: key field */
    OP_HSCAN = 190,      /* args: key glob (empty: all); nums: cursor count */
    OP_HRANDFIELD = 191, /* args: key; nums: how (0 one field, 1 fields, 2 with values, 3 in pairs) count seed */

    OP_ESCAPE = 255, /* Also what an escaped op that this version does not know decodes to. It has no row. */
    /* Ops of feature level 4 and higher, in ascending order. */
    OP_SCHEDULE_RUN = 256,
    OP_SCHEDULE_ZONE = 257, /* Proposed by the leader when its zone database has another rule for a schedule. */
    OP_QUEUE_TAKEANY = 258,
    OP_QUEUE_ERRORS = 259,
    OP_QUEUE_RETRYMANY = 260,
    OP_WORKFLOW_CREATE = 261,
    OP_WORKFLOW_RESUME = 262,
    OP_WORKFLOW_MAP = 263,
    OP_WORKFLOW_RESULTS = 264,
    OP_WORKFLOW_ONUNDO = 265,
    OP_WORKFLOW_PATCH = 266,
    OP_EFFECTS = 267, /* A command whose scripts the leader has run (store/script/effects.h). It has no row. */
    /* Changing a password: store/coordination/rotation.c. */
    OP_USER_ROTATE = 268,    /* args: name, rules that end with the new hash, hosts to await; nums: grace in ms */
    OP_USER_RETIRE = 269,    /* args: name; nums: 1 if only after the deadline; answers 1 if a rotation has ended */
    OP_USER_INSTALLED = 270, /* args: host [address]; the reply is that of ACL INSTALLED */
    OP_USER_HOSTS = 271,     /* args: name */
    OP_QUEUE_CANCELMANY = 272,
    OP_QUEUE_WORKERS = 273,
    /* Feature level 5. */
    /* As OP_LOCK_ACQUIRE. args: name [owner]; more nums: entry [first lease, from level 6]; CMD_BLOCKS,
     * CMD_ONLY_ENTERS */
    OP_LOCK_REQUEST = 274,
    OP_LOCK_CANCEL = 275,        /* args: name; nums: session token; returns 1/0 */
    OP_LOCK_OWNER_RELEASE = 276, /* args: name owner; nums: token (0: any), entry (0: all); returns 1/0 */
    OP_LOCK_OWNER_EXTEND = 277,  /* args: name owner; nums: token (0: any) lease (ms); returns 1/0 */
    OP_WORKFLOW_LOCK = 278,
    OP_WORKFLOW_UNLOCK = 279,
    /* VERSIONS (version.h). A target is two nums: enum version_target, and its number. */
    OP_VERSIONS_KEEP = 280,         /* args: prefix; nums: KEEP_*, each -1 if it is not given */
    OP_VERSIONS_STOP = 281,         /* args: prefix */
    OP_VERSIONS_RULES = 282,        /* [prefix] */
    OP_VERSIONS_LIST = 283,         /* args: key; nums: count, before revision */
    OP_VERSIONS_KEYS = 284,         /* args: prefix, from; nums: count */
    OP_VERSIONS_GET = 285,          /* args: key; nums: a target; with the nums of a revert, it previews that */
    OP_VERSIONS_DIFF = 286,         /* args: prefix, from; nums: a target, count */
    OP_VERSIONS_REVERT = 287,       /* args: key; nums: a target, the key's version (-1: any) */
    OP_VERSIONS_REVERTPREFIX = 288, /* args: prefix; nums: a target, unchanged since revision (-1: any), skips (1/0) */
    OP_VERSIONS_ERASE = 289,        /* args: key */
    OP_VERSIONS_LOAD = 290,         /* args: key, and the versions as the client sent them */
    OP_SESSION_KILL = 291,          /* args: user */
    /* Feature level 6. Only nodes propose these three (lock_absence.h). args: name; each returns 1/0. */
    OP_LOCK_ABSENT = 292,  /* nums: token, grace ms (0: the default), the session's version */
    OP_LOCK_PRESENT = 293, /* nums: token */
    OP_LOCK_EVICT = 294,   /* nums: token, grace ms, the session's end when the grace period began */
    OP_REJECT = 295,       /* Level 6. The leader puts it in the place of a command that it rejects. args: the error */
    /* Feature level 7. args: a patch (settings_map.h); and "", or the rule that replaces the passwords of the user
     * default, unless it has none or has that one: "#HASH" or "nopass". Answers OK. */
    OP_SETTINGS = 296,
    OP_END,
};

/* In encoded commands. */
enum set_operation { SET_INTERSECTION, SET_UNION, SET_DIFFERENCE };
enum bitop { BITS_AND, BITS_OR, BITS_XOR, BITS_NOT };

/* What WAITFOR waits for: a newer version, a value, no key, a key. In encoded commands. */
enum await_mode { AWAIT_VERSION, AWAIT_EQ, AWAIT_ABSENT, AWAIT_EXISTS };

enum command_flag {
    CMD_NX = 1 << 0,
    CMD_XX = 1 << 1,
    CMD_TRIAL = CMD_XX,  /* For scripts and transactions (store/trial.h). Feature level 5. */
    CMD_BLOCKS = CMD_NX, /* These two are for OP_LOCK_REQUEST. */
    CMD_ONLY_ENTERS = CMD_XX,
    CMD_GET = 1 << 2,
    CMD_KEEPTTL = 1 << 3,
    CMD_EXPIRE = 1 << 4, /* nums left and wall are given */
    CMD_PERSIST = 1 << 5,
    CMD_IFEQ = 1 << 6,
    CMD_IFNE = 1 << 7,
    CMD_IFVER = 1 << 8,
    CMD_GT = 1 << 9,
    CMD_LT = 1 << 10,
    CMD_SHARED = 1 << 11,
    CMD_REENTRANT = 1 << 12,
    CMD_STAMPED = 1 << 13,  /* Behind its args stands one more: a stamp (user.h). Decoding takes both away. */
    CMD_NO_SPACE = 1 << 14, /* OP_EVAL is undone if it would add data. The leader sets this. Feature level 4. */
    CMD_BY_SHA = 1 << 15,
    /* Bits 16 to 30 need feature level 4. */
};

/* Row types, as VSET names them. Part of the file format. */
enum value_type : uint8_t {
    VALUE_RAW = 0,
    VALUE_INT = 1,
    VALUE_FLOAT = 2,
    VALUE_BOOL = 3,
    VALUE_JSON = 4,
    VALUE_STR = 5,
    VALUE_NIL = 6, /* CAS only: absent */
    /* Not for VSET: values with parts. */
    VALUE_LIST = 7,
    VALUE_HASH = 8,
    /* Nor these: what limits and breakers remember, packed. */
    VALUE_LIMIT = 9,
    VALUE_BREAKER = 10,
    /* Values with parts that are B+ trees. Feature level 3. */
    VALUE_SET = 11,
    VALUE_ZSET = 12,
    VALUE_STREAM = 13,
};
/* What a client takes a value for. The numbers stand in encoded SCANs. */
enum value_kind : int8_t {
    KIND_STRING = 0,
    KIND_OTHER = 1,
    KIND_LIST = 2,
    KIND_HASH = 3,
    KIND_LIMIT = 4,
    KIND_BREAKER = 5,
    KIND_SET = 6,
    KIND_ZSET = 7,
    KIND_STREAM = 8,
};
#define KIND_N 9
enum value_kind value_kind(int type);
/* Does such a value have parts (parts.h)? */
int value_has_parts(int type);
/* Is it a set, a sorted set or a stream (tree_value.h)? */
bool value_has_trees(int type);
static inline bool value_is_sortable(int type)
{
    return type == VALUE_LIST || type == VALUE_SET || type == VALUE_ZSET;
}
/* The name that TYPE returns; for KIND_OTHER "none". */
const char *value_kind_name(enum value_kind kind);
/* The kind of that name (case-insensitive); KIND_OTHER when there is none. */
enum value_kind value_kind_from_name(const void *name, size_t len);
/* "raw", "int", ...; NULL for an unknown number. */
const char *value_type_name(int type);
/* The number for a name of len bytes (case-insensitive), or -1. */
int value_type_from_name(const void *name, size_t len);

#define STAGED_KEY "holdfast:staged"
#define STAGED_REVISION_MAX (1ll << 52)
#define COMMAND_NUMS_MAX 8
#define EXEC_COMMANDS_MAX 10000 /* In one OP_EXEC. */
#define VLIST_COUNT_MAX 10000
#define EXEC_VERSION_BYTES 8
#define SCRIPT_SHA_LEN 40
#define DATABASES 16 /* Each has keys of its own; all else there is once. Four bits: for ever. */
#define BATCH_HEADER_BYTES 48
#define BATCH_VERSION 1
#define BATCH_VERSION_LEVEL 2

struct batch_header {
    uint64_t node, start, seq, clock_ms, value_bytes_max, change_bytes_max;
    uint64_t identity; /* Becomes the cluster identity if the cluster has none yet. 0: none is offered. */
    uint32_t n;
    uint32_t work_budget; /* 0: none. */
    uint8_t level;        /* 0: it stays. */
};

/* A command as read back. `args` is the decoder's scratch array, valid until the next decode. */
struct command {
    enum command_op op;
    uint8_t n_nums;
    uint8_t database; /* Of its keys. */
    bool is_escaped;
    uint32_t flags;
    uint32_t n_args;
    int64_t nums[COMMAND_NUMS_MAX];
    struct bytes *args;
    struct bytes stamp; /* Empty: none. */
    size_t args_cap;    /* Zero-initialise the struct once; release with command_release(). */
};
void command_release(struct command *c);

/* Append a batch header (n is patched by batch_set_count). */
void batch_begin(struct buf *b, uint64_t node, uint64_t start, uint64_t seq);
void batch_set_count(uint8_t *batch, uint32_t n);
void batch_set_level(uint8_t *batch, unsigned level);
/* Only for a batch without commands that raises the level to LEVEL_THIRD or higher. */
void batch_set_identity(uint8_t *batch, uint64_t identity);
void batch_set_value_max(uint8_t *batch, uint64_t bytes);
#define BATCH_VALUE_BYTES_MAX (8u << 20) /* The default. */
#define BATCH_BUDGET_UNIT 128
/* work: a multiple of BATCH_BUDGET_UNIT, at most 65535 times that. */
void batch_set_work_budget(uint8_t *batch, uint32_t work);
/* After a batch was cut short, its origin's sequence numbers continue this much higher. An origin must have fewer
 * batches in flight. */
#define BATCH_CUT_SKIP 64
/* The leader's stamp, put into an encoded batch just before it is appended to the log. */
void batch_stamp(uint8_t *batch, uint64_t clock_ms);
/* Rounds down to whole KiB. Does nothing to a batch without commands. Only from LEVEL_FOURTH on. */
void batch_set_change_max(uint8_t *batch, uint64_t bytes);
#define BATCH_CHANGE_BYTES_MAX (64u << 20) /* The default. */
/* Errors: COMMAND_EMALFORMED (shorter than a header), COMMAND_EVERSION. */
[[nodiscard]] int batch_header_decode(const uint8_t *batch, size_t len, struct batch_header *ret);

/* Append one command. args are copied. Returns the offset of the command in the buffer, or -1. */
long command_add(struct buf *b, enum command_op op, uint32_t flags, const int64_t *nums, uint8_t n_nums,
                 const struct bytes *args, uint32_t n_args);
/* Append a command that is already encoded. Returns its offset in the buffer, or -1. */
long command_append(struct buf *b, struct bytes encoded);
/* The encoded command at `at` is about the keys of this database; of 0, unless that is said. */
void command_set_database(uint8_t *at, unsigned database);
/* Sets one of the lower 16 flags of the encoded command at `at`. */
void command_set_flag(uint8_t *at, uint16_t flag);
/* Stamp the last command of the buffer, which stands at that offset. False: no memory, and the command is gone. */
bool command_stamp(struct buf *b, size_t at, struct bytes stamp);
/* Turn the encoded command at `at` into OP_NOP in place, its length unchanged. */
void command_cancel(uint8_t *at);
enum command_op command_escaped_op(const uint8_t *at, size_t len);
/* The op of the encoded command at `at`, without decoding the rest. It is below OP_END, whatever the bytes are. */
static inline enum command_op command_op_at(const uint8_t *at, size_t len)
{
    return len == 0 ? OP_NOP : at[0] != OP_ESCAPE ? (enum command_op)at[0] : command_escaped_op(at, len);
}
/* Bytes the encoded command at `at` takes, or 0 when it is cut short or malformed. */
size_t command_span(const uint8_t *at, size_t len);
/* The bytes of the first argument of the encoded command at `at`, or NULL when it has none or is malformed: for looking
 * at a nested command without decoding. */
const uint8_t *command_first_arg(const uint8_t *at, size_t len, size_t *ret_len);
/* The stamp of an encoded command that is known to be intact. Empty if it has none. */
struct bytes command_stamp_at(const uint8_t *at);
/* Decode the command at `at`. Errors: COMMAND_EMALFORMED, COMMAND_ENOMEM. */
[[nodiscard]] int command_decode(const uint8_t *at, size_t len, struct command *ret, size_t *ret_used);
