/* test_raft_peer_dirs.c - what is remembered of the others' directories, through restarts, crashes and damage. */
#include "raft/log/crc32c.h"
#include "raft/peer_dirs.h"
#include "raft/io/le.h"
#include "tests/support/fakedisk.h"
#include "tests/support/unit.h"
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct fixture {
    struct fakedisk *disk;
    struct peer_dirs known;
    char error[256];
};

static int setup(void **state)
{
    struct fixture *f = test_calloc(1, sizeof *f);
    f->disk = fakedisk_new(7);
    *state = f;
    return peer_dirs_open(&f->known, fakedisk_io(f->disk), f->error);
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    fakedisk_run_all(f->disk);
    fakedisk_free(f->disk);
    test_free(f);
    return 0;
}

static void put_file(struct fixture *f, const uint8_t *bytes, size_t len)
{
    struct io *io = fakedisk_io(f->disk);
    struct iovec iov = {(void *)bytes, len};
    struct io_file *file;
    assert_int_equal(io->ops->open(io, PEER_DIRS_NAME, IO_READ | IO_WRITE | IO_CREATE, &file), 0);
    assert_int_equal(io->ops->pwritev(file, &iov, 1, 0), 0);
    assert_int_equal(io->ops->sync(file) | io->ops->sync_dir(io), 0);
    io->ops->close(file);
}

/* The power fails after the running writes. */
static void reopen(struct fixture *f)
{
    fakedisk_run_all(f->disk);
    fakedisk_crash(f->disk);
    assert_int_equal(peer_dirs_open(&f->known, fakedisk_io(f->disk), f->error), 0);
}

TEST(the_first_directory_met_is_the_one)
{
    struct fixture *f = *state;
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 1, 9, 0), 0);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 1, 9, 0), 0);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 78, 1, 9, 0), PEER_DIRS_EOTHER);
    assert_int_equal(peer_dirs_meet(&f->known, 2, 78, 1, 9, 0), 0);
    assert_int_equal(peer_dirs_highest(&f->known), 3);
}

TEST(it_is_remembered_through_a_loss_of_power)
{
    struct fixture *f = *state;
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 5, 9, 0), 0);
    reopen(f);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 78, 6, 9, 0), PEER_DIRS_EOTHER);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 5, 9, 0), 0);
}

TEST(a_start_that_was_before_is_an_older_copy)
{
    struct fixture *f = *state;
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 5, 9, 0), 0);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 7, 9, 0), 0);
    reopen(f);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 6, 9, 0), PEER_DIRS_EOLDER);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 8, 9, 0), 0);
}

/* The copy was made before start 7, and its next start is the seventh, too. */
TEST(another_start_with_the_same_number_is_an_older_copy)
{
    struct fixture *f = *state;
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 6, 9, 0), 0);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 7, 5, 0), 0);
    reopen(f);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 7, 4, 0), PEER_DIRS_EOLDER);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 7, 5, 0), 0);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 7, 0, 0), 0); /* An older version draws none. */
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 8, 0, 0), 0);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 8, 3, 0), 0);
    reopen(f);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 8, 2, 0), PEER_DIRS_EOLDER);
}

TEST(what_was_held_is_stored_with_the_rest)
{
    struct fixture *f = *state;
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 5, 9, 10), 0);
    peer_dirs_holds(&f->known, 3, 100);
    assert_int_equal(peer_dirs_meet(&f->known, 2, 78, 5, 9, 0), 0);
    reopen(f);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 6, 8, 99), PEER_DIRS_EOLDER);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 6, 8, 100), 0);
}

/* One node: id 3, incarnation 77, start 5. */
TEST(version_1_is_read)
{
    static const uint8_t one[] = {0x00, 0x00, 0x00, 0x00, 1, 0, 0, 0, 'H', 'F', 'L', 'T', 'K', 'N', 'O', 'W',
                                  1,    0,    0,    0,    0, 0, 0, 0, 3,   0,   0,   0,   0,   0,   0,   0,
                                  77,   0,    0,    0,    0, 0, 0, 0, 5,   0,   0,   0,   0,   0,   0,   0};
    struct fixture *f = *state;
    uint8_t bytes[sizeof one];
    memcpy(bytes, one, sizeof one);
    le32_put(bytes, crc32c(0, bytes + 4, sizeof bytes - 4));
    put_file(f, bytes, sizeof bytes);
    reopen(f);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 4, 9, 0), PEER_DIRS_EOLDER);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 78, 6, 9, 0), PEER_DIRS_EOTHER);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 5, 9, 0), 0);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 5, 8, 0), PEER_DIRS_EOLDER);
}

TEST(a_log_that_lost_what_it_held_is_an_older_copy)
{
    struct fixture *f = *state;
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 5, 9, 10), 0);
    peer_dirs_holds(&f->known, 3, 100);
    peer_dirs_holds(&f->known, 3, 90); /* A new leader counts from below. */
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 6, 9, 99), PEER_DIRS_EOLDER);
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 6, 9, 100), 0);
}

/* 4 has gone, since a higher one is there; 9 may have yet to come. */
TEST(who_has_gone_for_good_is_forgotten)
{
    struct fixture *f = *state;
    for (uint64_t id = 3; id <= 9; id += id == 5 ? 4 : 1)
        assert_int_equal(peer_dirs_meet(&f->known, id, 70 + id, 1, 9, 0), 0);
    peer_dirs_members(&f->known, (const uint64_t[]){3, 5}, 2);
    reopen(f);
    assert_false(peer_dirs_has_met(&f->known, 4));
    assert_int_equal(peer_dirs_meet(&f->known, 3, 1, 2, 9, 0), PEER_DIRS_EOTHER);
    assert_int_equal(peer_dirs_meet(&f->known, 5, 1, 2, 9, 0), PEER_DIRS_EOTHER);
    assert_int_equal(peer_dirs_meet(&f->known, 9, 1, 2, 9, 0), PEER_DIRS_EOTHER);
}

/* In the life of a cluster whose machines come and go. */
TEST(any_number_may_come_and_go)
{
    struct fixture *f = *state;
    for (uint64_t id = 3; id < 3 + 2 * PEER_DIRS_NODES_MAX; id++) {
        peer_dirs_members(&f->known, (const uint64_t[]){1, 2, id}, 3);
        assert_int_equal(peer_dirs_meet(&f->known, id, 70 + id, 1, 9, 0), 0);
        peer_dirs_members(&f->known, (const uint64_t[]){1, 2}, 2);
        assert_int_equal(peer_dirs_highest(&f->known), id);
    }
    assert_true(f->known.n < 5);
}

TEST(a_directory_is_durable_only_after_a_write_has_succeeded)
{
    struct fixture *f = *state;
    for (uint64_t id = 1; id <= 5; id++) { /* Each call of the write fails once. */
        fakedisk_fail_at(f->disk, fakedisk_calls(f->disk) + id - 1, FAKEDISK_ERROR);
        assert_int_equal(peer_dirs_meet(&f->known, id, 77, 1, 9, 0), 0);
        fakedisk_run_all(f->disk);
        assert_false(peer_dirs_is_durable(&f->known, id));
        fakedisk_advance(f->disk, 1000);
        background_file_poll(&f->known.file);
        fakedisk_run_all(f->disk);
        assert_true(peer_dirs_is_durable(&f->known, id));
    }
    reopen(f);
    assert_int_equal(peer_dirs_meet(&f->known, 5, 78, 1, 9, 0), PEER_DIRS_EOTHER);
}

TEST(a_change_during_a_write_goes_into_the_next)
{
    struct fixture *f = *state;
    peer_dirs_name(&f->known, (const uint64_t[]){3}, 1);
    peer_dirs_name(&f->known, (const uint64_t[]){4}, 1);
    fakedisk_run_one(f->disk, IO_LANE_LOG);
    assert_true(peer_dirs_is_durable(&f->known, 3));
    assert_false(peer_dirs_is_durable(&f->known, 4));
    reopen(f);
    assert_int_equal(peer_dirs_highest(&f->known), 4);
}

/* By itself a node that joined while another was away would take any directory for the one that had. */
TEST(who_joins_is_told_whom_others_have_met)
{
    struct fixture *f = *state;
    uint8_t told[4 * PEER_DIRS_NODE_BYTES];
    const uint64_t members[] = {2, 3, 4, 9};
    struct peer_dirs other = {.n = 3};
    other.nodes[0] = (struct peer_dir){.id = 2, .incarnation = 50, .start = 4, .held = 900, .lot = 6};
    other.nodes[1] = (struct peer_dir){.id = 3, .incarnation = 77, .start = 5, .lot = 9};
    other.nodes[2] = (struct peer_dir){.id = 4}; /* Named, not met. */
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 3, 8, 0), 0);
    assert_int_equal(peer_dirs_meet(&f->known, 5, 60, 1, 7, 0), 0);
    f->known.has_news = false;
    size_t len = peer_dirs_tell(&other, members, 4, told);
    assert_int_equal(len, 2 * PEER_DIRS_NODE_BYTES);
    assert_int_equal(peer_dirs_hear(&f->known, told, len), 0);
    assert_true(f->known.has_news);
    reopen(f);
    assert_int_equal(peer_dirs_meet(&f->known, 2, 51, 1, 1, 0), PEER_DIRS_EOTHER);
    assert_int_equal(peer_dirs_meet(&f->known, 2, 50, 4, 6, 100), 0); /* What it held is not told. */
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 4, 8, 0), PEER_DIRS_EOLDER);
    other.nodes[1].start = 2;
    other.nodes[0].incarnation = 99;
    peer_dirs_hear(&f->known, told, peer_dirs_tell(&other, members, 4, told));
    assert_false(f->known.has_news); /* It knows better. */
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 5, 9, 0), 0);
    assert_int_equal(peer_dirs_hear(&f->known, told, PEER_DIRS_NODE_BYTES - 1), PEER_DIRS_ECORRUPT);
}

TEST(damage_is_noticed)
{
    struct fixture *f = *state;
    assert_int_equal(peer_dirs_meet(&f->known, 3, 77, 5, 9, 0), 0);
    assert_int_equal(peer_dirs_meet(&f->known, 4, 79, 5, 9, 0), 0);
    reopen(f);
    for (size_t at = 0; at < 24 + 2 * 40; at++) {
        size_t len;
        fakedisk_bytes(f->disk, PEER_DIRS_NAME, &len)[at] ^= 1;
        assert_int_equal(peer_dirs_open(&f->known, fakedisk_io(f->disk), f->error), PEER_DIRS_ECORRUPT);
        assert_non_null(strstr(f->error, "known"));
        fakedisk_bytes(f->disk, PEER_DIRS_NAME, &len)[at] ^= 1;
    }
    reopen(f);
    assert_int_equal(peer_dirs_highest(&f->known), 4);
}

int main(void)
{
    return unit_run(setup, teardown);
}
