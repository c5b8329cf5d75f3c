/* test_node_history.c - what the history keeps, and how it is read piece by piece. */
#include "node/server/events/history_file.h"
#include "tests/support/unit.h"
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BYTES_MAX (1u << 20)

/* Of database 0. */
static const struct history_wish *wish(const char *prefix)
{
    static struct history_wish w;
    w.prefix = bytes_of_text(prefix);
    return &w;
}

static void begin(struct history *h, uint64_t revision)
{
    *h = (struct history){.bytes_max = BYTES_MAX};
    history_reset(h, revision);
}

static void add(struct history *h, uint64_t revision, const char *event, const char *key)
{
    const struct feed_item item = {
        .kind = FEED_CHANGE, .revision = revision, .event = event, .key = bytes_of_text(key)};
    history_add(h, &item);
    history_told(h, revision);
}

/* "revision event key" of each change of the page, one after the other. */
static void spell(const struct history_page *page, const char *prefix, char *ret, size_t size)
{
    struct history_cursor at = page->start;
    struct feed_item item;
    size_t len = 0;
    ret[0] = '\0';
    for (size_t i = 0; i < page->n; i++) {
        assert_true(history_next(&at, wish(prefix), &item));
        len += (size_t)snprintf(ret + len, size - len, "%llu %s %.*s;", (unsigned long long)item.revision,
                                item.kind == FEED_CLEARED ? "flushall" : item.event, (int)item.key.len,
                                (const char *)item.key.base);
    }
}

static void reads(const struct history *h, const char *prefix, uint64_t from, size_t count, const char *want,
                  uint64_t next)
{
    struct history_page page;
    char got[512];
    assert_int_equal(history_read(h, wish(prefix), from, count, &page), 0);
    spell(&page, prefix, got, sizeof got);
    assert_string_equal(got, want);
    assert_int_equal(page.next, next);
}

TEST(changes_come_by_revision_and_prefix)
{
    struct history h;
    struct history_page page;
    h = (struct history){.bytes_max = BYTES_MAX};
    history_reset(&h, 10);
    reads(&h, "", 11, 5, "", 11);
    add(&h, 11, "set", "a:1");
    add(&h, 12, "set", "b:1");
    add(&h, 13, "rename_from", "a:1");
    add(&h, 13, "rename_to", "a:2");
    add(&h, 14, "del", "a:2");
    reads(&h, "", 11, 9, "11 set a:1;12 set b:1;13 rename_from a:1;13 rename_to a:2;14 del a:2;", 15);
    reads(&h, "a:", 12, 9, "13 rename_from a:1;13 rename_to a:2;14 del a:2;", 15);
    reads(&h, "", 12, 2, "12 set b:1;13 rename_from a:1;13 rename_to a:2;", 14);
    reads(&h, "none", 11, 1, "", 15);
    reads(&h, "", 15, 9, "", 15);
    reads(&h, "", 99, 9, "", 99);
    assert_int_equal(history_read(&h, wish(""), 10, 9, &page), HISTORY_ECOMPACTED);
    history_release(&h);
}

TEST(a_cleared_state_belongs_to_every_prefix)
{
    const struct feed_item cleared = {.kind = FEED_CLEARED, .revision = 2};
    struct history h;
    h = (struct history){.bytes_max = BYTES_MAX};
    add(&h, 1, "set", "a");
    history_add(&h, &cleared);
    history_told(&h, 2);
    reads(&h, "b", 1, 9, "2 flushall ;", 3);
    history_release(&h);
}

TEST(databases_have_their_own)
{
    struct history h;
    struct feed_item item = {.kind = FEED_CHANGE, .event = "set", .key = bytes_of_text("a")};
    begin(&h, 0);
    for (item.revision = 1; item.revision <= 3; item.revision++) {
        item.database = item.revision == 2 ? 7 : 0;
        history_add(&h, &item);
    }
    item = (struct feed_item){.kind = FEED_CLEARED, .database = 7, .revision = 4};
    history_add(&h, &item);
    item = (struct feed_item){.kind = FEED_CLEARED, .database = FEED_ALL_DATABASES, .revision = 5};
    history_add(&h, &item);
    history_told(&h, 5);
    reads(&h, "", 1, 9, "1 set a;3 set a;5 flushall ;", 6);
    history_release(&h);
}

TEST(large_revisions_and_long_keys_are_kept)
{
    struct history h;
    char key[200] = "", want[512];
    memset(key, 'k', sizeof key - 1);
    begin(&h, 0);
    add(&h, 127, "set", "");
    add(&h, 255, "del", key);
    add(&h, INT64_MAX, "set", "a");
    snprintf(want, sizeof want, "127 set ;255 del %s;9223372036854775807 set a;", key);
    reads(&h, "", 1, 9, want, (uint64_t)INT64_MAX + 1);
    history_release(&h);
}

/* However much was added, what is read from the floor on is whole, in order, and ends with the newest. */
TEST(the_oldest_go_first)
{
    struct history h;
    struct history_page page;
    struct feed_item item;
    char key[64];
    uint64_t revision = 0, want;
    begin(&h, 0);
    for (; revision < 100000; revision++) {
        snprintf(key, sizeof key, "key:%llu", (unsigned long long)revision + 1);
        add(&h, revision + 1, "set", key);
        assert_true(h.bytes <= BYTES_MAX);
    }
    assert_true(h.floor > 0 && h.floor < revision);
    assert_int_equal(history_read(&h, wish(""), h.floor, 1, &page), HISTORY_ECOMPACTED);
    for (want = h.floor + 1; want <= revision;) {
        assert_int_equal(history_read(&h, wish("key:"), want, 999, &page), 0);
        struct history_cursor at = page.start;
        for (size_t i = 0; i < page.n; i++) {
            assert_true(history_next(&at, wish("key:"), &item));
            assert_int_equal(item.revision, want++);
        }
        assert_int_equal(page.next, want);
    }
    history_release(&h);
}

TEST(it_begins_anew_behind_a_jump)
{
    struct history h;
    struct history_page page;
    begin(&h, 0);
    add(&h, 1, "set", "a");
    history_reset(&h, 50);
    assert_int_equal(history_read(&h, wish(""), 50, 9, &page), HISTORY_ECOMPACTED);
    add(&h, 51, "set", "b");
    reads(&h, "", 51, 9, "51 set b;", 52);
    history_release(&h);
}

/* Over a restart in order, into the same state: not after one that was not, nor when a byte of the file is another. */
TEST(a_restart_in_order_keeps_it)
{
    static const char all[] = "12 set a;13 del ;13 flushall ;15 expire b;";
    char dir[] = "/tmp/holdfast-history-XXXXXX", path[64];
    struct history h, again;
    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof path, "%s/history", dir);
    begin(&h, 11);
    add(&h, 12, "set", "a");
    add(&h, 13, "del", "");
    history_add(&h, &(struct feed_item){.kind = FEED_CLEARED, .revision = 13});
    add(&h, 15, "expire", "b");
    for (int round = 0; round < 5; round++) {
        uint64_t revision = round == 1 ? 16 : 15, hash = round == 2 ? 78 : 77;
        history_save(&h, dir, 77);
        FILE *file = round == 3 ? fopen(path, "r+") : NULL;
        if (file != NULL) {
            fseek(file, 60, SEEK_SET);
            fputc('x', file);
            fclose(file);
        }
        begin(&again, revision);
        history_load(&again, dir, hash);
        assert_int_equal(access(path, F_OK), -1);
        if (round == 0 || round == 4)
            reads(&again, "", 12, 10, all, 16);
        else
            assert_int_equal(again.floor, revision);
        history_release(&again);
    }
    history_release(&h);
    rmdir(dir);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
