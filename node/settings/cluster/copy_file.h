/* copy_file.h - the file in which a node keeps its map (values.h), because its state can lag or be lost.
 *
 * The first line has the format version 1, the log index, the cluster identity and the XXH3 of the map with the index as
 * its seed, the last two in hexadecimal. The map follows. A node whose map has never had a value has no such file. */
#pragma once
#include "store/base/buf.h"

#define SETTINGS_COPY_FILE "settings"

struct settings_copy {
    uint64_t index; /* The state had this map at that index. 0: it is the node's own, below feature level 7. */
    uint64_t identity;
    struct buf map;
};

/* Both return false and set errno on failure: to ENOENT without a file, and to EILSEQ for a corrupt one. */
[[nodiscard]] bool settings_copy_read(const char *data_dir, struct settings_copy *ret);
[[nodiscard]] bool settings_copy_write(const char *data_dir, const struct settings_copy *copy);
