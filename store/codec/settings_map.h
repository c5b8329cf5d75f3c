/* settings_map.h - the text in which the state keeps the cluster's settings, and nodes exchange them. Any thread.
 *
 * A *map* has one line "key=value" for each key. Keys contain no '=', and values no line feed. A *patch* is a map in
 * which a line without '=' removes its key. node/settings/cluster/values.h lists the keys. */
#pragma once
#include "store/base/buf.h"

/* A password that the user default no longer has: the key continues with the start of its hash. */
#define SETTINGS_REVOKED "revoked."
constexpr int SETTINGS_REVOKED_CHARS = 16;

struct settings_entry {
    struct bytes key, value;
    bool has_value; /* False only in a patch. */
};

/* Takes the first line off a map or patch. False: there is none. */
bool settings_map_next(struct bytes *map, struct settings_entry *ret);
/* ret may be nullptr. */
bool settings_map_find(struct bytes map, struct bytes key, struct bytes *ret);

/* The arguments of these functions must not point into the buffer. Its owner checks `failed`. */

/* A new or changed key moves to the end. */
void settings_map_put(struct buf *map, struct bytes key, struct bytes value);
void settings_map_remove(struct buf *map, struct bytes key);
void settings_map_apply(struct buf *map, struct bytes patch);
/* Appends the patch that turns `before` into `after`. */
void settings_map_diff(struct bytes before, struct bytes after, struct buf *ret);
/* Appends the line of a patch that removes the key. */
void settings_patch_remove(struct buf *patch, struct bytes key);
