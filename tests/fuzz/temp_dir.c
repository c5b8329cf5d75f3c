/* temp_dir.c - the directory is created at its first use, and has no subdirectories. */
#include "tests/fuzz/temp_dir.h"
#include <dirent.h>
#include <limits.h>
#include <unistd.h>

static char directory[PATH_MAX];

static void remove_directory(void)
{
    fuzz_dir_empty();
    rmdir(directory);
}

const char *fuzz_dir(void)
{
    if (directory[0] != '\0')
        return directory;
    const char *parent = getenv("TMPDIR");
    if (parent == NULL || parent[0] != '/')
        parent = eaccess("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp";
    snprintf(directory, sizeof directory, "%s/holdfast_fuzz_XXXXXX", parent);
    fuzz_must(mkdtemp(directory) != NULL, "a directory can be created");
    atexit(remove_directory);
    return directory;
}

const char *fuzz_file(const char *name)
{
    static char path[PATH_MAX];
    fuzz_must(snprintf(path, sizeof path, "%s/%s", fuzz_dir(), name) < PATH_MAX, "the path fits");
    return path;
}

void fuzz_dir_empty(void)
{
    DIR *dir = opendir(fuzz_dir());
    int fd = dir != NULL ? dirfd(dir) : -1;
    fuzz_must(fd >= 0, "the directory exists");
    for (const struct dirent *e; (e = readdir(dir)) != NULL;)
        if (e->d_type != DT_DIR)
            unlinkat(fd, e->d_name, 0);
    closedir(dir);
}
