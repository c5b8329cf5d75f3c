/* test_node_cluster_settings.c - the rules for edits and for the merge at an upgrade, on random settings of all kinds. */
#include "node/settings/cluster/edits.h"
#include "node/settings/cluster/merge.h"
#include "node/settings/config_internal.h"
#include "tests/support/unit.h"
#include <stdio.h>

constexpr int ROUNDS = 200;
constexpr size_t NODES = 3;

static unsigned seed = 1;

static bool is_numeric(const struct config_setting *s)
{
    return s->owner != CLUSTER_COMMONEST;
}

static void draw_value(const struct config_setting *s, char ret[CONFIG_VALUE_BYTES])
{
    unsigned n = (unsigned)rand_r(&seed) % 3;
    if (s->type == SETTING_SWITCH)
        snprintf(ret, CONFIG_VALUE_BYTES, "%s", n == 0 ? "no" : "yes");
    else if (s->type == SETTING_EVENTS)
        snprintf(ret, CONFIG_VALUE_BYTES, "%.*s", (int)n, "KE");
    else if (s->type == SETTING_SECRET || s->type == SETTING_SHA256)
        snprintf(ret, CONFIG_VALUE_BYTES, "%064u", n + 1);
    else
        snprintf(ret, CONFIG_VALUE_BYTES, "%llu", (unsigned long long)s->min + n);
    assert_true(config_normalize(s, ret));
}

/* About half of the settings get a value. */
static struct buf draw_file(void)
{
    struct buf given = {0};
    char value[CONFIG_VALUE_BYTES];
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
        draw_value(s, value);
        if (rand_r(&seed) % 2 == 0)
            settings_map_put(&given, bytes_of_text(s->name), bytes_of_text(value));
    }
    return given;
}

static void take(struct buf *map, uint64_t node, struct bytes given)
{
    const struct user user = user_parse(bytes_of_text(USER_TEXT_DEFAULT));
    edits_take(&(struct edits){.node = node, .given = given, .default_user = &user, .mode = EDITS_SHARED}, map);
}

static struct buf copy_of(const struct buf *map)
{
    struct buf copy = {0};
    buf_append(&copy, map->base, map->len);
    return copy;
}

static void expect_same_value(const struct buf *a, const struct buf *b, const struct config_setting *s)
{
    char x[CONFIG_VALUE_BYTES];
    char y[CONFIG_VALUE_BYTES];
    cluster_value(buf_bytes(a), s, x);
    cluster_value(buf_bytes(b), s, y);
    assert_string_equal(x, y);
}

TEST(every_row_has_an_owner_and_every_shared_value_survives_the_map)
{
    const struct config_setting *s;
    char value[CONFIG_VALUE_BYTES];
    static struct config config;
    for (size_t i = 0; (s = config_setting_at(i)) != nullptr; i++)
        assert_in_range(s->owner, MACHINE, CLUSTER_COMMONEST);
    for (s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
        cluster_value(bytes_of_text(""), s, value);
        assert_int_equal(config_set(&config, s, value, (char[CONFIG_ERROR_MAX]){0}), 0);
        assert_true(!is_numeric(s) || s->type == SETTING_SWITCH || config_bytes_from_text(value, &(uint64_t){0}));
    }
}

TEST(only_an_edit_of_a_known_node_replaces_a_value)
{
    struct buf map = {0};
    struct buf last[NODES] = {0};
    char value[CONFIG_VALUE_BYTES];
    char before_value[CONFIG_VALUE_BYTES];
    char now[CONFIG_VALUE_BYTES];
    for (int round = 0; round < ROUNDS; round++) {
        size_t i = (size_t)round % NODES;
        struct buf given = draw_file();
        struct buf before = copy_of(&map);
        take(&map, i + 1, buf_bytes(&given));
        for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
            bool is_given = cluster_map_text(buf_bytes(&given), bytes_of_text(s->name), value);
            bool is_new = !cluster_map_text(buf_bytes(&last[i]), bytes_of_text(s->name), before_value) ||
                          strcmp(value, before_value) != 0;
            bool is_set = cluster_value(buf_bytes(&before), s, before_value);
            cluster_value(buf_bytes(&map), s, now);
            if (!is_given || !is_new || (round < (int)NODES && is_set))
                expect_same_value(&before, &map, s);
            else if (s->type != SETTING_SECRET) /* A revoked password may be refused. */
                assert_string_equal(now, value);
        }
        settings_map_apply(&last[i], buf_bytes(&given));

        struct buf patch = {0};
        settings_map_diff(buf_bytes(&before), buf_bytes(&map), &patch);
        settings_map_apply(&before, buf_bytes(&patch));
        take(&before, i + 1, buf_bytes(&given));
        patch.len = 0;
        settings_map_diff(buf_bytes(&before), buf_bytes(&map), &patch);
        assert_int_equal(patch.len, 0);
        buf_release(&patch);
        buf_release(&before);
        buf_release(&given);
    }
    for (size_t i = 0; i < NODES; i++)
        buf_release(&last[i]);
    buf_release(&map);
}

static uint64_t number_of(struct bytes map, const struct config_setting *s)
{
    char value[CONFIG_VALUE_BYTES];
    uint64_t n = 0;
    cluster_value(map, s, value);
    if (!config_bytes_from_text(value, &n))
        return strcmp(value, "yes") == 0;
    return n == 0 && s->owner == CLUSTER_LOWEST_NONZERO ? UINT64_MAX : n;
}

TEST(the_merged_value_is_at_least_as_safe_as_that_of_every_member)
{
    for (int round = 0; round < ROUNDS / 4; round++) {
        struct buf maps[NODES] = {0};
        struct buf merged = {0};
        struct merge_member members[NODES];
        for (size_t i = 0; i < NODES; i++) {
            struct buf given = draw_file();
            take(&maps[i], i + 1, buf_bytes(&given));
            members[i] = (struct merge_member){i + 1, buf_bytes(&maps[i])};
            buf_release(&given);
        }
        assert_true(merge_maps(members, NODES, &merged));
        for (size_t i = 0; i < NODES; i++) {
            for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
                uint64_t own = number_of(members[i].map, s);
                uint64_t all = number_of(buf_bytes(&merged), s);
                assert_true(!is_numeric(s) || (s->owner == CLUSTER_HIGHEST ? all >= own : all <= own));
            }
            buf_release(&maps[i]);
        }
        buf_release(&merged);
    }
}

TEST(a_requirement_waits_until_every_node_can_enforce_it)
{
    const struct config_setting *tls_only = config_setting_named("tls_only");
    char value[CONFIG_VALUE_BYTES];
    struct buf map = {0};
    struct buf strict = {0};
    struct buf merged = {0};
    take(&map, 2, bytes_of_text("lacks.tls_only=\n"));
    take(&strict, 1, bytes_of_text("tls_only=yes\n"));
    assert_false(merge_maps((struct merge_member[]){{1, buf_bytes(&strict)}, {2, buf_bytes(&map)}}, 2, &merged));
    take(&map, 1, bytes_of_text("tls_only=yes\n"));
    assert_false(cluster_value(buf_bytes(&map), tls_only, value));
    take(&map, 2, bytes_of_text(""));
    take(&map, 1, bytes_of_text("tls_only=yes\n"));
    assert_true(cluster_value(buf_bytes(&map), tls_only, value));
    buf_release(&map);
    buf_release(&strict);
    buf_release(&merged);
}

int main(void)
{
    return unit_run(nullptr, nullptr);
}
