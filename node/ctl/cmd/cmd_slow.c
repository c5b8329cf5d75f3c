/* cmd_slow.c - the slow requests of all nodes together, newest first, with what took the time. */
#include "node/ctl/term/json.h"
#include "node/ctl/term/show.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define SLOW_DEFAULT "10"
#define SLOW_MAX 1000
#define WORDS_SHOWN 60 /* Bytes of a request on a line for people. */

struct entry {
    const char *node;
    const struct resp_value *map; /* As SLOWLOG PHASES tells it. */
    int64_t time_s, id;
};

struct entries {
    struct resp_value *replies[CLIENT_NODES_MAX]; /* They hold the maps. */
    int n_replies;
    struct entry *list;
    size_t n;
};

static int64_t number_of(const struct resp_value *map, const char *name)
{
    const struct resp_value *v = show_field(map, name);
    return v != NULL && v->type == RESP_INT ? v->n : 0;
}

/* ---- Gathering ---- */

static enum ctl_exit ask_node(const struct ctl *ctl, int node, const char *count, struct entries *all)
{
    const char *const argv[] = {"SLOWLOG", "PHASES", count};
    struct resp_value *reply;
    if (ctl_call_node(ctl, node, 3, argv, &reply) != 0) {
        fprintf(stderr, "holdfast: %s\n", client_message(ctl->client));
        return cause_is_denial(client_cause(ctl->client)) ? CTL_REFUSED : CTL_UNAVAILABLE;
    }
    if (cause_is_denial(cause_from_reply(reply)))
        return ctl_reply(&reply);
    all->replies[all->n_replies++] = reply;
    if (reply->type != RESP_ARRAY)
        return ctl_surprised();
    struct entry *list = realloc(all->list, (all->n + (size_t)reply->n + 1) * sizeof *list);
    if (list == NULL)
        return ctl_failed(ctl, CLIENT_ENOMEM);
    all->list = list;
    for (int64_t i = 0; i < reply->n; i++) {
        const struct resp_value *map = &reply->parts[i];
        if (show_pairs(map) < 0)
            return ctl_surprised();
        list[all->n++] =
            (struct entry){client_node_name(ctl->client, node), map, number_of(map, "time"), number_of(map, "id")};
    }
    return CTL_OK;
}

static int newest_first(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    if (x->time_s != y->time_s)
        return x->time_s < y->time_s ? 1 : -1;
    return x->id < y->id ? 1 : x->id > y->id ? -1 : 0;
}

static void release(struct entries *all)
{
    for (int i = 0; i < all->n_replies; i++)
        resp_value_free(all->replies[i]);
    free(all->list);
}

/* ---- For programs ---- */

static json_t *json_of(const struct resp_value *v)
{
    if (v->type == RESP_INT)
        return json_integer(v->n);
    if (v->type != RESP_ARRAY)
        return ctl_json_bytes(v->bytes != NULL ? v->bytes : "", v->len);
    json_t *array = json_array();
    for (int64_t i = 0; i < v->n; i++)
        json_array_append_new(array, json_of(&v->parts[i]));
    return array;
}

static enum ctl_exit print_json(const struct entry *e)
{
    json_t *json = json_pack("{s:s}", "node", e->node);
    for (int64_t i = 0; i < show_pairs(e->map); i++)
        json_object_set_new(json, e->map->parts[2 * i].bytes, json_of(&e->map->parts[2 * i + 1]));
    return ctl_print_json(json);
}

/* ---- For people ---- */

static void print_words(const struct resp_value *words)
{
    size_t shown = 0;
    for (int64_t i = 0; i < words->n && words->type == RESP_ARRAY; i++) {
        const struct resp_value *word = &words->parts[i];
        size_t room = WORDS_SHOWN - shown, len = word->len < room ? word->len : room;
        printf("%s", i > 0 ? " " : "");
        show_key(word->bytes != NULL ? word->bytes : "", word->bytes != NULL ? len : 0);
        shown += len;
        if (len < word->len || shown == WORDS_SHOWN) {
            printf("...");
            return;
        }
    }
}

/* "12:30:05     152.3 ms  sync         150.1 ms  127.0.0.1:7401  SET k v" */
static void print_line(const struct entry *e)
{
    const struct resp_value *phase = show_field(e->map, "phase"), *words = show_field(e->map, "command");
    const char *name = phase != NULL && phase->bytes != NULL ? phase->bytes : "?";
    char when[32] = "?";
    time_t at = (time_t)e->time_s;
    struct tm local;
    if (localtime_r(&at, &local) != NULL)
        strftime(when, sizeof when, "%Y-%m-%d %H:%M:%S", &local);
    printf("%s  %9.1f ms  %-11s %9.1f ms  %s  ", when, (double)number_of(e->map, "us") / 1e3, name,
           (double)number_of(e->map, name) / 1e3, e->node);
    if (words != NULL)
        print_words(words);
    putchar('\n');
}

static enum ctl_exit print_entries(const struct ctl *ctl, struct entries *all)
{
    enum ctl_exit status = CTL_OK;
    if (all->n > 1)
        qsort(all->list, all->n, sizeof *all->list, newest_first);
    if (all->n == 0 && all->n_replies > 0 && !ctl->options->json)
        fputs("no slow requests\n", stderr);
    for (size_t i = 0; i < all->n && status == CTL_OK; i++) {
        if (ctl->options->json)
            status = print_json(&all->list[i]);
        else
            print_line(&all->list[i]);
    }
    return status;
}

static bool is_count(const char *text)
{
    char *end;
    errno = 0;
    long n = strtol(text, &end, 10);
    return errno == 0 && *text >= '0' && *text <= '9' && *end == '\0' && n >= 1 && n <= SLOW_MAX;
}

enum ctl_exit cmd_slow(struct ctl *ctl)
{
    const char *count = ctl->argc > 0 ? ctl->argv[0] : SLOW_DEFAULT;
    struct entries all = {.n = 0};
    enum ctl_exit worst = CTL_OK;
    if (!is_count(count)) {
        fprintf(stderr, "holdfast: invalid count '%s': expected an integer from 1 to %d\n", count, SLOW_MAX);
        return CTL_USAGE;
    }
    for (int node = 0; node < client_node_count(ctl->client); node++) {
        enum ctl_exit status = ask_node(ctl, node, count, &all);
        worst = status != CTL_OK ? status : worst;
    }
    enum ctl_exit status = print_entries(ctl, &all);
    release(&all);
    return status != CTL_OK ? status : worst;
}
