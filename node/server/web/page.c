/* page.c - what the page costs does not grow with those who look: each answer is made once and given to all for a
 * while. When nobody looks, only the hour is noted: locks and other members are looked at because an answer was made,
 * and what is found goes into a later one: at once, if it is from a member that was missing. */
#include "node/server/web/page.h"
#include "node/server/conn/server.h"
#include "node/server/member/status/status.h"
#include "node/server/web/api.h"
#include "node/server/web/hour.h"
#include "node/server/web/locks.h"
#include "node/server/web/panels.h"
#include "node/server/web/site.h"
#include "node/server/web/survey.h"
#include <stdlib.h>

#define PAGE_FRESH_MS 500
#define PAGE_RECENT_SAMPLES 3 /* Go with each answer; who has missed more asks for the hour. */

struct page {
    struct server *server;
    uv_timer_t timer;
    struct hour hour;
    struct locks locks;
    struct peers *peers;
    struct survey *survey;
    struct logins logins;
    char *now_text, *hour_text, *jobs_text; /* NULL: to be made. */
    uint64_t now_made_ms, jobs_made_ms;
};

static char *text_of(json_t *json)
{
    char *text = json_dumps(json, JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(4));
    json_decref(json);
    return text;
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

static const char *now_text(struct page *p)
{
    uint64_t now_ms = uv_now(p->timer.loop);
    if (p->now_text == NULL || now_ms - p->now_made_ms >= PAGE_FRESH_MS || peers_have_news(p->peers) ||
        survey_has_news(p->survey)) {
        free(p->now_text);
        p->now_text = text_of(now_json(p));
        p->now_made_ms = now_ms;
    }
    return p->now_text;
}

static const char *jobs_text(struct page *p)
{
    uint64_t now_ms = uv_now(p->timer.loop);
    if (p->jobs_text == NULL || now_ms - p->jobs_made_ms >= PAGE_FRESH_MS) {
        free(p->jobs_text);
        p->jobs_text = text_of(panel_jobs(p->server));
        p->jobs_made_ms = now_ms;
    }
    return p->jobs_text;
}

static const char *hour_text(struct page *p)
{
    if (p->hour_text == NULL)
        p->hour_text = text_of(hour_json(&p->hour, HOUR_SAMPLES));
    return p->hour_text;
}

static struct http_file json_file(const char *text)
{
    return (struct http_file){"application/json", text, text != NULL ? strlen(text) : 0};
}

static struct http_file get(void *ctx, const char *path)
{
    if (strcmp(path, "/page/now.json") == 0)
        return json_file(now_text(ctx));
    if (strcmp(path, "/page/hour.json") == 0)
        return json_file(hour_text(ctx));
    if (strcmp(path, "/page/jobs.json") == 0)
        return json_file(jobs_text(ctx));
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
    api_serve(&((struct page *)ctx)->logins, request);
}

struct http_site page_site(struct page *p)
{
    return p != NULL ? (struct http_site){get, body_max, post, p} : (struct http_site){0};
}

static void on_timer(uv_timer_t *timer)
{
    struct page *p = timer->data;
    hour_note(&p->hour, p->server);
    free(p->hour_text);
    p->hour_text = NULL;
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
    free(p->now_text);
    free(p->hour_text);
    free(p->jobs_text);
    free(p);
}
