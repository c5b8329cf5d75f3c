/* payload.c - reads a value from an argument or from standard input. */
#include "node/cli/base/payload.h"
#include "node/cli/base/shape.h"
#include "store/base/file.h"
#include "store/base/text_file.h"
#include "store/base/utf8.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define INPUT_BYTES_MAX (512u << 20) /* The cluster's own limits are lower. */

enum ctl_exit payload_read_input(struct buf *ret)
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
    enum ctl_exit status = payload_read_input(ret);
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

/* ---- Types ---- */

/* The value that payload_check() has last found to be JSON. Parsing is most of the cost of a large one. */
static struct bytes checked_json;

const char *payload_type(const struct ctl *ctl, struct bytes value)
{
    const char *type = option_text(ctl->options, "type");
    bool is_checked = value.len > 0 && value.base == checked_json.base && value.len == checked_json.len;
    return type == nullptr && (is_checked || shape_of(value, nullptr) == SHAPE_JSON) ? "json" : type;
}

/* Binary data can start with the bytes of a mark by chance. */
static bool is_marked_text(struct bytes value)
{
    struct buf copy = {0};
    char why[TEXT_FILE_WHY_MAX];
    bool is_text = has_mark(value) && buf_append(&copy, value.base, value.len) && text_file_decode(&copy, why);
    buf_release(&copy);
    return is_text;
}

enum ctl_exit payload_check(const struct ctl *ctl, struct bytes value, const char *what)
{
    char why[SHAPE_WHY_MAX];
    if (option_text(ctl->options, "type") != nullptr)
        return CTL_OK;
    if (is_marked_text(value))
        return ctl_say(CTL_INPUT,
                       "%s starts with a byte order mark; remove it, add --json to decode JSON from standard input, or "
                       "add --type str to store these bytes",
                       what);
    enum shape shape = shape_of(value, why);
    checked_json = shape == SHAPE_JSON ? value : (struct bytes){};
    if (shape == SHAPE_NEAR_JSON)
        return ctl_say(CTL_INPUT,
                       "%s looks like JSON, but cannot be read (%s); correct it, or add --type str to store text", what,
                       why);
    return CTL_OK;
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
    enum ctl_exit status = payload_read_input(ret);
    bool is_text = type != NULL && strcasecmp(type, "str") != 0 && strcasecmp(type, "raw") != 0;
    return status == CTL_OK && is_text ? decode_typed(type, ret) : status;
}

enum ctl_exit payload_read(const struct ctl *ctl, const char *argument, struct buf *ret)
{
    enum ctl_exit status = CTL_OK;
    if (strcmp(argument, "-") == 0)
        status = read_value(option_text(ctl->options, "type"), ret);
    else if (buf_reserve(ret, strlen(argument) + 1))
        buf_append(ret, argument, strlen(argument));
    else
        status = ctl_say(CTL_UNAVAILABLE, "out of memory");
    return status == CTL_OK ? payload_check(ctl, buf_bytes(ret), "the value") : status;
}

enum ctl_exit payload_read_at_most(const struct ctl *ctl, const char *argument, size_t len_max, struct buf *ret)
{
    enum ctl_exit status = payload_read(ctl, argument, ret);
    if (status == CTL_OK && ret->len > len_max)
        return ctl_say(CTL_REFUSED, "TOOLARGE the value has %zu bytes (limit: %zu)", ret->len, len_max);
    return status;
}
