/* read.c - entries that memory has no more. A reader goes on where the last read stopped, so that a follower that
 * is behind costs one pass. */
#include "raft/log/log_internal.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

static int read_from(struct log *l, const struct segments_point *p)
{
    const struct segment *s = segments_find(&l->segments, p->segment);
    assert(s != NULL);
    bool same = l->reader.file != NULL && l->reader.number == s->number;
    if (!same) {
        char error[256];
        reader_close(&l->reader);
        int rc = reader_open(&l->reader, l->io, s->number, NULL, error);
        if (rc != 0) {
            reader_close(&l->reader);
            snprintf(io_error(), IO_ERROR_MAX, "%.*s", IO_ERROR_MAX - 1, error);
            return rc == LOG_EVERSION ? LOG_ECORRUPT : rc;
        }
    }
    l->reader.limit = s->end; /* What is behind may be changing. */
    bool ahead = same && l->read_index >= p->index && l->read_offset >= p->offset;
    if (!ahead) {
        l->read_index = p->index;
        l->read_offset = p->offset;
    }
    return 0;
}

/* Reads up to the record of this entry, and skips damage to the records before it. */
static int read_up_to(struct log *l, uint64_t index, struct record *ret, const uint8_t **ret_payload)
{
    char name[SEGMENT_NAME_BYTES];
    uint64_t end;
    int rc;
    do {
        end = l->read_offset;
        rc = reader_next(&l->reader, &l->read_offset, ret, ret_payload);
        if (rc == 1)
            l->read_offset += record_bytes(ret->len);
    } while (rc == 1 && (ret->type == RECORD_MARK || ret->index < index));
    l->read_index = index + 1;
    if (rc == 1 && ret->index == index && ret->term == terms_at(&l->terms, index))
        return 0;
    bool is_unreadable = l->reader.unreadable_to > end;
    segment_name(name, l->reader.number);
    snprintf(io_error(), IO_ERROR_MAX, "%s: %s at offset %" PRIu64, name, is_unreadable ? "unreadable" : "corrupt",
             end);
    reader_close(&l->reader);
    return rc < 0 ? rc : is_unreadable ? LOG_EIO : LOG_ECORRUPT;
}

static int read_back(struct log *l, uint64_t index, struct log_entry *ret)
{
    const struct segments_point *p = segments_point(&l->segments, index);
    if (p == NULL)
        return LOG_ENOENT;
    int rc = read_from(l, p);
    if (rc == 0 && l->read_index > index) { /* It stopped behind: go back. */
        l->read_index = p->index;
        l->read_offset = p->offset;
    }
    struct record r = {0};
    const uint8_t *payload = NULL;
    if (rc == 0)
        rc = read_up_to(l, index, &r, &payload);
    if (rc != 0)
        return rc;
    struct blob *blob = blob_copy(payload, r.len);
    if (blob == NULL)
        return LOG_ENOMEM;
    *ret = (struct log_entry){.term = r.term, .type = r.type, .blob = blob, .len = r.len};
    return 0;
}

int log_read(struct log *l, uint64_t index, struct log_entry *ret)
{
    const struct log_entry *e = cache_get(&l->cache, index);
    if (e != NULL) {
        *ret = *e;
        if (ret->blob != NULL)
            blob_ref(ret->blob);
        return 0;
    }
    if (index < log_first(l) || index > l->terms.last)
        return LOG_ENOENT;
    int rc = read_back(l, index, ret);
    if (rc == LOG_ENOMEM)
        snprintf(io_error(), IO_ERROR_MAX, "out of memory");
    else if (rc == LOG_ECORRUPT || rc == LOG_EIO)
        snprintf(l->damage, sizeof l->damage, "%s", io_error());
    return rc;
}
