/* translate.c - a recursive descent parser for Lua 5.1 that copies the tokens, with these changes:
 *
 *     5                  5.0                    every number is a float
 *     a .. b .. c        concat(a, b, c)        numbers are written without ".0"
 *     #a, a % b, a ^ b   length(a) and so on    Lua 5.4 computes other results
 *     function(...)      local arg = arg(...)   only if the function mentions `arg`
 *     for k in e         for k in for(e)        Lua 5.4 would close a fourth value
 *     goto, _ENV         goto_, _ENV_           these are ordinary names; a field becomes ["goto"]
 *     if next(t)         if any(next)(t)        any key will do, and the first in order takes a walk to find
 *     t[a < b]           t[same(a < b)]         before 5.4.8, Lua generates wrong code if t is an upvalue
 *     a.b.c.d ...        same(a.b.c).d ...      see NAMES_MAX
 *
 * The helpers have the prefix _ENV, and a script's own names with that prefix get a final underscore. After an error,
 * the current token stays TOKEN_END, which ends every loop of the parser. */
#include "store/script/translate.h"
#include "store/script/tokens.h"
#include <stdcountof.h>
#include <stdio.h>

#define DEPTH_MAX 200   /* Of nested blocks and expressions, as in Lua. */
#define OPERANDS_MAX 32 /* Of one call of concat. Each takes a register. */
#define SHOWN_BYTES_MAX 80
#define MOVED_BYTES_A_UNIT 256
/* To name a variable in an error message, Lua before 5.4.7 recurses through a chain of fields, and scans the whole
 * function at each step. A call ends the chain. */
#define NAMES_MAX 8

enum precedence { ANY, OR, AND, COMPARISON, CONCAT, SUM, PRODUCT, UNARY, POWER };

/* What the body of the current function mentions. */
struct function {
    bool has_dots, has_arg;
};

struct parser {
    struct tokens rest;
    struct token token; /* The next one to be copied. */
    struct translation *out;
    struct work *work;
    struct function *function;
    int line; /* At the end of the output. */
    int depth;
    bool failed;
};

enum expression_kind { OTHER, NIL, VARIABLE, CALL, DOTS, COMPARED };

/* An expression that ends the output. */
struct expression {
    enum expression_kind kind;
    size_t start;     /* Offsets in the output. */
    size_t next_call; /* Not 0: the value is the result of the call of `next` that starts there. */
    unsigned names;   /* The variables and fields that an error message would look up. */
};

static void block(struct parser *p);
static struct expression expression_above(struct parser *p, enum precedence limit);

/* ---- Input and output ---- */

static void fail(struct parser *p, const char *message)
{
    struct bytes near = p->token.kind == TOKEN_END ? bytes_of_text("<eof>") : bytes_at(p->token.text, p->token.len);
    if (!p->failed)
        snprintf(p->out->error, sizeof p->out->error, "%d: %s near '%.*s'", p->token.last_line, message,
                 (int)(near.len < SHOWN_BYTES_MAX ? near.len : SHOWN_BYTES_MAX), (const char *)near.base);
    p->failed = true;
    p->token.kind = TOKEN_END;
}

static void charge(struct parser *p, uint64_t units)
{
    work_add(p->work, units);
    if (work_is_over_limit(p->work) || p->out->lua.failed)
        fail(p, "chunk is too large");
}

/* Drops the current token. */
static void skip(struct parser *p)
{
    if (p->failed)
        return;
    const char *before = p->rest.at;
    p->token = tokens_next(&p->rest);
    if (p->token.error != NULL)
        fail(p, p->token.error);
    charge(p, (uint64_t)(p->rest.at - before) * WORK_SOURCE_BYTE);
}

static bool is(const struct parser *p, const char *symbol)
{
    return token_equals(&p->token, TOKEN_SYMBOL, symbol);
}

static void put(struct parser *p, const char *text)
{
    buf_append(&p->out->lua, text, strlen(text));
}

/* Moves the output to the line of the current token, and returns the offset at which the token will stand. */
static size_t mark(struct parser *p)
{
    put(p, " ");
    for (; p->line < p->token.line; p->line++)
        put(p, "\n");
    return p->out->lua.len;
}

static void insert(struct parser *p, size_t at, const char *text)
{
    struct buf *lua = &p->out->lua;
    size_t len = strlen(text), moved = lua->len - at;
    if (p->failed || buf_extend(lua, len) == NULL)
        return;
    memmove(lua->base + at + len, lua->base + at, moved);
    memcpy(lua->base + at, text, len);
    charge(p, moved / MOVED_BYTES_A_UNIT);
}

static void copy(struct parser *p)
{
    mark(p);
    if (p->token.kind == TOKEN_NUMBER || p->token.kind == TOKEN_STRING)
        token_write_literal(&p->token, &p->out->lua);
    else
        buf_append(&p->out->lua, p->token.text, p->token.len);
    p->line = p->token.last_line;
    p->out->jumps += is(p, "and") || is(p, "or") || is(p, "elseif") || is(p, "break");
    skip(p);
}

/* Copies the symbol, if it is next. */
static bool accept(struct parser *p, const char *symbol)
{
    bool is_next = is(p, symbol);
    if (is_next)
        copy(p);
    return is_next;
}

static void expect(struct parser *p, const char *symbol)
{
    char message[32];
    if (accept(p, symbol))
        return;
    snprintf(message, sizeof message, "'%s' expected", symbol);
    fail(p, message);
}

static void expect_closing(struct parser *p, const char *symbol, const char *opening, int line)
{
    char message[80];
    if (is(p, symbol) || line == p->token.last_line) {
        expect(p, symbol);
        return;
    }
    snprintf(message, sizeof message, "'%s' expected (to close '%s' at line %d)", symbol, opening, line);
    fail(p, message);
}

static void descend(struct parser *p)
{
    if (++p->depth > DEPTH_MAX)
        fail(p, "chunk has too many syntax levels");
}

/* ---- Names ---- */

static void copy_name(struct parser *p)
{
    if (p->token.kind != TOKEN_NAME)
        fail(p, "'<name>' expected");
    copy(p);
}

static bool is_goto(const struct parser *p)
{
    return token_equals(&p->token, TOKEN_NAME, "goto");
}

static bool needs_underscore(const struct token *name)
{
    if (name->kind != TOKEN_NAME || name->len < 4)
        return false;
    size_t len = 4;
    while (len < name->len && name->text[len] == '_')
        len++;
    return memcmp(name->text, "_ENV", 4) == 0 || (memcmp(name->text, "goto", 4) == 0 && len == name->len);
}

static void variable(struct parser *p)
{
    bool is_renamed = needs_underscore(&p->token);
    p->function->has_arg |= token_equals(&p->token, TOKEN_NAME, "arg");
    copy_name(p);
    put(p, is_renamed ? "_" : "");
}

static void variables(struct parser *p)
{
    do
        variable(p);
    while (accept(p, ","));
}

/* `prefix` goes before a name that Lua 5.4 accepts. */
static void field_name(struct parser *p, const char *prefix)
{
    if (is_goto(p)) {
        put(p, "['goto']");
        skip(p);
    } else {
        put(p, prefix);
        copy_name(p);
    }
}

/* ---- Expressions ---- */

static struct expression expression(struct parser *p)
{
    return expression_above(p, ANY);
}

static void expressions(struct parser *p)
{
    do
        expression(p);
    while (accept(p, ","));
}

/* Makes the output from e->start on the arguments of a helper. `call` ends with "(". */
static void wrap(struct parser *p, struct expression *e, const char *call)
{
    insert(p, e->start, call);
    put(p, ")");
    *e = (struct expression){.start = e->start};
}

/* Of this expression, only the truth matters, or only whether it is nil. */
static void note_tested(struct parser *p, struct expression *e)
{
    if (e->next_call != 0) {
        insert(p, e->next_call + strlen(" next"), ")");
        insert(p, e->next_call, "_ENVany(");
    }
    e->next_call = 0;
}

static void condition(struct parser *p)
{
    struct expression e = expression(p);
    note_tested(p, &e);
}

/* "[key]". Returns the number of names in the key. */
static unsigned subscript(struct parser *p)
{
    copy(p);
    struct expression key = expression(p);
    if (key.kind == COMPARED || key.names > NAMES_MAX)
        wrap(p, &key, "_ENVsame(");
    expect(p, "]");
    return key.names;
}

static bool starts_named_field(const struct parser *p)
{
    if (p->token.kind != TOKEN_NAME)
        return false;
    struct tokens ahead = p->rest;
    struct token second = tokens_next(&ahead);
    return token_equals(&second, TOKEN_SYMBOL, "=");
}

static void constructor(struct parser *p)
{
    int line = p->token.line;
    copy(p);
    while (!is(p, "}")) {
        if (is(p, "[")) {
            subscript(p);
            expect(p, "=");
        } else if (starts_named_field(p)) {
            field_name(p, "");
            expect(p, "=");
        }
        expression(p);
        if (!accept(p, ",") && !accept(p, ";"))
            break;
    }
    expect_closing(p, "}", "{", line);
}

/* Returns whether the list ends with "...". */
static bool parameters(struct parser *p)
{
    if (is(p, ")"))
        return false;
    do {
        if (accept(p, "..."))
            return true;
        if (p->token.kind != TOKEN_NAME)
            fail(p, "<name> or '...' expected");
        variable(p);
    } while (accept(p, ","));
    return false;
}

/* In Lua 5.1, a function with "..." has a local `arg`. It holds the extra arguments, unless the body uses "...". */
static void function_body(struct parser *p, bool is_method, int line)
{
    struct function inner = {0}, *outer = p->function;
    p->function = &inner;
    expect(p, "(");
    if (is_method)
        put(p, is(p, ")") ? "self" : "self,");
    bool is_vararg = parameters(p);
    expect(p, ")");
    size_t start = p->out->lua.len;
    block(p);
    if (is_vararg && inner.has_arg)
        insert(p, start, inner.has_dots ? "local arg;" : "local arg=_ENVarg(...);");
    expect_closing(p, "end", "function", line);
    outer->has_arg |= inner.has_arg && !is_vararg;
    p->function = outer;
}

static bool starts_arguments(const struct parser *p)
{
    return is(p, "(") || is(p, "{") || p->token.kind == TOKEN_STRING;
}

static void arguments(struct parser *p)
{
    int line = p->token.line;
    if (accept(p, "(")) {
        if (!is(p, ")"))
            expressions(p);
        expect_closing(p, ")", "(", line);
    } else if (is(p, "{")) {
        constructor(p);
    } else if (p->token.kind == TOKEN_STRING) {
        copy(p);
    } else {
        fail(p, "function arguments expected");
    }
}

/* ":name", before the arguments. */
static void method(struct parser *p, struct expression *object)
{
    skip(p);
    if (is_goto(p))
        wrap(p, object, "_ENVgoto(");
    if (is_goto(p))
        skip(p);
    else
        field_name(p, ":");
}

/* ".name", "[key]", or the ":name" of a function statement. The caller restores p->depth. */
static void field(struct parser *p, struct expression *e)
{
    if (e->names > NAMES_MAX) {
        descend(p);
        wrap(p, e, "_ENVsame(");
    }
    if (is(p, "[")) {
        e->names += subscript(p);
    } else {
        skip(p);
        field_name(p, ".");
    }
    *e = (struct expression){.kind = VARIABLE, .start = e->start, .names = e->names + 1};
}

static struct expression primary(struct parser *p)
{
    size_t start = mark(p);
    int line = p->token.line;
    if (p->token.kind == TOKEN_NAME) {
        variable(p);
        return (struct expression){.kind = VARIABLE, .start = start, .names = 1};
    }
    if (!accept(p, "(")) {
        fail(p, "unexpected symbol");
        return (struct expression){.start = start};
    }
    struct expression e = expression(p);
    expect_closing(p, ")", "(", line);
    e.kind = e.kind == COMPARED ? COMPARED : OTHER;
    e.start = start;
    return e;
}

static struct expression suffixed(struct parser *p)
{
    int depth = p->depth;
    bool is_next = token_equals(&p->token, TOKEN_NAME, "next");
    struct expression e = primary(p);
    for (;; is_next = false) {
        if (is(p, ".") || is(p, "[")) {
            field(p, &e);
            continue;
        }
        is_next = is_next && is(p, "(");
        if (is(p, ":"))
            method(p, &e);
        else if (!starts_arguments(p))
            break;
        arguments(p);
        e = (struct expression){.kind = CALL, .start = e.start, .next_call = is_next ? e.start : 0};
    }
    p->depth = depth;
    return e;
}

static struct expression operand(struct parser *p)
{
    struct expression e = {.start = mark(p)};
    int line = p->token.line;
    if (accept(p, "not")) {
        struct expression negated = expression_above(p, UNARY);
        note_tested(p, &negated);
        e.kind = negated.kind == COMPARED ? COMPARED : OTHER;
    } else if (accept(p, "-")) {
        expression_above(p, UNARY);
    } else if (is(p, "#")) {
        skip(p);
        expression_above(p, UNARY);
        wrap(p, &e, "_ENVlength(");
    } else if (accept(p, "...")) {
        p->function->has_dots = true;
        e.kind = DOTS;
    } else if (accept(p, "nil")) {
        e.kind = NIL;
    } else if (accept(p, "function")) {
        function_body(p, false, line);
    } else if (is(p, "{")) {
        constructor(p);
    } else if (p->token.kind == TOKEN_NUMBER || p->token.kind == TOKEN_STRING || is(p, "true") || is(p, "false")) {
        copy(p);
    } else {
        e = suffixed(p);
    }
    return e;
}

/* ANY: the current token is no binary operator. */
static enum precedence precedence_of(const struct parser *p)
{
    static const struct {
        const char *symbol;
        enum precedence precedence;
    } operators[] = {{"or", OR},         {"and", AND},      {"==", COMPARISON}, {"~=", COMPARISON}, {"<", COMPARISON},
                     {"<=", COMPARISON}, {">", COMPARISON}, {">=", COMPARISON}, {"..", CONCAT},     {"+", SUM},
                     {"-", SUM},         {"*", PRODUCT},    {"/", PRODUCT},     {"%", PRODUCT},     {"^", POWER}};
    for (size_t i = 0; p->token.kind == TOKEN_SYMBOL && i < countof(operators); i++)
        if (*p->token.text == *operators[i].symbol && is(p, operators[i].symbol))
            return operators[i].precedence;
    return ANY;
}

/* Replaces the operator with a comma, and copies its right operand as exactly one argument. */
static void right_argument(struct parser *p, enum precedence limit)
{
    skip(p);
    put(p, ",");
    struct expression e = expression_above(p, limit);
    if (e.kind == CALL || e.kind == DOTS)
        wrap(p, &e, "(");
}

/* An operator that Lua 5.4 evaluates itself. */
static void native_operation(struct parser *p, struct expression *left, enum precedence precedence)
{
    bool is_equality = is(p, "==") || is(p, "~=");
    if (precedence == AND)
        note_tested(p, left);
    copy(p);
    struct expression right = expression_above(p, precedence);
    if (is_equality && right.kind == NIL)
        note_tested(p, left);
    struct expression result = {.start = left->start};
    if (precedence <= AND) { /* After a constant left operand, the compiler keeps only the right one. */
        result.names = right.names;
        result.next_call = right.next_call;
    }
    if (precedence == COMPARISON || (precedence <= AND && right.kind == COMPARED))
        result.kind = COMPARED;
    *left = result;
}

static void operation(struct parser *p, struct expression *left, enum precedence precedence)
{
    if (precedence == CONCAT) {
        for (int n = 1; n < OPERANDS_MAX && is(p, ".."); n++)
            right_argument(p, CONCAT);
        wrap(p, left, "_ENVconcat(");
    } else if (precedence == POWER) {
        right_argument(p, UNARY);
        wrap(p, left, "_ENVpow(");
    } else if (is(p, "%")) {
        right_argument(p, PRODUCT);
        wrap(p, left, "_ENVmod(");
    } else {
        native_operation(p, left, precedence);
    }
}

/* An expression whose operators bind more tightly than `limit`. */
static struct expression expression_above(struct parser *p, enum precedence limit)
{
    descend(p);
    struct expression e = operand(p);
    for (enum precedence precedence; (precedence = precedence_of(p)) > limit;)
        operation(p, &e, precedence);
    p->depth--;
    return e;
}

/* ---- Statements ---- */

static void if_statement(struct parser *p, int line)
{
    do {
        condition(p);
        expect(p, "then");
        block(p);
    } while (accept(p, "elseif"));
    if (accept(p, "else"))
        block(p);
    expect_closing(p, "end", "if", line);
}

static void loop_body(struct parser *p, const char *keyword, int line)
{
    expect(p, "do");
    block(p);
    expect_closing(p, "end", keyword, line);
}

static void for_statement(struct parser *p, int line)
{
    variable(p);
    if (accept(p, "=")) {
        expression(p);
        expect(p, ",");
        expression(p);
        if (accept(p, ","))
            expression(p);
    } else {
        if (accept(p, ","))
            variables(p);
        else if (!is(p, "in"))
            fail(p, "'=' or 'in' expected");
        expect(p, "in");
        put(p, " _ENVfor(");
        expressions(p);
        put(p, ")");
    }
    loop_body(p, "for", line);
}

/* Becomes an assignment, because the name may contain the field "goto". */
static void function_statement(struct parser *p, int line)
{
    int depth = p->depth;
    skip(p);
    struct expression name = {.start = mark(p), .names = 1};
    variable(p);
    while (is(p, "."))
        field(p, &name);
    bool is_method = is(p, ":");
    if (is_method)
        field(p, &name);
    p->depth = depth;
    put(p, "=function");
    function_body(p, is_method, line);
}

static void local_statement(struct parser *p, int line)
{
    if (accept(p, "function")) {
        variable(p);
        function_body(p, false, line);
        return;
    }
    variables(p);
    if (accept(p, "="))
        expressions(p);
}

static void call_or_assignment(struct parser *p)
{
    struct expression e = suffixed(p);
    if (e.kind == CALL)
        return;
    while (e.kind == VARIABLE && accept(p, ","))
        e = suffixed(p);
    if (e.kind != VARIABLE)
        fail(p, "syntax error");
    expect(p, "=");
    expressions(p);
}

static void statement(struct parser *p)
{
    int line = p->token.line;
    if (accept(p, "local")) {
        local_statement(p, line);
    } else if (accept(p, "if")) {
        if_statement(p, line);
    } else if (accept(p, "for")) {
        for_statement(p, line);
    } else if (accept(p, "while")) {
        condition(p);
        loop_body(p, "while", line);
    } else if (accept(p, "repeat")) {
        block(p);
        expect_closing(p, "until", "repeat", line);
        condition(p);
    } else if (is(p, "do")) {
        loop_body(p, "do", line);
    } else if (is(p, "function")) {
        function_statement(p, line);
    } else if (!accept(p, "break")) {
        call_or_assignment(p);
    }
}

static bool ends_block(const struct parser *p)
{
    return p->token.kind == TOKEN_END || is(p, "end") || is(p, "else") || is(p, "elseif") || is(p, "until");
}

/* Each statement gets a semicolon, so that a "(" cannot continue a helper's call in the statement before. */
static void block(struct parser *p)
{
    descend(p);
    while (!ends_block(p) && !is(p, "return")) {
        if (!accept(p, ";"))
            statement(p);
        put(p, ";");
    }
    if (accept(p, "return")) {
        if (!ends_block(p) && !is(p, ";"))
            expressions(p);
        accept(p, ";");
    }
    p->depth--;
}

bool translate(struct bytes source, struct work *work, struct translation *ret)
{
    const char *text = (const char *)source.base;
    struct function chunk = {0};
    struct parser p = {.rest = {text, text + source.len, 1}, .out = ret, .work = work, .function = &chunk, .line = 1};
    put(&p, "local " TRANSLATE_HELPERS "=... return function(...)");
    skip(&p);
    block(&p);
    if (p.token.kind != TOKEN_END)
        fail(&p, "'<eof>' expected");
    put(&p, " end");
    return !p.failed && !ret->lua.failed;
}
