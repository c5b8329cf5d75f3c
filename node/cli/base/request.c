/* request.c - expands templates. They are constants of the program, so a malformed one fails an assertion. */
#include "node/cli/base/request.h"
#include "node/cli/base/payload.h"
#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#define TEXT_BYTES sizeof((struct ctl_request){0}.texts[0])

/* ---- Values. Each function returns false if the value is missing. ---- */

static bool add_bytes(struct ctl_request *r, const char *bytes, size_t len)
{
    assert(r->argc < CTL_REQUEST_WORDS_MAX);
    r->argv[r->argc] = bytes;
    r->lens[r->argc++] = len;
    return bytes != NULL;
}

static bool add_text(struct ctl_request *r, const char *text)
{
    return add_bytes(r, text, text != NULL ? strlen(text) : 0);
}

static bool add_copy(struct ctl_request *r, const char *text)
{
    assert(r->argc < CTL_REQUEST_WORDS_MAX);
    return add_text(r, strcpy(r->texts[r->argc], text));
}

static bool add_number(struct ctl_request *r, int64_t n)
{
    char digits[TEXT_BYTES];
    snprintf(digits, sizeof digits, "%" PRId64, n);
    return add_copy(r, digits);
}

static const char *argument(const struct ctl *ctl, char digit)
{
    int index = digit - '1' + (ctl->verb != NULL);
    return index < ctl->argc ? ctl->argv[index] : NULL;
}

static bool add_option(struct ctl_request *r, const struct option_slot *option)
{
    if (option->row->value == NULL)
        return option->is_given;
    if (option->row->kind == OPTION_TEXT)
        return add_text(r, option->text);
    return option->is_given && add_number(r, option->number);
}

static bool add_word(struct ctl_request *r, const char *word, va_list *values)
{
    if (word[0] == '$' && isdigit((unsigned char)word[1]))
        return add_text(r, argument(r->ctl, word[1]));
    if (strcmp(word, "$VALUE") == 0)
        return add_bytes(r, r->ctl->value->text, r->ctl->value->len);
    if (strcmp(word, "$TYPE") == 0)
        return add_text(r, payload_type(r->ctl, buf_bytes(r->ctl->value)));
    if (word[0] == '$')
        return add_option(r, option_slot(r->ctl->options, word + 1));
    if (word[0] != '%')
        return add_copy(r, word);
    if (strcmp(word, "%s") == 0)
        return add_text(r, va_arg(*values, const char *));
    if (strcmp(word, "%d") == 0)
        return add_number(r, va_arg(*values, int));
    if (strcmp(word, "%" PRId64) == 0)
        return add_number(r, va_arg(*values, int64_t));
    assert(strcmp(word, "%.*s") == 0);
    size_t len = (size_t)va_arg(*values, int);
    return add_bytes(r, va_arg(*values, const char *), len);
}

/* ---- Templates ---- */

/* Adds the words from *at to the next bracket or the end, and advances *at. Returns false if a value is missing. */
static bool add_words(struct ctl_request *r, const char **at, va_list *values)
{
    bool is_complete = true;
    for (size_t len; *at += strspn(*at, " "), (len = strcspn(*at, " []")) > 0; *at += len) {
        char word[TEXT_BYTES] = "";
        assert(len < sizeof word);
        is_complete &= add_word(r, memcpy(word, *at, len), values);
    }
    return is_complete;
}

static void add_template(struct ctl_request *r, const char *template, va_list *values)
{
    for (const char *at = template; *at != '\0';) {
        bool is_optional = *at == '[';
        int argc = r->argc;
        at += *at == '[' || *at == ']';
        if (!add_words(r, &at, values)) {
            assert(is_optional);
            r->argc = argc;
        }
    }
}

struct ctl_request *ctl_request_add(struct ctl_request *r, const char *template, ...)
{
    va_list values;
    va_start(values, template);
    add_template(r, template, &values);
    va_end(values);
    return r;
}

void ctl_request_add_plain(struct ctl_request *r, const char *template)
{
    assert(strchr(template, '%') == NULL);
    add_template(r, template, NULL);
}

bool ctl_expand_message(const struct ctl *ctl, const char *message, struct buf *ret)
{
    for (const char *dollar; (dollar = strchr(message, '$')) != NULL;) {
        char name[TEXT_BYTES] = "";
        sscanf(dollar, "$%23[1-9a-z-]", name);
        const char *value = isdigit((unsigned char)name[0]) ? argument(ctl, name[0]) : option_text(ctl->options, name);
        buf_append(ret, message, (size_t)(dollar - message));
        buf_append(ret, value, strlen(value));
        message = dollar + 1 + strlen(name);
    }
    return buf_append(ret, message, strlen(message) + 1);
}

/* ---- Sending ---- */

enum ctl_exit ctl_request_call(const struct ctl_request *r, struct resp_value **ret)
{
    return ctl_call(r->ctl, r->is_write, r->argc, r->argv, r->lens, ret);
}

enum ctl_exit ctl_request_ask(const struct ctl_request *r, struct resp_value **ret)
{
    return ctl_ask(r->ctl, r->is_write, r->argc, r->argv, r->lens, ret);
}
