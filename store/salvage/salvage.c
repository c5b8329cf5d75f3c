/* salvage.c - a donor's row may be stale, or may have been deleted, so it needs one of these proofs:
 *
 *   - the donor is at the base's index or later, and the row has not changed since the base's revision;
 *   - a corrupt row of the base still has its digest;
 *   - it makes the digests of the space add up to the total in the base's meta table, alone or with the donor's other
 *     rows that the base lacks.
 *
 * The last donor is the base itself, with the pages that a corrupt page hides. A key without proof is restored only if
 * the base is known to have had it, and is reported. */
#include "store/salvage/salvage.h"
#include "store/base/buf.h"
#include "store/context/parts.h"
#include "store/files/copy.h"
#include "store/records/jobs.h"
#include "store/rows/rows_internal.h"
#include "store/salvage/lost_jobs.h"
#include "store/salvage/scan.h"
#include <stdio.h>
#include <stdlib.h>

#define CORRECTED_BYTES_MAX 16384 /* The search for a wrong bit takes quadratic time. */

struct donor {
    sqlite3 *db;           /* NULL: it cannot be opened. */
    bool is_later;         /* Its rows are exact, and its index is not lower than the base's. */
    int64_t edited_spaces; /* A bit for each space in which a backup has overwritten deleted data. */
    bool is_approximate;
    bool is_loose; /* The base itself, read by scan_loose_pages(). */
};

/* What a corrupt row says of itself. Usually only one of its fields is wrong. */
struct hint {
    uint64_t key_hash, version, digest;
};

struct salvage {
    sqlite3 *base, *target;
    struct meta meta; /* Of the base. */
    int64_t made_ms;
    struct donor *donors;
    size_t n_donors;
    struct losses *losses, *corrected;
};

/* The work on one space. */
struct filling {
    struct salvage *salvage;
    enum space space;
    struct rows_total want, have;
    sqlite3_stmt *get, *insert, *change, *get_in_base;
    const struct donor *donor; /* That is being scanned. */
    struct hint *hints;
    size_t n_hints, hints_cap;
    struct row *names; /* The keys of the rows that the base had but cannot supply, sorted. Owned. */
    size_t n_names, names_cap;
    bool knows_all_names;
};

/* ---- The target ---- */

static void total_add(struct rows_total *t, const struct row *row, int sign)
{
    t->count += (uint64_t)sign;
    t->expiring += row->expire_ms != ROW_NO_EXPIRY ? (uint64_t)sign : 0;
    t->hash += (uint64_t)sign * row_digest(row);
}

static bool is_exact(const struct filling *f)
{
    return f->have.count == f->want.count && f->have.hash == f->want.hash;
}

/* Returns 1 and the row with this key, which is borrowed until the next lookup; or 0, or an error. */
static int look_up(sqlite3_stmt *get, enum space space, const struct row *key, struct row *ret)
{
    sqlite3_reset(get);
    sqlite3_bind_int64(get, 1, (int64_t)key->key_hash);
    schema_bind_bytes(get, 2, key->key, key->key_len);
    int step = sqlite3_step(get);
    if (step != SQLITE_ROW)
        return step == SQLITE_DONE ? 0 : schema_err(step);
    int rc = schema_row_read(get, space, ret);
    return rc == 0 ? 1 : rc;
}

/* Returns 1 if the target lacks this key, or 0, or an error. */
static int lacks(struct filling *f, const struct row *key)
{
    struct row row;
    int rc = look_up(f->get, f->space, key, &row);
    sqlite3_reset(f->get);
    return rc < 0 ? rc : !rc;
}

/* The later version wins, because a page whose write was lost holds intact but stale rows. */
static int put(struct filling *f, const struct row *row)
{
    struct row old;
    int found = look_up(f->get, f->space, row, &old);
    bool is_later = found == 0 || (found == 1 && old.version < row->version);
    if (found == 1 && is_later)
        total_add(&f->have, &old, -1);
    sqlite3_reset(f->get);
    if (!is_later)
        return found < 0 ? found : 0;
    total_add(&f->have, row, 1);
    sqlite3_stmt *stmt = found == 1 ? f->change : f->insert;
    int rc = schema_row_bind(stmt, row, row_digest(row));
    return rc == 0 ? schema_run_prepared(stmt) : rc;
}

/* ---- The base ---- */

static int take_from_base(void *ctx, const struct scanned *s)
{
    struct filling *f = ctx;
    if (s->is_intact)
        return put(f, &s->row);
    if (!vec_reserve(&f->hints, &f->hints_cap, f->n_hints + 1))
        return STORE_ENOMEM;
    f->hints[f->n_hints++] = (struct hint){s->row.key_hash, s->row.version, s->digest};
    return 0;
}

/* Returns true, with the bit flipped, if one wrong bit in these bytes explains the row's digest. */
static bool correct_bit(struct scanned *s, void *bytes, size_t len)
{
    for (size_t bit = 0; bit < 8 * len; bit++) {
        ((uint8_t *)bytes)[bit / 8] ^= (uint8_t)(1u << bit % 8);
        if (row_digest(&s->row) == s->digest)
            return true;
        ((uint8_t *)bytes)[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    return false;
}

static int take_corrected(void *ctx, const struct scanned *corrupt)
{
    struct filling *f = ctx;
    struct scanned s = *corrupt;
    struct row *row = &s.row;
    uint8_t value[CORRECTED_BYTES_MAX];
    bool may_help = !s.is_intact && row->value_len <= sizeof value &&
                    row->key_hash == rows_hash_in(f->space, row->key, row->key_len);
    int rc = may_help ? lacks(f, row) : 0;
    if (rc != 1)
        return rc;
    row->value = memcpy(value, row->value, row->value_len);
    row->patchable = false;
    if (!correct_bit(&s, value, row->value_len) && !correct_bit(&s, &s.digest, sizeof s.digest) &&
        !correct_bit(&s, &row->version, sizeof row->version) &&
        !correct_bit(&s, &row->expire_ms, sizeof row->expire_ms))
        return 0;
    if (losses_add(f->salvage->corrected, LOSS_CORRECTED, f->space, bytes_at(row->key, row->key_len)) == NULL)
        return STORE_ENOMEM;
    return put(f, row);
}

/* The index may still lead to a row that the scan could not reach. */
static int take_name(void *ctx, const struct scanned *s)
{
    struct filling *f = ctx;
    struct row row;
    bool is_new = s->is_intact && (f->n_names == 0 || row_order(&f->names[f->n_names - 1], &s->row) < 0);
    int rc = is_new ? lacks(f, &s->row) : 0;
    if (rc != 1)
        return rc;
    if (f->get_in_base != NULL && look_up(f->get_in_base, f->space, &s->row, &row) == 1)
        return put(f, &row);
    uint8_t *key = vec_reserve(&f->names, &f->names_cap, f->n_names + 1) ? malloc(s->row.key_len + 1) : NULL;
    if (key == NULL)
        return STORE_ENOMEM;
    f->names[f->n_names] = s->row;
    f->names[f->n_names++].key = memcpy(key, s->row.key, s->row.key_len);
    return 0;
}

static int by_key(const void *a, const void *b)
{
    return row_order(a, b);
}

static bool is_named(const struct filling *f, const struct row *row)
{
    return f->n_names > 0 && bsearch(row, f->names, f->n_names, sizeof *f->names, by_key) != NULL;
}

/* ---- The donors ---- */

static int take_proven(void *ctx, const struct scanned *s)
{
    struct filling *f = ctx;
    struct row row = s->row;
    if (!s->is_intact || is_exact(f))
        return 0;
    if (f->donor->is_later && (f->donor->edited_spaces >> row.space & 1) == 0)
        return row.version <= f->salvage->meta.revision ? put(f, &row) : 0;
    int rc = lacks(f, &row);
    if (rc != 1)
        return rc;
    if (f->have.hash + s->digest == f->want.hash)
        return put(f, &row);
    for (const struct hint *h = f->hints; h < f->hints + f->n_hints; h++) {
        if (h->key_hash == row.key_hash) /* A replay without some rows can number the revisions differently. */
            row.version = h->version;
        if (h->digest == s->digest || (h->key_hash == row.key_hash && h->digest == row_digest(&row)))
            return put(f, h->digest == s->digest ? &s->row : &row);
    }
    return 0;
}

static int take_missing(void *ctx, const struct scanned *s)
{
    struct filling *f = ctx;
    if (!s->is_intact || (f->knows_all_names && !is_named(f, &s->row)))
        return 0;
    int rc = f->donor->is_loose ? 1 : lacks(f, &s->row); /* Loose pages may have several versions. */
    return rc == 1 ? put(f, &s->row) : rc;
}

static int take_unverified(void *ctx, const struct scanned *s)
{
    struct filling *f = ctx;
    const struct row *row = &s->row;
    if (!s->is_intact || row->ephemeral || parts_of(row).id != 0 || row->version > f->salvage->meta.revision)
        return 0;
    for (size_t i = 0; i < f->n_hints; i++)
        if (f->hints[i].key_hash == row->key_hash)
            return 0; /* The digests differ, so this version is stale. */
    bool exists = is_named(f, row) || ((f->donor->is_approximate || f->donor->is_loose) && !f->knows_all_names);
    int rc = exists ? lacks(f, row) : 0;
    if (rc != 1)
        return rc;
    if (losses_add(f->salvage->losses, LOSS_UNVERIFIED, f->space, bytes_at(row->key, row->key_len)) == NULL)
        return STORE_ENOMEM;
    return put(f, row);
}

/* An earlier record of a queue still leads to its trees, from which lost_jobs.c derives the rest. A rebuilt donor has
 * other trees. */
static int take_earlier_queue(void *ctx, const struct scanned *s)
{
    static const uint8_t queue_prefix[] = {[8] = JOB_KIND_QUEUE};
    struct filling *f = ctx;
    struct bytes key = bytes_at(s->row.key, s->row.key_len);
    bool is_wanted = s->is_intact && !f->donor->is_approximate &&
                     bytes_have_prefix(key, bytes_at(queue_prefix, sizeof queue_prefix)) && is_named(f, &s->row);
    int rc = is_wanted ? lacks(f, &s->row) : 0;
    if (rc != 1)
        return rc;
    return losses_add(f->salvage->losses, LOSS_UNVERIFIED, f->space, key) != NULL ? put(f, &s->row) : STORE_ENOMEM;
}

static struct scan scan_of(struct filling *f, sqlite3 *db, int (*each)(void *ctx, const struct scanned *s))
{
    return (struct scan){.db = db, .space = f->space, .n_expected = f->want.count, .each = each, .ctx = f};
}

/* With `needs_exact`, a donor's rows stay only if they complete the space. */
static int ask_donors(struct filling *f, int (*each)(void *ctx, const struct scanned *s), bool needs_exact)
{
    const struct salvage *v = f->salvage;
    int rc = 0;
    for (f->donor = v->donors; rc == 0 && !is_exact(f) && f->donor < v->donors + v->n_donors; f->donor++) {
        struct scan scan = scan_of(f, f->donor->db, each);
        struct rows_total before = f->have;
        rc = schema_run(v->target, "SAVEPOINT donor");
        if (rc == 0 && scan.db != NULL)
            rc = f->donor->is_loose ? scan_loose_pages(&scan) : scan_rows(&scan);
        bool is_kept = !needs_exact || is_exact(f);
        f->have = is_kept ? f->have : before;
        if (rc == 0)
            rc = schema_run(v->target, is_kept ? "RELEASE donor" : "ROLLBACK TO donor; RELEASE donor");
    }
    return rc;
}

/* ---- One space ---- */

/* Unless all names are known, the count proves nothing: a restored row may be a deleted one, in place of a lost one. */
static int note_losses(struct filling *f, size_t n_before)
{
    struct losses *losses = f->salvage->losses;
    uint64_t known = f->have.count;
    for (const struct row *name = f->names; name < f->names + f->n_names; name++) {
        int rc = lacks(f, name);
        if (rc == 1 && losses_add(losses, LOSS_LOST, f->space, bytes_at(name->key, name->key_len)) == NULL)
            rc = STORE_ENOMEM;
        if (rc < 0)
            return rc;
        known += (uint64_t)rc;
    }
    if (f->knows_all_names && known == f->want.count && losses->n > n_before)
        return 0;
    struct loss *rest = losses_add(losses, LOSS_UNNAMED, f->space, (struct bytes){0});
    if (rest != NULL)
        rest->count = known < f->want.count ? f->want.count - known : 0;
    return rest != NULL ? 0 : STORE_ENOMEM;
}

static int fill(struct filling *f)
{
    struct scan rows = scan_of(f, f->salvage->base, take_from_base), names = scan_of(f, f->salvage->base, take_name);
    struct scan corrupt = scan_of(f, f->salvage->base, take_corrected);
    size_t n_losses = f->salvage->losses->n;
    int rc = scan_rows(&rows);
    if (rc == 0 && !is_exact(f))
        rc = scan_names(&names);
    f->knows_all_names = f->have.count + f->n_names >= f->want.count;
    if (rc == 0)
        rc = ask_donors(f, take_proven, false);
    if (rc == 0 && !is_exact(f) && f->n_hints > 0)
        rc = scan_rows(&corrupt);
    if (rc == 0)
        rc = ask_donors(f, take_missing, true);
    if (rc != 0 || is_exact(f))
        return rc;
    if (space_has_keys(f->space) || f->space == SPACE_JOBS)
        rc = ask_donors(f, f->space == SPACE_JOBS ? take_earlier_queue : take_unverified, false);
    return rc == 0 ? note_losses(f, n_losses) : rc;
}

static int salvage_space(struct salvage *v, enum space space)
{
    struct filling f = {.salvage = v, .space = space, .want = v->meta.totals[space]};
    schema_prepare_get(v->base, space, &f.get_in_base); /* The definition of its table may be corrupt. */
    int rc = schema_prepare_get(v->target, space, &f.get);
    if (rc == 0)
        rc = schema_prepare_insert(v->target, space, &f.insert);
    if (rc == 0)
        rc = schema_prepare_change(v->target, space, &f.change);
    if (rc == 0)
        rc = fill(&f);
    sqlite3_finalize(f.get_in_base);
    sqlite3_finalize(f.get);
    sqlite3_finalize(f.insert);
    sqlite3_finalize(f.change);
    for (size_t i = 0; i < f.n_names; i++)
        free((void *)f.names[i].key);
    free(f.names);
    free(f.hints);
    return rc;
}

/* ---- The whole file ---- */

static int count_row(void *ctx, const struct scanned *s)
{
    total_add(ctx, &s->row, 1);
    return 0;
}

static int recount(struct salvage *v)
{
    int rc = 0;
    v->meta.hash = 0;
    for (enum space space = 0; rc == 0 && space < SPACE_N; space++) {
        struct rows_total *total = &v->meta.totals[space];
        *total = (struct rows_total){0};
        rc = scan_rows(&(struct scan){.db = v->target, .space = space, .each = count_row, .ctx = total});
        v->meta.hash += total->hash;
    }
    return rc;
}

static int save_meta(struct salvage *v, const struct origin *origins, size_t n_origins)
{
    struct schema_saver saver;
    int rc = schema_saver_init(&saver, v->target);
    if (rc == 0)
        rc = schema_meta_save(&saver, &v->meta);
    if (rc == 0)
        rc = schema_origins_save(&saver, origins, n_origins);
    schema_saver_release(&saver);
    return rc;
}

static int write_target(struct salvage *v, const struct origin *origins, size_t n_origins)
{
    int rc = schema_run(v->target, "PRAGMA journal_mode = DELETE; BEGIN");
    if (rc == 0 && v->meta.databases != 0)
        rc = schema_add_databases(v->target);
    if (rc == 0 && v->meta.level >= LEVEL_THIRD)
        rc = schema_add_jobs(v->target);
    for (enum space space = 0; rc == 0 && space < SPACE_N; space++)
        if (v->meta.totals[space].count > 0)
            rc = salvage_space(v, space);
    if (rc == 0)
        rc = save_meta(v, origins, n_origins); /* It sets the file's version, by which its tables are known. */
    if (rc == 0 && losses_include(v->losses, SPACE_JOBS, bytes_of_text("")))
        rc = lost_jobs_rebuild(v->losses, v->target, &v->meta, v->made_ms);
    if (rc == 0 && v->losses->n > 0 && (rc = losses_discard_dependents(v->losses, v->target, &v->meta)) == 0 &&
        (rc = recount(v)) == 0)
        rc = save_meta(v, NULL, 0);
    return rc == 0 ? schema_run(v->target, "COMMIT") : rc;
}

static int open_donor(const struct salvage *v, const struct salvage_donor *d, char error[SCHEMA_ERROR_BYTES],
                      struct donor *ret)
{
    struct meta m = {0};
    int rc = copy_open(d->path, error, &ret->db);
    if (rc != 0)
        return rc == STORE_EIO || rc == STORE_ENOMEM ? rc : 0;
    ret->is_approximate = d->is_approximate;
    ret->is_later = !d->is_approximate && schema_meta_load(ret->db, &m) == 0 && m.applied >= v->meta.applied &&
                    schema_number(ret->db, "SELECT ifnull(max(value), 0) FROM meta WHERE name = 'backup_edited_spaces'",
                                  &ret->edited_spaces) == 0 &&
                    (v->meta.identity.value == 0 || m.identity.value == v->meta.identity.value);
    free(m.conf);
    return 0;
}

int salvage_state(const char *base, const struct salvage_donor *donors, size_t n_donors, const char *target,
                  char error[SCHEMA_ERROR_BYTES], struct losses *corrected, struct losses *ret)
{
    struct salvage v = {.donors = calloc(n_donors + 1, sizeof *v.donors), .losses = ret, .corrected = corrected};
    struct copy_info info;
    struct origin *origins = NULL;
    size_t n_origins = 0;
    snprintf(error, SCHEMA_ERROR_BYTES, "out of memory");
    int rc = v.donors != NULL ? copy_look(base, false, error, &info) : STORE_ENOMEM;
    if (rc == 0)
        rc = copy_open(base, error, &v.base);
    if (rc == 0 && ((rc = schema_meta_load(v.base, &v.meta)) != 0 ||
                    (rc = schema_origins_load(v.base, &origins, &n_origins)) != 0))
        schema_explain(v.base, rc, "reading the metadata", error);
    v.made_ms = rc == 0 ? copy_made_ms(base, &info) : 0;
    *ret = (struct losses){.index = v.meta.applied, .databases = v.meta.databases};
    corrected->databases = v.meta.databases;
    for (; rc == 0 && v.n_donors < n_donors; v.n_donors++)
        rc = open_donor(&v, &donors[v.n_donors], error, &v.donors[v.n_donors]);
    if (rc == 0)
        v.donors[v.n_donors++] = (struct donor){v.base, .is_loose = true};
    if (rc == 0)
        rc = schema_open(target, SCHEMA_CREATE, info.cluster_id, error, &v.target);
    if (rc == 0 && (rc = write_target(&v, origins, n_origins)) != 0)
        schema_explain(v.target, rc, "writing the salvaged state", error);
    for (size_t i = 0; i < v.n_donors && !v.donors[i].is_loose; i++)
        sqlite3_close(v.donors[i].db);
    sqlite3_close(v.target);
    sqlite3_close(v.base);
    free(v.donors);
    free(v.meta.conf);
    free(origins);
    if (rc != 0)
        losses_release(ret);
    return rc;
}
