/* version_adoption.c - see version_adoption.h. docs/internals/row-format.md has the format of the row.
 *
 * The row lists the prefixes that had rules, because an import may add a rule later and date it back. */
#include "store/context/version_adoption.h"
#include "store/base/minmax.h"
#include "store/rows/name_tree.h"

constexpr size_t AT_TIME = 8;
constexpr size_t AT_STAMP_LEN = 16;
constexpr size_t AT_STAMP = 20;

void version_adoption_encode(const struct op_context *cx, struct version_moment at, struct buf *ret)
{
    uint8_t head[AT_STAMP];
    size_t stamp_len = MIN(cx->caller.stamp.len, VERSION_STAMP_BYTES_MAX);
    little_put_u64(head, at.revision);
    little_put_u64(head + AT_TIME, (uint64_t)at.time_ms);
    little_put_u32(head + AT_STAMP_LEN, (uint32_t)stamp_len);
    buf_append(ret, head, sizeof head);
    buf_append(ret, cx->caller.stamp.base, stamp_len);
    for (size_t i = 0; i < cx->versions->n_rules; i++) {
        const struct cached_rule *r = &cx->versions->rules[i];
        if (r->rule.database != cx->database || r->parent >= 0)
            continue;
        buf_append(ret, &(uint8_t){(uint8_t)r->rule.prefix.len}, 1);
        buf_append(ret, r->rule.prefix.base, r->rule.prefix.len);
    }
}

/* The prefixes are borrowed from the row. */
static bool read_row(struct op_context *cx, struct version_adoption *ret, struct bytes *ret_prefixes)
{
    const struct row *row =
        cx->level >= LEVEL_SEVENTH ? version_row(cx, VERSION_ROW_ADOPTION, 0, bytes_of_text("")) : nullptr;
    if (row == nullptr)
        return false;
    ret->at = (struct version_moment){little_u64(row->value), (int64_t)little_u64(row->value + AT_TIME)};
    ret->stamp_len = little_u32(row->value + AT_STAMP_LEN);
    memcpy(ret->stamp, row->value + AT_STAMP, ret->stamp_len);
    *ret_prefixes = bytes_at(row->value + AT_STAMP + ret->stamp_len, row->value_len - AT_STAMP - ret->stamp_len);
    return true;
}

static bool take_prefix(struct bytes *prefixes, struct bytes *ret)
{
    if (prefixes->len == 0)
        return false;
    *ret = bytes_at(prefixes->base + 1, prefixes->base[0]);
    *prefixes = bytes_at(ret->base + ret->len, prefixes->len - 1 - ret->len);
    return true;
}

bool version_adoption_find(struct op_context *cx, struct version_adoption *ret)
{
    return read_row(cx, ret, &(struct bytes){0});
}

static bool covers(struct bytes prefixes, struct bytes key)
{
    for (struct bytes prefix; take_prefix(&prefixes, &prefix);)
        if (bytes_have_prefix(key, prefix))
            return true;
    return false;
}

/* Whatever rewrites a head or a key stores the derived version first, so both rows are older than the restore. */
bool version_adoption_has_key(struct op_context *cx, struct bytes key, uint64_t head_version,
                              struct version_adoption *ret)
{
    struct bytes prefixes;
    const struct version_rule *rule = version_rule_of(cx, key);
    if (rule == nullptr || !read_row(cx, ret, &prefixes) || head_version > ret->at.revision)
        return false;
    if (head_version == 0 && (rule->since.revision >= ret->at.revision || !covers(prefixes, key)))
        return false;
    const struct row *row = rows_get_in(cx->rows, cx->keys, key.base, key.len);
    work_note_row(&cx->work, row == nullptr ? 0 : row->value_len);
    return row != nullptr && row->version <= ret->at.revision;
}

/* ---- The names of the keys ---- */

struct name_search {
    struct op_context *cx;
    struct bytes prefix;
    struct name_tree *names;
};

static bool add_name(void *ctx, const struct row *row)
{
    struct name_search *s = ctx;
    const struct bytes name = bytes_at(row->key, row->key_len);
    work_note_row(&s->cx->work, row->value_len);
    s->cx->out->failed |= bytes_have_prefix(name, s->prefix) && !name_tree_add(s->names, name);
    return !s->cx->out->failed;
}

/* *own stands in for a key index that is not ready on this node. Building it is therefore not charged. */
static struct name_tree *find_names(struct op_context *cx, struct bytes prefix, struct name_tree **own)
{
    struct name_tree *names = *own != nullptr ? *own : rows_key_index(cx->rows, cx->keys);
    if (names == nullptr && (names = *own = name_tree_new()) != nullptr)
        rows_walk_in(cx->rows, cx->keys, 0, add_name, &(struct name_search){cx, prefix, names});
    cx->out->failed |= names == nullptr;
    return cx->out->failed ? nullptr : names;
}

struct first_name {
    struct buf *to;
    bool is_found;
};

static bool take_name(void *ctx, struct bytes name)
{
    struct first_name *first = ctx;
    first->is_found = buf_append(first->to, name.base, name.len);
    return false;
}

bool version_adoption_next_key(struct op_context *cx, struct bytes prefix, struct bytes from, struct name_tree **names,
                               struct buf *ret)
{
    struct version_adoption adoption;
    struct bytes prefixes, covered;
    struct first_name first = {ret};
    struct name_tree *tree = find_names(cx, prefix, names);
    if (tree == nullptr || !read_row(cx, &adoption, &prefixes))
        return false;
    while (!first.is_found && take_prefix(&prefixes, &covered)) {
        if (!bytes_have_prefix(covered, prefix) && !bytes_have_prefix(prefix, covered))
            continue;
        work_add(&cx->work, WORK_ELEMENT);
        covered = covered.len > prefix.len ? covered : prefix;
        name_tree_walk(tree, covered, bytes_compare(from, covered) > 0 ? from : covered, take_name, &first);
    }
    cx->out->failed |= ret->failed;
    return first.is_found;
}
