/* driver_resp.c - the driver's words for Holdfast, Redis and Valkey. Values are letters, so replies are read by lines. */
#include "tests/bench/driver.h"
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static_assert(KEY_BYTES == 16 && VALUE_BYTES == 128, "as the requests below say");

struct reader {
    char line[REQUEST_BYTES_MAX];
    size_t len;
};

static char *put_request(const struct client *c, char *at)
{
    char key[KEY_BYTES + 1], ttl[12];
    driver_key(c, key);
    const char *verb = c->work == WORK_GET                        ? "3\r\nGET"
                       : c->work == WORK_INCR                     ? "4\r\nINCR"
                       : c->work == WORK_LOCK && c->turn % 2 == 1 ? "3\r\nDEL"
                                                                  : NULL;
    at = stpcpy(at, verb != NULL           ? "*2\r\n$"
                    : c->work == WORK_TTL  ? "*5\r\n$"
                    : c->work == WORK_LOCK ? "*4\r\n$"
                                           : "*3\r\n$");
    at = stpcpy(stpcpy(stpcpy(at, verb != NULL ? verb : "3\r\nSET"), "\r\n$16\r\n"), key);
    if (verb == NULL)
        at = stpcpy(stpcpy(at, "\r\n$128\r\n"), driver_value);
    if (c->work == WORK_TTL) {
        int len = snprintf(ttl, sizeof ttl, "%u", driver_ttl());
        at += sprintf(at, "\r\n$2\r\nEX\r\n$%d\r\n%s", len, ttl);
    }
    return stpcpy(at, verb == NULL && c->work == WORK_LOCK ? "\r\n$2\r\nNX\r\n" : "\r\n");
}

static void ask_with(struct client *c, const char *behind_each)
{
    static char bytes[PIPELINE_MAX * REQUEST_BYTES_MAX];
    char *at = bytes;
    if (c->own == NULL && (c->own = calloc(1, sizeof(struct reader))) == NULL)
        err(1, "memory");
    for (unsigned i = 0; i < c->pipeline; i++)
        at = stpcpy(put_request(c, at), behind_each);
    c->awaited = c->pipeline * (*behind_each != '\0' ? 3 : 1);
    driver_send(c, bytes, (size_t)(at - bytes));
}

static void ask(struct client *c)
{
    ask_with(c, "");
}

static void ask_and_wait(struct client *c)
{
    ask_with(c, c->work == WORK_FILL ? "" : "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$4\r\n5000\r\n");
}

/* An error, nil or 0 is never what was asked for. */
static void take_line(struct client *c, const struct reader *r)
{
    bool is_nil = r->line[0] == '$' && r->line[1] == '-';
    if (is_nil || r->line[0] == '-' || (r->line[0] == ':' && r->line[1] == '0'))
        driver_refused(r->line, r->len - 2);
    c->awaited -= is_nil || (r->line[0] != '$' && r->line[0] != '*');
}

static void hear(struct client *c, const char *bytes, size_t len)
{
    struct reader *r = c->own;
    while (len > 0) {
        const char *end = memchr(bytes, '\n', len);
        size_t piece = end != NULL ? (size_t)(end - bytes) + 1 : len;
        if (piece > sizeof r->line - r->len)
            errx(1, "an answer that was not expected: %.80s", bytes);
        memcpy(r->line + r->len, bytes, piece);
        r->len += piece;
        bytes += piece;
        len -= piece;
        if (end != NULL) {
            take_line(c, r);
            r->len = 0;
        }
    }
}

const struct dialect dialect_resp = {"resp", ask, hear}, dialect_waitaof = {"waitaof", ask_and_wait, hear};
