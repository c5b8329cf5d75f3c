/* peer_dirs.c - see peer_dirs.h. The file is small. It is replaced for each new directory and each new start of one, so
 * a crash leaves the old file or the new one. */
#include "raft/peer_dirs.h"
#include "raft/log/crc32c.h"
#include "raft/io/le.h"
#include <stdio.h>
#include <string.h>

#define PEER_DIRS_HEAD_BYTES 24
#define PEER_DIRS_NODE_BYTES_V1 24
#define PEER_DIRS_FILE_BYTES (PEER_DIRS_HEAD_BYTES + PEER_DIRS_NODES_MAX * PEER_DIRS_NODE_BYTES)

static const uint8_t peer_dirs_magic[8] = {'H', 'F', 'L', 'T', 'K', 'N', 'O', 'W'};

static struct peer_dir *find(struct peer_dirs *k, uint64_t id)
{
    for (size_t i = 0; i < k->n; i++)
        if (k->nodes[i].id == id)
            return &k->nodes[i];
    return NULL;
}

/* ---- The file ---- */

static void node_encode(const struct peer_dir *node, uint8_t bytes[PEER_DIRS_NODE_BYTES])
{
    le64_put(bytes, node->id);
    le64_put(bytes + 8, node->incarnation);
    le64_put(bytes + 16, node->start);
    le64_put(bytes + 24, node->held);
    le64_put(bytes + 32, node->lot);
}

static struct peer_dir node_decode(const uint8_t *bytes, bool is_first_version)
{
    struct peer_dir node = {.id = le64_get(bytes), .incarnation = le64_get(bytes + 8), .start = le64_get(bytes + 16)};
    if (is_first_version)
        return node;
    node.held = le64_get(bytes + 24);
    node.lot = le64_get(bytes + 32);
    return node;
}

static size_t encode(const void *ctx, uint8_t *bytes)
{
    const struct peer_dirs *k = ctx;
    size_t len = PEER_DIRS_HEAD_BYTES;
    memset(bytes, 0, PEER_DIRS_HEAD_BYTES);
    le32_put(bytes + 4, PEER_DIRS_VERSION);
    memcpy(bytes + 8, peer_dirs_magic, sizeof peer_dirs_magic);
    le32_put(bytes + 16, (uint32_t)k->n);
    for (size_t i = 0; i < k->n; i++, len += PEER_DIRS_NODE_BYTES)
        node_encode(&k->nodes[i], bytes + len);
    le32_put(bytes, crc32c(0, bytes + 4, len - 4));
    return len;
}

/* The version of the file that the next change will have. */
static uint64_t next_version(const struct peer_dirs *k)
{
    return k->file.version + 1;
}

static int decode(struct peer_dirs *k, const uint8_t *bytes, size_t len)
{
    if (len < PEER_DIRS_HEAD_BYTES || memcmp(bytes + 8, peer_dirs_magic, sizeof peer_dirs_magic) != 0)
        return PEER_DIRS_ECORRUPT;
    size_t n = le32_get(bytes + 16);
    uint32_t version = le32_get(bytes + 4);
    size_t node_bytes = version == 1 ? PEER_DIRS_NODE_BYTES_V1 : PEER_DIRS_NODE_BYTES;
    if (version == 0 || version > PEER_DIRS_VERSION || n > PEER_DIRS_NODES_MAX ||
        len != PEER_DIRS_HEAD_BYTES + n * node_bytes || le32_get(bytes) != crc32c(0, bytes + 4, len - 4))
        return PEER_DIRS_ECORRUPT;
    for (size_t i = 0; i < n; i++)
        k->nodes[i] = node_decode(bytes + PEER_DIRS_HEAD_BYTES + i * node_bytes, version == 1);
    k->n = n;
    return 0;
}

int peer_dirs_open(struct peer_dirs *k, struct io *io, char error[256])
{
    uint8_t bytes[PEER_DIRS_FILE_BYTES + 1];
    *k = (struct peer_dirs){.file = {.io = io,
                                     .lane = IO_LANE_LOG, /* The other lane may be busy for seconds. */
                                     .name = PEER_DIRS_NAME,
                                     .draft = PEER_DIRS_NAME_NEW,
                                     .bytes_max = PEER_DIRS_FILE_BYTES,
                                     .encode = encode,
                                     .ctx = k}};
    long len = io_read_file(io, PEER_DIRS_NAME, bytes, sizeof bytes);
    if (len == IO_ENOENT)
        return 0;
    if (len < 0) {
        snprintf(error, 256, "the file " PEER_DIRS_NAME " cannot be read: %s", io_error());
        return PEER_DIRS_EIO;
    }
    int rc = decode(k, bytes, (size_t)len);
    if (rc != 0)
        snprintf(error, 256,
                 "the file " PEER_DIRS_NAME
                 " is corrupt or has an unsupported version. It records the data directories of the other nodes; if "
                 "none of them has lost its disk, delete the file and start again");
    return rc;
}

void peer_dirs_close(struct peer_dirs *k)
{
    background_file_release(&k->file);
}

/* ---- Meeting ---- */

int peer_dirs_meet(struct peer_dirs *k, uint64_t id, uint64_t incarnation, uint64_t start, uint64_t lot, uint64_t last)
{
    struct peer_dir *node = find(k, id);
    if (node == NULL && k->n == PEER_DIRS_NODES_MAX) {
        snprintf(io_error(), IO_ERROR_MAX, "too many nodes are on record (limit: %d)", PEER_DIRS_NODES_MAX);
        return PEER_DIRS_EIO;
    }
    if (node == NULL || node->incarnation == 0) {
        node = node != NULL ? node : &k->nodes[k->n++];
        *node = (struct peer_dir){id, incarnation, start, 0, lot, next_version(k)};
        k->has_news = true;
        background_file_change(&k->file);
        return 0;
    }
    if (node->incarnation != incarnation)
        return PEER_DIRS_EOTHER;
    bool is_new = start > node->start || (start == node->start && node->lot == 0 && lot != 0);
    if (start < node->start || last < node->held || (!is_new && lot != 0 && lot != node->lot))
        return PEER_DIRS_EOLDER;
    if (is_new) {
        node->start = start;
        node->lot = lot;
        k->has_news = true;
        background_file_change(&k->file);
    }
    return 0;
}

/* ---- What others have met ---- */

size_t peer_dirs_tell(const struct peer_dirs *k, const uint64_t *ids, size_t n, uint8_t *bytes)
{
    size_t len = 0;
    for (size_t i = 0; i < n; i++) {
        const struct peer_dir *met = find((struct peer_dirs *)k, ids[i]);
        if (met == NULL || met->incarnation == 0)
            continue;
        struct peer_dir node = *met;
        node.held = 0; /* A greeting that is on its way may tell of a log that was shorter then. */
        node_encode(&node, bytes + len);
        len += PEER_DIRS_NODE_BYTES;
    }
    return len;
}

/* Whom we have met ourselves we know better, but for later starts of him. */
static bool hear_of(struct peer_dirs *k, const struct peer_dir *told)
{
    struct peer_dir *node = find(k, told->id);
    if (told->id == 0 || told->incarnation == 0 || (node == NULL && k->n == PEER_DIRS_NODES_MAX))
        return false;
    if (node == NULL) {
        node = &k->nodes[k->n++];
        *node = (struct peer_dir){.id = told->id};
    }
    if (node->incarnation != 0 && (node->incarnation != told->incarnation || node->start >= told->start))
        return false;
    uint64_t version = node->incarnation == 0 ? next_version(k) : node->version;
    *node = (struct peer_dir){told->id, told->incarnation, told->start, node->held, told->lot, version};
    return true;
}

int peer_dirs_hear(struct peer_dirs *k, const uint8_t *bytes, size_t len)
{
    bool any = false;
    if (len % PEER_DIRS_NODE_BYTES != 0 || len > PEER_DIRS_NODES_MAX * PEER_DIRS_NODE_BYTES)
        return PEER_DIRS_ECORRUPT;
    for (size_t at = 0; at < len; at += PEER_DIRS_NODE_BYTES) {
        struct peer_dir told = node_decode(bytes + at, false);
        any |= hear_of(k, &told);
    }
    if (any)
        background_file_change(&k->file);
    k->has_news |= any;
    return 0;
}

bool peer_dirs_is_durable(const struct peer_dirs *k, uint64_t id)
{
    const struct peer_dir *node = find((struct peer_dirs *)k, id);
    return node == NULL || node->version <= k->file.durable_version;
}

bool peer_dirs_has_met(const struct peer_dirs *k, uint64_t id)
{
    const struct peer_dir *node = find((struct peer_dirs *)k, id);
    return node != NULL && node->incarnation != 0;
}

uint64_t peer_dirs_incarnation(const struct peer_dirs *k, uint64_t id)
{
    const struct peer_dir *node = find((struct peer_dirs *)k, id);
    return node != NULL ? node->incarnation : 0;
}

void peer_dirs_holds(struct peer_dirs *k, uint64_t id, uint64_t index)
{
    struct peer_dir *node = find(k, id);
    if (node != NULL && index > node->held)
        node->held = index;
}

static size_t name_all(struct peer_dirs *k, const uint64_t *ids, size_t n)
{
    size_t before = k->n;
    for (size_t i = 0; i < n && k->n < PEER_DIRS_NODES_MAX; i++)
        if (find(k, ids[i]) == NULL)
            k->nodes[k->n++] = (struct peer_dir){.id = ids[i], .version = next_version(k)};
    return k->n - before;
}

void peer_dirs_name(struct peer_dirs *k, const uint64_t *ids, size_t n)
{
    if (name_all(k, ids, n) > 0)
        background_file_change(&k->file);
}

static bool has_gone(uint64_t id, const uint64_t *members, size_t n)
{
    bool is_lower = false;
    for (size_t i = 0; i < n; i++) {
        if (members[i] == id)
            return false;
        is_lower = is_lower || id < members[i];
    }
    return is_lower;
}

void peer_dirs_members(struct peer_dirs *k, const uint64_t *ids, size_t n)
{
    size_t kept = 0, before = k->n;
    for (size_t i = 0; i < before; i++)
        if (!has_gone(k->nodes[i].id, ids, n))
            k->nodes[kept++] = k->nodes[i];
    k->n = kept;
    if (name_all(k, ids, n) > 0 || kept < before)
        background_file_change(&k->file);
}

uint64_t peer_dirs_highest(const struct peer_dirs *k)
{
    uint64_t highest = 0;
    for (size_t i = 0; i < k->n; i++)
        if (k->nodes[i].id > highest)
            highest = k->nodes[i].id;
    return highest;
}
