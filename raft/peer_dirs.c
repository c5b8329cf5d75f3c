/* peer_dirs.c - see peer_dirs.h. The file is small and is written whole, once for each directory met and each new start of one:
 * a crash leaves the old file or the new one. A start number that cannot be stored is no reason to turn a peer away; a
 * directory that cannot be is, since after our next start another one could pass for it. */
#include "raft/peer_dirs.h"
#include "raft/io/crc32c.h"
#include "raft/io/le.h"
#include <stdio.h>
#include <string.h>

#define KNOWN_HEAD_BYTES 24
#define KNOWN_NODE_BYTES_V1 24
#define KNOWN_FILE_BYTES (KNOWN_HEAD_BYTES + KNOWN_NODES_MAX * KNOWN_NODE_BYTES)

static const uint8_t known_magic[8] = "HFLTKNOW";

static struct known_node *find(struct known *k, uint64_t id)
{
    for (size_t i = 0; i < k->n; i++)
        if (k->nodes[i].id == id)
            return &k->nodes[i];
    return NULL;
}

/* ---- The file ---- */

static void node_encode(const struct known_node *node, uint8_t bytes[KNOWN_NODE_BYTES])
{
    le64_put(bytes, node->id);
    le64_put(bytes + 8, node->incarnation);
    le64_put(bytes + 16, node->start);
    le64_put(bytes + 24, node->held);
    le64_put(bytes + 32, node->lot);
}

static struct known_node node_decode(const uint8_t *bytes, bool is_first_version)
{
    struct known_node node = {.id = le64_get(bytes), .incarnation = le64_get(bytes + 8), .start = le64_get(bytes + 16)};
    if (is_first_version)
        return node;
    node.held = le64_get(bytes + 24);
    node.lot = le64_get(bytes + 32);
    return node;
}

static size_t encode(const struct known *k, uint8_t bytes[KNOWN_FILE_BYTES])
{
    size_t len = KNOWN_HEAD_BYTES;
    memset(bytes, 0, KNOWN_HEAD_BYTES);
    le32_put(bytes + 4, KNOWN_VERSION);
    memcpy(bytes + 8, known_magic, sizeof known_magic);
    le32_put(bytes + 16, (uint32_t)k->n);
    for (size_t i = 0; i < k->n; i++, len += KNOWN_NODE_BYTES)
        node_encode(&k->nodes[i], bytes + len);
    le32_put(bytes, crc32c(0, bytes + 4, len - 4));
    return len;
}

static int write_new(struct known *k)
{
    uint8_t bytes[KNOWN_FILE_BYTES];
    struct iovec iov = {bytes, encode(k, bytes)};
    const struct io_ops *ops = k->io->ops;
    struct io_file *file;
    int rc = ops->unlink(k->io, KNOWN_NAME_NEW); /* Left by a crash. */
    if (rc == 0 || rc == IO_ENOENT)
        rc = ops->open(k->io, KNOWN_NAME_NEW, IO_READ | IO_WRITE | IO_CREATE, &file);
    if (rc != 0)
        return rc;
    rc = ops->pwritev(file, &iov, 1, 0);
    if (rc == 0)
        rc = ops->sync(file);
    ops->close(file);
    return rc;
}

static int store(struct known *k)
{
    int rc = write_new(k);
    if (rc == 0)
        rc = k->io->ops->rename(k->io, KNOWN_NAME_NEW, KNOWN_NAME);
    if (rc == 0)
        rc = k->io->ops->sync_dir(k->io);
    k->unsaved = rc != 0;
    return rc == 0 ? 0 : KNOWN_EIO;
}

static int decode(struct known *k, const uint8_t *bytes, size_t len)
{
    if (len < KNOWN_HEAD_BYTES || memcmp(bytes + 8, known_magic, sizeof known_magic) != 0)
        return KNOWN_ECORRUPT;
    size_t n = le32_get(bytes + 16);
    uint32_t version = le32_get(bytes + 4);
    size_t node_bytes = version == 1 ? KNOWN_NODE_BYTES_V1 : KNOWN_NODE_BYTES;
    if (version == 0 || version > KNOWN_VERSION || n > KNOWN_NODES_MAX || len != KNOWN_HEAD_BYTES + n * node_bytes ||
        le32_get(bytes) != crc32c(0, bytes + 4, len - 4))
        return KNOWN_ECORRUPT;
    for (size_t i = 0; i < n; i++)
        k->nodes[i] = node_decode(bytes + KNOWN_HEAD_BYTES + i * node_bytes, version == 1);
    k->n = n;
    return 0;
}

int known_open(struct known *k, struct io *io, char error[256])
{
    uint8_t bytes[KNOWN_FILE_BYTES + 1];
    struct io_file *file;
    *k = (struct known){.io = io};
    int rc = io->ops->open(io, KNOWN_NAME, IO_READ, &file);
    if (rc == IO_ENOENT)
        return 0;
    long len = rc == 0 ? io->ops->pread(file, bytes, sizeof bytes, 0) : -1;
    if (rc == 0)
        io->ops->close(file);
    if (len < 0) {
        snprintf(error, 256, "the file " KNOWN_NAME " cannot be read: %s", io->error);
        return KNOWN_EIO;
    }
    rc = decode(k, bytes, (size_t)len);
    if (rc != 0)
        snprintf(error, 256,
                 "the file " KNOWN_NAME " is damaged, or of another version: it says which data directories the other "
                 "nodes had. If none of them has lost its disk, it may be deleted");
    return rc;
}

/* ---- Meeting ---- */

static int add(struct known *k, struct known_node node)
{
    if (k->n == KNOWN_NODES_MAX) {
        snprintf(k->io->error, sizeof k->io->error, "more than %d nodes were met", KNOWN_NODES_MAX);
        return KNOWN_EIO;
    }
    k->nodes[k->n++] = node;
    int rc = store(k);
    k->n -= rc != 0;
    k->has_news |= rc == 0;
    return rc;
}

static int meet_named(struct known *k, struct known_node *node, uint64_t incarnation, uint64_t start, uint64_t lot)
{
    node->incarnation = incarnation;
    node->start = start;
    node->lot = lot;
    int rc = store(k);
    if (rc != 0)
        node->incarnation = 0;
    k->has_news |= rc == 0;
    return rc;
}

int known_meet(struct known *k, uint64_t id, uint64_t incarnation, uint64_t start, uint64_t lot, uint64_t last)
{
    struct known_node *node = find(k, id);
    if (node == NULL)
        return add(k, (struct known_node){.id = id, .incarnation = incarnation, .start = start, .lot = lot});
    if (node->incarnation == 0)
        return meet_named(k, node, incarnation, start, lot);
    if (node->incarnation != incarnation)
        return KNOWN_EOTHER;
    bool is_new = start > node->start || (start == node->start && node->lot == 0 && lot != 0);
    if (start < node->start || last < node->held || (!is_new && lot != 0 && lot != node->lot))
        return KNOWN_EOLDER;
    if (is_new) {
        node->start = start;
        node->lot = lot;
        k->has_news = true;
        store(k);
    }
    return 0;
}

/* ---- What others have met ---- */

size_t known_tell(const struct known *k, const uint64_t *ids, size_t n, uint8_t *bytes)
{
    size_t len = 0;
    for (size_t i = 0; i < n; i++) {
        const struct known_node *met = find((struct known *)k, ids[i]);
        if (met == NULL || met->incarnation == 0)
            continue;
        struct known_node node = *met;
        node.held = 0; /* A greeting that is on its way may tell of a log that was shorter then. */
        node_encode(&node, bytes + len);
        len += KNOWN_NODE_BYTES;
    }
    return len;
}

/* Whom we have met ourselves we know better, but for later starts of him. */
static bool hear_of(struct known *k, const struct known_node *told)
{
    struct known_node *node = find(k, told->id);
    if (told->id == 0 || told->incarnation == 0 || (node == NULL && k->n == KNOWN_NODES_MAX))
        return false;
    if (node == NULL)
        k->nodes[k->n++] = *told;
    else if (node->incarnation == 0 || (node->incarnation == told->incarnation && node->start < told->start))
        *node = (struct known_node){told->id, told->incarnation, told->start, node->held, told->lot};
    else
        return false;
    return true;
}

int known_hear(struct known *k, const uint8_t *bytes, size_t len)
{
    bool any = false;
    if (len % KNOWN_NODE_BYTES != 0 || len > KNOWN_NODES_MAX * KNOWN_NODE_BYTES)
        return KNOWN_ECORRUPT;
    for (size_t at = 0; at < len; at += KNOWN_NODE_BYTES) {
        struct known_node told = node_decode(bytes + at, false);
        any |= hear_of(k, &told);
    }
    if (any)
        store(k);
    k->has_news |= any;
    return 0;
}

void known_save(struct known *k)
{
    if (k->unsaved)
        store(k);
}

bool known_has_met(const struct known *k, uint64_t id)
{
    const struct known_node *node = find((struct known *)k, id);
    return node != NULL && node->incarnation != 0;
}

void known_holds(struct known *k, uint64_t id, uint64_t index)
{
    struct known_node *node = find(k, id);
    if (node != NULL && index > node->held)
        node->held = index;
}

static size_t name_all(struct known *k, const uint64_t *ids, size_t n)
{
    size_t before = k->n;
    for (size_t i = 0; i < n && k->n < KNOWN_NODES_MAX; i++)
        if (find(k, ids[i]) == NULL)
            k->nodes[k->n++] = (struct known_node){.id = ids[i]};
    return k->n - before;
}

void known_name(struct known *k, const uint64_t *ids, size_t n)
{
    if (name_all(k, ids, n) > 0)
        store(k); /* A failure is made good by known_save(). */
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

void known_members(struct known *k, const uint64_t *ids, size_t n)
{
    size_t kept = 0, before = k->n;
    for (size_t i = 0; i < before; i++)
        if (!has_gone(k->nodes[i].id, ids, n))
            k->nodes[kept++] = k->nodes[i];
    k->n = kept;
    if (name_all(k, ids, n) > 0 || kept < before)
        store(k);
}

uint64_t known_highest(const struct known *k)
{
    uint64_t highest = 0;
    for (size_t i = 0; i < k->n; i++)
        if (k->nodes[i].id > highest)
            highest = k->nodes[i].id;
    return highest;
}
