/* test_node_memory.c - the memory limits of cgroups, read from a directory that stands for /proc and /sys. */
#include "node/settings/memory.h"
#include "tests/support/unit.h"
#include <stddef.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static char root[32];

static void write_file(const char *name, const char *text)
{
    char path[256];
    snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        mkdir(path, 0700);
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

TEST(without_a_limit_there_is_none)
{
    assert_true(memory_cgroup_limit(root) == UINT64_MAX);
    write_file("proc/self/cgroup", "nonsense\n1:\n0::/system.slice/holdfast.service\n");
    write_file("sys/fs/cgroup/system.slice/holdfast.service/memory.max", "max\n");
    write_file("sys/fs/cgroup/system.slice/memory.max", "");
    assert_true(memory_cgroup_limit(root) == UINT64_MAX);
}

TEST(the_lowest_limit_of_all_ancestors_counts)
{
    write_file("proc/self/cgroup", "0::/a.slice/holdfast@1.service\n");
    write_file("sys/fs/cgroup/a.slice/holdfast@1.service/memory.max", "3000\n");
    write_file("sys/fs/cgroup/other.slice/memory.max", "1\n");
    assert_int_equal(memory_cgroup_limit(root), 3000);
    write_file("sys/fs/cgroup/a.slice/memory.max", "2000\n");
    assert_int_equal(memory_cgroup_limit(root), 2000);
    write_file("sys/fs/cgroup/a.slice/holdfast@1.service/memory.high", "1000\n");
    assert_int_equal(memory_cgroup_limit(root), 1000);
}

TEST(a_container_has_its_limit_at_the_top)
{
    write_file("proc/self/cgroup", "0::/\n");
    write_file("sys/fs/cgroup/memory.max", "2000\n");
    assert_int_equal(memory_cgroup_limit(root), 2000);
    write_file("proc/self/cgroup", "5:cpu,cpuacct:/docker/1f\n4:memory:/docker/1f\n");
    write_file("sys/fs/cgroup/memory/memory.limit_in_bytes", "3000\n");
    assert_int_equal(memory_cgroup_limit(root), 3000);
}

static int set_up(void **state)
{
    (void)state;
    snprintf(root, sizeof root, "/tmp/holdfast_XXXXXX");
    return mkdtemp(root) == NULL;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
    (void)st;
    (void)type;
    (void)walk;
    return remove(path);
}

static int tear_down(void **state)
{
    (void)state;
    return nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

int main(void)
{
    return unit_run(set_up, tear_down);
}
