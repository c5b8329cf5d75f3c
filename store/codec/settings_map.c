/* settings_map.c - see settings_map.h. A map has a few hundred lines at most, so every lookup is a scan. */
#include "store/codec/settings_map.h"

bool settings_map_next(struct bytes *map, struct settings_entry *ret)
{
    if (map->len == 0)
        return false;
    const uint8_t *line = map->base;
    const uint8_t *end = memchr(line, '\n', map->len);
    size_t len = end != nullptr ? (size_t)(end - line) : map->len;
    const uint8_t *equals = memchr(line, '=', len);
    size_t key_len = equals != nullptr ? (size_t)(equals - line) : len;
    size_t value_at = key_len + (equals != nullptr);
    *ret =
        (struct settings_entry){bytes_at(line, key_len), bytes_at(line + value_at, len - value_at), equals != nullptr};
    len += end != nullptr;
    *map = bytes_at(line + len, map->len - len);
    return true;
}

bool settings_map_find(struct bytes map, struct bytes key, struct bytes *ret)
{
    for (struct settings_entry e; settings_map_next(&map, &e);) {
        if (!bytes_equal(e.key, key))
            continue;
        if (ret != nullptr)
            *ret = e.value;
        return true;
    }
    return false;
}

static bool has_entry(struct bytes map, struct bytes key, struct bytes value)
{
    struct bytes found;
    return settings_map_find(map, key, &found) && bytes_equal(found, value);
}

static void append_entry(struct buf *map, struct bytes key, struct bytes value)
{
    buf_append(map, key.base, key.len);
    buf_append(map, "=", 1);
    buf_append(map, value.base, value.len);
    buf_append(map, "\n", 1);
}

void settings_map_remove(struct buf *map, struct bytes key)
{
    struct bytes rest = buf_bytes(map);
    for (struct settings_entry e; settings_map_next(&rest, &e);) {
        if (!bytes_equal(e.key, key))
            continue;
        size_t at = (size_t)(e.key.base - map->base);
        memmove(map->base + at, rest.base, rest.len);
        map->len = at + rest.len;
        return;
    }
}

void settings_map_put(struct buf *map, struct bytes key, struct bytes value)
{
    if (has_entry(buf_bytes(map), key, value))
        return;
    settings_map_remove(map, key);
    append_entry(map, key, value);
}

void settings_map_apply(struct buf *map, struct bytes patch)
{
    for (struct settings_entry e; settings_map_next(&patch, &e);) {
        if (e.has_value)
            settings_map_put(map, e.key, e.value);
        else
            settings_map_remove(map, e.key);
    }
}

void settings_patch_remove(struct buf *patch, struct bytes key)
{
    buf_append(patch, key.base, key.len);
    buf_append(patch, "\n", 1);
}

void settings_map_diff(struct bytes before, struct bytes after, struct buf *ret)
{
    struct settings_entry e;
    if (bytes_equal(before, after))
        return;
    for (struct bytes rest = before; settings_map_next(&rest, &e);)
        if (!settings_map_find(after, e.key, nullptr))
            settings_patch_remove(ret, e.key);
    for (struct bytes rest = after; settings_map_next(&rest, &e);)
        if (!has_entry(before, e.key, e.value))
            append_entry(ret, e.key, e.value);
}
