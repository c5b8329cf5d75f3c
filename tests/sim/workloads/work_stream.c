/* work_stream.c - streams with two consumer groups. Clients add items, read and acknowledge them in a group, or follow
 * a stream with XREAD. Most reads block, and some clients hang up meanwhile. Beside the checks of items.h:
 *   - an item keeps its ID, and the IDs of a stream follow the order of the acknowledged additions;
 *   - a delivered item is pending until it is acknowledged, and no other item is, unless its reply was lost;
 *   - XREAD skips no item, and `$` returns no item that was acknowledged before the request;
 *   - XREAD does not time out on an item that was there before it, or has been there for long in a stable cluster. */
#include "tests/sim/workloads/items.h"

#define LAG_US 700000 /* A node of a stable cluster applies an acknowledged entry within this time. */

enum { ADD, CREATE, READ_GROUP, ACKNOWLEDGE, FOLLOW, FOLLOW_NEW };
enum { UNACKNOWLEDGED, ACKNOWLEDGE_ASKED, ACKNOWLEDGED }; /* In the states of an item. */

static const char *const group_names[ITEM_GROUPS] = {"first", "second"};
static bool has_group[ITEM_KEYS][ITEM_GROUPS];
static struct stream_id followed[ITEM_KEYS]; /* The greatest ID that XREAD has returned. */

static void begin(void)
{
    items_begin();
    memset(has_group, 0, sizeof has_group);
    memset(followed, 0, sizeof followed);
}

static void plan_group_read(struct request *r)
{
    r->kind = has_group[r->keys[0]][r->group] ? READ_GROUP : CREATE;
    if (r->kind == CREATE)
        return;
    r->demand = between(CHANCE_CLIENTS, 1, r->keys[0] == 0 ? ITEMS_AT_ONCE : 2);
    r->wait_ms = percent(CHANCE_CLIENTS, 85) ? items_some_wait_ms() : 0;
}

static void plan(struct request *r)
{
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    struct item *item = items_some_recent();
    r->keys[0] = percent(CHANCE_CLIENTS, at < 40 ? 45 : 10) ? 0 : items_some_key();
    r->group = (unsigned)below(CHANCE_CLIENTS, ITEM_GROUPS);
    if (at < 40) {
        r->kind = ADD;
        items_add(r, percent(CHANCE_CLIENTS, 75) ? 1 : between(CHANCE_CLIENTS, 2, 4));
    } else if (at < 55) {
        r->kind = at < 45 ? FOLLOW_NEW : FOLLOW;
        r->is_read = true;
        r->after = followed[r->keys[0]];
        r->wait_ms = items_some_wait_ms();
    } else if (at < 80 && item != NULL && item->deliveries[r->group].told != NEVER &&
               item->states[r->group] == UNACKNOWLEDGED) {
        r->kind = ACKNOWLEDGE;
        r->first = item_number(item);
        r->keys[0] = item->key;
        item->states[r->group] = ACKNOWLEDGE_ASKED;
    } else {
        plan_group_read(r);
    }
}

static const char *id_text(struct stream_id id)
{
    static char text[STREAM_ID_TEXT_BYTES_MAX + 1];
    text[stream_id_write(text, id)] = '\0';
    return text;
}

static size_t copy_words(const char *to[], size_t n, const char *const *words)
{
    memcpy(to, words, n * sizeof *words);
    return n;
}

/* Only a script or a transaction adds several entries at once. */
static size_t words_to_add(const struct request *r, const char *key, const char *words[])
{
    static const char script[] = "local ids = {} for i, item in ipairs(ARGV) do "
                                 "ids[i] = redis.call('XADD', KEYS[1], '*', 'item', item) end return ids";
    size_t n = r->n_added == 1 ? copy_words(words, WORDS("XADD", key, "*", "item"))
                               : copy_words(words, WORDS("EVAL", script, "1", key));
    for (size_t i = 0; i < r->n_added; i++)
        words[n++] = item_text(r->first + i);
    return n;
}

static size_t words_of(const struct request *r, const char *words[])
{
    const char *key = item_key_name(r->keys[0]), *group = group_names[r->group];
    switch (r->kind) {
    case ADD:
        return words_to_add(r, key, words);
    case CREATE:
        return copy_words(words, WORDS("XGROUP", "CREATE", key, group, "0", "MKSTREAM"));
    case ACKNOWLEDGE:
        return copy_words(words, WORDS("XACK", key, group, id_text(items[r->first].id)));
    case READ_GROUP: {
        size_t n = copy_words(
            words, WORDS("XREADGROUP", "GROUP", group, digits((uint64_t)r->client), "COUNT", digits(r->demand)));
        n += r->wait_ms > 0 ? copy_words(words + n, WORDS("BLOCK", digits(r->wait_ms))) : 0;
        return n + copy_words(words + n, WORDS("STREAMS", key, ">"));
    }
    default:
        return copy_words(words, WORDS("XREAD", "COUNT", "20", "BLOCK", digits(r->wait_ms), "STREAMS", "absent", key,
                                       "0", r->kind == FOLLOW_NEW ? "$" : id_text(r->after)));
    }
}

/* ---- Replies ---- */

static void note_id(struct item *item, struct stream_id id)
{
    if (!stream_id_equal(item->id, STREAM_ID_MIN) && !stream_id_equal(item->id, id))
        fail("stream: item %zu has a second ID, %s", item_number(item), id_text(id));
    item->id = id;
}

static void note_previous(struct item *item, struct stream_id previous)
{
    if (item->has_previous && !stream_id_equal(item->previous, previous))
        fail("stream: a reply has skipped an entry before item %zu", item_number(item));
    item->has_previous = true;
    item->previous = previous;
}

static bool is_id(const struct outcome *o, struct stream_id *ret)
{
    return o->tag == OUTCOME_BULK && stream_id_read(bytes_at(o->bytes, o->len), ret);
}

/* The next entry of a reply, or NULL. */
static struct item *next_entry(struct reply *reply)
{
    struct outcome o;
    struct stream_id id = STREAM_ID_MIN;
    while (reply_next(reply, &o)) {
        struct item *item = is_id(&o, &id) ? NULL : item_in(&o);
        if (item != NULL) {
            note_id(item, id);
            return item;
        }
    }
    return NULL;
}

static void judge_add(const struct request *r, struct reply reply)
{
    struct outcome o;
    struct stream_id id;
    size_t n = 0;
    while (n < r->n_added && reply_next(&reply, &o))
        if (is_id(&o, &id))
            note_id(&items[r->first + n++], id);
    if (n < r->n_added)
        fail("stream: client %d has added %zu items, and got %zu IDs", r->client, r->n_added, n);
}

static void judge_timeout(const struct request *r)
{
    for (const struct item *item = items; item < items + n_items; item++) {
        if (item->key != r->keys[0] || item->added == NEVER)
            continue;
        bool is_wanted = r->kind == FOLLOW ? stream_id_less(r->after, item->id) : item->add_asked > r->queued;
        bool is_overdue = clients_expect_prompt_nodes(r->began_us) && item->added_us + LAG_US < world.now_us;
        if (is_wanted && (item->added < r->asked || is_overdue))
            fail("stream: XREAD of client %d has timed out on item %zu", r->client, item_number(item));
    }
}

static void judge_follow(const struct request *r, struct reply reply)
{
    struct stream_id last = r->after;
    bool has_last = r->kind == FOLLOW;
    if (reply.at[0] == OUTCOME_NIL_ARRAY)
        judge_timeout(r);
    for (struct item *item; (item = next_entry(&reply)) != NULL; has_last = true) {
        if (item->key != r->keys[0] || (r->kind == FOLLOW_NEW && item->added < r->asked))
            fail("stream: XREAD has returned item %zu, which client %d has not asked for", item_number(item),
                 r->client);
        if (has_last)
            note_previous(item, last);
        last = item->id;
    }
    if (stream_id_less(followed[r->keys[0]], last))
        followed[r->keys[0]] = last;
}

static void judge(struct request *r, struct reply reply)
{
    struct outcome o;
    outcome_next(reply.at, reply.len, &o);
    if (r->kind == CREATE) {
        has_group[r->keys[0]][r->group] = true; /* By this request or an earlier one. */
    } else if (o.tag == OUTCOME_REFUSAL) {
        fail("stream: request %d of client %d returned '%c' %lld", r->kind, r->client, (int)o.tag, (long long)o.n);
    } else if (r->kind == ADD) {
        judge_add(r, reply);
    } else if (r->kind == ACKNOWLEDGE) {
        items_expect(r, reply, 1);
        items[r->first].states[r->group] = ACKNOWLEDGED;
    } else if (r->kind == READ_GROUP) {
        for (struct item *item; (item = next_entry(&reply)) != NULL;)
            items_deliver(r, item);
    } else {
        judge_follow(r, reply);
    }
}

/* ---- The end ---- */

static void find_items(int node, unsigned key)
{
    struct stream_id last = STREAM_ID_MIN;
    uint64_t latest_asked = 0;
    struct reply reply = items_read(node, WORDS("XRANGE", item_key_name(key), "-", "+"));
    for (struct item *item; (item = next_entry(&reply)) != NULL; last = item->id) {
        items_found(node, key, item);
        note_previous(item, last);
        if (!stream_id_less(last, item->id) || item->added < latest_asked)
            fail("stream: n%d lists item %zu out of order", node + 1, item_number(item));
        latest_asked = item->add_asked > latest_asked ? item->add_asked : latest_asked;
    }
}

static bool is_pending(int node, const struct item *item, unsigned group)
{
    const char *key = item_key_name(item->key), *id = id_text(item->id);
    return response_of_state(node, "XPENDING %s %s %s %s 1", key, group_names[group], id, id).head.n == 1;
}

/* An item that precedes a delivered one was delivered too, perhaps in a reply that was lost. */
static void check_pending(int node, unsigned group)
{
    uint64_t unreported[ITEM_KEYS] = {0};
    struct stream_id newest[ITEM_KEYS] = {0};
    for (const struct item *item = items; item < items + n_items; item++)
        if (item->deliveries[group].told != NEVER && stream_id_less(newest[item->key], item->id))
            newest[item->key] = item->id;
    for (const struct item *item = items; item < items + n_items; item++) {
        if (!item->is_found || !has_group[item->key][group] || item->states[group] == ACKNOWLEDGE_ASKED)
            continue;
        bool pending = is_pending(node, item, group), is_delivered = !stream_id_less(newest[item->key], item->id);
        if (is_delivered && pending != (item->states[group] == UNACKNOWLEDGED))
            fail("stream: on n%d, item %zu is %s in group %u", node + 1, item_number(item),
                 pending ? "still pending" : "not pending", group);
        if (pending && item->deliveries[group].told == NEVER &&
            ++unreported[item->key] > items_unknown(item->key, group))
            fail("stream: on n%d, item %zu is pending, but no client can have read it", node + 1, item_number(item));
    }
}

static void check_node(int node)
{
    for (unsigned key = 0; key < ITEM_KEYS; key++)
        find_items(node, key);
    for (unsigned group = 0; group < ITEM_GROUPS; group++)
        check_pending(node, group);
    items_check_found(node, false);
}

static const struct item_workload hooks = {plan, words_of, judge};
const struct workload work_stream = {"stream", 1, begin, ITEM_CALLBACKS, check_node, .items = &hooks};
