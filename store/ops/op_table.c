/* op_table.c - a row an op.
 *
 * An op never changes its meaning: old logs are replayed, and nodes of two versions apply the same entries. A new
 * meaning is a new op, or a new flag of the command. That holds for its row, too: traits and cost decide what a
 * transaction or a script is refused. */
#include "store/ops/op_table.h"
#include "store/ops/blocking_ops.h"
#include "store/ops/cost.h"
#include "store/jobs/job_import.h"
#include "store/jobs/job_time.h"
#include "store/ops/listing.h"
#include "store/coordination/lock.h"
#include "store/context/notify.h"
#include "store/ops/ops.h"
#include "store/context/parts.h"
#include "store/jobs/period_claims.h"
#include "store/jobs/queue_ops.h"
#include "store/jobs/schedule.h"
#include "store/coordination/session.h"
#include "store/coordination/users.h"
#include "store/coordination/wait.h"
#include "store/jobs/workflow_ops.h"
#include "store/ops/zset_ops.h"
#include "store/ops/stream_ops.h"

#define ARGS_ANY UINT32_MAX
#define JOB_ARGS 0, ARGS_ANY, JOB_NUMS, ANY_KIND /* jobs_read_args() checks the args. */

static void nop(struct family *f, const struct command *c)
{
    (void)c;
    outcome_nil(f->out);
}

static void script_eval(struct family *f, const struct command *c)
{
    f->scripts->eval(f, c);
}

static void script_load(struct family *f, const struct command *c)
{
    f->scripts->load(f, c);
}

static void script_flush(struct family *f, const struct command *c)
{
    f->scripts->flush(f, c);
}

static void script_exists(struct family *f, const struct command *c)
{
    f->scripts->exists(f, c);
}

/* function, args at least and at most, nums at least, kind of args[0], traits */
const struct op_row op_table[UINT8_MAX + 1] = {
    /* Keys and their times. */
    [OP_NOP] = {nop, 0, ARGS_ANY, 0, ANY_KIND,
                TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_NO_USER}, /* A cancelled command keeps its args. */
    [OP_DEL] = {keys_del, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_FREES_SPACE},
    [OP_EXPIRE] = {expiry_expire, 1, 1, 2, ANY_KIND, 0},
    [OP_PERSIST] = {expiry_persist, 1, 1, 0, ANY_KIND, 0},
    [OP_RENAME] = {keys_rename, 2, 2, 0, ANY_KIND, TRAIT_REBUILDS, .event = "rename_to"},
    [OP_COPY] = {keys_copy, 2, 2, 0, ANY_KIND, TRAIT_REBUILDS, .cost = cost_elements, .event = "copy_to"},
    [OP_FLUSHALL] = {databases_flush, 0, 0, 0, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_NO_SCRIPT},
    [OP_EXPIRED] = {expiry_expired, 0, ARGS_ANY, 0, ANY_KIND, TRAIT_ALONE},
    [OP_TICK] = {expiry_tick, 0, 0, 0, ANY_KIND, TRAIT_ALONE},
    [OP_MOVE] = {keys_move, 1, 1, 1, ANY_KIND, 0, .event = "move_to"},
    [OP_SWAPDB] = {databases_swap, 0, 0, 2, ANY_KIND, TRAIT_NO_SCRIPT},
    [OP_STAGED] = {databases_staged, 0, 0, 1, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_NO_SCRIPT},
    [OP_EXISTS] = {keys_exists, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_READS},
    [OP_TYPE] = {keys_type, 1, 1, 0, ANY_KIND, TRAIT_READS},
    [OP_TTL] = {keys_ttl, 1, 1, 1, ANY_KIND, TRAIT_READS},
    [OP_KEYS] = {keys_keys, 1, 1, 0, ANY_KIND, TRAIT_READS, .cost = cost_all_keys},
    [OP_VLIST] = {listing_run, 2, 2, 2, ANY_KIND, TRAIT_READS, .cost = cost_all_keys},
    [OP_SCAN] = {keys_scan, 1, 1, 3, ANY_KIND, TRAIT_READS, .cost = cost_scan},
    [OP_RANDOMKEY] = {keys_randomkey, 0, 0, 0, ANY_KIND, TRAIT_READS},
    [OP_DBSIZE] = {keys_dbsize, 0, 0, 0, ANY_KIND, TRAIT_READS},
    [OP_OBJECT] = {keys_object, 1, 1, 1, ANY_KIND, TRAIT_READS},
    [OP_MEMORY_USAGE] = {keys_memory_usage, 1, 1, 0, ANY_KIND, TRAIT_READS},
    [OP_SORT] = {keys_sort, 1, 1, 0, ANY_KIND, TRAIT_READS},
    [OP_SORT_READ] = {sort_run, 1, ARGS_ANY, 1, ANY_KIND, TRAIT_READS},
    [OP_SORT_STORE] = {sort_run, 1, ARGS_ANY, 1, ANY_KIND, TRAIT_HEAVY, .event = "sortstore"},
    [OP_TRASH_DUE] = {parts_trash_due, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_ALONE},

    /* Strings and numbers. */
    [OP_SET] = {strings_set, 2, 3, 0, ANY_KIND, 0, .nums_expiring = 2},
    [OP_MSET] = {strings_mset, 2, ARGS_ANY, 0, ANY_KIND, 0},
    [OP_APPEND] = {strings_append, 2, 2, 0, KIND_STRING, TRAIT_REBUILDS, .cost = cost_rewrite, .event = "append"},
    [OP_SETRANGE] = {strings_setrange, 2, 2, 1, KIND_STRING, TRAIT_REBUILDS, .cost = cost_rewrite, .event = "setrange"},
    [OP_GETDEL] = {strings_getdel, 1, 1, 0, KIND_STRING, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE},
    [OP_GETEX] = {strings_getex, 1, 1, 0, KIND_STRING, TRAIT_ANSWERS_VALUES, .nums_expiring = 2},
    [OP_INCRBY] = {counters_incrby, 1, 1, 1, KIND_STRING, 0, .event = "incrby"},
    [OP_INCRBYFLOAT] = {counters_incrbyfloat, 2, 2, 0, KIND_STRING, 0, .event = "incrbyfloat"},
    [OP_VSET] = {typed_vset, 2, 3, 4, ANY_KIND, 0},
    [OP_CAS] = {typed_cas, 3, 3, 2, KIND_STRING, 0, .nums_expiring = 4},
    [OP_DELIF] = {strings_delif, 2, 2, 0, KIND_STRING, TRAIT_FREES_SPACE},
    [OP_VINCR] = {counters_vincr, 2, 2, 1, KIND_STRING, 0, .event = "incrby"},
    [OP_VAPPEND] = {typed_vappend, 3, 3, 0, KIND_STRING, TRAIT_REBUILDS, .cost = cost_rewrite, .event = "append"},
    [OP_GET] = {strings_get, 1, 1, 0, KIND_STRING, TRAIT_READS},
    [OP_MGET] = {strings_mget, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_READS},
    [OP_STRLEN] = {strings_strlen, 1, 1, 0, KIND_STRING, TRAIT_READS},
    [OP_GETRANGE] = {strings_getrange, 1, 1, 2, KIND_STRING, TRAIT_READS},
    [OP_VGET] = {typed_vget, 1, 1, 0, KIND_STRING, TRAIT_READS},
    [OP_VMGET] = {typed_vmget, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_READS},
    [OP_LCS] = {strings_lcs, 2, 2, 1, ANY_KIND, TRAIT_READS, .cost = cost_compare},

    /* Bitmaps. */
    [OP_GETBIT] = {bitmaps_get, 1, 1, 1, KIND_STRING, TRAIT_READS},
    [OP_SETBIT] = {bitmaps_set, 1, 1, 2, KIND_STRING, TRAIT_HEAVY, .event = "setbit"},
    [OP_BITOP] = {bitmaps_combine, 2, ARGS_ANY, 1, ANY_KIND, TRAIT_HEAVY},
    [OP_BITFIELD] = {bitmaps_fields, 1, ARGS_ANY, 0, KIND_STRING, TRAIT_HEAVY, .event = "setbit"},
    [OP_BITCOUNT] = {bitmaps_count, 1, 1, 3, KIND_STRING, TRAIT_READS | TRAIT_HEAVY},
    [OP_BITPOS] = {bitmaps_position, 1, 1, 5, KIND_STRING, TRAIT_READS | TRAIT_HEAVY},
    [OP_BITFIELD_RO] = {bitmaps_fields, 1, ARGS_ANY, 0, KIND_STRING, TRAIT_READS},

    /* HyperLogLog. */
    [OP_PFADD] = {hll_op_add, 1, ARGS_ANY, 0, ANY_KIND, 0, .event = "pfadd"},
    [OP_PFMERGE] = {hll_op_merge, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_HEAVY, .event = "pfadd"},
    [OP_PFCOUNT] = {hll_op_count, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_READS},

    /* Sessions. */
    [OP_SESSION_OPEN] = {session_open, 1, 1, 1, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE},
    [OP_SESSION_KEEPALIVE] = {session_keepalive, 0, 0, 1, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE},
    [OP_SESSION_CLOSE] = {session_close, 0, 0, 1, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE},
    [OP_SESSION_EXPIRED] = {session_expired, 2, ARGS_ANY, 0, ANY_KIND, TRAIT_ALONE},
    [OP_ONCE] = {session_once, 1, 1, 3, ANY_KIND, TRAIT_ALONE | TRAIT_FRAME},
    [OP_ONCE_LEAVE] = {session_once_leave, 1, 1, 3, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_NO_USER},
    [OP_VSET_SESSION] = {typed_vset_session, 2, 3, 5, ANY_KIND, 0},
    [OP_SESSION_INFO] = {session_info, 0, 0, 1, ANY_KIND, TRAIT_READS},
    [OP_SESSION_LIST] = {session_list, 0, 0, 0, ANY_KIND, TRAIT_READS},

    /* Locks. */
    [OP_LOCK_ACQUIRE] = {lock_acquire, 1, 1, 6, ANY_KIND, TRAIT_FREES_SPACE},
    [OP_LOCK_RELEASE] = {lock_release, 1, 1, 2, ANY_KIND, TRAIT_FREES_SPACE},
    [OP_LOCK_EXTEND] = {lock_extend, 1, 1, 3, ANY_KIND, TRAIT_FREES_SPACE},
    [OP_LOCK_BREAK] = {lock_break, 3, 3, 0, ANY_KIND, TRAIT_FREES_SPACE},
    [OP_LOCK_LEAVE] = {lock_leave, 1, 1, 2, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_NO_USER},
    [OP_GUARD] = {lock_guard, 2, 2, 1, ANY_KIND, TRAIT_FRAME},
    [OP_LOCK_DUE] = {lock_due, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_ALONE},
    [OP_LOCK_INFO] = {lock_info, 1, 1, 0, ANY_KIND, TRAIT_READS},
    [OP_LOCK_LIST] = {lock_list, 1, 1, 0, ANY_KIND, TRAIT_READS},

    /* Users. */
    [OP_USER_SET] = {users_set, 2, 2, 0, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_USERS},
    [OP_USER_DEL] = {users_delete, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_USERS},

    /* Limits and breakers. */
    [OP_LIMIT] = {limit_take, 1, 1, 5, KIND_LIMIT, 0},
    [OP_BREAKER] = {breaker_run, 1, 1, 5, KIND_BREAKER, 0},

    /* Transactions and scripts. */
    [OP_EXEC] = {exec_run, 0, ARGS_ANY, 1, ANY_KIND,
                 TRAIT_ANSWERS_VALUES | TRAIT_NO_SCRIPT | TRAIT_NO_EXEC | TRAIT_PROGRAM},
    [OP_EXEC_READ] = {exec_run, 0, ARGS_ANY, 1, ANY_KIND, TRAIT_READS | TRAIT_NO_SCRIPT | TRAIT_NO_EXEC},
    [OP_VERSIONS] = {exec_versions, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_READS},
    [OP_EVAL] = {script_eval, 2, ARGS_ANY, 2, ANY_KIND, TRAIT_ANSWERS_VALUES | TRAIT_NO_SCRIPT | TRAIT_PROGRAM},
    [OP_EVAL_RO] = {script_eval, 2, ARGS_ANY, 2, ANY_KIND, TRAIT_READS | TRAIT_NO_SCRIPT},
    [OP_SCRIPT_LOAD] = {script_load, 1, 1, 0, ANY_KIND, TRAIT_NO_SCRIPT},
    [OP_SCRIPT_FLUSH] = {script_flush, 0, 0, 0, ANY_KIND, TRAIT_NO_SCRIPT},
    [OP_SCRIPT_EXISTS] = {script_exists, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_READS},

    /* Messages and waiting. */
    [OP_PUBLISH] = {notify_publish, 2, 2, 0, ANY_KIND, 0},
    [OP_SPUBLISH] = {notify_publish, 2, 2, 0, ANY_KIND, 0},
    [OP_AWAIT] = {await_look, 1, 2, 3, ANY_KIND, TRAIT_READS},

    /* Lists. */
    [OP_PUSH] = {list_op_push, 2, ARGS_ANY, 1, KIND_LIST, TRAIT_ELEMENTS, .event_of = notify_name_push},
    [OP_POP] = {list_op_pop, 1, 1, 2, KIND_LIST, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS,
                .event_of = notify_name_pop},
    [OP_LSET] = {list_op_set, 2, 2, 1, KIND_LIST, TRAIT_ELEMENTS, .cost = cost_elements, .event = "lset"},
    [OP_LREM] = {list_op_rem, 2, 2, 1, KIND_LIST, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS,
                 .cost = cost_elements, .event = "lrem"},
    [OP_LTRIM] = {list_op_trim, 1, 1, 2, KIND_LIST, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS,
                  .cost = cost_elements, .event = "ltrim"},
    [OP_LINSERT] = {list_op_insert, 3, 3, 1, KIND_LIST, TRAIT_ANSWERS_VALUES | TRAIT_ELEMENTS, .cost = cost_elements,
                    .event = "linsert"},
    [OP_LMOVE] = {list_op_move, 2, 2, 2, KIND_LIST, TRAIT_ANSWERS_VALUES | TRAIT_ELEMENTS,
                  .event_of = notify_name_move},
    [OP_LMPOP] = {list_op_mpop, 1, ARGS_ANY, 2, ANY_KIND, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS,
                  .event_of = notify_name_pop},
    [OP_LLEN] = {list_op_len, 1, 1, 0, KIND_LIST, TRAIT_READS},
    [OP_LRANGE] = {list_op_range, 1, 1, 2, KIND_LIST, TRAIT_READS, .cost = cost_elements},
    [OP_LINDEX] = {list_op_index, 1, 1, 1, KIND_LIST, TRAIT_READS, .cost = cost_elements},
    [OP_LPOS] = {list_op_pos, 2, 2, 3, KIND_LIST, TRAIT_READS, .cost = cost_elements},
    [OP_BPOP] = {list_op_bpop, 1, ARGS_ANY, 3, ANY_KIND, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS,
                 .event_of = notify_name_pop},
    [OP_BMOVE] = {list_op_bmove, 2, 2, 3, KIND_LIST, TRAIT_ANSWERS_VALUES | TRAIT_ELEMENTS,
                  .event_of = notify_name_move},
    [OP_WAIT_TAKE] = {wait_take, 0, 1, 1, ANY_KIND,
                      TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_NO_USER | TRAIT_ELEMENTS,
                      .event = "lpop"},
    [OP_WAIT_LEAVE] = {wait_leave, 0, 1, 1, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_NO_USER},
    [OP_WAIT_DUE] = {wait_due, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_ALONE},

    /* Sets. */
    [OP_SADD] = {set_op_add, 2, ARGS_ANY, 0, KIND_SET, TRAIT_ELEMENTS, .event = "sadd"},
    [OP_SREM] = {set_op_remove, 2, ARGS_ANY, 0, KIND_SET, TRAIT_FREES_SPACE | TRAIT_ELEMENTS, .event = "srem"},
    [OP_SMOVE] = {set_op_move, 3, 3, 0, KIND_SET, TRAIT_ELEMENTS, .event_of = set_op_move_event},
    [OP_SPOP] = {set_op_pop, 1, 1, 1, KIND_SET, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS,
                 .event = "spop"},
    [OP_SPOP_MANY] = {set_op_pop_many, 1, 1, 2, KIND_SET,
                      TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_HEAVY, .event = "spop"},
    [OP_SCOMBINE_STORE] = {set_algebra_store, 2, ARGS_ANY, 1, ANY_KIND, TRAIT_HEAVY, .event_of = set_algebra_event},
    [OP_SCARD] = {set_op_count, 1, 1, 0, KIND_SET, TRAIT_READS},
    [OP_SISMEMBER] = {set_op_contains, 2, ARGS_ANY, 1, KIND_SET, TRAIT_READS},
    [OP_SMEMBERS] = {set_op_members, 1, 1, 0, KIND_SET, TRAIT_READS},
    [OP_SSCAN] = {set_op_scan, 2, 2, 2, KIND_SET, TRAIT_READS},
    [OP_SRANDMEMBER] = {set_op_random, 1, 1, 1, KIND_SET, TRAIT_READS},
    [OP_SCOMBINE] = {set_algebra_reply, 1, ARGS_ANY, 1, ANY_KIND, TRAIT_READS},
    [OP_SINTERCARD] = {set_algebra_count, 1, ARGS_ANY, 1, ANY_KIND, TRAIT_READS},

    /* Sorted sets. */
    [OP_ZADD] = {zset_op_add, 3, ARGS_ANY, ZADD_NUMS, KIND_ZSET, TRAIT_ELEMENTS, .event_of = zset_event_add},
    [OP_ZREM] = {zset_op_rem, 2, ARGS_ANY, 0, KIND_ZSET, TRAIT_FREES_SPACE | TRAIT_ELEMENTS, .event = "zrem"},
    [OP_ZPOP] = {zset_op_pop, 1, 1, 3, KIND_ZSET,
                 TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_HEAVY, .event_of = zset_event_pop},
    [OP_ZMPOP] = {zset_op_mpop, 1, ARGS_ANY, 2, ANY_KIND,
                  TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_HEAVY, .event_of = zset_event_pop},
    [OP_ZREMRANGE] = {zset_op_remrange, 1, 3, ZRANGE_NUMS, KIND_ZSET, TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_HEAVY,
                      .event_of = zset_event_remrange},
    [OP_ZRANGESTORE] = {zset_op_rangestore, 2, 4, ZRANGE_NUMS, ANY_KIND, TRAIT_HEAVY, .event = "zrangestore"},
    [OP_ZCOMBINE_STORE] = {zset_op_combine_store, 3, ARGS_ANY, ZCOMBINE_NUMS, ANY_KIND, TRAIT_HEAVY,
                           .event_of = zset_event_combine},
    [OP_ZCARD] = {zset_op_card, 1, 1, 0, KIND_ZSET, TRAIT_READS},
    [OP_ZSCORE] = {zset_op_score, 2, 2, 0, KIND_ZSET, TRAIT_READS},
    [OP_ZMSCORE] = {zset_op_mscore, 2, ARGS_ANY, 0, KIND_ZSET, TRAIT_READS},
    [OP_ZRANK] = {zset_op_rank, 2, 2, 2, KIND_ZSET, TRAIT_READS},
    [OP_ZCOUNT] = {zset_op_count, 1, 3, ZRANGE_NUMS, KIND_ZSET, TRAIT_READS},
    [OP_ZRANGE] = {zset_op_range, 1, 3, ZRANGE_NUMS, KIND_ZSET, TRAIT_READS},
    [OP_ZCOMBINE] = {zset_op_combine, 2, ARGS_ANY, ZCOMBINE_NUMS, ANY_KIND, TRAIT_READS},
    [OP_ZINTERCARD] = {zset_op_intercard, 2, ARGS_ANY, ZCOMBINE_NUMS, ANY_KIND, TRAIT_READS},
    [OP_ZRANDMEMBER] = {zset_op_randmember, 1, 1, 1, KIND_ZSET, TRAIT_READS},
    [OP_ZSCAN] = {zset_op_scan, 2, 2, 2, KIND_ZSET, TRAIT_READS},

    /* Blocking on sorted sets and streams. */
    [OP_BZPOP] = {blocking_op_zpop, 1, ARGS_ANY, BZPOP_NUMS, ANY_KIND,
                  TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS, .event_of = zset_event_pop},
    [OP_BZMPOP] = {blocking_op_zpop, 1, ARGS_ANY, BZPOP_NUMS, ANY_KIND,
                   TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_ELEMENTS | TRAIT_HEAVY, .event_of = zset_event_pop},
    [OP_XREAD_AGAIN] = {blocking_op_read_again, 2, ARGS_ANY, XREAD_NUMS, ANY_KIND, TRAIT_READS | TRAIT_ALONE},
    [OP_XNEWEST] = {blocking_op_newest, 1, 1, 0, ANY_KIND, TRAIT_READS | TRAIT_ALONE},

    /* JSON arrays and lists. */
    [OP_VPUSH] = {typed_lists_push, 2, 2, 1, ANY_KIND, TRAIT_REBUILDS, .cost = cost_rewrite},
    [OP_VPOP] = {typed_lists_pop, 1, 1, 1, ANY_KIND, TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_REBUILDS,
                 .cost = cost_rewrite},
    [OP_VLEN] = {typed_lists_length, 1, 1, 0, ANY_KIND, TRAIT_READS, .cost = cost_rewrite},

    /* Streams. Consumers go on with a full disk, because they must finish entries before these can be trimmed. */
    [OP_XADD] = {stream_op_add, 4, ARGS_ANY, XADD_NUMS, KIND_STREAM, 0, .event = "xadd"},
    [OP_XTRIM] = {stream_op_trim, 1, 1, XTRIM_NUMS, KIND_STREAM, TRAIT_FREES_SPACE, .event = "xtrim"},
    [OP_XDEL] = {stream_op_delete, 2, ARGS_ANY, 0, KIND_STREAM, TRAIT_FREES_SPACE, .event = "xdel"},
    [OP_XSETID] = {stream_op_set_id, 1, 1, 5, KIND_STREAM, 0, .event = "xsetid"},
    [OP_XLEN] = {stream_op_length, 1, 1, 0, KIND_STREAM, TRAIT_READS},
    [OP_XRANGE] = {stream_op_range, 1, 1, 6, KIND_STREAM, TRAIT_READS},
    [OP_XREAD] = {blocking_op_read, 2, ARGS_ANY, XREAD_NUMS, ANY_KIND, TRAIT_READS},
    [OP_XGROUP_CREATE] = {stream_op_create_group, 3, 3, 2, KIND_STREAM, 0, .event = "xgroup-create"},
    [OP_XGROUP_SETID] = {stream_op_set_group_id, 3, 3, 1, KIND_STREAM, 0, .event = "xgroup-setid"},
    [OP_XGROUP_DESTROY] = {stream_op_destroy_group, 2, 2, 0, KIND_STREAM, TRAIT_FREES_SPACE, .event = "xgroup-destroy"},
    [OP_XGROUP_CREATECONSUMER] = {stream_op_create_consumer, 3, 3, 1, KIND_STREAM, TRAIT_QUIET,
                                  .event = "xgroup-createconsumer"},
    [OP_XGROUP_DELCONSUMER] = {stream_op_delete_consumer, 3, 3, 0, KIND_STREAM, TRAIT_FREES_SPACE | TRAIT_HEAVY,
                               .event = "xgroup-delconsumer"},
    [OP_XREADGROUP] = {blocking_op_read_group, 4, ARGS_ANY, XREADGROUP_NUMS, ANY_KIND,
                       TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_QUIET | TRAIT_HEAVY, .event = "xreadgroup"},
    [OP_XACK] = {stream_op_acknowledge, 3, ARGS_ANY, 0, KIND_STREAM, TRAIT_FREES_SPACE | TRAIT_QUIET, .event = "xack"},
    [OP_XCLAIM] = {stream_op_claim, 5, ARGS_ANY, 1, KIND_STREAM,
                   TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_QUIET | TRAIT_HEAVY, .event = "xclaim"},
    [OP_XAUTOCLAIM] = {stream_op_autoclaim, 3, 3, 6, KIND_STREAM,
                       TRAIT_ANSWERS_VALUES | TRAIT_FREES_SPACE | TRAIT_QUIET | TRAIT_HEAVY, .event = "xautoclaim"},
    [OP_XPENDING_SUMMARY] = {stream_op_pending_summary, 2, 2, 0, KIND_STREAM, TRAIT_READS},
    [OP_XPENDING_RANGE] = {stream_op_pending_range, 2, 3, 6, KIND_STREAM, TRAIT_READS},
    [OP_XINFO_STREAM] = {stream_op_info, 1, 1, 0, KIND_STREAM, TRAIT_READS},
    [OP_XINFO_FULL] = {stream_op_info_full, 1, 1, 1, KIND_STREAM, TRAIT_READS},
    [OP_XINFO_GROUPS] = {stream_op_info_groups, 1, 1, 0, KIND_STREAM, TRAIT_READS},
    [OP_XINFO_CONSUMERS] = {stream_op_info_consumers, 2, 2, 0, KIND_STREAM, TRAIT_READS},

    /* Queues, workflows and schedules. */
    [OP_JOBS_DUE] = {jobs_op_due, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_ALONE},
    [OP_JOBS_IMPORT] = {job_import_op, JOB_ARGS, TRAIT_NO_SCRIPT | TRAIT_NO_EXEC | TRAIT_HEAVY},
    [OP_QUEUE_PUT] = {queue_op_put, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    [OP_QUEUE_PUTMANY] = {queue_op_put_many, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_HEAVY},
    [OP_QUEUE_TAKE] = {queue_op_take, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE | TRAIT_ANSWERS_VALUES},
    [OP_QUEUE_COMPLETE] = {queue_op_complete, JOB_ARGS,
                           TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE | TRAIT_ANSWERS_VALUES},
    [OP_QUEUE_FAIL] = {queue_op_fail, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_QUEUE_RELEASE] = {queue_op_release, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_QUEUE_PROGRESS] = {queue_op_progress, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    [OP_QUEUE_CANCEL] = {queue_op_cancel, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_QUEUE_RETRY] = {queue_op_retry, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    [OP_QUEUE_REMOVE] = {queue_op_remove, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_QUEUE_PAUSE] = {queue_op_pause, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    [OP_QUEUE_RESUME] = {queue_op_pause, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_QUEUE_CONFIG] = {queue_op_config, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_HEAVY},
    [OP_QUEUE_DELETE] = {queue_op_delete, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE | TRAIT_HEAVY},
    [OP_QUEUE_WAIT] = {queue_op_wait, JOB_ARGS, TRAIT_FREES_SPACE | TRAIT_ANSWERS_VALUES},
    [OP_QUEUE_WAITBATCH] = {queue_op_batch, JOB_ARGS, TRAIT_FREES_SPACE},
    [OP_QUEUE_GET] = {queue_op_get, JOB_ARGS, TRAIT_READS},
    [OP_QUEUE_BATCH] = {queue_op_batch, JOB_ARGS, TRAIT_READS},
    [OP_QUEUE_JOBS] = {queue_op_jobs, JOB_ARGS, TRAIT_READS},
    [OP_QUEUE_INFO] = {queue_op_info, JOB_ARGS, TRAIT_READS},
    [OP_QUEUE_LIST] = {queue_op_list, JOB_ARGS, TRAIT_READS},

    /* WORKFLOW */
    [OP_WORKFLOW_START] = {workflow_op_start, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    [OP_WORKFLOW_STEP] = {workflow_op_step, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    [OP_WORKFLOW_CHECKPOINT] = {workflow_op_checkpoint, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    [OP_WORKFLOW_COMPLETE] = {workflow_op_complete, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_WORKFLOW_FAIL] = {workflow_op_fail, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_WORKFLOW_SLEEP] = {workflow_op_step, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    [OP_WORKFLOW_AWAIT] = {workflow_op_step, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    [OP_WORKFLOW_SIGNAL] = {workflow_op_signal, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    [OP_WORKFLOW_FINISH] = {workflow_op_finish, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_WORKFLOW_ABORT] = {workflow_op_abort, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_WORKFLOW_RELEASE] = {workflow_op_release, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_WORKFLOW_CANCEL] = {workflow_op_cancel, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_WORKFLOW_RETRY] = {workflow_op_retry, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    [OP_WORKFLOW_SKIP] = {workflow_op_skip, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    [OP_WORKFLOW_DELETE] = {workflow_op_delete, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_WORKFLOW_WAIT] = {workflow_op_wait, JOB_ARGS, TRAIT_FREES_SPACE | TRAIT_ANSWERS_VALUES},
    [OP_WORKFLOW_GET] = {workflow_op_get, JOB_ARGS, TRAIT_READS},
    [OP_WORKFLOW_LIST] = {workflow_op_list, JOB_ARGS, TRAIT_READS},
    [OP_WORKFLOW_COUNTS] = {workflow_op_counts, JOB_ARGS, TRAIT_READS},

    /* SCHEDULE */
    [OP_JOBS_TIME] = {job_time_op_set, 0, 0, 2, ANY_KIND, TRAIT_ALONE},
    [OP_SCHEDULE_SET] = {schedule_op_set, 0, ARGS_ANY, JOB_NUMS + ZONE_NUMS, ANY_KIND, TRAIT_ALL_OR_NOTHING},
    [OP_SCHEDULE_PAUSE] = {schedule_op_pause, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_SCHEDULE_RESUME] = {schedule_op_pause, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    [OP_SCHEDULE_DELETE] = {schedule_op_delete, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    [OP_SCHEDULE_DUE] = {period_claim_op_due, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    [OP_SCHEDULE_GET] = {schedule_op_get, JOB_ARGS, TRAIT_READS},
    [OP_SCHEDULE_LIST] = {schedule_op_list, JOB_ARGS, TRAIT_READS},
    [OP_SCHEDULE_NOW] = {schedule_op_now, JOB_ARGS, TRAIT_READS},

    /* Hashes. */
    [OP_HSET] = {hash_op_set, 3, ARGS_ANY, 1, KIND_HASH, TRAIT_ELEMENTS, .event = "hset"},
    [OP_HDEL] = {hash_op_del, 2, ARGS_ANY, 0, KIND_HASH, TRAIT_FREES_SPACE | TRAIT_ELEMENTS, .event = "hdel"},
    [OP_HINCRBY] = {hash_op_incrby, 2, 2, 1, KIND_HASH, TRAIT_ELEMENTS, .event = "hincrby"},
    [OP_HINCRBYFLOAT] = {hash_op_incrbyfloat, 3, 3, 0, KIND_HASH, TRAIT_ELEMENTS, .event = "hincrbyfloat"},
    [OP_HGET] = {hash_op_get, 2, 2, 0, KIND_HASH, TRAIT_READS},
    [OP_HMGET] = {hash_op_mget, 2, ARGS_ANY, 0, KIND_HASH, TRAIT_READS},
    [OP_HGETALL] = {hash_op_getall, 1, 1, 1, KIND_HASH, TRAIT_READS},
    [OP_HEXISTS] = {hash_op_exists, 2, 2, 0, KIND_HASH, TRAIT_READS},
    [OP_HLEN] = {hash_op_len, 1, 1, 0, KIND_HASH, TRAIT_READS},
    [OP_HSTRLEN] = {hash_op_strlen, 2, 2, 0, KIND_HASH, TRAIT_READS},
    [OP_HSCAN] = {hash_op_scan, 2, 2, 2, KIND_HASH, TRAIT_READS},
    [OP_HRANDFIELD] = {hash_op_randfield, 1, 1, 3, KIND_HASH, TRAIT_READS, .cost = cost_elements},
};

uint8_t op_inside(const uint8_t *command, size_t len)
{
    for (int depth = 0; depth < 2 && len > 0 && op_is(command[0], TRAIT_FRAME); depth++)
        if ((command = command_first_arg(command, len, &len)) == NULL)
            return OP_NOP;
    return len > 0 ? command[0] : OP_NOP;
}

bool op_may_be_heavy(uint8_t op)
{
    if (op_table[op].cost != NULL || op_is(op, TRAIT_PROGRAM | TRAIT_REBUILDS | TRAIT_HEAVY | TRAIT_NO_SCRIPT))
        return true;
    return op_is(op, TRAIT_READS) && op_table[op].kind != KIND_STRING;
}
