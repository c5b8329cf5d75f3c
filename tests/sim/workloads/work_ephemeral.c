/* work_ephemeral.c - keys that belong to sessions. Each client has two sessions and a few keys of its own. It attaches
 * the keys to either session, overwrites, increments, renames and deletes them, and closes the sessions or lets them
 * expire. It keeps an exact model, and compares it with one atomic read of both sessions and all keys:
 *   - a key that belongs to a session exists exactly as long as the session does;
 *   - the end of a session never deletes a key that was overwritten or taken over since;
 *   - SESSION INFO counts exactly the session's keys.
 * After a write of a key with an unknown outcome, the client starts again with new keys and new sessions. */
#include "tests/sim/clients.h"
#include "tests/sim/nodes.h"
#include "tests/sim/words.h"
#include <stdio.h>
#include <string.h>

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
static uint64_t attached, vanished, checks;

static void begin(void)
{
    memset(models, 0, sizeof models);
    attached = vanished = checks = 0;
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
    return kinds[below(CHANCE_EPHEMERAL, sizeof kinds / sizeof *kinds)];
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
    struct buf inner = {0};
    struct bytes args[SESSIONS + KEYS];
    size_t ends[SESSIONS + KEYS + 1] = {0};
    const int64_t n = SESSIONS + KEYS;
    for (int i = 0; i < n; i++) {
        if (i < SESSIONS)
            words_encode(&inner, WORDS("SESSION", "INFO", digits(models[client].sessions[i].id)));
        else
            words_encode(&inner, WORDS("GET", name_of(client, (uint64_t)(i - SESSIONS))));
        ends[i + 1] = inner.len;
    }
    for (int i = 0; i < n; i++)
        args[i] = bytes_at(inner.base + ends[i], ends[i + 1] - ends[i]);
    long at = words_add(buf, OP_EXEC_READ, 0, &n, 1, args, (uint32_t)n);
    buf_release(&inner);
    return at;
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
            vanished++;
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

/* The field `keys` of SESSION INFO; 0 below feature level 3, where the field is missing. */
static uint64_t keys_field(const uint8_t *at, size_t len)
{
    struct outcome map, name, value;
    size_t used = outcome_next(at, len, &map);
    for (int64_t i = 0; i < map.n; i++) {
        used += outcome_next(at + used, len - used, &name);
        outcome_next(at + used, len - used, &value);
        if (bytes_equal(bytes_at(name.bytes, name.len), text_of("keys")))
            return (uint64_t)value.n;
        used += outcome_span(at + used, len - used);
    }
    return 0;
}

static void check_session(int client, int session, const uint8_t *at, size_t len)
{
    struct model *m = &models[client];
    unsigned long long id = m->sessions[session].id;
    if (at[0] == OUTCOME_REFUSAL) {
        end_session(m, session);
        m->sessions[session].id = 0;
    } else if (m->sessions[session].ended) {
        fail("session %llu of client %d was closed or has lost a key, and is still open", id, client);
    } else if (keys_field(at, len) != n_owned(m, session)) {
        fail("session %llu of client %d owns %llu keys, and SESSION INFO reports %llu", id, client,
             (unsigned long long)n_owned(m, session), (unsigned long long)keys_field(at, len));
    }
}

static void check_key(int client, uint64_t key, const struct outcome *o)
{
    uint64_t value = 0, expected = models[client].keys[key].value;
    for (size_t i = 0; o->tag == OUTCOME_BULK && i < o->len; i++)
        value = value * 10 + (uint64_t)(o->bytes[i] - '0');
    if (value != expected)
        fail("the key %s holds %llu instead of %llu (0: it does not exist)", name_of(client, key),
             (unsigned long long)value, (unsigned long long)expected);
}

static void check_all(int client, const uint8_t *outcome, size_t len)
{
    struct outcome o;
    size_t at = outcome_next(outcome, len, &o);
    if (o.tag != OUTCOME_ARRAY || o.n != SESSIONS + KEYS)
        fail("client %d, ephemeral: a transaction was answered with '%c' %lld", client, (int)o.tag, (long long)o.n);
    for (int i = 0; i < SESSIONS; i++, at += outcome_span(outcome + at, len - at))
        check_session(client, i, outcome + at, len - at);
    for (uint64_t key = 0; key < KEYS; key++) {
        at += outcome_next(outcome + at, len - at, &o);
        check_key(client, key, &o);
    }
    checks++;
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
        attached += op->kind == ATTACH;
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

static void answered(struct op *op, const uint8_t *outcome, size_t len)
{
    struct model *m = &models[op->client];
    struct outcome o;
    outcome_next(outcome, len, &o);
    int64_t refusal = o.tag == OUTCOME_REFUSAL ? o.n : 0;
    if (op->kind == CHECK) {
        check_all(op->client, outcome, len);
    } else if (refusal == REFUSAL_SESSION_EXPIRED || (op->kind == CLOSE && refusal == 0)) {
        end_session(m, m->session);
    } else if (op->kind == ATTACH && refusal == REFUSAL_UNKNOWN_COMMAND) {
        return; /* The cluster is below feature level 3. */
    } else if (refusal != 0 && (op->kind != RENAME || refusal != REFUSAL_NO_SUCH_KEY)) {
        fail("client %d, ephemeral: a request of kind %d was refused with %lld", op->client, op->kind, (long long)o.n);
    } else if (op->kind == OPEN) {
        m->sessions[m->session].id = (uint64_t)o.n;
        m->sessions[m->session].ended = false;
    } else if (op->kind != KEEPALIVE) {
        take_key_write(op, &o);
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
static void finish(void)
{
    for (int client = 0; client < CLIENTS; client++) {
        for (int session = 0; session < SESSIONS; session++)
            end_session(&models[client], session);
        for (int node = 0; node < n_nodes; node++) {
            for (uint64_t key = 0; key < KEYS && node_is_judged(node); key++) {
                struct outcome o = state_answer(node, OP_GET, name_of(client, key));
                check_key(client, key, &o);
            }
        }
    }
}

static void describe(char *text, size_t bytes)
{
    snprintf(text, bytes, "%llu keys attached, %llu deleted with their sessions, %llu checks",
             (unsigned long long)attached, (unsigned long long)vanished, (unsigned long long)checks);
}

const struct workload work_ephemeral = {"ephemeral", 1, begin, choose, encode, answered, ended, finish, describe};
