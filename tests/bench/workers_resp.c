/* workers_resp.c - the workers' requests to Holdfast. No value contains a line break, so replies are read by lines. */
#include "tests/bench/workers.h"
#include <err.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LINE_BYTES_MAX 256
#define WAIT_MS "60000"

struct reader {
    char line[LINE_BYTES_MAX];
    size_t len;
    long missing;    /* Elements that the reply still lacks. */
    bool is_in_bulk; /* The next line is the contents of a bulk string. */
    uint64_t last_integer, sequence;
};

/* Sends the words of a command, which are separated by spaces, as a RESP array. */
[[gnu::format(printf, 2, 3)]] static void send_command(const struct worker *w, const char *format, ...)
{
    char words[LINE_BYTES_MAX], bytes[2 * LINE_BYTES_MAX], *rest = words;
    va_list args;
    va_start(args, format);
    vsnprintf(words, sizeof words, format, args);
    va_end(args);
    int n = 1;
    for (const char *at = words; *at != '\0'; at++)
        n += *at == ' ';
    int len = sprintf(bytes, "*%d\r\n", n);
    for (const char *word; (word = strsep(&rest, " ")) != NULL;)
        len += sprintf(bytes + len, "$%zu\r\n%s\r\n", strlen(word), word);
    worker_write(w, bytes, (size_t)len);
}

static void send_request(struct worker *w)
{
    if (w->own == NULL && (w->own = calloc(1, sizeof(struct reader))) == NULL)
        err(1, "calloc");
    struct reader *r = w->own;
    r->missing = 1;
    r->sequence = 0;
    switch (w->request) {
    case REQUEST_OPEN:
        send_command(w, "SESSION OPEN TTL %u000", workers_ttl_s);
        break;
    case REQUEST_RENEW:
        send_command(w, "SESSION KEEPALIVE %" PRIu64, w->session);
        break;
    case REQUEST_ACQUIRE:
        send_command(w, "LOCK ACQUIRE " LOCK_NAME " %" PRIu64 " WAIT " WAIT_MS, w->session);
        break;
    case REQUEST_RELEASE:
        send_command(w, "LOCK RELEASE " LOCK_NAME " %" PRIu64, w->session);
        break;
    case REQUEST_WATCH: /* The last integer of a reply is the next revision. The first request does not wait. */
        send_command(w, "HISTORY " WATCHED_KEY " FROM %" PRIu64 " WITHVALUES%s", r->last_integer,
                     r->last_integer > 0 ? " BLOCK " WAIT_MS : "");
        break;
    case REQUEST_PUT:
        send_command(w, "SET " WATCHED_KEY " %s", workers_value);
        break;
    case REQUEST_NONE:
        abort();
    }
}

static void take_line(struct worker *w, struct reader *r)
{
    if (r->is_in_bulk) {
        r->is_in_bulk = false;
        if (r->len == VALUE_BYTES + 2)
            r->sequence = strtoull(r->line, NULL, 10);
    } else if (r->line[0] == '-' || r->line[1] == '-' || (r->line[0] == ':' && r->line[1] == '0')) {
        errx(1, "Holdfast replied %.*s", (int)r->len - 2, r->line);
    } else if (r->line[0] == '$') {
        r->is_in_bulk = true;
        return;
    } else if (r->line[0] == '*') {
        r->missing += strtol(r->line + 1, NULL, 10);
    } else if (r->line[0] == ':') {
        r->last_integer = strtoull(r->line + 1, NULL, 10);
    }
    if (--r->missing == 0)
        worker_replied(w, w->request == REQUEST_WATCH ? r->sequence : r->last_integer);
}

static void receive(struct worker *w, const char *bytes, size_t len)
{
    struct reader *r = w->own;
    for (size_t i = 0; i < len; i++) {
        if (r == NULL || r->len == sizeof r->line)
            errx(1, "unexpected reply from Holdfast: %.*s", (int)len, bytes);
        r->line[r->len++] = bytes[i];
        if (bytes[i] == '\n') {
            take_line(w, r);
            r->len = 0;
        }
    }
}

const struct protocol protocol_resp = {"resp", 1, send_request, receive};
