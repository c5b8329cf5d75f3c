/* test_raft_log_repair.c - a log that loses fsynced entries keeps its intact part and remembers what it has lost. */
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>
#include "raft/io/le.h"
#include "raft/log/join.h"
#include "raft/log/log_internal.h"
#include "tests/support/fakedisk.h"
#include "tests/support/unit.h"
#include <string.h>

#define TERM 5
#define LAST 12 /* Three segments of four entries. */
#define PAYLOAD_BYTES 900
#define OLDEST "log-0000000000000001"
#define MIDDLE "log-0000000000000002"
#define NEWEST "log-0000000000000003"

struct fixture {
    struct fakedisk *disk;
    struct log_options options;
    struct log *log;
    char error[256];
};

static void on_durable(void *ctx, uint64_t index, uint64_t term)
{
    (void)ctx, (void)index, (void)term;
}

static void on_failed(void *ctx, const char *why)
{
    (void)ctx;
    fail_msg("%s", why);
}

static int try_open(struct fixture *f)
{
    return log_open(fakedisk_io(f->disk), &f->options, f->error, &f->log);
}

static void expect_open(struct fixture *f, uint64_t last, uint64_t lost)
{
    assert_int_equal(try_open(f), 0);
    assert_null(log_check_invariants(f->log));
    assert_int_equal(log_last(f->log), last);
    assert_int_equal(log_lost(f->log).index, lost);
}

static void stop(struct fixture *f, void (*how)(struct fakedisk *))
{
    fakedisk_power_off(f->disk);
    log_close(f->log);
    f->log = NULL;
    how(f->disk);
}

static void append(struct fixture *f, uint64_t first, uint64_t last, uint64_t term)
{
    static const uint8_t payload[PAYLOAD_BYTES];
    struct log_entry e = {term, LOG_COMMAND, blob_copy(payload, sizeof payload), 0, sizeof payload};
    for (uint64_t index = first; index <= last; index++) {
        assert_int_equal(log_append(f->log, index, &e, 1), 0);
        fakedisk_run_all(f->disk);
    }
    blob_unref(e.blob);
}

static uint8_t *bytes_of(struct fixture *f, const char *name)
{
    size_t len;
    uint8_t *bytes = fakedisk_bytes(f->disk, name, &len);
    assert_non_null(bytes);
    return bytes;
}

static void flip_record(struct fixture *f, const char *name, size_t place)
{
    bytes_of(f, name)[SEGMENT_HEADER_BYTES + place * record_bytes(PAYLOAD_BYTES)] ^= 1;
}

static int setup(void **state)
{
    struct fixture *f = *state = test_calloc(1, sizeof *f);
    f->disk = fakedisk_new(1);
    f->options =
        (struct log_options){.node_id = 1, .has_peers = true, .on_durable = on_durable, .on_failed = on_failed};
    expect_open(f, 0, 0);
    assert_int_equal(log_set_vote(f->log, TERM, 2), 0);
    append(f, 1, LAST, TERM);
    stop(f, fakedisk_kill);
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    stop(f, fakedisk_kill);
    fakedisk_free(f->disk);
    test_free(f);
    return 0;
}

TEST(loss_lasts_until_the_entries_are_back)
{
    struct fixture *f = *state;
    fakedisk_remove(f->disk, NEWEST);
    expect_open(f, 8, LAST);
    assert_int_equal(log_term(f->log), TERM + 1);
    append(f, 9, 10, TERM);
    stop(f, fakedisk_kill);
    flip_record(f, NEWEST, 1); /* A second loss does not lower the first. */
    expect_open(f, 9, LAST);
    assert_int_equal(le32_get(bytes_of(f, META_NAME) + 4), META_VERSION_LOST);
    append(f, 10, LAST, TERM);
    assert_int_equal(log_lost(f->log).term, 0);
    assert_int_equal(le32_get(bytes_of(f, META_NAME) + 4), META_VERSION);
}

TEST(later_term_supersedes_the_loss)
{
    struct fixture *f = *state;
    fakedisk_remove(f->disk, MIDDLE);
    expect_open(f, 4, LAST);
    bytes_of(f, "damaged-" NEWEST);
    append(f, 5, 5, TERM + 1);
    stop(f, fakedisk_crash);
    expect_open(f, 5, 0);
}

TEST(copy_from_before_a_repair_is_a_loss)
{
    struct fixture *f = *state;
    uint8_t older[2 * SEGMENT_HEADER_BYTES];
    memcpy(older, bytes_of(f, NEWEST), sizeof older);
    flip_record(f, NEWEST, 1);
    expect_open(f, 9, LAST);
    append(f, 10, 10, TERM + 1);
    stop(f, fakedisk_kill);
    memcpy(bytes_of(f, NEWEST), older, sizeof older);
    assert_int_equal(try_open(f), 0);
    assert_int_equal(log_lost(f->log).term, TERM + 1);
}

TEST(truncation_is_no_loss)
{
    struct fixture *f = *state;
    expect_open(f, LAST, 0);
    append(f, 1, 1, TERM - 1);
    stop(f, fakedisk_crash);
    expect_open(f, 1, 0);
}

TEST(damage_before_the_state_is_no_loss)
{
    struct fixture *f = *state;
    f->options.has_peers = false;
    f->options.applied = (struct log_id){TERM, 6};
    flip_record(f, OLDEST, 2);
    expect_open(f, LAST, 0);
    assert_int_equal(log_first(f->log), 5);
    assert_int_equal(log_vote(f->log), 2);
}

static void expect_readable(struct log *log, uint64_t first)
{
    for (uint64_t index = first; index <= log_last(log); index++) {
        struct log_entry e;
        assert_int_equal(log_read(log, index, &e), 0);
        blob_unref(e.blob);
    }
}

/* Entry 10 is the last that the state has, and the second in its file. */
TEST(any_bit_before_the_state_costs_nothing)
{
    struct fixture *f = *state, copy = *f;
    copy.options.has_peers = false;
    copy.options.applied = (struct log_id){TERM, 10};
    for (size_t at = 0; at < SEGMENT_HEADER_BYTES + 2 * record_bytes(PAYLOAD_BYTES); at += at % 4096 < 80 ? 1 : 13) {
        copy.disk = fakedisk_clone(f->disk);
        bytes_of(&copy, NEWEST)[at] ^= 4;
        expect_open(&copy, LAST, 0);
        assert_string_not_equal(log_damage(copy.log), "");
        append(&copy, LAST + 1, LAST + 1, TERM);
        stop(&copy, fakedisk_crash);
        expect_open(&copy, LAST + 1, 0);
        expect_readable(copy.log, 11);
        assert_int_equal(log_term(copy.log), TERM);
        stop(&copy, fakedisk_kill);
        fakedisk_free(copy.disk);
    }
}

/* No later record says that the group was fsynced. */
TEST(damage_in_the_last_group_is_no_torn_tail)
{
    struct fixture *f = *state;
    static const uint8_t payload[PAYLOAD_BYTES];
    struct log_entry e = {TERM, LOG_COMMAND, blob_copy(payload, sizeof payload), 0, sizeof payload};
    expect_open(f, LAST, 0);
    assert_int_equal(log_append(f->log, LAST + 1, (struct log_entry[]){e, e, e}, 3), 0);
    blob_unref(e.blob);
    fakedisk_run_all(f->disk);
    stop(f, fakedisk_kill);
    flip_record(f, "log-0000000000000004", 0);
    f->options.applied = (struct log_id){TERM, LAST + 1};
    expect_open(f, LAST + 3, 0);
}

TEST(corrupt_header_or_mark_between_needed_entries_costs_nothing)
{
    struct fixture *f = *state;
    f->options.segment_bytes = 1 << 16;
    expect_open(f, LAST, 0); /* Writes a mark. */
    append(f, LAST + 1, LAST + 1, TERM + 1);
    stop(f, fakedisk_kill);
    flip_record(f, NEWEST, 4);
    memset(bytes_of(f, MIDDLE), 0, FAKEDISK_SECTOR);
    expect_open(f, LAST + 1, 0);
    expect_readable(f->log, 1);
}

TEST(truncation_after_damage_counts)
{
    struct fixture *f = *state;
    f->options.segment_bytes = 1 << 16;
    expect_open(f, LAST, 0);
    append(f, 10, 12, TERM + 1);
    stop(f, fakedisk_kill);
    flip_record(f, NEWEST, 1);
    f->options.applied = (struct log_id){TERM + 1, 11};
    expect_open(f, LAST, 0);
    assert_int_equal(log_term_at(f->log, 11), TERM + 1);
}

/* As if the disk had written a record to the wrong place. Its checksum is valid there too. */
static void expect_misplaced_record(struct fixture *f, size_t file, size_t from, size_t to)
{
    const char *const names[] = {OLDEST, MIDDLE, NEWEST};
    const size_t len = record_bytes(PAYLOAD_BYTES);
    const uint64_t overwritten = 4 * file + to + 1;
    struct fixture copy = *f;
    for (uint64_t applied = 0; applied <= LAST; applied++) {
        copy.disk = fakedisk_clone(f->disk);
        copy.options.applied = (struct log_id){applied > 0 ? TERM : 0, applied};
        uint8_t *records = bytes_of(&copy, names[file]) + SEGMENT_HEADER_BYTES;
        memcpy(records + to * len, records + from * len, len);
        bool is_loss = applied < overwritten || overwritten == LAST;
        expect_open(&copy, is_loss ? overwritten - 1 : LAST, is_loss ? LAST : 0);
        expect_readable(copy.log, applied + 1);
        stop(&copy, fakedisk_kill);
        fakedisk_free(copy.disk);
    }
}

TEST(misplaced_record_costs_only_the_entry_it_overwrites)
{
    for (size_t file = 0; file < 3; file++)
        for (size_t from = 0; from < 4; from++)
            for (size_t step = 1; step < 4; step++)
                expect_misplaced_record(*state, file, from, (from + step) % 4);
}

TEST(unreadable_sector_is_skipped_but_is_no_loss)
{
    struct fixture *f = *state;
    fakedisk_bad_sector(f->disk, MIDDLE, SEGMENT_HEADER_BYTES);
    f->options.applied = (struct log_id){TERM, 7};
    assert_int_equal(try_open(f), LOG_EUNREADABLE);
    f->options.applied.index = 8;
    expect_open(f, LAST, 0);
}

static struct log_id join(struct fixture *a, struct fixture *b)
{
    const struct log_id end = {TERM + 2, LOG_INDEX_UNKNOWN};
    const struct log_join_source sources[] = {{fakedisk_io(a->disk), end}, {fakedisk_io(b->disk), end}};
    struct log *log;
    assert_int_equal(log_join(sources, 2, a->options.cluster_id, (struct log_id){0}, a->error, &log), 0);
    struct log_id last = {log_term_at(log, log_last(log)), log_last(log)};
    log_close(log);
    return last;
}

TEST(join_finds_what_repairs_have_moved_aside)
{
    struct fixture *f = *state, other = *f;
    other.disk = fakedisk_clone(f->disk);
    flip_record(&other, MIDDLE, 3);
    flip_record(f, MIDDLE, 2);
    expect_open(f, 6, LAST);
    stop(f, fakedisk_crash);
    flip_record(f, OLDEST, 0); /* This repair must not replace the files of the first. */
    expect_open(f, 0, LAST);
    assert_int_equal(join(f, &other).index, LAST);
    fakedisk_free(other.disk);
}

/* Both nodes have entries 10 to 12 of a later term, after the overwritten ones. */
TEST(join_needs_proof_of_each_link)
{
    struct fixture *f = *state, other;
    const size_t rewritten = SEGMENT_HEADER_BYTES + 4 * record_bytes(PAYLOAD_BYTES) + record_bytes(0);
    f->options.segment_bytes = 1 << 16;
    expect_open(f, LAST, 0);
    append(f, 10, 10, TERM + 1);
    append(f, 11, 12, TERM + 2);
    stop(f, fakedisk_kill);
    other = *f;
    other.disk = fakedisk_clone(f->disk);
    bytes_of(f, NEWEST)[rewritten] ^= 1;
    assert_int_equal(join(f, f).term, TERM); /* Entry 11 must not follow the overwritten entry 10. */
    bytes_of(&other, NEWEST)[rewritten + record_bytes(PAYLOAD_BYTES)] ^= 1;
    assert_int_equal(join(f, &other).term, TERM + 2);
    fakedisk_free(other.disk);
}

TEST(lost_first_segment_is_no_compaction)
{
    struct fixture *f = *state;
    expect_open(f, LAST, 0);
    log_cut(f->log, 4);
    fakedisk_run_all(f->disk);
    stop(f, fakedisk_crash);
    expect_open(f, LAST, 0);
    stop(f, fakedisk_kill);
    fakedisk_remove(f->disk, MIDDLE);
    expect_open(f, 0, LAST);
}

TEST(records_after_a_stale_watermark_count)
{
    struct fixture *f = *state;
    uint8_t stale[FAKEDISK_SECTOR];
    expect_open(f, LAST, 0);
    memcpy(stale, bytes_of(f, WATERMARK_NAME), sizeof stale);
    append(f, LAST + 1, LAST + 6, TERM);
    stop(f, fakedisk_kill);
    memcpy(bytes_of(f, WATERMARK_NAME), stale, sizeof stale);
    flip_record(f, MIDDLE, 1);
    expect_open(f, 5, LAST + 6);
}

TEST(loss_without_a_watermark_covers_the_whole_term)
{
    struct fixture *f = *state;
    fakedisk_remove(f->disk, WATERMARK_NAME);
    flip_record(f, NEWEST, 1);
    expect_open(f, 9, LOG_INDEX_UNKNOWN);
    assert_int_equal(log_lost(f->log).term, TERM);
}

/* The end of the log may be gone with it, and nothing else would show that. */
TEST(a_lost_watermark_counts_as_a_loss)
{
    struct fixture *f = *state;
    fakedisk_remove(f->disk, WATERMARK_NAME);
    expect_open(f, LAST, LOG_INDEX_UNKNOWN);
}

TEST(polling_makes_the_watermark_durable)
{
    struct fixture *f = *state;
    struct watermark_state found;
    for (uint64_t last = LAST; last < LAST + 20; last++) {
        expect_open(f, last, 0);
        uint64_t incarnation = log_incarnation(f->log);
        append(f, last + 1, last + 1, TERM);
        log_poll(f->log);
        fakedisk_run_all(f->disk);
        stop(f, fakedisk_crash);
        assert_int_equal(watermark_read(fakedisk_io(f->disk), incarnation, &found), 0);
        assert_int_equal(found.last.index, last + 1);
    }
}

TEST(repair_survives_a_power_failure_at_every_call)
{
    struct fixture *f = *state, copy = *f;
    flip_record(f, MIDDLE, 1);
    for (int call = 0, rc = -1; rc != 0; call++) {
        copy.disk = fakedisk_clone(f->disk);
        fakedisk_fail_at(copy.disk, fakedisk_calls(copy.disk) + (uint64_t)call, FAKEDISK_POWER);
        rc = try_open(&copy);
        stop(&copy, fakedisk_crash);
        expect_open(&copy, 5, LAST);
        stop(&copy, fakedisk_kill);
        fakedisk_free(copy.disk);
    }
}

/* Closes a log whose files are all empty. The power fails at that call. Returns whether it did. */
static bool close_truncated(struct fixture *f, uint64_t call)
{
    static const char *const names[] = {OLDEST, MIDDLE, NEWEST};
    size_t len;
    expect_open(f, LAST, 0);
    log_applied(f->log, f->options.applied.index);
    for (size_t i = 0; i < countof(names); i++)
        if (fakedisk_bytes(f->disk, names[i], &len) != NULL)
            fakedisk_tamper(f->disk, names[i], 0, len, 0);
    log_note_truncated_file(f->log);
    fakedisk_run_all(f->disk);
    call += fakedisk_calls(f->disk);
    fakedisk_fail_at(f->disk, call, FAKEDISK_POWER);
    log_close(f->log);
    f->log = NULL;
    bool has_failed = fakedisk_calls(f->disk) > call;
    fakedisk_fail_at(f->disk, UINT64_MAX, FAKEDISK_POWER);
    stop(f, fakedisk_crash);
    return has_failed;
}

TEST(truncated_files_lose_no_unapplied_entry)
{
    struct fixture *f = *state, copy = *f;
    copy.options.applied = (struct log_id){TERM, 3};
    copy.options.memory_bytes = 1 << 20;
    for (uint64_t call = 0, has_failed = true; has_failed; call++) {
        copy.disk = fakedisk_clone(f->disk);
        has_failed = close_truncated(&copy, call);
        assert_int_equal(try_open(&copy), 0);
        assert_null(log_check_invariants(copy.log));
        assert_true(log_last(copy.log) == LAST || (has_failed && log_lost(copy.log).index >= LAST));
        assert_true(has_failed || log_lost(copy.log).term == 0);
        stop(&copy, fakedisk_kill);
        fakedisk_free(copy.disk);
    }
}

TEST(node_without_peers_changes_nothing)
{
    struct fixture *f = *state;
    uint64_t calls = fakedisk_calls(f->disk);
    f->options.has_peers = false;
    flip_record(f, NEWEST, 3);
    assert_int_equal(try_open(f), LOG_ECORRUPT);
    assert_int_equal(fakedisk_calls(f->disk), calls);
}

TEST(older_meta_is_rejected)
{
    struct fixture *f = *state;
    uint8_t older[2 * META_SLOT_BYTES];
    expect_open(f, LAST, 0);
    memcpy(older, bytes_of(f, META_NAME), sizeof older);
    assert_int_equal(log_set_vote(f->log, TERM + 1, 3), 0);
    stop(f, fakedisk_kill);
    memcpy(bytes_of(f, META_NAME), older, sizeof older);
    assert_int_equal(try_open(f), LOG_ECORRUPT);
    assert_non_null(strstr(f->error, "older copy"));
}

TEST(decreasing_term_is_corruption)
{
    struct fixture *f = *state;
    expect_open(f, LAST, 0);
    append(f, LAST + 1, LAST + 1, TERM - 1);
    stop(f, fakedisk_kill);
    f->options.has_peers = false;
    assert_int_equal(try_open(f), LOG_ECORRUPT);
    assert_non_null(strstr(f->error, "index 13 of term 4 follows index 12 of term 5"));
}

int main(void)
{
    return unit_run(setup, teardown);
}
