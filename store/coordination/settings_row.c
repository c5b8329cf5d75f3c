/* settings_row.c - see settings_row.h. The row is the only one of its space. */
#include "store/coordination/settings_row.h"
#include "store/codec/settings_map.h"

static const char row_key[] = "settings";
constexpr size_t REVOKED_MAX = 100;

struct bytes settings_row_get(struct rows *rows)
{
    bool exists = rows_total(rows, SPACE_SETTINGS).count > 0;
    const struct row *row = exists ? rows_get_in(rows, SPACE_SETTINGS, row_key, strlen(row_key)) : nullptr;
    return row != nullptr ? row_bytes(row) : bytes_of_text("");
}

/* The oldest keys come first. */
static void forget_oldest_passwords(struct buf *map)
{
    struct settings_entry e;
    struct buf patch = {0};
    size_t n = 0;
    for (struct bytes rest = buf_bytes(map); settings_map_next(&rest, &e);)
        n += bytes_begin(e.key, SETTINGS_REVOKED);
    for (struct bytes rest = buf_bytes(map); n > REVOKED_MAX && settings_map_next(&rest, &e);) {
        if (!bytes_begin(e.key, SETTINGS_REVOKED))
            continue;
        settings_patch_remove(&patch, e.key);
        n--;
    }
    settings_map_apply(map, buf_bytes(&patch));
    map->failed |= patch.failed;
    buf_release(&patch);
}

void settings_row_patch(struct op_context *cx, struct bytes patch)
{
    struct buf map = {0};
    if (patch.len == 0)
        return;
    struct bytes before = settings_row_get(cx->rows);
    buf_append(&map, before.base, before.len);
    settings_map_apply(&map, patch);
    forget_oldest_passwords(&map);
    work_add(&cx->work, map.len);
    if (map.failed)
        cx->out->failed = true;
    else
        rows_put_in(cx->rows, SPACE_SETTINGS, row_key, strlen(row_key), 0, map.base, map.len, *cx->revision,
                    ROW_NO_EXPIRY, 0);
    buf_release(&map);
}

/* ---- The password ---- */

static bool find_password(struct bytes map, struct bytes *ret_hash)
{
    return settings_map_find(map, bytes_of_text("value.requirepass_hash"), ret_hash) &&
           ret_hash->len == USER_HASH_CHARS;
}

static void revoke_if_lost(struct buf *patch, struct bytes hash, const struct user *after)
{
    if (user_has_hash(after, hash))
        return;
    buf_append(patch, SETTINGS_REVOKED, strlen(SETTINGS_REVOKED));
    buf_append(patch, hash.base, SETTINGS_REVOKED_CHARS);
    buf_append(patch, "=\n", 2);
}

void settings_row_revoke(struct op_context *cx, const struct user *before, const struct user *after)
{
    struct buf patch = {0};
    struct bytes text = before->text;
    struct bytes hash;
    for (struct bytes word; user_next_word(&text, &word) && user_word_kind(word) <= WORD_HASH;)
        if (user_word_kind(word) == WORD_HASH)
            revoke_if_lost(&patch, bytes_at(word.base + 1, word.len - 1), after);
    if (before->nopass && !after->nopass && find_password(settings_row_get(cx->rows), &hash))
        revoke_if_lost(&patch, hash, after);
    cx->out->failed |= patch.failed;
    settings_row_patch(cx, buf_bytes(&patch));
    buf_release(&patch);
}

/* This runs for each command, and memmem() is faster than a walk over the keys. */
bool settings_row_has_replaced(struct rows *rows, struct bytes proof)
{
    char key[sizeof SETTINGS_REVOKED - 1 + USER_PROOF_CHARS];
    struct bytes hash;
    struct bytes map = settings_row_get(rows);
    memcpy(mempcpy(key, SETTINGS_REVOKED, strlen(SETTINGS_REVOKED)), proof.base, USER_PROOF_CHARS);
    return memmem(map.base, map.len, key, sizeof key) != nullptr && find_password(map, &hash) &&
           memcmp(hash.base, proof.base, USER_PROOF_CHARS) != 0;
}

struct bytes settings_row_update_rules(struct op_context *cx, struct bytes rules, struct user_draft *buffer)
{
    struct bytes hash;
    if (cx->level < LEVEL_SEVENTH || rules.len < 2 + USER_HASH_CHARS || rules.len > sizeof buffer->text ||
        rules.base[0] != USER_RULE_IF_NOPASS || !find_password(settings_row_get(cx->rows), &hash))
        return rules;
    memcpy(buffer->text, rules.base, rules.len);
    memcpy(buffer->text + 2, hash.base, hash.len);
    return bytes_at(buffer->text, rules.len);
}
