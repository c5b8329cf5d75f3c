#include "node/cli/recover/handoff.h"
#include "store/base/file.h"
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

bool handoff_write(const char *dir, struct handoff h)
{
    char path[PATH_MAX], text[sizeof h.until + 32];
    snprintf(path, sizeof path, "%s/" HANDOFF_FILE, dir);
    snprintf(text, sizeof text, "%d %" PRId64 "\n%s\n", h.has_old_users, h.locks_free_ms, h.until);
    return file_replace(path, bytes_of_text(text), 0600);
}

struct handoff handoff_read(const char *dir)
{
    struct handoff h = {.until = HANDOFF_UNTIL_SESSIONS};
    char path[PATH_MAX], text[sizeof h.until + 32];
    snprintf(path, sizeof path, "%s/" HANDOFF_FILE, dir);
    file_read_text(path, text, sizeof text);
    h.has_old_users = text[0] != '0';
    sscanf(text, "%*d %" SCNd64 " %319[^\n]", &h.locks_free_ms, h.until);
    return h;
}
