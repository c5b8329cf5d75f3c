/* job_words.h - store_words.h for the tests of queues and workflows. */
#pragma once
#include "tests/support/store_words.h"
#include "store/store_internal.h"

#define HOUR_MS 3600000

#define run(f, ...) say(f, 0, __VA_ARGS__)
#define assert_begins(text, start) assert_begins_at(text, start, __LINE__)
#define assert_contains(text, part) assert_contains_at(text, part, __LINE__)

static inline void assert_begins_at(const char *text, const char *start, int line)
{
    if (strncmp(text, start, strlen(start)) != 0)
        fail_msg("line %d: \"%s\" does not begin with \"%s\"", line, text, start);
}

static inline void assert_contains_at(const char *text, const char *part, int line)
{
    if (strstr(text, part) == NULL)
        fail_msg("line %d: \"%s\" lacks \"%s\"", line, text, part);
}

static inline int job_words_setup(void **state)
{
    words_setup(state);
    coord_raise_level(*state, LEVEL_THIRD);
    return 0;
}

static inline int job_words_setup_level_4(void **state)
{
    job_words_setup(state);
    coord_raise_level(*state, LEVEL_FOURTH);
    return 0;
}

/* The number after `label` in a reply. */
static inline long long number_after(const char *reply, const char *label)
{
    const char *at = strstr(reply, label);
    if (at == NULL) {
        fail_msg("\"%s\" lacks \"%s\"", reply, label);
        return 0;
    }
    return strtoll(at + strlen(label), NULL, 10);
}

static inline long long open_session(struct coord *f)
{
    return (long long)coord_open(f, "worker", HOUR_MS);
}

/* Takes the next job of the queue q. */
static inline long long take_token(struct coord *f, long long session)
{
    return number_after(run(f, "QUEUE TAKE q %lld", session), "token: ");
}

/* A number in the INFO of the queue q. */
static inline long long queue_info(struct coord *f, const char *label)
{
    return number_after(run(f, "QUEUE INFO q"), label);
}

static inline void pass_seconds(struct coord *f, int n)
{
    while (n-- > 0)
        coord_pass(f, 1000);
}

static inline uint64_t job_rows(struct coord *f)
{
    return rows_total(f->store->rows, SPACE_JOBS).count;
}

static inline long long block(const char *reply)
{
    return number_after(reply, "later ");
}

/* The waiter, and no other, has been woken. Returns its reply. */
static inline const char *wake(struct coord *f, long long waiter)
{
    char expected[64];
    snprintf(expected, sizeof expected, "offered %lld;", waiter);
    assert_string_equal(f->events, expected);
    f->events[0] = '\0';
    return coord_run(f, &(struct coord_command){OP_WAIT_TAKE, .n_nums = 1, .nums = {waiter}});
}
