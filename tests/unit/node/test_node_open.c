/* test_node_open.c - the options that node_open() derives from the settings. The linker's --wrap replaces
 * cluster_open() with a function that records them and fails, so the node opens no socket. */
#include "node/server/cluster/cluster.h"
#include "node/server/member/lifecycle/lifecycle.h"
#include "node/settings/config.h"
#include "tests/support/unit.h"
#include <stddef.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>

#define STOPPED 99

static struct cluster_options options;

int __wrap_cluster_open(struct cluster *c, const struct cluster_options *o, char error[256]);

int __wrap_cluster_open(struct cluster *c, const struct cluster_options *o, char error[256])
{
    (void)c;
    snprintf(error, 256, "stopped by the test");
    options = *o;
    return STOPPED;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st, (void)type, (void)ftw;
    return remove(path);
}

/* flag may be NULL. */
static void open_node(char *flag, char *value)
{
    static struct config config;
    char dir[] = "/tmp/holdfast_open_XXXXXX", error[CONFIG_ERROR_MAX] = "";
    char *argv[] = {"holdfastd", "--data-dir", dir, flag, value, NULL};
    enum config_action action;
    struct node *n;
    uv_loop_t loop;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(config_load(flag != NULL ? 5 : 3, argv, NULL, &config, &action, error), 0);
    assert_int_equal(uv_loop_init(&loop), 0);
    int rc = node_open(&loop, &config, &(struct node_clients){0}, error, &n);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
    assert_string_equal(error, "stopped by the test");
    assert_int_equal(rc, STOPPED);
}

TEST(an_explicit_default_cache_behaves_like_the_default)
{
    char bytes[24];
    open_node(NULL, NULL);
    const struct cluster_options automatic = options;
    assert_int_equal(options.store.backlog_bytes_max, options.store.cache_bytes);
    snprintf(bytes, sizeof bytes, "%zu", options.store.cache_bytes);
    open_node("--cache-bytes", bytes);
    assert_int_equal(options.store.backlog_bytes_max, automatic.store.backlog_bytes_max);
    assert_int_equal(options.dirty_bytes_max, automatic.dirty_bytes_max);
}

TEST(unsaved_writes_may_take_four_times_a_small_cache)
{
    open_node("--cache-bytes", "8m");
    assert_int_equal(options.store.cache_bytes, 8 << 20);
    assert_int_equal(options.store.backlog_bytes_max, 32 << 20);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
