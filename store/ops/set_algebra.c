/* set_algebra.c - intersections, unions and differences of sets.
 *
 * A result is built as a run of BULK outcomes. It is either the reply, or it is stored once it is complete, so that a
 * command that meets a limit changes nothing. A command may name any number of keys, so at most two sets are open. */
#include "store/context/footprint.h"
#include "store/types/hash_order.h"
#include "store/types/set.h"
#include <stdlib.h>

/* An intersection or a difference tests so many members of one set against each other set in turn. */
#define CHUNK_MEMBERS 512
#define CHUNK_BYTES ((size_t)1 << 20)

#define WORK_UNION_MEMBER 30   /* Beside reading and hashing it. */
#define WORK_MEMBER_STORED 180 /* An estimate, beside its bytes. */

struct algebra {
    struct op_context *cx;
    enum set_operation operation;
    const struct bytes *keys;
    uint32_t n_keys;
    uint32_t smallest;       /* The index of the key with the fewest members. */
    uint64_t total;          /* The members of all sets together. */
    struct outcome_buf *out; /* NULL: the members of an intersection are only counted, */
    uint64_t limit;          /* and counting may stop at so many. */
    uint64_t n;              /* Members of the result so far. */
};

/* False: a key has the wrong type, and the error has been replied. */
static bool check_keys(struct algebra *a)
{
    uint64_t fewest = UINT64_MAX;
    for (uint32_t i = 0; i < a->n_keys; i++) {
        const struct row *row;
        if (!key_find_of_kind(a->cx, a->keys[i], KIND_SET, &row))
            return false;
        uint64_t n = row == NULL ? 0 : parts_head_read(row->value).n;
        a->total += n;
        a->smallest = n < fewest ? i : a->smallest;
        fewest = n < fewest ? n : fewest;
    }
    return true;
}

static void open_key(const struct algebra *a, uint32_t i, struct set *ret)
{
    work_add(&a->cx->work, WORK_ARGUMENT);
    set_open(a->cx, a->keys[i], key_find(a->cx, a->keys[i]), ret);
}

static bool step(const struct algebra *a, uint64_t units)
{
    return op_step(a->cx, units) && (a->out == NULL || (!a->out->full && !a->out->failed));
}

/* The member at offset *at, which is advanced. */
static struct bytes next_member(const struct outcome_buf *members, size_t *at)
{
    struct outcome o = {.len = 0};
    *at += outcome_next(members->base + *at, members->len - *at, &o);
    return bytes_at(o.bytes, o.len);
}

/* ---- Intersections and differences ---- */

/* Returns the number of members that it has put into the chunk. */
static uint64_t load_chunk(const struct algebra *a, struct set *s, uint64_t rank, struct outcome_buf *chunk)
{
    uint64_t n = 0;
    chunk->len = 0;
    for (; rank + n < set_count(s) && n < CHUNK_MEMBERS && chunk->len < CHUNK_BYTES; n++) {
        struct bytes member = set_at(s, rank + n);
        work_add(&a->cx->work, WORK_ELEMENT + member.len / WORK_BYTES_A_UNIT);
        outcome_bulk(chunk, member.base, member.len);
    }
    a->cx->out->failed = a->cx->out->failed || chunk->failed;
    return n;
}

/* Removes the members that the set of keys[i] excludes from the result. Returns how many remain. */
static uint64_t filter_chunk(const struct algebra *a, uint32_t i, struct outcome_buf *chunk)
{
    struct set other;
    size_t kept_len = 0;
    uint64_t n = 0;
    open_key(a, i, &other);
    for (size_t at = 0; at < chunk->len && step(a, WORK_ELEMENT);) {
        size_t begin = at;
        if (set_contains(&other, next_member(chunk, &at)) != (a->operation == SET_INTERSECTION))
            continue;
        memmove(chunk->base + kept_len, chunk->base + begin, at - begin);
        work_add(&a->cx->work, (at - begin) / WORK_PART_BYTES_A_UNIT);
        kept_len += at - begin;
        n++;
    }
    chunk->len = kept_len;
    return n;
}

static void filter(struct algebra *a)
{
    struct set s;
    struct outcome_buf chunk = {0};
    uint32_t source = a->operation == SET_INTERSECTION ? a->smallest : 0;
    open_key(a, source, &s);
    for (uint64_t rank = 0; rank < set_count(&s) && a->n < a->limit && step(a, 0);) {
        uint64_t n = load_chunk(a, &s, rank, &chunk);
        rank += n;
        for (uint32_t i = 0; i < a->n_keys && n > 0; i++)
            if (i != source)
                n = filter_chunk(a, i, &chunk);
        a->n += n;
        if (a->out != NULL)
            outcome_append(a->out, chunk.base, chunk.len);
    }
    outcome_buf_release(&chunk);
}

/* ---- Unions ---- */

/* A hash table with linear probing over the result so far. A slot holds 0, or 1 + a member's offset from `begin`. */
struct seen {
    uint32_t *slots;
    size_t n_slots, begin;
};

static void add_if_new(struct algebra *a, struct seen *seen, struct bytes member)
{
    size_t slot = hash_order_hash(a->cx, hash_order_seed(a->cx), member) % seen->n_slots;
    for (; seen->slots[slot] != 0; slot = (slot + 1) % seen->n_slots) {
        size_t at = seen->begin + seen->slots[slot] - 1;
        if (!step(a, WORK_ELEMENT + member.len / WORK_BYTES_A_UNIT) || bytes_equal(next_member(a->out, &at), member))
            return;
    }
    seen->slots[slot] = (uint32_t)(a->out->len - seen->begin + 1);
    outcome_bulk(a->out, member.base, member.len);
    a->n++;
}

static void unite(struct algebra *a)
{
    struct set s;
    struct seen seen = {.n_slots = 2 * a->total + 1, .begin = a->out->len};
    if (!step(a, a->total * WORK_UNION_MEMBER)) /* This also bounds the table. */
        return;
    seen.slots = op_allocate(a->cx, seen.n_slots * sizeof *seen.slots);
    if (seen.slots == NULL)
        return;
    memset(seen.slots, 0, seen.n_slots * sizeof *seen.slots);
    for (uint32_t i = 0; i < a->n_keys && step(a, 0); i++) {
        open_key(a, i, &s);
        for (uint64_t rank = 0; rank < set_count(&s) && step(a, 0); rank++)
            add_if_new(a, &seen, set_at(&s, rank));
    }
    free(seen.slots);
}

/* ---- Commands ---- */

static void compute(struct algebra *a, struct outcome_buf *out)
{
    a->out = out;
    a->limit = UINT64_MAX;
    if (a->operation == SET_UNION)
        unite(a);
    else
        filter(a);
}

static void set_algebra_reply(struct op_context *cx, const struct command *c)
{
    struct algebra a = {cx, (enum set_operation)c->nums[0], c->args, c->n_args};
    size_t head = cx->out->len;
    if (!check_keys(&a))
        return;
    outcome_set(cx->out, 0);
    size_t members = cx->out->len;
    compute(&a, cx->out);
    outcome_array_recount(cx->out, head, (uint32_t)a.n);
    set_order_integers(cx, cx->out, members, a.n);
}

static void set_algebra_count(struct op_context *cx, const struct command *c)
{
    struct algebra a = {cx, SET_INTERSECTION, c->args, c->n_args};
    a.limit = c->nums[0] > 0 ? (uint64_t)c->nums[0] : UINT64_MAX;
    if (!check_keys(&a))
        return;
    filter(&a);
    outcome_int(cx->out, (int64_t)(a.n < a.limit ? a.n : a.limit));
}

static void store(struct op_context *cx, struct bytes key, const struct outcome_buf *result, uint64_t n)
{
    struct set s;
    struct bytes *members = op_allocate(cx, n * sizeof *members);
    if (members == NULL)
        return;
    for (size_t i = 0, at = 0; i < n; i++)
        members[i] = next_member(result, &at);
    set_open(cx, key, NULL, &s);
    set_change_many(&s, set_add, members, n);
    set_close(&s);
    outcome_int(cx->out, (int64_t)n);
    free(members);
}

static void set_algebra_store(struct op_context *cx, const struct command *c)
{
    struct algebra a = {cx, (enum set_operation)c->nums[0], c->args + 1, c->n_args - 1};
    struct outcome_buf result = {.bound = footprint_result_max(cx)};
    if (!check_keys(&a))
        return;
    compute(&a, &result);
    if (op_may_store(cx, &result, a.n * WORK_MEMBER_STORED + result.len / 2))
        store(cx, c->args[0], &result, a.n);
    outcome_buf_release(&result);
}

static const char *set_algebra_event(const struct command *c, struct bytes key)
{
    (void)key;
    return c->nums[0] == SET_INTERSECTION ? "sinterstore" : c->nums[0] == SET_UNION ? "sunionstore" : "sdiffstore";
}

const struct op_row set_algebra_ops[] = {
    {OP_SCOMBINE_STORE, set_algebra_store, 2, ARGS_ANY, 1, ANY_KIND, TRAIT_HEAVY, .event_of = set_algebra_event},
    {OP_SCOMBINE, set_algebra_reply, 1, ARGS_ANY, 1, ANY_KIND, TRAIT_READS},
    {OP_SINTERCARD, set_algebra_count, 1, ARGS_ANY, 1, ANY_KIND, TRAIT_READS},
    {0},
};
