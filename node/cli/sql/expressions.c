/* expressions.c - each term of interest is first replaced by one control character. One expression for all of it
 * would take the C library minutes to compile. */
#include "node/cli/sql/expressions.h"
#include "store/base/minmax.h"
#include <regex.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#define OTHER_FORM "\1"
#define TEXT "\2"
#define COLUMN "\3"
#define NUMBER "\4"
#define RESULT "\5"
#define QUOTED_NUMBER "\6"
#define VALUE_RESULT "\7"

#define WORD_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define EITHER_ORDER(a, operator, b) a operator b "|" b operator a
#define COMPARED " *([<>=!]+|(not +)?(in|between( *[" TEXT OTHER_FORM NUMBER "] *and)?))[ (]*"

static const struct {
    const char *pattern, *mark;
} terms[] = {
    {"[[:space:]]", " "},
    {"\\b(unixepoch *\\(|julianday *\\(|strftime *\\( *'%s')[^()]*\\)", NUMBER},
    {"'[0-9]{4}-[0-9]{2}-[0-9]{2}(T[^']*| [0-9:.]+ ?(Z|UTC|[-+][0-9:]+))'", OTHER_FORM},
    {"'-?(0|[1-9][0-9]{0,17})(\\.[0-9]+)?'", QUOTED_NUMBER},
    {"'[^']*'", TEXT},
    {"\\b(min|max|coalesce|ifnull) *\\( *(\\w+\\.)?(value|member|payload|input|result)\\b[^()]*\\)", VALUE_RESULT},
    {"(\\w+\\.)?\"?\\b(time|since|\\w+_at)\\b\"?", COLUMN},
    {"\\b[0-9][0-9.]*", NUMBER},
    {"\\b(min|max|coalesce|ifnull|date|datetime) *\\([^()]*" COLUMN "[^()]*\\)", RESULT},
    {"\\( *select *[" COLUMN RESULT "] *from[^()]*\\)", RESULT},
};

static const struct {
    const char *pattern, *advice;
} mistakes[] = {
    {EITHER_ORDER(RESULT, COMPARED, NUMBER) "|" EITHER_ORDER("[" COLUMN RESULT "]", " *[-+] *",
                                                             "[" COLUMN RESULT NUMBER "]"),
     "uses a time as a number; convert it, as in unixepoch(finished_at) - unixepoch(started_at)"},
    {EITHER_ORDER(RESULT, COMPARED, OTHER_FORM) "|[" COLUMN RESULT "] *(not +)?like *" OTHER_FORM,
     "compares a time as text with a time of another form; convert that time, as in max(time) > "
     "datetime('2026-12-30T14:00:00Z')"},
    {EITHER_ORDER(VALUE_RESULT, COMPARED, QUOTED_NUMBER),
     "compares a result that may be a number with text; remove the quotes, as in max(number) > 9"},
};

static void put_mark(char *term, size_t len, char mark)
{
    memset(term, ' ', len);
    term[0] = mark;
}

/* Returns whether there was any. */
static bool replace_all(char *text, const char *pattern, char mark)
{
    regex_t regex;
    regmatch_t match;
    char *rest = text;
    if (regcomp(&regex, pattern, REG_EXTENDED | REG_ICASE) != 0)
        return true; /* Out of memory: the query is rejected. */
    for (; regexec(&regex, rest, 1, &match, 0) == 0; rest += match.rm_eo)
        put_mark(rest + match.rm_so, (size_t)(match.rm_eo - match.rm_so), mark);
    regfree(&regex);
    return rest != text;
}

/* An alias stands for its result everywhere. The marks have left each word of `text` at its place in the query. */
static void mark_aliases(const char *query, char *text)
{
    regex_t definition;
    regmatch_t parts[5];
    if (regcomp(&definition, "([" RESULT VALUE_RESULT "]) *(as +)?\"?(\\w+|" COLUMN ")\"? *(,|from\\b)",
                REG_EXTENDED | REG_ICASE) != 0)
        return;
    for (size_t at = 0; regexec(&definition, text + at, countof(parts), parts, 0) == 0; at += (size_t)parts[0].rm_eo) {
        const char *name = query + at + parts[3].rm_so;
        size_t len = strspn(name, WORD_BYTES);
        for (size_t i = 0; len > 0 && query[i] != '\0'; i += MAX(strspn(query + i, WORD_BYTES), 1u)) {
            bool is_use = query + i != name && strspn(query + i, WORD_BYTES) == len && text[i] != ' ' &&
                          strncasecmp(query + i, name, len) == 0;
            if (is_use)
                put_mark(text + i, len, text[at + (size_t)parts[1].rm_so]);
        }
    }
    regfree(&definition);
}

bool sql_check_expressions(struct job *job, const char *query)
{
    char *text = strdup(query);
    const char *advice = nullptr;
    if (text == nullptr)
        return job_fail(job, JOB_OUTPUT, "out of memory");
    for (size_t i = 0; i < countof(terms); i++)
        replace_all(text, terms[i].pattern, terms[i].mark[0]);
    mark_aliases(query, text);
    for (size_t i = 0; advice == nullptr && i < countof(mistakes); i++)
        if (replace_all(text, mistakes[i].pattern, ' '))
            advice = mistakes[i].advice;
    free(text);
    return advice == nullptr || job_fail(job, JOB_USAGE, "the query %s", advice);
}
