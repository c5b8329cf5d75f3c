/* work_ephemeral.c - keys that belong to sessions. Each client has two sessions and a few keys of its own. It attaches
 * the keys to either session, overwrites, increments, renames and deletes them, and closes the sessions or lets them
 * expire. It keeps an exact model, and compares it with one atomic read of both sessions and all keys:
 *   - a key that belongs to a session exists exactly as long as the session does;
 *   - the end of a session never deletes a key that was overwritten or taken over since;
 *   - SESSION INFO counts exactly the session's keys.
 * After a write of a key with an unknown outcome, the client starts again with new keys and new sessions. */
#include "tests/sim/workloads/workload.h"
#include <stdcountof.h>

#define SESSIONS 2
#define KEYS 4
#define NAME_BYTES 32
#define NO_OWNER (-1)

enum { OPEN, KEEPALIVE, CLOSE, CHECK, ATTACH, OVERWRITE, KEEP, INCREMENT, RENAME, DELETE };

struct key {
    uint64_t value; /* 0: the key does not exist. */
    int owner;      /* An index into `sessions`, or NO_OWNER. */
};

static struct model {
    unsigned generation; /* Part of the keys' names. */
    struct {
        uint64_t id; /* 0: not opened yet. */
        bool ended;  /* A reply has implied it. The next CHECK confirms it. */
    } sessions[SESSIONS];
    struct key keys[KEYS];
    int session, other_key; /* Of the request in flight, beside op->key. */
} models[CLIENTS];

static void begin(void)
{
    memset(models, 0, sizeof models);
}

static const char *name_of(int client, uint64_t key)
{
    static char names[KEYS][NAME_BYTES];
    snprintf(names[key], NAME_BYTES, "e%d.%u.%u", client, models[client].generation, (unsigned)key);
    return names[key];
}

/* ---- Requests ---- */

static int choose_kind(struct model *m)
{
    static const int kinds[] = {ATTACH, ATTACH,    ATTACH, ATTACH, ATTACH, CHECK, CHECK,     CHECK,
                                CHECK,  OVERWRITE, KEEP,   RENAME, DELETE, CLOSE, INCREMENT, KEEPALIVE};
    for (m->session = 0; m->session < SESSIONS; m->session++)
        if (m->sessions[m->session].id == 0)
            return OPEN;
    m->session = percent(CHANCE_EPHEMERAL, 20); /* The second session is rarely renewed, so it often expires. */
    return kinds[below(CHANCE_EPHEMERAL, countof(kinds))];
}

static void choose(struct op *op)
{
    struct model *m = &models[op->client];
    op->kind = choose_kind(m);
    op->is_write = op->kind != CHECK;
    op->key = below(CHANCE_EPHEMERAL, KEYS);
    op->value = between(CHANCE_EPHEMERAL, 100, 700); /* A session's TTL, or a key's value. */
    m->other_key = (int)below(CHANCE_EPHEMERAL, KEYS);
}

/* A read-only transaction: SESSION INFO of each session, then GET of each key. */
static long encode_check(int client, struct buf *buf)
{
    struct buf reads[SESSIONS + KEYS] = {0};
    for (int i = 0; i < SESSIONS; i++)
        words_encode(&reads[i], WORDS("SESSION", "INFO", digits(models[client].sessions[i].id)));
    for (uint64_t key = 0; key < KEYS; key++)
        words_encode(&reads[SESSIONS + key], WORDS("GET", name_of(client, key)));
    return words_add_transaction(buf, OP_EXEC_READ, reads, SESSIONS + KEYS);
}

static long encode(const struct op *op, struct buf *buf)
{
    const struct model *m = &models[op->client];
    const char *key = name_of(op->client, op->key), *session = digits(m->sessions[m->session].id);
    const char *value = digits(op->value);
    switch (op->kind) {
    case OPEN:
        return words_encode(buf, WORDS("SESSION", "OPEN", "TTL", value));
    case KEEPALIVE:
        return words_encode(buf, WORDS("SESSION", "KEEPALIVE", session));
    case CLOSE:
        return words_encode(buf, WORDS("SESSION", "CLOSE", session));
    case ATTACH:
        return words_encode(buf, WORDS("VSET", key, value, "SESSION", session));
    case OVERWRITE:
        return words_encode(buf, WORDS(op->value % 2 == 0 ? "SET" : "VSET", key, value));
    case KEEP:
        return words_encode(buf, WORDS(op->value % 2 == 0 ? "SET" : "VSET", key, value, "KEEPTTL", "XX"));
    case INCREMENT:
        return words_encode(buf, WORDS("INCR", key));
    case RENAME:
        return words_encode(buf, WORDS("RENAME", key, name_of(op->client, (uint64_t)m->other_key)));
    case DELETE:
        return words_encode(buf, WORDS("DEL", key));
    default:
        return encode_check(op->client, buf);
    }
}

/* ---- Replies ---- */

static void end_session(struct model *m, int session)
{
    m->sessions[session].ended = true;
    for (struct key *k = m->keys; k < m->keys + KEYS; k++) {
        if (k->value != 0 && k->owner == session) {
            k->value = 0;
            tally("ephemeral: keys deleted with their sessions", 1);
        }
    }
}

static uint64_t n_owned(const struct model *m, int session)
{
    uint64_t n = 0;
    for (const struct key *k = m->keys; k < m->keys + KEYS; k++)
        n += k->value != 0 && k->owner == session;
    return n;
}

static void check_session(int client, int session, struct response info)
{
    struct model *m = &models[client];
    unsigned long long id = m->sessions[session].id;
    uint64_t n_keys = info.head.tag == OUTCOME_REFUSAL ? 0 : response_field_number(info, "keys");
    if (info.head.tag == OUTCOME_REFUSAL) {
        end_session(m, session);
        m->sessions[session].id = 0;
    } else if (m->sessions[session].ended) {
        fail("session %llu of client %d was closed or has lost a key, and is still open", id, client);
    } else if (n_keys != n_owned(m, session)) {
        fail("session %llu of client %d owns %llu keys, and SESSION INFO reports %llu", id, client,
             (unsigned long long)n_owned(m, session), (unsigned long long)n_keys);
    }
}

static void check_key(int client, uint64_t key, struct response r)
{
    uint64_t value = response_value(r), expected = models[client].keys[key].value;
    if (value != expected)
        fail("the key %s holds %llu instead of %llu (0: it does not exist)", name_of(client, key),
             (unsigned long long)value, (unsigned long long)expected);
}

static void check_all(int client, struct response r)
{
    for (int i = 0; i < SESSIONS; i++)
        check_session(client, i, response_take(&r));
    for (uint64_t key = 0; key < KEYS; key++)
        check_key(client, key, response_take(&r));
    tally("ephemeral: checks", 1);
}

/* A write has shown whether the key existed. Only the end of its session explains a key that is missing. */
static void note_existence(const struct op *op, bool existed)
{
    struct model *m = &models[op->client];
    const struct key *k = &m->keys[op->key];
    if (!existed && k->value != 0 && k->owner != NO_OWNER)
        end_session(m, k->owner);
    if (existed != (k->value != 0))
        fail("the key %s %s", name_of(op->client, op->key),
             existed ? "should have been deleted, and exists" : "belongs to no session, and is gone");
}

static void take_key_write(const struct op *op, const struct outcome *o)
{
    struct model *m = &models[op->client];
    struct key *k = &m->keys[op->key], before;
    switch (op->kind) {
    case ATTACH:
    case OVERWRITE:
        *k = (struct key){op->value, op->kind == ATTACH ? m->session : NO_OWNER};
        tally("ephemeral: keys attached", op->kind == ATTACH);
        break;
    case KEEP:
        note_existence(op, o->tag != OUTCOME_NIL);
        k->value = k->value != 0 ? op->value : 0;
        break;
    case INCREMENT:
        note_existence(op, o->n != 1);
        *k = (struct key){k->value + 1, k->value != 0 ? k->owner : NO_OWNER};
        break;
    case RENAME:
        note_existence(op, o->tag == OUTCOME_OK);
        before = *k;
        k->value = 0;
        if (before.value != 0)
            m->keys[m->other_key] = before;
        break;
    default:
        note_existence(op, o->n == 1);
        k->value = 0;
    }
}

static void answered(struct op *op, struct response r)
{
    struct model *m = &models[op->client];
    int64_t refusal = r.head.tag == OUTCOME_REFUSAL ? r.head.n : 0;
    if (op->kind == CHECK) {
        check_all(op->client, response_tuple(r, SESSIONS + KEYS));
    } else if (refusal == REFUSAL_SESSION_EXPIRED || (op->kind == CLOSE && refusal == 0)) {
        end_session(m, m->session);
    } else if (refusal != 0 && (op->kind != RENAME || refusal != REFUSAL_NO_SUCH_KEY)) {
        fail("client %d, ephemeral: a request of kind %d was refused with %lld", op->client, op->kind,
             (long long)r.head.n);
    } else if (op->kind == OPEN) {
        m->sessions[m->session].id = (uint64_t)r.head.n;
        m->sessions[m->session].ended = false;
    } else if (op->kind != KEEPALIVE) {
        take_key_write(op, &r.head);
    }
}

static void ended(struct op *op, enum op_end how)
{
    struct model *m = &models[op->client];
    if (how == OP_UNKNOWN && op->kind >= ATTACH)
        *m = (struct model){.generation = m->generation + 1};
}

/* ---- The end ---- */

/* All sessions have expired by now. */
static void check_node(int node)
{
    for (int client = 0; client < CLIENTS; client++) {
        for (int session = 0; session < SESSIONS; session++)
            end_session(&models[client], session);
        for (uint64_t key = 0; key < KEYS; key++)
            check_key(client, key, response_of_state(node, "GET %s", name_of(client, key)));
    }
}

const struct workload work_ephemeral = {"ephemeral", 1,        begin, choose,
                                        encode,      answered, ended, .check_node = check_node};
