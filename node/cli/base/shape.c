/* shape.c - the Lua module decodes JSON with the same library and flags. Python accepts all that they accept. */
#include "node/cli/base/shape.h"
#include <ctype.h>
#include <jansson.h>
#include <stdio.h>

constexpr int DEPTH_MAX = 128; /* As for the tables of Lua, and the lists and dicts of Python. */
#define BLANKS " \t\r\n"

static bool starts_with(struct bytes text, const char *characters)
{
    return text.len > 0 && text.base[0] != '\0' && strchr(characters, text.base[0]) != nullptr;
}

static struct bytes after(struct bytes text, size_t len)
{
    return bytes_at(text.base + len, text.len - len);
}

static struct bytes skip(struct bytes text, const char *characters)
{
    while (starts_with(text, characters))
        text = after(text, 1);
    return text;
}

static bool ends_in_bracket(struct bytes text)
{
    while (text.len > 0 && starts_with(after(text, text.len - 1), BLANKS))
        text.len--;
    return text.len > 0 && starts_with(after(text, text.len - 1), "}]");
}

/* Such as [web1,web2], but not "[INFO] a, b". */
static bool is_one_list(struct bytes text)
{
    const uint8_t *end = memchr(text.base, ']', text.len);
    size_t len = end != nullptr ? (size_t)(end - text.base) : 0;
    return memchr(text.base, ',', len) != nullptr && skip(after(text, len + 1), BLANKS).len == 0;
}

/* A shell removes the quotes of {"a":1} unless they are quoted too. Python prints {'a': 1}, and Lua writes {a = 1}. */
static bool begins_like_json(struct bytes text)
{
    struct bytes rest = skip(text, "[" BLANKS);
    if (!starts_with(rest, "{"))
        return starts_with(rest, "\"'") || is_one_list(text);
    struct bytes name = skip(after(rest, 1), "'" BLANKS);
    for (rest = name; rest.len > 0 && (isalnum(rest.base[0]) || starts_with(rest, "_-"));)
        rest = after(rest, 1);
    if (rest.len == name.len)
        return starts_with(name, "\"");
    return starts_with(skip(rest, "'" BLANKS), ":=") && ends_in_bracket(text);
}

static bool is_too_deep(json_t *json, int depth)
{
    if (!json_is_array(json) && !json_is_object(json))
        return false;
    bool is_deep = depth > DEPTH_MAX;
    for (size_t i = 0; !is_deep && i < json_array_size(json); i++)
        is_deep = is_too_deep(json_array_get(json, i), depth + 1);
    for (void *at = json_object_iter(json); !is_deep && at != nullptr; at = json_object_iter_next(json, at))
        is_deep = is_too_deep(json_object_iter_value(at), depth + 1);
    return is_deep;
}

/* Text with a document on each line is a format of its own, and no mistake. */
static bool has_more_lines(struct bytes rest)
{
    return starts_with(skip(rest, " \t\r"), "\n");
}

enum shape shape_of(struct bytes value, char *why)
{
    struct bytes text = skip(value, BLANKS);
    if (!starts_with(text, "{["))
        return SHAPE_TEXT;
    json_error_t error;
    json_t *json = json_loadb((const char *)text.base, text.len,
                              JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL | JSON_DISABLE_EOF_CHECK, &error);
    bool is_parsed = json != nullptr, is_deep = is_too_deep(json, 1);
    json_decref(json);
    struct bytes rest = after(text, is_parsed ? (size_t)error.position : 0);
    bool is_whole = skip(rest, BLANKS).len == 0;
    if (is_whole && !is_deep)
        return SHAPE_JSON;
    if (!is_whole && (!begins_like_json(text) || (is_parsed && has_more_lines(rest))))
        return SHAPE_TEXT;
    if (why != nullptr && is_whole)
        snprintf(why, SHAPE_WHY_MAX, "it has more than %d levels", DEPTH_MAX);
    else if (why != nullptr)
        snprintf(why, SHAPE_WHY_MAX, "%s", is_parsed ? "text follows its end" : error.text);
    return SHAPE_NEAR_JSON;
}
