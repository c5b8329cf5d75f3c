/* state_file.c - a node that shut down cleanly has merged everything, so its state.db passes. */
#include "node/cli/recover/state_file.h"
#include "node/cli/recover/remains.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static bool is_current(const struct remains *r, char error[256])
{
    uint64_t applied = r->copy.state.applied, last = r->runs_index;
    if (r->log != NULL && log_last(r->log) > last)
        last = log_last(r->log);
    if (!r->has_state)
        return true; /* The caller's own check says what is wrong with the file. */
    if (strcmp(basename(r->state_path), STORE_FILE) != 0)
        snprintf(error, 256, "its directory has a later state in %.64s: use 'holdfast recover' on the directory",
                 basename(r->state_path));
    else if (last > applied)
        snprintf(error, 256,
                 "it is at index %" PRIu64
                 ", but the log or runs in its directory have later entries, up to index %" PRIu64
                 ": use 'holdfast recover' on its directory",
                 applied, last);
    else if (r->log == NULL || r->log_trouble[0] != '\0')
        snprintf(error, 256,
                 "the log in its directory may have later entries (%.120s): use 'holdfast recover' on its directory",
                 r->log_trouble);
    else
        return true;
    return false;
}

bool state_file_is_current(const char *dir, char error[256])
{
    char why[256];
    struct remains r;
    bool opened = remains_open(&r, dir, why);
    if (r.is_in_use)
        snprintf(error, 256,
                 "it is the state file of a running node, whose log may have later entries: use 'holdfast backup' to "
                 "copy a running node");
    else if (!opened)
        snprintf(error, 256,
                 "it is a node's state file, and its log may have later entries. The data directory cannot be read: "
                 "%.150s",
                 why);
    bool current = opened && is_current(&r, error);
    remains_close(&r);
    return current;
}
