/* installed.c - the paths match those of the systemd units. */
#include "node/settings/installed.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PACKAGE_PREFIX "/etc/holdfast/holdfast"
#define SOURCE_PREFIX "/usr/local" PACKAGE_PREFIX
#define STATE_PARENT "/var/lib/"

size_t installed_stem(const struct config *c)
{
    const char *ending = strrchr(c->file, '.');
    bool is_installed = strncmp(c->file, PACKAGE_PREFIX, strlen(PACKAGE_PREFIX)) == 0 ||
                        strncmp(c->file, SOURCE_PREFIX, strlen(SOURCE_PREFIX)) == 0;
    return is_installed && ending != NULL && strcmp(ending, ".conf") == 0 ? (size_t)(ending - c->file) : 0;
}

bool installed_env_path(const struct config *c, char ret[PATH_MAX])
{
    snprintf(ret, PATH_MAX, "%.*s.env", (int)installed_stem(c), c->file);
    return installed_stem(c) != 0;
}

void installed_adopt_data_dir(struct config *c)
{
    char path[PATH_MAX];
    if (installed_stem(c) == 0 || c->sources.has_data_dir)
        return;
    const char *name = strrchr(c->file, '/') + 1;
    snprintf(path, sizeof path, STATE_PARENT "%.*s", (int)(c->file + installed_stem(c) - name), name);
    bool is_usable = eaccess(path, R_OK | W_OK | X_OK) == 0;
    if (!is_usable && errno != ENOENT)
        return;
    snprintf(c->data_dir, sizeof c->data_dir, "%s", path);
    c->sources.has_data_dir = is_usable;
    c->sources.lacks_unit_data_dir = !is_usable;
}

bool installed_adopt_credentials(const struct config *c)
{
    char path[PATH_MAX];
    if (installed_stem(c) == 0 || getenv("CREDENTIALS_DIRECTORY") != nullptr)
        return false;
    const char *name = strrchr(c->file, '/') + 1;
    snprintf(path, sizeof path, "/run/credentials/%.*s.service", (int)(c->file + installed_stem(c) - name), name);
    char *dash = strchr(path, '-'); /* holdfast@1 reads holdfast-1.conf. */
    if (dash != nullptr)
        *dash = '@';
    return eaccess(path, R_OK | X_OK) == 0 && setenv("CREDENTIALS_DIRECTORY", path, 1) == 0;
}
