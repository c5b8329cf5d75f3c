/* driver_jobs.c - each client is a worker of the queue "bench". It opens a session and takes a job. From then on,
 * each turn completes a job and takes the next, through ONCE. */
#include "tests/bench/driver.h"
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ID_BYTES_MAX 31

struct worker {
    long long session, serial, token; /* token 0: it holds no job. */
    char id[ID_BYTES_MAX + 1];
    char reply[1024];
    size_t reply_len;
};

static void ask(struct client *c)
{
    char line[REQUEST_BYTES_MAX];
    if (c->own == NULL && (c->own = calloc(1, sizeof(struct worker))) == NULL)
        err(1, "calloc");
    struct worker *w = c->own;
    int len = snprintf(line, sizeof line, "ONCE %lld %lld ACK %lld QUEUE ", w->session, w->serial + 1, w->serial);
    if (w->session == 0)
        len = snprintf(line, sizeof line, "SESSION OPEN TTL 10000\r\n");
    else if (w->token == 0)
        len += snprintf(line + len, sizeof line - (size_t)len, "TAKE bench - WAIT 1000\r\n");
    else
        len += snprintf(line + len, sizeof line - (size_t)len, "COMPLETE bench %s %lld NEXT\r\n", w->id, w->token);
    w->serial++;
    w->reply_len = 0;
    c->awaited = 1;
    driver_send(c, line, (size_t)len);
}

static void read_job(struct worker *w)
{
    const char *id = strstr(w->reply, "auto-"), *token = strstr(w->reply, "token\r\n:");
    if (id == NULL || token == NULL)
        errx(1, "no job: %s", w->reply);
    snprintf(w->id, sizeof w->id, "%.*s", (int)strcspn(id, "\r"), id);
    w->token = strtoll(token + strlen("token\r\n:"), NULL, 10);
}

static void hear(struct client *c, const char *bytes, size_t len)
{
    struct worker *w = c->own;
    if (w->reply_len + len >= sizeof w->reply)
        errx(1, "the reply is too long");
    memcpy(w->reply + w->reply_len, bytes, len);
    w->reply_len += len;
    w->reply[w->reply_len] = '\0';
    bool is_job = w->reply[0] == '*' && strncmp(w->reply, "*-", 2) != 0;
    if (strstr(w->reply, is_job ? "\nraw\r\n" : "\r\n") == NULL)
        return;
    c->awaited = 0;
    if (w->reply[0] == ':')
        w->session = strtoll(w->reply + 1, NULL, 10);
    else
        read_job(w);
}

const struct dialect dialect_jobs = {"jobs", ask, hear};
