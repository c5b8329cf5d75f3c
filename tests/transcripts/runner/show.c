/* show.c - a reply takes one line, unless it is a text of several lines. */
#include "tests/transcripts/runner/show.h"
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define LONG_BYTES 1024 /* Of a longer string, only the first bytes and the length are shown. */
#define FIRST_BYTES 16

static void show_escaped(const char *text, size_t len, bool is_quoted)
{
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)text[i];
        if (c == '\n' || c == '\r' || c == '\t')
            step_print("\\%c", c == '\n' ? 'n' : c == '\r' ? 'r' : 't');
        else if (c < ' ' || c > '~' || (c == ';' && i > 0 && text[i - 1] == ' ')) /* That separates replies. */
            step_print("\\x%02x", c);
        else
            step_print("%s%c", is_quoted && (c == '"' || c == '\\') ? "\\" : "", c);
    }
}

static void show_string(const struct resp_value *v)
{
    step_print("\"");
    show_escaped(v->bytes, v->len > LONG_BYTES ? FIRST_BYTES : v->len, true);
    step_print("\"");
    if (v->len > LONG_BYTES)
        step_print("... (%zu bytes)", v->len);
}

/* A field may contain the wildcards of a shell. */
static bool is_selected(struct words fields, const char *name, size_t len)
{
    char copy[256];
    snprintf(copy, sizeof copy, "%.*s", (int)len, name);
    for (size_t i = 0; i < fields.n; i++)
        if (fnmatch(fields.at[i].text, copy, 0) == 0)
            return true;
    return false;
}

/* ---- Aggregates ---- */

static bool has_selected_pair(const struct resp_value *v, size_t n_parts, struct words fields)
{
    for (size_t i = 0; n_parts % 2 == 0 && i < n_parts; i += 2)
        if (v->parts[i].bytes != NULL && is_selected(fields, v->parts[i].bytes, v->parts[i].len))
            return true;
    return false;
}

static void show_value(const struct resp_value *v, struct words fields);

static void show_aggregate(const struct resp_value *v, struct words fields)
{
    size_t n = (size_t)v->n * (v->type == RESP_MAP ? 2 : 1), n_shown = 0;
    bool selects = has_selected_pair(v, n, fields);
    step_print("%s", v->type == RESP_MAP ? "{" : v->type == RESP_SET ? "set [" : v->type == RESP_PUSH ? "push [" : "[");
    for (size_t i = 0; i < n; i++) {
        const struct resp_value *name = &v->parts[i - i % 2];
        if (selects && (name->bytes == NULL || !is_selected(fields, name->bytes, name->len)))
            continue;
        step_print("%s", n_shown++ == 0 ? "" : v->type == RESP_MAP && i % 2 == 1 ? ": " : ", ");
        show_value(&v->parts[i], selects ? (struct words){0} : fields);
    }
    step_print("%s", v->type == RESP_MAP ? "}" : "]");
}

static void show_value(const struct resp_value *v, struct words fields)
{
    switch (v->type) {
    case RESP_NIL:
        step_print("nil");
        break;
    case RESP_ERROR:
    case RESP_SIMPLE:
    case RESP_BIGNUM:
        step_print("%s", v->type == RESP_ERROR ? "(error) " : "");
        show_escaped(v->bytes, v->len, false);
        break;
    case RESP_INT:
        step_print("%" PRId64, v->n);
        break;
    case RESP_BOOL:
        step_print("%s", v->n != 0 ? "true" : "false");
        break;
    case RESP_DOUBLE:
        step_print("(double) %.17g", v->d);
        break;
    case RESP_BULK:
    case RESP_VERBATIM:
        show_string(v);
        break;
    default:
        show_aggregate(v, fields);
    }
}

/* ---- Texts ---- */

static void show_selected_words(const char *prefix, const char *line, struct words fields)
{
    size_t n_shown = 0;
    for (size_t len; (len = strcspn(line, " \r\n")) > 0; line += len + (line[len] == ' ')) {
        const char *equals = memchr(line, '=', len);
        if (equals == NULL || !is_selected(fields, line, (size_t)(equals + 1 - line)))
            continue;
        step_print("%s", n_shown++ == 0 ? prefix : " ");
        show_escaped(line, len, false);
    }
    if (n_shown > 0)
        step_print("\n");
}

static void show_text(const char *prefix, const char *text, struct words fields)
{
    for (size_t len; *(text += strspn(text, "\r\n")) != '\0'; text += len) {
        len = strcspn(text, "\r\n");
        if (fields.n > 0 && !is_selected(fields, text, strcspn(text, ":\r\n"))) {
            show_selected_words(prefix, text, fields);
            continue;
        }
        step_print("%s", prefix);
        show_escaped(text, len, false);
        step_print("\n");
    }
}

void show_reply(const char *prefix, const struct resp_value *reply, struct words fields)
{
    bool is_string = reply->type == RESP_BULK || reply->type == RESP_VERBATIM;
    if (is_string && reply->len > 0 && strlen(reply->bytes) == reply->len && reply->bytes[reply->len - 1] == '\n') {
        size_t len = step.output.len;
        show_text(prefix, reply->bytes, fields);
        if (fields.n > 0 && step.output.len == len)
            step_print("%s(no such field)\n", prefix);
        return;
    }
    step_print("%s", prefix);
    show_value(reply, fields);
    step_print("\n");
}
