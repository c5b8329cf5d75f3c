/* request_words.c - a request may be incomplete, because `holdfast call` sends whatever the user has typed. */
#include "node/cli/fences/request_words.h"
#include <string.h>
#include <strings.h>

struct bytes request_word(const struct client_request *r, int i)
{
    return r->lens != nullptr ? bytes_at(r->argv[i], r->lens[i]) : bytes_of_text(r->argv[i]);
}

static bool word_is(const struct client_request *r, int i, const char *text, size_t len)
{
    return i < r->argc && request_word(r, i).len == len && strncasecmp(r->argv[i], text, len) == 0;
}

bool request_has_word(const struct client_request *r, int i, const char *text)
{
    return word_is(r, i, text, strlen(text));
}

bool request_is_command(const struct client_request *r, const char *names)
{
    for (const char *name = names; *name != '\0'; name += strspn(name, " ")) {
        size_t len = strcspn(name, " "), first = strcspn(name, " |");
        if (word_is(r, 0, name, first) && (first == len || word_is(r, 1, name + first + 1, len - first - 1)))
            return true;
        name += len;
    }
    return false;
}

int request_once_words(const struct client_request *r)
{
    int n = request_has_word(r, 3, "ack") ? 5 : 3;
    return request_has_word(r, 0, "once") && n < r->argc ? n : 0;
}

struct client_request request_innermost(const struct client_request *r)
{
    int at = request_once_words(r);
    while (request_has_word(r, at, "guard") && at + GUARD_WORDS < r->argc)
        at += GUARD_WORDS;
    return (struct client_request){r->argc - at, r->argv + at, r->lens != nullptr ? r->lens + at : nullptr};
}
