/* job_holds.c - one shared tree. A key is the session and the token. A value is u8 kind, u8 length of the id, the id
 * and the name. */
#include "store/records/job_holds.h"
#include "store/context/invariants.h"
#include "store/coordination/session.h"
#include "store/records/job_tree.h"

#define HOLDS "holds"
#define SESSION_BYTES 8

static struct bytes hold_key(uint64_t session, uint64_t token, struct job_key *ret)
{
    ret->len = 0;
    job_key_add_number(ret, session, SESSION_BYTES);
    job_key_add_number(ret, token, 8);
    return job_key_bytes(ret);
}

uint64_t job_holds_count(struct op_context *cx, uint64_t session)
{
    struct job_tree t;
    struct job_key key;
    if (rows_total(cx->rows, SPACE_JOBS).count == 0)
        return 0;
    job_tree_open_shared(cx, HOLDS, false, &t);
    uint64_t first = btree_rank(&t.tree, hold_key(session, 0, &key), NULL);
    return btree_rank(&t.tree, hold_key(session, UINT64_MAX, &key), NULL) - first;
}

bool job_holds_have_room(struct op_context *cx, uint64_t session)
{
    if (job_holds_count(cx, session) < SESSION_JOBS_MAX)
        return true;
    jobs_refuse(cx, "REFUSED the session holds too many jobs and workflows (limit: %d); finish some first",
                SESSION_JOBS_MAX);
    return false;
}

void job_holds_add(struct op_context *cx, uint64_t session, uint64_t token, enum job_kind kind, struct bytes name,
                   struct bytes id)
{
    struct job_tree t;
    struct job_key key, value;
    job_key_begin(&value, (uint8_t)kind);
    job_key_add_counted(&value, id);
    job_key_add(&value, name);
    job_tree_open_shared(cx, HOLDS, true, &t);
    btree_put(&t.tree, hold_key(session, token, &key), job_key_bytes(&value), NULL);
    job_tree_close_shared(&t, HOLDS);
}

void job_holds_remove(struct op_context *cx, uint64_t session, uint64_t token)
{
    struct job_tree t;
    struct job_key key;
    job_tree_open_shared(cx, HOLDS, true, &t);
    btree_delete(&t.tree, hold_key(session, token, &key));
    job_tree_close_shared(&t, HOLDS);
}

bool job_holds_pop(struct op_context *cx, uint64_t session, struct job_hold *ret)
{
    struct job_tree t;
    struct job_key key;
    struct btree_entry entry;
    struct bytes first = hold_key(session, 0, &key);
    job_tree_open_shared(cx, HOLDS, false, &t);
    if (!job_tree_seek(&t, bytes_at(first.base, SESSION_BYTES), first, &entry, NULL))
        return false;
    const uint8_t *at = entry.key.base + SESSION_BYTES;
    uint64_t token = job_key_take_number(&at, 8);
    struct bytes id = bytes_at(entry.value.base + 2, entry.value.base[1]);
    ret->kind = (enum job_kind)entry.value.base[0];
    job_name_set(&ret->id, id);
    job_key_set(&ret->name, bytes_at(id.base + id.len, entry.value.len - 2 - id.len));
    btree_delete(&t.tree, hold_key(session, token, &key));
    job_tree_close_shared(&t, HOLDS);
    return true;
}

struct bytes job_holds_worker(struct op_context *cx, uint64_t session, struct job_name *ret)
{
    struct bytes name = session_name(cx, session);
    job_name_set(ret, name.len > 0 ? name : cx->nesting.lost_worker);
    return job_name_bytes(ret);
}

void jobs_check_hold(struct invariants *c, uint64_t session, uint64_t token, enum job_kind kind, struct bytes name,
                     struct bytes id)
{
    struct job_key value;
    int64_t ttl_ms;
    invariant(c, token != 0 && session_version(c->cx->rows, session, &ttl_ms) != 0,
              "jobs: a worker has a token and a session");
    job_key_begin(&value, (uint8_t)kind);
    job_key_add_counted(&value, id);
    job_key_add(&value, name);
    c->balances[BALANCE_JOB_HOLDS] += fact_hash(session, token, job_key_bytes(&value));
}
