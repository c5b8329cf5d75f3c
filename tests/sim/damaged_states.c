/* damaged_states.c - see damaged_states.h */
#include "tests/sim/damaged_states.h"
#include "store/files/copy.h"
#include "store/rows/rows_internal.h"
#include "store/salvage/salvage.h"
#include "store/salvage/scan.h"
#include "tests/sim/disks.h"
#include "tests/sim/nodes.h"
#include <stdio.h>

#define PAGE_BYTES 4096
#define COPIES 3
enum { ORIGINAL = COPIES, RESULT, DISKS }; /* The first copy before its damage, and after the salvage. */

struct copy {
    struct fakedisk *disk;
    char path[32];
    sqlite3 *db;
    struct copy_info info;
};

static struct copy copies[DISKS];
static struct losses losses, corrected;

static void mount(int i, struct fakedisk *disk)
{
    copies[i] = (struct copy){.disk = disk};
    snprintf(copies[i].path, sizeof copies[i].path, DISKS_PREFIX "%d/" STORE_FILE, NODES_MAX + 1 + i);
    disks_mount(NODES_MAX + 1 + i, disk);
}

/* The first page has the definitions of all tables. */
static void damage(const struct copy *c)
{
    size_t len = 0;
    uint8_t *bytes = fakedisk_bytes(c->disk, STORE_FILE, &len);
    size_t at = between(CHANCE_LOGS, PAGE_BYTES, len - 1);
    if (percent(CHANCE_LOGS, 50))
        fakedisk_tamper(c->disk, STORE_FILE, at - at % PAGE_BYTES, PAGE_BYTES, 0);
    else
        fakedisk_tamper(c->disk, STORE_FILE, at, 1, (uint8_t)(bytes[at] ^ 1u << below(CHANCE_LOGS, 8)));
}

static bool has_row(const struct copy *c, const struct row *row)
{
    sqlite3_stmt *get = NULL;
    struct row found;
    bool has = c->db != NULL && schema_prepare_get(c->db, row->space, &get) == 0 &&
               sqlite3_bind_int64(get, 1, (int64_t)row->key_hash) == SQLITE_OK &&
               schema_bind_bytes(get, 2, row->key, row->key_len) == 0 && sqlite3_step(get) == SQLITE_ROW &&
               schema_row_read(get, row->space, &found) == 0 && row_digest(&found) == row_digest(row);
    sqlite3_finalize(get);
    return has;
}

static int stop_at_corrupt_row(void *key_hash, const struct scanned *s)
{
    return !s->is_intact && s->row.key_hash == *(const uint64_t *)key_hash;
}

/* A lookup can succeed although a scan of the table finds the row corrupt. */
static bool has_intact_row(const struct copy *c, const struct row *row)
{
    uint64_t key_hash = row->key_hash;
    const struct scan scan = {.db = c->db, .space = row->space, .each = stop_at_corrupt_row, .ctx = &key_hash};
    return has_row(c, row) && scan_rows(&scan) == 0;
}

/* Only keys are named one by one. */
static const struct loss *report_of(const struct row *row)
{
    const struct loss *unnamed = NULL;
    for (const struct loss *loss = losses.all; loss < losses.all + losses.n; loss++) {
        if (loss->space != row->space)
            continue;
        if (bytes_equal(bytes_at(loss->name, loss->name_len), bytes_at(row->key, row->key_len)))
            return loss;
        unnamed = loss->fate == LOSS_UNNAMED ? loss : unnamed;
    }
    return unnamed;
}

static int check_result_row(void *ctx, const struct scanned *s)
{
    (void)ctx;
    const struct loss *loss = report_of(&s->row);
    if (s->row.space == SPACE_JOBS && losses_include(&losses, SPACE_JOBS, bytes_of_text("")))
        return 0; /* They were rebuilt, which test_node_salvage.c checks. */
    if (!has_row(&copies[ORIGINAL], &s->row) && (loss == NULL || loss->fate == LOSS_UNNAMED))
        fail("the salvaged state has a wrong row in space %d, and does not name it", s->row.space);
    return 0;
}

static int check_original_row(void *ctx, const struct scanned *s)
{
    (void)ctx;
    const struct row *row = &s->row;
    const struct loss *loss = report_of(row);
    if (has_row(&copies[RESULT], row))
        return 0;
    if (loss == NULL && (losses.n == 0 || (space_has_keys(row->space) && !row->ephemeral)))
        fail("the salvaged state lacks a row in space %d, and does not say so", row->space);
    for (int i = 1; loss != NULL && loss->fate == LOSS_LOST && i < COPIES; i++)
        if (copies[i].info.state.applied >= losses.index && has_intact_row(&copies[i], row))
            fail("the salvage gives up a row in space %d that is intact in another file", row->space);
    return 0;
}

static void compare(void)
{
    char error[256];
    if (copy_look(copies[RESULT].path, true, error, &copies[RESULT].info) != 0)
        fail("the salvaged state is corrupt: %s", error);
    for (int i = 1; i < DISKS; i++) {
        copy_look(copies[i].path, false, error, &copies[i].info);
        copy_open(copies[i].path, error, &copies[i].db);
    }
    for (enum space space = 0; space < SPACE_N; space++) {
        scan_rows(&(struct scan){.db = copies[RESULT].db, .space = space, .each = check_result_row});
        scan_rows(&(struct scan){.db = copies[ORIGINAL].db, .space = space, .each = check_original_row});
    }
    say("a state at index %llu was salvaged with %zu losses", (unsigned long long)losses.index, losses.n);
    losses_release(&losses);
}

void damaged_states_check(void)
{
    char error[256];
    int first = (int)below(CHANCE_LOGS, (uint64_t)n_nodes);
    bool is_ready = true;
    for (int i = 0; i < COPIES; i++) {
        const struct sim_node *n = &nodes[(first + i) % n_nodes];
        mount(i, fakedisk_clone(n->disk));
        is_ready = is_ready && node_is_open(n) && node_counts(n) && copy_checkpoint(copies[i].path, error) == 0;
    }
    mount(ORIGINAL, fakedisk_clone(copies[0].disk));
    mount(RESULT, fakedisk_new(0));
    for (int i = 0; is_ready && i < COPIES; i++)
        damage(&copies[i]);
    const struct salvage_donor donors[COPIES - 1] = {{copies[1].path}, {copies[2].path}};
    int rc = is_ready
                 ? salvage_state(copies[0].path, donors, COPIES - 1, copies[RESULT].path, error, &corrected, &losses)
                 : STORE_ECORRUPT;
    losses_release(&corrected);
    if (rc == 0)
        compare();
    else if (rc != STORE_ECORRUPT) /* Without its meta table, a file can only be a donor. */
        fail("a state cannot be salvaged: %s", error);
    for (int i = 0; i < DISKS; i++) {
        sqlite3_close(copies[i].db);
        disks_close_all(copies[i].disk, false);
        disks_mount(NODES_MAX + 1 + i, NULL);
        fakedisk_free(copies[i].disk);
    }
}
