/* history_file.h - the history over a restart: who reads changes goes on at a node that was restarted in order, as in
 * an upgrade of all. After a crash it begins anew, as the file is gone once it was read.
 *
 * Little-endian: magic "HFLTHIST", u64 version (1), u64 floor, u64 revision, u64 hash of the state there; then for each
 * change u64 revision, u32 length of the event's name (0: all keys are gone) and in its upper byte the database
 * (16: all of them; 17: a user's access, see history.c), u32 length of the key, name, key; last
 * u32 CRC-32C of all before. */
#pragma once
#include "node/server/events/history.h"

/* Of a state with this hash. Failing costs only the history. */
void history_save(const struct history *h, const char *data_dir, uint64_t hash);
/* Into one that is empty and stands at its revision: nothing happens unless the file goes on to just there. */
void history_load(struct history *h, const char *data_dir, uint64_t hash);
