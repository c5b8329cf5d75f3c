#include "node/cli/recover/handoff.h"
#include "store/base/file.h"
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

bool handoff_write(const char *dir, struct handoff h)
{
    char path[PATH_MAX], text[64];
    snprintf(path, sizeof path, "%s/" HANDOFF_FILE, dir);
    snprintf(text, sizeof text, "%d %" PRId64 "\n", h.has_old_users, h.locks_free_ms);
    return file_replace(path, bytes_of_text(text), 0600);
}

struct handoff handoff_read(const char *dir)
{
    char path[PATH_MAX], text[64] = "";
    snprintf(path, sizeof path, "%s/" HANDOFF_FILE, dir);
    FILE *file = fopen(path, "re");
    bool is_read = file != NULL && fgets(text, sizeof text, file) != NULL;
    if (file != NULL)
        fclose(file);
    return (struct handoff){text[0] != '0', is_read ? strtoll(text + 1, NULL, 10) : 0};
}
