/* rollback.c - the receipts are restored with the files. Otherwise the next installation would take the restored files
 * for the operator's own, and keep them. */
#include "node/cli/full/rollback.h"
#include "node/cli/setup/client_files.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

void rollback_init(struct rollback *r, const struct layout *l)
{
    const char *dir = l->dir.text;
    *r = (struct rollback){{{path_format("%s/" CLIENT_PASSWORD_FILE, dir)},
                            {path_format("%s/.client.installed", dir)},
                            {path_format("%s/" CLIENT_CA_FILE, dir)},
                            {path_format("%s/" CLIENT_PROFILE_FILE, dir)},
                            {l->key},
                            {l->cert},
                            {l->receipt}}};
    for (struct rollback_file *f = r->files; f < r->files + ROLLBACK_FILES; f++) {
        struct stat status;
        if (stat(f->path.text, &status) != 0)
            continue;
        f->text = file_read(f->path.text);
        f->access = (struct file_access){status.st_mode & ALLPERMS, status.st_uid, status.st_gid};
    }
}

static bool has_changed(const struct rollback_file *f)
{
    return f->text != NULL && file_differs(f->path.text, f->text);
}

bool rollback_has_changed(const struct rollback *r, const char *path)
{
    for (const struct rollback_file *f = r->files; f < r->files + ROLLBACK_FILES; f++)
        if (strcmp(f->path.text, path) == 0)
            return has_changed(f);
    return false;
}

bool rollback_apply(const struct rollback *r, enum rollback_extent extent)
{
    bool is_changed = false, is_restored = true;
    for (const struct rollback_file *f = r->files; f < r->files + extent; f++) {
        if (!has_changed(f))
            continue;
        is_changed = true;
        is_restored &= file_write(f->path.text, f->text, f->access) == CTL_OK;
    }
    if (is_changed && is_restored)
        fputs(extent == ROLLBACK_ALL ? "The bundle is not installed: the previous files were restored.\n"
                                     : "The bundle is installed, except that the previous password was restored.\n",
              stderr);
    return is_changed;
}

void rollback_release(struct rollback *r)
{
    for (size_t i = 0; i < ROLLBACK_FILES; i++)
        free(r->files[i].text);
}
