/* page.c - what the page costs does not grow with those who look: each answer is made once and given to all for a
 * while. When nobody looks, only the hour is noted: locks and other members are looked at because an answer was made,
 * and what is found goes into a later one: at once, if it is from a member that was missing. */
#include "node/server/web/page.h"
#include "node/server/conn/server.h"
#include "node/server/member/status/status.h"
#include "node/server/web/api.h"
#include "node/server/web/audience.h"
#include "node/server/web/hour.h"
#include "node/server/web/locks.h"
#include "node/server/web/panels.h"
#include "node/server/web/site.h"
#include "node/server/web/survey.h"
#include <stdlib.h>

#define PAGE_FRESH_MS 500
#define PAGE_RECENT_SAMPLES 3 /* Go with each answer; who has missed more asks for the hour. */

struct document {
    json_t *json; /* With all names. NULL: to be made. */
    uint64_t made_ms;
    char *text; /* For `audience`. NULL: to be made. */
    unsigned audience;
};

struct page {
    struct server *server;
    uv_timer_t timer;
    struct hour hour;
    struct locks locks;
    struct peers *peers;
    struct survey *survey;
    struct logins logins;
    struct document now, past, jobs;
};

/* Takes over `json`, which may be NULL. */
static void document_set(struct document *d, json_t *json, uint64_t now_ms)
{
    json_decref(d->json);
    free(d->text);
    *d = (struct document){.json = json, .made_ms = now_ms};
}

static bool is_stale(const struct document *d, uint64_t now_ms)
{
    return d->json == NULL || now_ms - d->made_ms >= PAGE_FRESH_MS;
}

/* The only way from a document to a response. */
static struct http_file document_file(struct document *d, unsigned audience)
{
    if (d->text == NULL || d->audience != audience) {
        free(d->text);
        d->text = audience_text(audience, d->json);
        d->audience = audience;
    }
    return (struct http_file){"application/json", d->text, d->text != NULL ? strlen(d->text) : 0};
}

static json_t *now_json(struct page *p)
{
    struct node_status status;
    struct peers_told told;
    node_status(server_node(p->server), &status);
    peers_look(p->peers, &status, &told);
    return json_pack("{so so so so so so so so so}", "health", panel_health(survey_look(p->survey)), "node",
                     panel_node(p->server, &status), "members", panel_members(p->server, &status, &told), "leaders",
                     panel_leaders(p->server), "clients", panel_clients(p->server), "locks", locks_look(&p->locks),
                     "slow", panel_slow(&status, &told), "jobs", panel_jobs_attention(p->server), "recent",
                     hour_json(&p->hour, PAGE_RECENT_SAMPLES));
}

static struct http_file now_file(void *ctx, unsigned audience)
{
    struct page *p = ctx;
    uint64_t now_ms = uv_now(p->timer.loop);
    if (is_stale(&p->now, now_ms) || peers_have_news(p->peers) || survey_has_news(p->survey))
        document_set(&p->now, now_json(p), now_ms);
    return document_file(&p->now, audience);
}

static struct http_file jobs_file(struct page *p, unsigned audience)
{
    uint64_t now_ms = uv_now(p->timer.loop);
    if (is_stale(&p->jobs, now_ms) || p->jobs.audience != audience) /* It says what its audience sees. */
        document_set(&p->jobs, panel_jobs(p->server), now_ms);
    return document_file(&p->jobs, audience);
}

static struct http_file hour_file(struct page *p, unsigned audience)
{
    if (p->past.json == NULL)
        document_set(&p->past, hour_json(&p->hour, HOUR_SAMPLES), 0);
    return document_file(&p->past, audience);
}

static struct http_file get(void *ctx, const char *path)
{
    struct page *p = ctx;
    unsigned audience = audience_of_visitors(server_config(p->server));
    if (strcmp(path, "/page/now.json") == 0)
        return now_file(p, audience);
    if (strcmp(path, "/page/hour.json") == 0)
        return hour_file(p, audience);
    if (strcmp(path, "/page/jobs.json") == 0)
        return jobs_file(p, audience);
    const struct site_file *f = site_files;
    while (f->path != NULL && strcmp(f->path, path) != 0)
        f++;
    return f->file;
}

static size_t body_max(void *ctx, const struct http_post *request)
{
    return api_body_max(&((struct page *)ctx)->logins, request);
}

static void post(void *ctx, struct http_post *request)
{
    api_serve(&((struct page *)ctx)->logins, (struct api_page){now_file, ctx}, request);
}

struct http_site page_site(struct page *p)
{
    return p != NULL ? (struct http_site){get, body_max, post, p} : (struct http_site){0};
}

static void on_timer(uv_timer_t *timer)
{
    struct page *p = timer->data;
    hour_note(&p->hour, p->server);
    document_set(&p->past, NULL, 0);
}

struct page *page_open(struct server *server, bool shown)
{
    struct page *p = calloc(1, sizeof *p);
    if (p == NULL || (p->peers = peers_open(server)) == NULL) {
        free(p);
        return NULL;
    }
    if ((p->survey = survey_open(server)) == NULL) {
        peers_close(p->peers);
        free(p);
        return NULL;
    }
    p->server = server;
    hour_init(&p->hour, server);
    locks_init(&p->locks, server);
    logins_init(&p->logins, server);
    uv_timer_init(server_loop(server), &p->timer);
    p->timer.data = p;
    if (shown)
        uv_timer_start(&p->timer, on_timer, HOUR_STEP_MS, HOUR_STEP_MS);
    return p;
}

void page_stop(struct page *p)
{
    if (p == NULL)
        return;
    uv_close((uv_handle_t *)&p->timer, NULL);
    locks_release(&p->locks);
    logins_release(&p->logins);
    peers_close(p->peers);
    survey_close(p->survey);
}

void page_close(struct page *p)
{
    if (p == NULL)
        return;
    document_set(&p->now, NULL, 0);
    document_set(&p->past, NULL, 0);
    document_set(&p->jobs, NULL, 0);
    free(p);
}
