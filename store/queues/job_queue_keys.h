/* job_queue_keys.h - the keys of a queue's indexes, for the files that maintain or check them. job_queue.c lists the trees. */
#pragma once
#include "store/queues/job_queue.h"
#include <xxhash.h>

#define KEY_NAME_BYTES_MAX 64
#define ORDER_BYTES 12 /* A priority and a sequence number. */

enum {
    KEY_ORDER = 'd',
    KEY_GROUP = 'g',
    KEY_READY = 'r',
    KEY_BATCH = 'b',
    KEY_MEMBER = 'm',
    KEY_TURN = 'f',
    KEY_UNIQUE = 'u',
    KEY_START = 't',
    KEY_START_LIMIT = 's',
    KEY_PASSED = 'p',
    KEY_EMPTY_BATCH = 'n',
    KEY_EMPTY_UNTIL = 'e'
};

static inline struct btree *queue_tree(struct job_queue *q, enum queue_tree which)
{
    return &q->trees[which].tree;
}

static inline enum queue_tree tree_of_state(enum job_state state)
{
    return state == JOB_WAITING ? TREE_WAITING : state == JOB_ACTIVE ? TREE_LIVE : TREE_REST;
}

/* `which` is an enum job_text, or 0 for the job itself. */
static inline struct bytes job_text_key(struct bytes id, unsigned which, struct job_key *ret)
{
    ret->len = 0;
    job_key_add_counted(ret, id);
    job_key_add_number(ret, which, 1);
    return job_key_bytes(ret);
}

static inline struct bytes state_key(enum job_state state, struct job_cursor at, struct job_key *ret)
{
    job_key_begin(ret, (uint8_t)state);
    job_key_add_number(ret, (uint64_t)at.at_ms, 8);
    job_key_add_number(ret, at.sequence, 8);
    return job_key_bytes(ret);
}

/* A long key would need a row of its own for each job. So the end of a long name is replaced by a digest of the name.
 * The result is short enough to stand for itself, which job_groups_apply_limit() relies on. */
static inline struct bytes named_key(uint8_t first, struct bytes name, struct job_key *ret)
{
    job_key_begin(ret, first);
    if (name.len <= KEY_NAME_BYTES_MAX) {
        job_key_add_counted(ret, name);
        return job_key_bytes(ret);
    }
    XXH128_hash_t digest = XXH3_128bits(name.base, name.len);
    job_key_add_number(ret, KEY_NAME_BYTES_MAX, 1);
    job_key_add(ret, bytes_at(name.base, KEY_NAME_BYTES_MAX - 16));
    job_key_add_number(ret, digest.high64, 8);
    job_key_add_number(ret, digest.low64, 8);
    return job_key_bytes(ret);
}

/* A job that holds its group comes before the others, because no job has the sequence number 0. */
static inline struct bytes order_key(const struct job *job, struct job_key *ret)
{
    static const uint8_t first[ORDER_BYTES];
    named_key(KEY_ORDER, job_name_bytes(&job->group), ret);
    if (job->flags & JOB_HOLDS_GROUP)
        job_key_add(ret, bytes_at(first, sizeof first));
    job_key_add_number(ret, (uint64_t)(JOB_PRIORITY_MAX - job->priority), 4);
    job_key_add_number(ret, job->sequence, 8);
    return job_key_bytes(ret);
}

static inline struct bytes start_limit_key(const struct job *job, struct job_key *ret)
{
    job_key_begin(ret, KEY_START_LIMIT);
    job_key_add_number(ret, (uint64_t)(job->at_ms + job->start_limit_ms), 8);
    job_key_add_number(ret, job->sequence, 8);
    return job_key_bytes(ret);
}

static inline struct bytes passed_key(const struct job *job, struct job_key *ret)
{
    job_key_begin(ret, KEY_PASSED);
    job_key_add_number(ret, job->sequence, 8);
    return job_key_bytes(ret);
}

static inline struct bytes member_key(struct bytes batch, uint64_t sequence, struct job_key *ret)
{
    named_key(KEY_MEMBER, batch, ret);
    job_key_add_number(ret, sequence, 8);
    return job_key_bytes(ret);
}
