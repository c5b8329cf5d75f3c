/* bootstrap.c - see bootstrap.h. A permit expires because the node cannot always remove it: a volume that is mounted
 * later hides the permit, which reappears on the day when that mount fails. */
#include "node/server/joining/bootstrap.h"
#include "store/base/clock.h"
#include "store/base/escape.h"
#include "store/base/file.h"
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define PATH_BYTES (PATH_MAX + 64)

static constexpr int PERMIT_LIFETIME_H = 24;

static const char *permit_path(const struct config *c, char ret[PATH_BYTES])
{
    snprintf(ret, PATH_BYTES, "%s/" BOOTSTRAP_PERMIT_FILE, c->data_dir);
    return ret;
}

static void print_command(FILE *to, const char *data_dir, const char *permit)
{
    if (access(data_dir, F_OK) != 0) {
        fputs("mkdir -p -m 700 ", to);
        escape_print_shell_word(to, data_dir);
        fputs(" && ", to);
    }
    fputs("touch ", to);
    escape_print_shell_word(to, permit);
}

bool bootstrap_is_allowed(const struct config *c, char error[CONFIG_ERROR_MAX])
{
    char path[PATH_BYTES];
    struct stat permit;
    bool has_permit = stat(permit_path(c, path), &permit) == 0 && S_ISREG(permit.st_mode);
    if (c->allow_bootstrap || (has_permit && permit.st_mtime > clock_wall_ms() / 1000 - PERMIT_LIFETIME_H * 3600))
        return true;
    FILE *message = fmemopen(error, CONFIG_ERROR_MAX, "w");
    if (message == nullptr) {
        snprintf(error, CONFIG_ERROR_MAX, "out of memory");
        return false;
    }
    fputs("the data directory is empty or has no meta file", message);
    if (has_permit)
        fprintf(message, ", and its file '" BOOTSTRAP_PERMIT_FILE "' is older than %d hours", PERMIT_LIFETIME_H);
    fputs(". Is its volume mounted? If the data is lost, see docs/operating/runbook.md. Only if this is the first "
          "start of a new cluster, run: ",
          message);
    print_command(message, c->data_dir, path);
    fclose(message);
    return false;
}

void bootstrap_remove_permit(const struct config *c)
{
    char path[PATH_BYTES];
    if (unlink(permit_path(c, path)) == 0)
        (void)file_sync_parent(path); /* A failed fsync stops the node: see disk.h. */
}
