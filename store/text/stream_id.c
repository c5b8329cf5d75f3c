/* stream_id.c - Redis reads the two numbers of an ID leniently: it accepts leading blanks, zeros and a plus sign. */
#include "store/text/stream_id.h"
#include "store/text/number.h"
#include <errno.h>
#include <stdlib.h>

#define ID_INPUT_BYTES_MAX 127
#define U64_DIGITS_MAX 20

bool stream_id_increment(struct stream_id *id)
{
    if (stream_id_equal(*id, STREAM_ID_MAX))
        return false;
    id->ms += id->seq == UINT64_MAX;
    id->seq = id->seq == UINT64_MAX ? 0 : id->seq + 1;
    return true;
}

bool stream_id_decrement(struct stream_id *id)
{
    if (stream_id_equal(*id, STREAM_ID_MIN))
        return false;
    id->ms -= id->seq == 0;
    id->seq = id->seq == 0 ? UINT64_MAX : id->seq - 1;
    return true;
}

static bool read_number(const char *text, uint64_t *ret)
{
    int64_t n;
    char *end;
    if (number_read_int(text, strlen(text), &n)) {
        *ret = (uint64_t)n;
        return n >= 0;
    }
    errno = 0;
    *ret = strtoull(text, &end, 10);
    return errno == 0 && end != text && *end == '\0';
}

static bool read_numbers(struct bytes text, uint64_t default_seq, struct stream_id *ret)
{
    char copy[ID_INPUT_BYTES_MAX + 1];
    struct stream_id id = {.seq = default_seq};
    if (text.len == 0 || text.len > ID_INPUT_BYTES_MAX)
        return false;
    memcpy(copy, text.base, text.len);
    copy[text.len] = '\0';
    char *dash = strchr(copy, '-');
    if (dash != NULL)
        *dash = '\0';
    if (!read_number(copy, &id.ms) || (dash != NULL && !read_number(dash + 1, &id.seq)))
        return false;
    *ret = id;
    return true;
}

bool stream_id_read(struct bytes text, struct stream_id *ret)
{
    return read_numbers(text, 0, ret);
}

bool stream_id_read_bound(struct bytes text, uint64_t default_seq, struct stream_id *ret)
{
    if (text.len != 1 || (text.base[0] != '-' && text.base[0] != '+'))
        return read_numbers(text, default_seq, ret);
    *ret = text.base[0] == '-' ? STREAM_ID_MIN : STREAM_ID_MAX;
    return true;
}

static size_t write_number(char *out, uint64_t n)
{
    char digits[U64_DIGITS_MAX];
    size_t at = sizeof digits;
    do
        digits[--at] = (char)('0' + n % 10);
    while ((n /= 10) != 0);
    memcpy(out, digits + at, sizeof digits - at);
    return sizeof digits - at;
}

size_t stream_id_write(char out[STREAM_ID_TEXT_BYTES_MAX], struct stream_id id)
{
    size_t len = write_number(out, id.ms);
    out[len++] = '-';
    return len + write_number(out + len, id.seq);
}
