#include "store/script/tokens.h"
#include <ctype.h>
#include <stdcountof.h>

#define NO_BRACKET SIZE_MAX

static char peek(const struct tokens *t, size_t ahead)
{
    return (size_t)(t->end - t->at) > ahead ? t->at[ahead] : '\0';
}

static bool is_newline(char c)
{
    return c == '\n' || c == '\r';
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool is_name_char(char c)
{
    return isalnum((unsigned char)c) || c == '_';
}

/* Steps over one character. "\r\n" and "\n\r" count as one. */
static void step(struct tokens *t)
{
    char c = *t->at++;
    if (!is_newline(c))
        return;
    t->line++;
    t->at += is_newline(peek(t, 0)) && peek(t, 0) != c;
}

/* The number of "=" in the long bracket that starts here, or NO_BRACKET. */
static size_t bracket_level(const struct tokens *t, char bracket)
{
    size_t level = 0;
    if (peek(t, 0) != bracket)
        return NO_BRACKET;
    while (peek(t, level + 1) == '=')
        level++;
    return peek(t, level + 1) == bracket ? level : NO_BRACKET;
}

/* False: the source ends before the closing bracket. */
static bool skip_long_text(struct tokens *t, size_t level)
{
    for (t->at += level + 2; t->at < t->end; step(t)) {
        if (bracket_level(t, ']') == level) {
            t->at += level + 2;
            return true;
        }
    }
    return false;
}

/* False: a long comment is unfinished. */
static bool skip_space(struct tokens *t)
{
    for (;;) {
        while (isspace((unsigned char)peek(t, 0)))
            step(t);
        if (peek(t, 0) != '-' || peek(t, 1) != '-')
            return true;
        t->at += 2;
        size_t level = bracket_level(t, '[');
        if (level != NO_BRACKET && !skip_long_text(t, level))
            return false;
        while (level == NO_BRACKET && t->at < t->end && !is_newline(*t->at))
            t->at++;
    }
}

static const char *skip_quoted(struct tokens *t)
{
    char quote = *t->at++;
    while (t->at < t->end && *t->at != quote && !is_newline(*t->at)) {
        if (*t->at == '\\' && t->at + 1 < t->end)
            t->at++;
        step(t);
    }
    if (peek(t, 0) != quote)
        return "unfinished string";
    t->at++;
    return NULL;
}

/* Lua 5.1 reads digits and points, an exponent with its sign, and then any letters and digits. The compiler checks the
 * result. */
static void skip_number(struct tokens *t)
{
    while (is_digit(peek(t, 0)) || peek(t, 0) == '.')
        t->at++;
    if (tolower((unsigned char)peek(t, 0)) == 'e')
        t->at += peek(t, 1) == '+' || peek(t, 1) == '-' ? 2 : 1;
    while (is_name_char(peek(t, 0)))
        t->at++;
}

static enum token_kind skip_word(struct tokens *t)
{
    static const char *const keywords[] = {"and", "break",    "do",     "else", "elseif", "end",   "false",
                                           "for", "function", "if",     "in",   "local",  "nil",   "not",
                                           "or",  "repeat",   "return", "then", "true",   "until", "while"};
    struct token word = {.kind = TOKEN_NAME, .text = t->at};
    while (is_name_char(peek(t, 0)))
        t->at++;
    word.len = (size_t)(t->at - word.text);
    for (size_t i = 0; i < countof(keywords); i++)
        if (*keywords[i] == *word.text && token_equals(&word, TOKEN_NAME, keywords[i]))
            return TOKEN_SYMBOL;
    return TOKEN_NAME;
}

static void skip_symbol(struct tokens *t)
{
    char c = *t->at;
    if (c == '.' && peek(t, 1) == '.')
        t->at += peek(t, 2) == '.' ? 3 : 2;
    else
        t->at += (c == '=' || c == '~' || c == '<' || c == '>') && peek(t, 1) == '=' ? 2 : 1;
}

static enum token_kind skip_token(struct tokens *t, const char **ret_error)
{
    char c = *t->at;
    size_t level = bracket_level(t, '[');
    if (level != NO_BRACKET) {
        *ret_error = skip_long_text(t, level) ? NULL : "unfinished long string";
        return TOKEN_STRING;
    }
    if (c == '"' || c == '\'') {
        *ret_error = skip_quoted(t);
        return TOKEN_STRING;
    }
    if (is_digit(c) || (c == '.' && is_digit(peek(t, 1)))) {
        skip_number(t);
        return TOKEN_NUMBER;
    }
    if (is_name_char(c))
        return skip_word(t);
    skip_symbol(t);
    return TOKEN_SYMBOL;
}

struct token tokens_next(struct tokens *t)
{
    struct token token = {.error = skip_space(t) ? NULL : "unfinished long comment"};
    token.text = t->at;
    token.line = t->line;
    if (t->at < t->end)
        token.kind = skip_token(t, &token.error);
    token.len = (size_t)(t->at - token.text);
    token.last_line = t->line;
    if (token.error != NULL && t->at == t->end)
        token.kind = TOKEN_END;
    return token;
}

/* Every number of Lua 5.1 is a float. */
static void write_number(const struct token *token, struct buf *out)
{
    bool is_hex = token->len > 2 && tolower((unsigned char)token->text[1]) == 'x', is_integer = true;
    for (size_t i = is_hex ? 2 : 0; i < token->len; i++)
        is_integer = is_integer && (is_hex ? isxdigit((unsigned char)token->text[i]) != 0 : is_digit(token->text[i]));
    buf_append(out, token->text, token->len);
    buf_append(out, ".0", is_integer ? 2 : 0);
}

/* An unknown escape stands for its character. That includes \x, \u and \z, which Lua 5.4 knows. */
static void write_quoted(const struct token *token, struct buf *out)
{
    const char *at = token->text, *end = at + token->len;
    for (const char *escape; (escape = memchr(at, '\\', (size_t)(end - at))) != NULL; at = escape + 2) {
        bool is_known = escape[1] != '\0' && strchr("abfnrtv\\\"'\n\r0123456789", escape[1]) != NULL;
        buf_append(out, at, (size_t)(escape - at) + is_known);
        buf_append(out, escape + 1, 1);
    }
    buf_append(out, at, (size_t)(end - at));
}

void token_write_literal(const struct token *token, struct buf *out)
{
    if (token->kind == TOKEN_NUMBER)
        write_number(token, out);
    else if (*token->text != '[')
        write_quoted(token, out);
    else
        buf_append(out, token->text, token->len);
}
