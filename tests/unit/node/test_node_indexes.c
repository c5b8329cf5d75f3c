/* test_node_indexes.c - the heap and the pattern index agree with a scan of all items, on random input. */
#include "store/base/min_heap.h"
#include "node/server/events/pattern_index.h"
#include "store/text/glob.h"
#include "tests/support/store_fixture.h"
#include "tests/support/unit.h"

#define ITEMS 300
#define STEPS 20000
#define TEXT_MAX 14

TEST(the_heap_returns_the_smallest_key)
{
    struct chance c = {fixture_seed()};
    struct min_heap heap = {0};
    struct min_heap_link links[ITEMS];
    bool is_in[ITEMS] = {0};
    for (int step = 0; step < STEPS; step++) {
        size_t i = heap.first != NULL && step % 4 == 0 ? (size_t)(heap.first - links) : chance_below(&c, ITEMS);
        if (is_in[i])
            min_heap_remove(&heap, &links[i]);
        else
            min_heap_add(&heap, &links[i], chance_below(&c, 500));
        is_in[i] = !is_in[i];
        uint64_t smallest = UINT64_MAX;
        for (i = 0; i < ITEMS; i++)
            if (is_in[i] && links[i].key < smallest)
                smallest = links[i].key;
        assert_int_equal(min_heap_key(&heap), smallest);
    }
}

struct item {
    struct pattern_link link;
    uint8_t pattern[TEXT_MAX];
    bool is_in;
};

static struct bytes random_text(struct chance *c, const char *alphabet, uint8_t to[TEXT_MAX])
{
    size_t len = chance_below(c, TEXT_MAX + 1);
    for (size_t i = 0; i < len; i++)
        to[i] = (uint8_t)alphabet[chance_below(c, strlen(alphabet))];
    return bytes_at(to, len);
}

static struct item items[ITEMS];

static void count_candidate(void *counts, const struct pattern_link *x)
{
    ((int *)counts)[(const struct item *)x - items]++;
}

TEST(the_index_reports_each_matching_pattern_once)
{
    struct chance c = {fixture_seed()};
    struct pattern_index index = {0};
    for (int step = 0; step < STEPS / 4; step++) {
        struct item *x = &items[chance_below(&c, ITEMS)];
        if (x->is_in)
            pattern_index_remove(&index, &x->link);
        else
            assert_true(pattern_index_add(&index, &x->link, random_text(&c, "aaaaaaabb***?[]\\-", x->pattern)));
        x->is_in = !x->is_in;
        int counts[ITEMS] = {0};
        uint8_t room[TEXT_MAX];
        struct bytes channel = random_text(&c, "aaaaaaaaaabbb*]\\", room);
        pattern_index_candidates(&index, channel, count_candidate, counts);
        for (size_t i = 0; i < ITEMS; i++) {
            struct bytes p = items[i].link.pattern;
            bool matches = items[i].is_in && glob_match(p.base, p.len, channel.base, channel.len);
            assert_in_range(counts[i], matches, items[i].is_in);
        }
    }
    pattern_index_release(&index);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
