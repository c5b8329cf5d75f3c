/* request.h - builds a request from a template and the command line.
 *
 *     NEW_WRITE(ctl, "QUEUE PUT $1 %s [DELAY $delay] [REPLACE $replace]", payload)
 *
 * Spaces separate the words of a template. A placeholder is a whole word, and its value is never split or expanded.
 *
 *     $1 to $9      an argument of the verb, or of a command without verbs
 *     $name         the value of the option --name, with a duration in ms; no word if the option takes no value
 *     $VALUE        ctl->value, which the `prepare` function of an action fills (action.h)
 *     $TYPE         the type of that value, if it has one (payload.h)
 *     %s, %.*s      a string, or a length and bytes that may include NUL
 *     %d, %PRId64   a number
 *     [...]         words that are omitted if one of their placeholders is missing or NULL */
#pragma once
#include "node/cli/base/ctl.h"
#include "store/base/buf.h"

#define CTL_REQUEST_WORDS_MAX 40

/* It points to the values of its placeholders and into itself, so it must not be copied. */
struct ctl_request {
    const struct ctl *ctl;
    bool is_write;
    int argc; /* Reduce it to remove the last words. */
    const char *argv[CTL_REQUEST_WORDS_MAX];
    size_t lens[CTL_REQUEST_WORDS_MAX];
    char texts[CTL_REQUEST_WORDS_MAX][24]; /* Numbers, and the literal words of templates. */
};

/* Both return a pointer to a request, which lives until the end of the enclosing block. */
#define NEW_READ(ctl, ...) ctl_request_add(&(struct ctl_request){ctl, .is_write = false}, __VA_ARGS__)
#define NEW_WRITE(ctl, ...) ctl_request_add(&(struct ctl_request){ctl, .is_write = true}, __VA_ARGS__)

/* Appends words, and returns r. */
[[gnu::format(printf, 2, 3)]] struct ctl_request *ctl_request_add(struct ctl_request *r, const char *template, ...);
/* The same for a template that is not a string literal, and has no % placeholder. */
void ctl_request_add_plain(struct ctl_request *r, const char *template);
/* Appends a message and a NUL to *ret, with the values of $1 to $9 and of text options, which must all be given.
 * Returns false if memory runs out. */
bool ctl_expand_message(const struct ctl *ctl, const char *message, struct buf *ret);

/* ctl_call() and ctl_ask() for a request. */
enum ctl_exit ctl_request_call(const struct ctl_request *r, struct resp_value **ret);
enum ctl_exit ctl_request_ask(const struct ctl_request *r, struct resp_value **ret);
