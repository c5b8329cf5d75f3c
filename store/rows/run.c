/* run.c - how a run lies in its file, all numbers little-endian:
 *
 *     header    magic, xxh3 of all that follows it, how many bytes that is, of them the index
 *     rows      space by space, each in the order of (hash, key): numbers, key, value
 *     index     base, meta, the spaces' places, origins, configuration
 *
 * The header is written last: a file that a crash cut short does not have its digest. */
#include "store/rows/run.h"
#include "store/base/buf.h"
#include "store/base/disk.h"
#include "store/base/little.h"
#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#define RUN_MAGIC 0x3130306e75724648u           /* "HFrun001" */
#define RUN_MAGIC_DATABASES 0x3230306e75724648u /* "HFrun002": with several databases */
#define RUN_MAGIC_LEVEL 0x3330306e75724648u     /* "HFrun003": with them, a feature level and users */
#define RUN_MAGIC_IDENTITY 0x3430306e75724648u  /* "HFrun004": with all that, and the cluster identity */
#define RUN_MAGIC_SETTINGS 0x3530306e75724648u  /* "HFrun005": with the cluster's settings too */
#define RUN_HEADER_BYTES 32
#define RUN_ROW_BYTES 50 /* Of a row's numbers. */
#define RUN_BUFFER_BYTES ((size_t)256 << 10)
#define RUN_HASH_BITS 63
#define RUN_PREFETCH 6 /* Rows ahead of the one that is written. */
#define RUN_NAME_PREFIX "run-"
#define RUN_SUBJECT "a file " RUN_NAME_PREFIX "* of the data directory"

struct run_base run_base_of(const struct meta *m)
{
    return (struct run_base){m->applied, m->applied_term, m->revision, m->hash};
}

static int run_path(const char *dir, uint64_t index, char **ret)
{
    return asprintf(ret, "%s/" RUN_NAME_PREFIX "%016" PRIx64, dir, index) == -1 ? STORE_ENOMEM : 0;
}

static int run_open(const char *dir, uint64_t index, int flags, int *ret)
{
    char *path;
    int rc = run_path(dir, index, &path);
    if (rc != 0)
        return rc;
    *ret = open(path, flags | O_CLOEXEC, 0600);
    if (*ret == -1)
        disk_report_eio("open", path);
    free(path);
    return *ret != -1 ? 0 : errno == ENOENT ? STORE_EMISSING : STORE_EIO;
}

static void unlink_run(const char *dir, uint64_t index)
{
    char *path;
    if (run_path(dir, index, &path) != 0)
        return; /* The next start finds that it does not belong. */
    unlink(path);
    free(path);
}

void run_remove(const char *dir, const struct run *r)
{
    unlink_run(dir, r->base.applied);
}

void run_release(struct run *r)
{
    free(r->meta.conf);
    free(r->origins);
    *r = (struct run){0};
}

/* ---- writing ---- */

struct writer {
    int fd, rc;
    uint64_t at; /* In the file, behind what is in the buffer. */
    XXH3_state_t *digest;
    size_t len;
    uint8_t buffer[]; /* RUN_BUFFER_BYTES */
};

static void send(struct writer *w, const uint8_t *from, size_t len, uint64_t at)
{
    XXH3_64bits_update(w->digest, from, len);
    if (w->rc == 0 &&
        !(disk_write(w->fd, from, len, (off_t)at) && disk_write_out(w->fd, (off_t)at, (off_t)len, RUN_SUBJECT)))
        w->rc = STORE_EIO;
}

static void drain(struct writer *w)
{
    send(w, w->buffer, w->len, w->at - w->len);
    w->len = 0;
}

static void put(struct writer *w, const void *bytes, size_t len)
{
    if (len > RUN_BUFFER_BYTES - w->len)
        drain(w);
    if (len > RUN_BUFFER_BYTES) {
        send(w, bytes, len, w->at);
    } else if (len > 0) {
        memcpy(w->buffer + w->len, bytes, len);
        w->len += len;
    }
    w->at += len;
}

static void put_number(struct writer *w, uint64_t n)
{
    uint8_t bytes[8];
    little_put_u64(bytes, n);
    put(w, bytes, sizeof bytes);
}

static void put_row(struct writer *w, const struct change *c)
{
    uint8_t head[RUN_ROW_BYTES];
    const struct row *row = &c->row;
    size_t value_len = c->row.deleted ? 0 : row->value_len;
    little_put_u64(head, row->key_hash);
    little_put_u64(head + 8, c->digest);
    little_put_u64(head + 16, row->version);
    little_put_u64(head + 24, (uint64_t)row->expire_ms);
    little_put_u64(head + 32, (uint64_t)row->wall_ms);
    little_put_u32(head + 40, row->key_len);
    little_put_u32(head + 44, (uint32_t)value_len);
    head[48] = row_stored_type(row);
    head[49] = c->row.deleted;
    put(w, head, sizeof head);
    put(w, row->key, row->key_len);
    put(w, row->value, value_len);
}

struct place {
    uint64_t hash;
    const struct change *change;
};

static int place_order(const void *a, const void *b)
{
    const struct place *left = a, *right = b;
    if (left->hash != right->hash) /* Without a look at the row, which is somewhere in memory. */
        return left->hash < right->hash ? -1 : 1;
    return row_order(&left->change->row, &right->change->row);
}

/* Hashes are spread evenly: dealt out by their first bits, a few are left to be sorted in each heap. */
static void deal_out(const struct place *from, size_t n, struct place *to, size_t *ends, unsigned bits)
{
    for (size_t i = 0; i < n; i++)
        ends[(from[i].hash >> (RUN_HASH_BITS - bits)) + 1]++;
    for (size_t heap = 1; heap >> bits == 0; heap++)
        ends[heap] += ends[heap - 1];
    for (size_t i = 0; i < n; i++)
        to[ends[from[i].hash >> (RUN_HASH_BITS - bits)]++] = from[i];
    for (size_t heap = 0, at = 0; heap >> bits == 0; at = ends[heap++])
        if (ends[heap] - at > 1)
            qsort(to + at, ends[heap] - at, sizeof *to, place_order);
}

/* The changes in the order of the table, so that each page is met once. NULL: out of memory. */
static struct place *in_order(const struct changes *rows)
{
    unsigned bits = 0;
    while (rows->n >> bits > 1)
        bits++;
    struct place *places = calloc(1, 2 * rows->n * sizeof *places + (rows->n + 2) * sizeof(size_t));
    if (places == NULL)
        return NULL;
    struct changes rest = *rows;
    size_t n = rows->n;
    for (size_t i = 0; i < n; i++) {
        const struct change *c = rest.first[i % CHANGES_LISTS];
        assert(c != NULL);
        places[n + i] = (struct place){.hash = c->row.key_hash, .change = c};
        rest.first[i % CHANGES_LISTS] = c->next;
    }
    for (size_t i = 0; i < CHANGES_LISTS; i++)
        assert(rest.first[i] == NULL);
    deal_out(places + n, n, places, (size_t *)(places + 2 * n), bits);
    return places;
}

static void note_due(struct run *r, const struct change *c)
{
    if (c->row.deleted || c->row.expire_ms == ROW_NO_EXPIRY)
        return;
    r->due_from = c->row.expire_ms < r->due_from ? c->row.expire_ms : r->due_from;
    r->due_to = c->row.expire_ms > r->due_to ? c->row.expire_ms : r->due_to;
}

static void put_rows(struct writer *w, const struct changes *rows, struct run *r, struct run_part *part)
{
    *part = (struct run_part){.at = w->at, .n = rows->n, .wipe = rows->wipe};
    struct place *places = rows->n == 0 ? NULL : in_order(rows);
    if (rows->n > 0 && places == NULL)
        w->rc = STORE_ENOMEM;
    for (size_t i = 0; w->rc == 0 && i < rows->n; i++) {
        if (i + RUN_PREFETCH < rows->n)
            change_prefetch(places[i + RUN_PREFETCH].change);
        put_row(w, places[i].change);
        note_due(r, places[i].change);
    }
    r->rows += rows->n;
    free(places);
}

/* The numbers of the index, which run_read() takes in again in the same order. Earlier formats lack the last ones. */
#define RUN_AT_IDENTITY (12 + 6 * SPACE_JOBS + 2)
#define RUN_NUMBERS (12 + 6 * SPACE_N + 4)
#define RUN_AT_LEVEL (12 + 6 * SPACE_USERS + 1)

/* The oldest format that holds it. */
static uint64_t magic_of(const struct meta *m)
{
    if (m->level >= LEVEL_SEVENTH)
        return RUN_MAGIC_SETTINGS;
    if (m->identity.value != 0)
        return RUN_MAGIC_IDENTITY;
    return m->level != 0 ? RUN_MAGIC_LEVEL : m->databases != 0 ? RUN_MAGIC_DATABASES : RUN_MAGIC;
}

/* 0: there is no such format. */
static size_t n_numbers(uint64_t magic)
{
    if (magic == RUN_MAGIC)
        return 12 + 6 * SPACE_MORE_KEYS;
    if (magic == RUN_MAGIC_IDENTITY)
        return 12 + 6 * SPACE_SETTINGS + 4;
    if (magic == RUN_MAGIC_SETTINGS)
        return RUN_NUMBERS;
    return magic == RUN_MAGIC_DATABASES ? RUN_AT_LEVEL : magic == RUN_MAGIC_LEVEL ? RUN_AT_IDENTITY : 0;
}

/* The numbers of the users follow the feature level, and those of the jobs follow the identity. */
static size_t place_of_space(size_t space)
{
    return 12 + 6 * space + (space >= SPACE_JOBS ? 4 : space >= SPACE_USERS ? 2 : 0);
}

static void numbers_of(const struct run *r, uint64_t n[RUN_NUMBERS])
{
    const struct meta *m = &r->meta;
    const uint64_t first[12] = {r->base.applied, r->base.applied_term, r->base.revision, r->base.hash,
                                m->applied,      m->applied_term,      m->clock_ms,      m->revision,
                                m->hash,         m->conf_index,        r->n_origins,     r->rows};
    memcpy(n, first, sizeof first);
    for (size_t i = 0; i < SPACE_N; i++) {
        const uint64_t space[6] = {m->totals[i].count, m->totals[i].expiring, m->totals[i].hash,
                                   r->parts[i].at,     r->parts[i].n,         r->parts[i].wipe};
        memcpy(n + place_of_space(i), space, sizeof space);
    }
    n[RUN_AT_LEVEL - 1] = m->databases;
    n[RUN_AT_LEVEL] = m->level;
    n[RUN_AT_IDENTITY] = m->identity.value;
    n[RUN_AT_IDENTITY + 1] = m->identity.index;
}

static void put_index(struct writer *w, const struct run *r)
{
    uint64_t n[RUN_NUMBERS];
    numbers_of(r, n);
    for (size_t i = 0; i < n_numbers(magic_of(&r->meta)); i++)
        put_number(w, n[i]);
    put_number(w, (uint64_t)r->due_from);
    put_number(w, (uint64_t)r->due_to);
    for (size_t i = 0; i < r->n_origins; i++) {
        put_number(w, r->origins[i].node);
        put_number(w, r->origins[i].start);
        put_number(w, r->origins[i].seq);
    }
    put_number(w, r->meta.conf != NULL);
    put_number(w, r->meta.conf_len);
    if (r->meta.conf != NULL)
        put(w, r->meta.conf, r->meta.conf_len);
}

static void finish(struct writer *w, uint64_t magic, uint64_t index_at)
{
    uint8_t header[RUN_HEADER_BYTES];
    drain(w);
    little_put_u64(header, magic);
    little_put_u64(header + 8, XXH3_64bits_digest(w->digest));
    little_put_u64(header + 16, w->at - RUN_HEADER_BYTES);
    little_put_u64(header + 24, w->at - index_at);
    if (w->rc == 0 && !(disk_write(w->fd, header, sizeof header, 0) && disk_sync_data(w->fd, RUN_SUBJECT)))
        w->rc = STORE_EIO;
}

/* Copies of what the flush owns. */
static int copy_meta(struct run *r, const struct meta *meta, const struct origin *origins, size_t n_origins)
{
    r->meta = *meta;
    r->meta.conf = NULL;
    r->origins = malloc((n_origins + 1) * sizeof *origins);
    if (r->origins == NULL)
        return STORE_ENOMEM;
    if (n_origins > 0)
        memcpy(r->origins, origins, n_origins * sizeof *origins);
    r->n_origins = n_origins;
    if (meta->conf == NULL)
        return 0;
    r->meta.conf = malloc(meta->conf_len + 1);
    if (r->meta.conf == NULL)
        return STORE_ENOMEM;
    memcpy(r->meta.conf, meta->conf, meta->conf_len);
    return 0;
}

static void write_run(struct writer *w, const struct generation *rows, struct run *r)
{
    XXH3_64bits_reset(w->digest);
    w->at = RUN_HEADER_BYTES;
    for (size_t i = 0; i < SPACE_N; i++)
        put_rows(w, &rows->spaces[i], r, &r->parts[i]);
    uint64_t index_at = w->at;
    put_index(w, r);
    finish(w, magic_of(&r->meta), index_at);
    r->bytes = w->at;
}

static void writer_close(struct writer *w)
{
    if (w == NULL)
        return;
    if (w->fd != -1)
        close(w->fd);
    XXH3_freeState(w->digest);
    free(w);
}

static int writer_open(const char *dir, uint64_t index, struct writer **ret)
{
    struct writer *w = malloc(sizeof *w + RUN_BUFFER_BYTES);
    if (w == NULL)
        return STORE_ENOMEM;
    *ret = w;
    *w = (struct writer){.fd = -1, .digest = XXH3_createState()};
    if (w->digest == NULL)
        return STORE_ENOMEM;
    unlink_run(dir, index); /* One that no start has counted. */
    return run_open(dir, index, O_RDWR | O_CREAT | O_EXCL, &w->fd);
}

int run_write(const char *dir, const struct run_base *base, const struct generation *rows, const struct meta *meta,
              const struct origin *origins, size_t n_origins, struct run *ret)
{
    struct run r = {.base = *base, .due_from = INT64_MAX, .due_to = INT64_MIN};
    struct writer *w = NULL;
    int rc = copy_meta(&r, meta, origins, n_origins);
    if (rc == 0)
        rc = writer_open(dir, base->applied, &w);
    if (rc == 0) {
        write_run(w, rows, &r);
        rc = w->rc;
    }
    int why = errno;
    writer_close(w);
    if (rc == 0) {
        *ret = r;
        return 0;
    }
    unlink_run(dir, base->applied);
    run_release(&r);
    errno = why;
    return rc;
}

int run_sync(const char *dir, const struct run *r)
{
    char *path;
    if (run_path(dir, r->base.applied, &path) != 0)
        return STORE_ENOMEM;
    int rc = disk_rewrite(path) ? 0 : STORE_EIO;
    free(path);
    return rc;
}

/* ---- reading ---- */

/* Up to len bytes; fewer only at the end of the file. */
static int read_all(int fd, uint8_t *to, size_t len, uint64_t at, size_t *ret_len)
{
    ssize_t n = disk_read(fd, to, len, (off_t)at, RUN_SUBJECT);
    if (n == -1)
        return STORE_EIO;
    *ret_len = (size_t)n;
    return 0;
}

/* Has the file the digest that its header names? */
static int check_digest(int fd, uint64_t bytes, uint64_t digest)
{
    uint8_t *buffer = malloc(RUN_BUFFER_BYTES);
    XXH3_state_t *state = XXH3_createState();
    int rc = buffer == NULL || state == NULL ? STORE_ENOMEM : 0;
    size_t len = 1;
    uint64_t done = 0;
    if (state != NULL)
        XXH3_64bits_reset(state);
    while (rc == 0 && len > 0) {
        rc = read_all(fd, buffer, RUN_BUFFER_BYTES, RUN_HEADER_BYTES + done, &len);
        if (rc == 0)
            XXH3_64bits_update(state, buffer, len);
        done += rc == 0 ? len : 0;
    }
    if (rc == 0 && (done != bytes || XXH3_64bits_digest(state) != digest))
        rc = STORE_ECORRUPT;
    free(buffer);
    XXH3_freeState(state);
    return rc;
}

static void take_numbers(const uint8_t *at, size_t count, struct run *r)
{
    uint64_t n[RUN_NUMBERS] = {0};
    for (size_t i = 0; i < count; i++)
        n[i] = little_u64(at + 8 * i);
    r->base = (struct run_base){n[0], n[1], n[2], n[3]};
    r->meta = (struct meta){
        .applied = n[4], .applied_term = n[5], .clock_ms = n[6], .revision = n[7], .hash = n[8], .conf_index = n[9]};
    r->meta.databases = n[RUN_AT_LEVEL - 1];
    r->meta.level = n[RUN_AT_LEVEL];
    r->meta.identity = (struct cluster_identity){n[RUN_AT_IDENTITY], n[RUN_AT_IDENTITY + 1]};
    r->n_origins = n[10];
    r->rows = n[11];
    for (size_t i = 0; i < SPACE_N; i++) {
        const uint64_t *space = n + place_of_space(i);
        r->meta.totals[i] = (struct rows_total){space[0], space[1], space[2]};
        r->parts[i] = (struct run_part){space[3], space[4], space[5] != 0};
    }
    r->due_from = (int64_t)little_u64(at + 8 * count);
    r->due_to = (int64_t)little_u64(at + 8 * count + 8);
}

/* The digest was right, so the index is as it was written. But lengths are believed only within it. */
static int take_index(const uint8_t *at, size_t len, size_t numbers, struct run *r)
{
    const size_t head = 8 * (numbers + 2);
    if (len < head + 16)
        return STORE_ECORRUPT;
    take_numbers(at, numbers, r);
    size_t left = len - head - 16, n = r->n_origins;
    at += head;
    if (n > left / 24)
        return STORE_ECORRUPT;
    r->origins = malloc((n + 1) * sizeof *r->origins);
    if (r->origins == NULL)
        return STORE_ENOMEM;
    for (size_t i = 0; i < n; i++, at += 24)
        r->origins[i] =
            (struct origin){.node = little_u64(at), .start = little_u64(at + 8), .seq = little_u64(at + 16)};
    bool there = little_u64(at) != 0;
    r->meta.conf_len = little_u64(at + 8);
    if (!there)
        return 0;
    if (r->meta.conf_len != left - 24 * n)
        return STORE_ECORRUPT;
    r->meta.conf = malloc(r->meta.conf_len + 1);
    if (r->meta.conf == NULL)
        return STORE_ENOMEM;
    memcpy(r->meta.conf, at + 16, r->meta.conf_len);
    return 0;
}

static int read_index(int fd, uint64_t bytes, uint64_t len, size_t numbers, struct run *r)
{
    size_t got = 0;
    if (len > bytes)
        return STORE_ECORRUPT;
    uint8_t *index = malloc(len + 1);
    if (index == NULL)
        return STORE_ENOMEM;
    int rc = read_all(fd, index, len, RUN_HEADER_BYTES + bytes - len, &got);
    if (rc == 0)
        rc = got == len ? take_index(index, len, numbers, r) : STORE_ECORRUPT;
    free(index);
    r->bytes = RUN_HEADER_BYTES + bytes;
    return rc;
}

int run_read(const char *dir, uint64_t index, struct run *ret)
{
    uint8_t header[RUN_HEADER_BYTES];
    struct run r = {0};
    size_t len = 0;
    int fd = -1, rc = run_open(dir, index, O_RDONLY, &fd);
    if (rc == 0)
        rc = read_all(fd, header, sizeof header, 0, &len);
    size_t numbers = len == sizeof header ? n_numbers(little_u64(header)) : 0;
    if (rc == 0 && numbers == 0)
        rc = STORE_ECORRUPT;
    if (rc == 0)
        rc = check_digest(fd, little_u64(header + 16), little_u64(header + 8));
    if (rc == 0)
        rc = read_index(fd, little_u64(header + 16), little_u64(header + 24), numbers, &r);
    if (fd != -1)
        close(fd);
    if (rc == 0 && (r.base.applied != index || r.meta.level > LEVEL_NEWEST))
        rc = STORE_ECORRUPT;
    if (rc != 0) {
        run_release(&r);
        return rc;
    }
    *ret = r;
    return 0;
}

/* ---- one row after the other ---- */

int run_cursor_open(struct run_cursor *c, const char *dir, const struct run *r, enum space space)
{
    *c = (struct run_cursor){.fd = -1, .at = r->parts[space].at, .left = r->parts[space].n};
    c->change.row.space = (uint8_t)space;
    if (c->left == 0)
        return 0;
    c->cap = RUN_BUFFER_BYTES;
    c->base = malloc(c->cap);
    return c->base == NULL ? STORE_ENOMEM : run_open(dir, r->base.applied, O_RDONLY, &c->fd);
}

void run_cursor_close(struct run_cursor *c)
{
    if (c->base != NULL && c->fd != -1)
        close(c->fd);
    free(c->base);
    *c = (struct run_cursor){.fd = -1};
}

/* Have so many bytes from `used` on in memory. */
static int want(struct run_cursor *c, size_t len)
{
    size_t got = 0;
    if (c->len - c->used >= len)
        return 0;
    memmove(c->base, c->base + c->used, c->len - c->used);
    c->len -= c->used;
    c->used = 0;
    if (len > c->cap) {
        uint8_t *grown = realloc(c->base, len);
        if (grown == NULL)
            return STORE_ENOMEM;
        c->base = grown;
        c->cap = len;
    }
    int rc = read_all(c->fd, c->base + c->len, c->cap - c->len, c->at, &got);
    c->len += got;
    c->at += got;
    return rc != 0 ? rc : c->len >= len ? 0 : STORE_EIO; /* It was whole when it was written, or read first. */
}

static void take_row(const uint8_t *head, struct change *c)
{
    struct row *row = &c->row;
    row->key_hash = little_u64(head);
    c->digest = little_u64(head + 8);
    row->version = little_u64(head + 16);
    row->expire_ms = (int64_t)little_u64(head + 24);
    row->wall_ms = (int64_t)little_u64(head + 32);
    row->key_len = little_u32(head + 40);
    row->value_len = little_u32(head + 44);
    row_set_stored_type(row, head[48]);
    c->row.deleted = head[49] != 0;
}

int run_cursor_next(struct run_cursor *c, bool *ret_more)
{
    *ret_more = c->left > 0;
    if (c->left == 0)
        return 0;
    int rc = want(c, RUN_ROW_BYTES);
    if (rc != 0)
        return rc;
    struct row *row = &c->change.row;
    take_row(c->base + c->used, &c->change);
    rc = want(c, RUN_ROW_BYTES + row->value_len + row->key_len);
    if (rc != 0)
        return rc;
    row->key = c->base + c->used + RUN_ROW_BYTES;
    row->value = row->key + row->key_len;
    c->used += RUN_ROW_BYTES + row->key_len + row->value_len;
    c->left--;
    return 0;
}

uint64_t run_cursor_at(const struct run_cursor *c)
{
    return c->at - (c->len - c->used);
}

int run_open_rows(const char *dir, const struct run *r, int *ret_fd)
{
    return run_open(dir, r->base.applied, O_RDONLY, ret_fd);
}

/* Have its first len bytes, of which `have` are there. */
static int read_on(int fd, uint64_t at, size_t *have, size_t len, struct run_row *row)
{
    size_t got = 0;
    if (len > row->cap) {
        uint8_t *grown = realloc(row->base, len);
        if (grown == NULL)
            return STORE_ENOMEM;
        row->base = grown;
        row->cap = len;
    }
    int rc = *have >= len ? 0 : read_all(fd, row->base + *have, row->cap - *have, at + *have, &got);
    *have += got;
    return rc != 0 || *have >= len ? rc : STORE_EIO;
}

int run_read_row(int fd, uint64_t at, struct run_row *ret)
{
    size_t have = 0;
    struct row *row = &ret->change.row;
    int rc = read_on(fd, at, &have, RUN_ROW_BYTES, ret);
    if (rc != 0)
        return rc;
    take_row(ret->base, &ret->change);
    rc = read_on(fd, at, &have, RUN_ROW_BYTES + row->value_len + row->key_len, ret);
    row->key = ret->base + RUN_ROW_BYTES;
    row->value = row->key + row->key_len;
    return rc;
}

/* ---- the directory ---- */

static int index_order(const void *a, const void *b)
{
    const uint64_t *left = a, *right = b;
    return *left < *right ? -1 : *left > *right;
}

/* *ret is NULL at the end of the directory. */
static int next_entry(DIR *d, const char *dir, const struct dirent **ret)
{
    errno = 0;
    *ret = readdir(d);
    return *ret != NULL || errno == 0 || disk_report_failure("list", dir) ? 0 : STORE_EIO;
}

int run_list(const char *dir, uint64_t **ret, size_t *ret_n)
{
    size_t n = 0, cap = 0;
    uint64_t *list = NULL, index;
    int end, rc = 0;
    DIR *d = opendir(dir);
    if (d == NULL) {
        disk_report_eio("list", dir);
        return STORE_EIO;
    }
    for (const struct dirent *e; rc == 0 && (rc = next_entry(d, dir, &e)) == 0 && e != NULL;) {
        if (sscanf(e->d_name, RUN_NAME_PREFIX "%16" SCNx64 "%n", &index, &end) != 1 || e->d_name[end] != '\0')
            continue;
        rc = vec_reserve(&list, &cap, n + 1) ? 0 : STORE_ENOMEM;
        if (rc == 0)
            list[n++] = index;
    }
    closedir(d);
    if (n > 0)
        qsort(list, n, sizeof *list, index_order);
    if (rc != 0) {
        free(list);
        return rc;
    }
    *ret = list;
    *ret_n = n;
    return 0;
}

void run_remove_before(const char *dir, uint64_t index)
{
    uint64_t *list = NULL;
    size_t n = 0;
    if (run_list(dir, &list, &n) != 0)
        return; /* Another time. */
    for (size_t i = 0; i < n && list[i] < index; i++)
        unlink_run(dir, list[i]);
    free(list);
}
