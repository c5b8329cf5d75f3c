/* expressions.c - each term of interest is first replaced by one control character. One expression for all of it
 * would take the C library minutes to compile. */
#include "node/cli/sql/expressions.h"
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

/* Replaces each match with the mark and spaces. Returns whether there was any. */
static bool replace_all(char *text, const char *pattern, char mark)
{
    regex_t regex;
    regmatch_t match;
    char *rest = text;
    if (regcomp(&regex, pattern, REG_EXTENDED | REG_ICASE) != 0)
        return true; /* Out of memory: the query is rejected. */
    for (; regexec(&regex, rest, 1, &match, 0) == 0; rest += match.rm_eo) {
        memset(rest + match.rm_so, ' ', (size_t)(match.rm_eo - match.rm_so));
        rest[match.rm_so] = mark;
    }
    regfree(&regex);
    return rest != text;
}

bool sql_check_expressions(struct job *job, const char *query)
{
    char *text = strdup(query);
    const char *advice = nullptr;
    if (text == nullptr)
        return job_fail(job, JOB_OUTPUT, "out of memory");
    for (size_t i = 0; i < countof(terms); i++)
        replace_all(text, terms[i].pattern, terms[i].mark[0]);
    for (size_t i = 0; advice == nullptr && i < countof(mistakes); i++)
        if (replace_all(text, mistakes[i].pattern, ' '))
            advice = mistakes[i].advice;
    free(text);
    return advice == nullptr || job_fail(job, JOB_USAGE, "the query %s", advice);
}
