/* env_lines.c - systemd skips a line that begins with `export`. A node without systemd skips it too, so that a file
 * means the same on every machine. */
#include "node/cli/setup/env_lines.h"
#include "node/cli/base/loss.h"
#include "node/settings/config.h"
#include "node/settings/env_file.h"
#include <string.h>

/* Describes the first line without effect, or returns "". A file that cannot be read is reported by whatever needs it. */
static struct path find_in_file(const char *path)
{
    struct env_file env;
    if (!env_file_read(&env, path))
        return (struct path){""};
    if (env.ignored_line != 0)
        return path_format("%s:%u has no effect: expected NAME=VALUE, without 'export' or a byte order mark", path,
                           env.ignored_line);
    for (char *const *v = env.variables; *v != NULL; v++)
        if (config_setting_find(*v, strcspn(*v, "=")) != NULL)
            return path_format("%s sets %.*s, which has no effect without the prefix HOLDFAST_", path,
                               (int)strcspn(*v, "="), *v);
    return (struct path){""};
}

struct path env_lines_find(const struct layout *l)
{
    struct path of_backups = find_in_file(path_format("%s/backup.env", l->dir.text).text);
    if (of_backups.text[0] != '\0')
        ctl_note("%s", of_backups.text);
    return find_in_file(l->environment.text);
}

bool env_lines_warn(const struct layout *l)
{
    struct path line = env_lines_find(l);
    if (line.text[0] != '\0')
        loss_report(CTL_INPUT, "%s; correct that line, and restart the node", line.text);
    return line.text[0] == '\0';
}
