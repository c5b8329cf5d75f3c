#include "node/cli/recover/successor.h"
#include "node/server/member/identity/predecessors.h"
#include "store/base/clock.h"
#include "store/base/entropy.h"
#include "store/base/file.h"
#include "store/base/generation.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

static bool write_members(const struct remains *source, const char *path)
{
    char text[PREDECESSORS_TEXT_MAX] = "";
    size_t len = 0;
    for (const struct replica_member *m = source->members; m < source->members + source->n_members; m++)
        len += (size_t)snprintf(text + len, sizeof text - len, "%" PRIu64 " %s\n", m->id, m->address);
    return file_replace(path, bytes_at(text, len), 0600);
}

bool successor_prepare(enum successor_kind kind, const struct remains *source, const char *dir,
                       uint8_t ret_id[STORE_CLUSTER_ID_BYTES])
{
    char path[PATH_MAX + sizeof PREDECESSORS_FILE];
    snprintf(path, sizeof path, "%s/" PREDECESSORS_FILE, dir);
    if (kind == SUCCESSOR_CLONE)
        entropy_fill(ret_id, STORE_CLUSTER_ID_BYTES);
    else
        generation_next_id(generation_of(source->cluster_id, source->identity.value), clock_wall_ms(),
                           (uint16_t)entropy_u32(), kind != SUCCESSOR_DEFAULT, ret_id);
    if (kind == SUCCESSOR_ANNOUNCED)
        return write_members(source, path);
    return unlink(path) == 0 || errno == ENOENT; /* An interrupted recovery may have left the file. */
}
