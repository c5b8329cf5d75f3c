/* env_lines.c - systemd skips a line that begins with `export`. A node without systemd skips it too, so that a file
 * means the same on every machine. */
#include "node/cli/setup/env_lines.h"
#include "node/settings/config.h"
#include "node/settings/env_file.h"
#include <string.h>

/* A file that cannot be read is reported by whatever needs it. */
static void warn_about_file(const char *path)
{
    struct env_file env;
    if (!env_file_read(&env, path))
        return;
    if (env.ignored_line != 0)
        ctl_note("%s:%u has no effect: expected NAME=VALUE, without 'export' or a byte order mark", path,
                 env.ignored_line);
    for (char *const *v = env.variables; *v != NULL; v++)
        if (config_setting_find(*v, strcspn(*v, "=")) != NULL)
            ctl_note("%s sets %.*s, which has no effect without the prefix HOLDFAST_", path, (int)strcspn(*v, "="), *v);
}

void env_lines_warn(const struct layout *l)
{
    if (l->environment.text[0] != '\0')
        warn_about_file(l->environment.text);
    warn_about_file(path_format("%s/backup.env", l->dir.text).text);
}
