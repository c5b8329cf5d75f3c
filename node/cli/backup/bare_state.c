/* bare_state.c - see bare_state.h. */
#include "node/cli/backup/bare_state.h"
#include "store/base/hex.h"
#include "store/rows/state_file.h"
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int is_log_or_run(const struct dirent *entry)
{
    return (strncmp(entry->d_name, "log-", 4) == 0 || strncmp(entry->d_name, "run-", 4) == 0) &&
           strspn(entry->d_name + 4, HEX_DIGITS) == 16;
}

static bool has_log_or_runs(const char *dir)
{
    struct dirent **entries;
    int n = scandir(dir, &entries, is_log_or_run, NULL);
    for (int i = 0; i < n; i++)
        free(entries[i]);
    if (n >= 0)
        free(entries);
    return n != 0;
}

/* False: the file does not have the name of a state file. */
static bool find_directory(const char *path, char ret[PATH_MAX])
{
    if (realpath(path, ret) == NULL || strcmp(basename(ret), STORE_FILE) != 0)
        return false;
    strrchr(ret, '/')[1] = '\0';
    return true;
}

/* Every recovery writes this file (node/cli/recover/handoff.h). */
bool bare_state_is_recovered(const char *path)
{
    char dir[PATH_MAX], handoff[PATH_MAX + sizeof "recovered"];
    if (!find_directory(path, dir))
        return false;
    snprintf(handoff, sizeof handoff, "%srecovered", dir);
    return access(handoff, F_OK) == 0;
}

bool bare_state_is_in_place(const char *path)
{
    char dir[PATH_MAX];
    return bare_state_is_recovered(path) || (find_directory(path, dir) && has_log_or_runs(dir));
}

bool bare_state_is_current(const struct server_code *server, const char *path, char error[256])
{
    char dir[PATH_MAX];
    if (!find_directory(path, dir) || !has_log_or_runs(dir))
        return true;
    if (server != NULL)
        return server->state_file_is_current(dir, error);
    snprintf(error, 256, "it is a node's state file. Checking its log for later entries " SERVER_CODE_NEEDED);
    return false;
}
