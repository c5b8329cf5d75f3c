/* stream.c - the entries of a stream. All numbers are packed (stream_pack.h).
 *
 *     metadata:    last ID, greatest deleted ID, entries added, groups created
 *     entry:       ID -> for each field: name, value length, value
 *     name:        its index in the dictionary; or STREAM_NAMES_MAX + its length, and its bytes
 *     dictionary:  "n" -> for each name: u8 length, name. It is kept in the tree of the groups
 *
 * The dictionary only grows, because entries refer to it. It is deleted when the last entry is removed. */
#include "store/types/stream.h"
#include "store/types/stream_pack.h"
#include <assert.h>

#define NAMES_KEY bytes_at("n", 1)

static struct btree *entries_of(struct stream *s)
{
    return &s->value.trees[STREAM_TREE_ENTRIES];
}

void stream_open(struct op_context *cx, struct bytes key, const struct row *row, struct stream *ret)
{
    tree_value_open(cx, key, row, VALUE_STREAM, &ret->value);
    struct bytes meta = bytes_at(ret->value.meta, ret->value.meta_len);
    ret->last_id = stream_unpack_id(&meta);
    ret->max_deleted_id = stream_unpack_id(&meta);
    ret->entries_added = stream_unpack(&meta);
    ret->groups_created = stream_unpack(&meta);
    ret->names.is_loaded = false;
}

bool stream_find(struct op_context *cx, struct bytes key, struct stream *ret)
{
    const struct row *row = key_find(cx, key);
    if (row == NULL || row->type != VALUE_STREAM)
        return false;
    stream_open(cx, key, row, ret);
    return true;
}

void stream_close(struct stream *s)
{
    uint8_t *meta = s->value.meta;
    size_t len = stream_pack_id(meta, s->last_id);
    len += stream_pack_id(meta + len, s->max_deleted_id);
    len += stream_pack(meta + len, s->entries_added);
    len += stream_pack(meta + len, s->groups_created);
    s->value.meta_len = len;
    tree_value_close(&s->value);
}

/* ---- The dictionary of field names ---- */

static struct bytes name_at(const struct stream_names *names, unsigned index)
{
    const uint8_t *at = names->packed + names->at[index];
    return bytes_at(at + 1, *at);
}

/* False: the name is too long, or the dictionary is full. */
static bool add_name(struct stream_names *names, struct bytes name)
{
    if (name.len > STREAM_SHARED_NAME_BYTES_MAX || names->n == STREAM_NAMES_MAX ||
        names->len + 1 + name.len > sizeof names->packed)
        return false;
    names->at[names->n++] = (uint16_t)names->len;
    names->packed[names->len++] = (uint8_t)name.len;
    if (name.len > 0)
        memcpy(names->packed + names->len, name.base, name.len);
    names->len += name.len;
    return true;
}

static void load_names(struct stream *s)
{
    struct btree_entry stored;
    if (s->names.is_loaded)
        return;
    s->names.is_loaded = true;
    s->names.n = 0;
    s->names.len = 0;
    if (!btree_get(&s->value.trees[STREAM_TREE_GROUPS], NAMES_KEY, &stored))
        return;
    while (stored.value.len > 0) {
        uint64_t len = stream_unpack(&stored.value);
        add_name(&s->names, stream_unpack_bytes(&stored.value, len));
    }
    work_add(&s->value.cx->work, s->names.n);
}

/* The index of a name, which is added if there is space. STREAM_NAMES_MAX: it is not in the dictionary. */
static unsigned share_name(struct stream *s, struct bytes name)
{
    unsigned index = 0;
    while (index < s->names.n && !bytes_equal(name_at(&s->names, index), name))
        index++;
    work_add(&s->value.cx->work, WORK_ELEMENT + index);
    return index < s->names.n || add_name(&s->names, name) ? index : STREAM_NAMES_MAX;
}

/* ---- Reading ---- */

static uint64_t rank_of(struct stream *s, struct stream_id id, bool *ret_found)
{
    uint8_t key[STREAM_PACKED_ID_BYTES_MAX];
    return btree_rank(entries_of(s), bytes_at(key, stream_pack_id(key, id)), ret_found);
}

uint64_t stream_count_before(struct stream *s, struct stream_id id)
{
    if (stream_id_less(s->last_id, id))
        return stream_length(s);
    return stream_id_equal(id, STREAM_ID_MIN) ? 0 : rank_of(s, id, NULL);
}

uint64_t stream_count_through(struct stream *s, struct stream_id id)
{
    return stream_id_increment(&id) ? stream_count_before(s, id) : stream_length(s);
}

bool stream_has(struct stream *s, struct stream_id id)
{
    bool found;
    rank_of(s, id, &found);
    return found;
}

bool stream_at(struct stream *s, uint64_t rank, struct stream_entry *ret)
{
    struct btree_entry stored;
    load_names(s);
    if (!btree_at(entries_of(s), rank, &stored))
        return false;
    *ret = (struct stream_entry){.id = stream_unpack_id(&stored.key), .fields = stored.value};
    return true;
}

bool stream_get(struct stream *s, struct stream_id id, struct stream_entry *ret)
{
    uint8_t key[STREAM_PACKED_ID_BYTES_MAX];
    struct btree_entry stored;
    load_names(s);
    if (!btree_get(entries_of(s), bytes_at(key, stream_pack_id(key, id)), &stored))
        return false;
    *ret = (struct stream_entry){.id = id, .fields = stored.value};
    return true;
}

struct stream_id stream_id_at(struct stream *s, uint64_t rank)
{
    struct btree_entry stored;
    return btree_at(entries_of(s), rank, &stored) ? stream_unpack_id(&stored.key) : STREAM_ID_MIN;
}

bool stream_next_field(const struct stream *s, struct stream_entry *entry, struct bytes *ret_name,
                       struct bytes *ret_value)
{
    if (entry->fields.len == 0)
        return false;
    uint64_t name = stream_unpack(&entry->fields);
    if (name >= STREAM_NAMES_MAX)
        *ret_name = stream_unpack_bytes(&entry->fields, name - STREAM_NAMES_MAX);
    else if (name < s->names.n)
        *ret_name = name_at(&s->names, (unsigned)name);
    else
        return false; /* The dictionary could not be read. The store has recorded that error. */
    uint64_t len = stream_unpack(&entry->fields);
    *ret_value = stream_unpack_bytes(&entry->fields, len);
    return true;
}

/* ---- Changing ---- */

size_t stream_entry_bytes(const struct bytes *strings, size_t n)
{
    size_t bytes = 0;
    for (size_t i = 0; i < n; i++)
        bytes += STREAM_STRING_BYTES + strings[i].len;
    return bytes;
}

static size_t pack_string(uint8_t *to, uint64_t head, struct bytes string)
{
    size_t len = stream_pack(to, head);
    if (string.len > 0)
        memcpy(to + len, string.base, string.len);
    return len + string.len;
}

static size_t pack_field(struct stream *s, uint8_t *to, struct bytes name, struct bytes value)
{
    unsigned index = share_name(s, name);
    size_t len = index < STREAM_NAMES_MAX ? stream_pack(to, index) : pack_string(to, STREAM_NAMES_MAX + name.len, name);
    return len + pack_string(to + len, value.len, value);
}

void stream_append(struct stream *s, struct stream_id id, const struct bytes *strings, size_t n)
{
    uint8_t key[STREAM_PACKED_ID_BYTES_MAX];
    size_t bytes = stream_entry_bytes(strings, n), len = 0;
    assert(stream_id_less(s->last_id, id));
    assert(n % 2 == 0);
    assert(bytes <= STREAM_ENTRY_BYTES_MAX); /* So no packed length takes more than STREAM_STRING_BYTES. */
    load_names(s);
    uint8_t *fields = op_scratch(s->value.cx, SCRATCH_STREAM, bytes);
    if (fields == NULL)
        return;
    unsigned n_names = s->names.n;
    for (size_t i = 0; i < n; i += 2)
        len += pack_field(s, fields + len, strings[i], strings[i + 1]);
    if (s->names.n > n_names)
        btree_put(&s->value.trees[STREAM_TREE_GROUPS], NAMES_KEY, bytes_at(s->names.packed, s->names.len), NULL);
    btree_put(entries_of(s), bytes_at(key, stream_pack_id(key, id)), bytes_at(fields, len), NULL);
    s->last_id = id;
    s->entries_added += s->entries_added < INT64_MAX;
    s->value.head.n++;
}

static void count_removed(struct stream *s, uint64_t n)
{
    s->value.head.n -= n;
    if (stream_length(s) > 0)
        return;
    btree_delete(&s->value.trees[STREAM_TREE_GROUPS], NAMES_KEY);
    s->names.is_loaded = false;
}

bool stream_delete(struct stream *s, struct stream_id id)
{
    uint8_t key[STREAM_PACKED_ID_BYTES_MAX];
    if (!btree_delete(entries_of(s), bytes_at(key, stream_pack_id(key, id))))
        return false;
    if (stream_id_less(s->max_deleted_id, id))
        s->max_deleted_id = id;
    count_removed(s, 1);
    return true;
}

void stream_trim(struct stream *s, uint64_t n)
{
    assert(n <= stream_length(s));
    if (n == 0)
        return;
    btree_delete_range(entries_of(s), 0, n);
    count_removed(s, n);
}
