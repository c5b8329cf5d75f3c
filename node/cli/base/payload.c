/* payload.c - reads a value from an argument or from standard input. */
#include "node/cli/base/payload.h"
#include "store/base/file.h"
#include "store/base/text_file.h"
#include "store/base/utf8.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define INPUT_BYTES_MAX (512u << 20) /* The cluster's own limits are lower. */

static enum ctl_exit read_input(struct buf *ret)
{
    if (file_read_stream(stdin, INPUT_BYTES_MAX, ret))
        return CTL_OK;
    if (ferror(stdin))
        return ctl_say(CTL_USAGE, "standard input: %s", strerror(errno));
    return ctl_say(CTL_USAGE, "the value on standard input is too long to buffer (limit: %u MiB)",
                   INPUT_BYTES_MAX >> 20);
}

static bool has_mark(struct bytes input)
{
    return bytes_begin(input, TEXT_FILE_MARK) || text_file_wide_encoding(input) != nullptr;
}

static enum ctl_exit decode(struct buf *input)
{
    char why[TEXT_FILE_WHY_MAX];
    return text_file_decode(input, why) ? CTL_OK : ctl_say(CTL_INPUT, "standard input: %s", why);
}

/* ---- Lines ---- */

/* Almost any bytes are valid UTF-16, so the reader turns appended UTF-8 lines into other characters. Wide text has a
 * NUL in each line end, so those lines are what follows the last NUL. */
static bool ends_in_narrow_lines(struct bytes wide)
{
    const uint8_t *nul = memrchr(wide.base, '\0', wide.len);
    size_t start = nul != NULL ? ((size_t)(nul - wide.base) | 1) + 1 : 2;
    if (start >= wide.len)
        return false;
    struct bytes end = bytes_at(wide.base + start, wide.len - start);
    return memchr(end.base, '\n', end.len) != NULL && utf8_is_valid(end);
}

enum ctl_exit payload_read_lines(struct buf *ret)
{
    enum ctl_exit status = read_input(ret);
    if (status != CTL_OK)
        return status;
    bool is_mixed = text_file_wide_encoding(buf_bytes(ret)) != nullptr && ends_in_narrow_lines(buf_bytes(ret));
    status = decode(ret);
    if (status == CTL_OK && is_mixed)
        return ctl_say(
            CTL_INPUT,
            "standard input begins as UTF-16, but seems to end with UTF-8 lines; save all of it as UTF-8 text");
    return status;
}

/* ---- Values ---- */

/* JSON in plain UTF-8 is stored byte for byte, with its line ends. */
static enum ctl_exit decode_typed(const char *type, struct buf *input)
{
    bool is_json = strcasecmp(type, "json") == 0;
    if (is_json && !has_mark(buf_bytes(input)) && strlen(input->text) == input->len && utf8_is_valid(buf_bytes(input)))
        return CTL_OK;
    enum ctl_exit status = decode(input);
    while (!is_json && input->len > 0 && input->text[input->len - 1] == '\n')
        input->len--;
    return status;
}

static enum ctl_exit read_value(const char *type, struct buf *ret)
{
    enum ctl_exit status = read_input(ret);
    if (status != CTL_OK)
        return status;
    if (type != NULL && strcasecmp(type, "str") != 0 && strcasecmp(type, "raw") != 0)
        return decode_typed(type, ret);
    if (has_mark(buf_bytes(ret)))
        ctl_say(CTL_OK, "warning: standard input starts with a byte order mark, which becomes part of the value");
    return CTL_OK;
}

enum ctl_exit payload_read(const struct ctl *ctl, const char *argument, struct buf *ret)
{
    if (strcmp(argument, "-") == 0)
        return read_value(option_text(ctl->options, "type"), ret);
    if (!buf_reserve(ret, strlen(argument) + 1))
        return ctl_say(CTL_UNAVAILABLE, "out of memory");
    buf_append(ret, argument, strlen(argument));
    return CTL_OK;
}

enum ctl_exit payload_read_at_most(const struct ctl *ctl, const char *argument, size_t len_max, struct buf *ret)
{
    enum ctl_exit status = payload_read(ctl, argument, ret);
    if (status == CTL_OK && ret->len > len_max)
        return ctl_say(CTL_REFUSED, "TOOLARGE the value has %zu bytes (limit: %zu)", ret->len, len_max);
    return status;
}
