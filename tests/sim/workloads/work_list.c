/* work_list.c - three lists through which numbered elements go: pushed to any, moved from one to the next, popped from
 * each, by clients some of whom wait, and some of those vanish. Half of the clients ask through ONCE, again until they
 * are told. Every two seconds other keys are used, so that what nobody knows does not blur the rest of the run.
 *   - an element is told to one who pops it once, and never if its push was refused;
 *   - it is in one list at most, and what was pushed and not popped is in one, unless one who popped was not told what;
 *   - first in, first out: of two elements the one that was surely pushed first goes first, to whoever asked first or
 *     was the first to wait. Where a waiter has vanished, or hung up for long, what was offered to it comes back late,
 *     so this is not judged;
 *   - nobody is told that a list is empty which surely is not, or waits in vain for what lies there;
 *   - nobody gives up waiting before his time. */
#include "tests/sim/workloads/workload.h"

#define LISTS 3 /* Nobody waits for the first. */
#define GENERATION_US 2000000
#define GENERATIONS_MAX 64
#define PUSH_MAX 8
#define WAIT_MS_MAX 1200
#define WAIT_CALM_MS 3000
#define VAIN_US 2000000 /* So long an element may lie there while somebody waits, in a calm cluster. */
#define SESSION_TTL_MS 1500
#define AWAY_MS (SESSION_TTL_MS / 5) /* For so long what waits is kept for a client that hung up. */
#define CLOCK_IN_TIME 900            /* Of 1000: no slower clock may be there if seconds of it are to be over soon. */
#define ELEMENT_PAD_MAX 300

enum { OPEN, PUSH, POP, MOVE, WAIT_POP, WAIT_ANY, WAIT_MOVE, LENGTH };

/* An element's stay in a list; moments in the order of askings and answers. */
struct visit {
    uint64_t came_asked, came_told, went_asked, went_told;
    uint64_t went_before; /* Whoever asked after this came behind the one who got it. */
};

static struct element {
    unsigned generation, list; /* Where it was pushed to, */
    uint64_t push;             /* with which others. */
    bool refused, popped, found;
    unsigned popped_from;
    struct visit visits[LISTS];
} *elements;
static size_t n_elements, cap;

/* A key. */
static struct place {
    int64_t sure;           /* So many elements are there at least. */
    int64_t came, went;     /* Pushes begun and not refused; departures told. */
    int64_t idle;           /* Told to have come, and not to have gone or been lost, */
    uint64_t idle_since_us; /* and since when some have been. */
    unsigned unknown_moves; /* From here. */
    uint64_t vanished;      /* When the first waiter asked that vanished. */
} places[GENERATIONS_MAX][LISTS];
static unsigned unknown_pops[GENERATIONS_MAX]; /* Elements may be gone with them. */

/* What a client is about; one thing at a time. */
static struct worker {
    bool busy, keeps;         /* By ONCE. */
    uint64_t session, serial; /* 0: none. */
    int kind;
    unsigned generation, list;
    size_t first, n; /* Elements pushed. */
    uint64_t wait_ms, asked, waits_since, began_us;
    uint64_t left_us;    /* When it hung up while it waited; 0: it did not. */
    int64_t sure[LISTS]; /* The least that was sure of its lists meanwhile. */
    int64_t went;        /* Told before it asked. */
} workers[CLIENTS];

static void begin(void)
{
    memset(workers, 0, sizeof workers);
    memset(unknown_pops, 0, sizeof unknown_pops);
    for (int k = 0; k < CLIENTS; k++)
        workers[k].keeps = percent(CHANCE_WORKLOADS, 50);
    for (int g = 0; g < GENERATIONS_MAX; g++)
        for (int l = 0; l < LISTS; l++)
            places[g][l] = (struct place){.vanished = NEVER};
    n_elements = 0;
}

static bool waits(int kind)
{
    return kind == WAIT_POP || kind == WAIT_ANY || kind == WAIT_MOVE;
}

static bool pops_or_moves(int kind)
{
    return kind != OPEN && kind != PUSH && kind != LENGTH;
}

/* Does it concern this list? */
static bool asks_for(const struct worker *w, unsigned list)
{
    return list == w->list || (w->kind == WAIT_ANY && list == w->list + 1);
}

static bool moves_on(const struct worker *w)
{
    return w->kind == MOVE || w->kind == WAIT_MOVE;
}

/* ---- What is known of a list ---- */

static void less_sure(unsigned generation, unsigned list)
{
    int64_t sure = --places[generation][list].sure;
    for (int k = 0; k < CLIENTS; k++) {
        struct worker *w = &workers[k];
        if (w->busy && w->generation == generation && sure < w->sure[list])
            w->sure[list] = sure;
    }
}

static void more_idle(struct place *p, int64_t n)
{
    if (p->idle <= 0 && p->idle + n > 0)
        p->idle_since_us = world.now_us;
    p->idle += n;
}

/* ---- Asking ---- */

static void add_elements(struct worker *w)
{
    w->first = n_elements;
    w->n = percent(CHANCE_CLIENTS, 50) ? 1 : between(CHANCE_CLIENTS, 2, PUSH_MAX);
    must_reserve(&elements, &cap, n_elements + w->n);
    for (size_t i = 0; i < w->n; i++) {
        struct element *e = &elements[n_elements++];
        *e = (struct element){.generation = w->generation, .list = w->list, .push = w->asked};
        for (int l = 0; l < LISTS; l++)
            e->visits[l] =
                (struct visit){.came_told = NEVER, .went_asked = NEVER, .went_told = NEVER, .went_before = NEVER};
        e->visits[w->list].came_asked = w->asked;
    }
    places[w->generation][w->list].came += (int64_t)w->n;
}

static void choose_kind(struct worker *w)
{
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    w->list = (unsigned)below(CHANCE_CLIENTS, LISTS);
    bool last = w->list == LISTS - 1;
    if (at < 30)
        w->kind = PUSH;
    else if (at < 40)
        w->kind = LENGTH;
    else if (w->list == 0)
        w->kind = at < 75 ? POP : MOVE;
    else if (at < 55)
        w->kind = at < 48 || last ? POP : MOVE;
    else
        w->kind = last || at < 75 ? WAIT_POP : at < 85 ? WAIT_ANY : WAIT_MOVE;
}

static uint64_t choose_wait(const struct worker *w)
{
    bool in_time = profile.clock_slowest >= CLOCK_IN_TIME; /* Else it would wait beyond the end of the run. */
    if (!w->keeps && in_time && clients_are_calm(world.now_us) && percent(CHANCE_CLIENTS, 30))
        return WAIT_CALM_MS;
    return between(CHANCE_CLIENTS, 1, w->keeps ? WAIT_MS_MAX / 2 : WAIT_MS_MAX);
}

static void take_up(struct op *op, struct worker *w)
{
    uint64_t generation = world.now_us / GENERATION_US;
    choose_kind(w);
    w->busy = true;
    w->generation = generation < GENERATIONS_MAX ? (unsigned)generation : GENERATIONS_MAX - 1;
    w->serial += w->keeps;
    w->asked = op->ask_order;
    w->waits_since = NEVER;
    w->began_us = world.now_us;
    w->wait_ms = waits(w->kind) ? choose_wait(w) : 0;
    w->went = places[w->generation][w->list].went;
    for (unsigned l = 0; l < LISTS; l++)
        w->sure[l] = places[w->generation][l].sure;
    if (w->kind == PUSH)
        add_elements(w);
    for (unsigned l = 0; l < LISTS && pops_or_moves(w->kind); l++)
        if (asks_for(w, l))
            less_sure(w->generation, l);
    if (moves_on(w))
        places[w->generation][w->list + 1].came++;
}

static void note_vanished(const struct worker *w)
{
    struct place *p = places[w->generation];
    for (unsigned l = 0; l < LISTS; l++)
        if (waits(w->kind) && asks_for(w, l) && w->asked < p[l].vanished)
            p[l].vanished = w->asked;
}

/* It asks again. In trouble nobody knows when that arrives. */
static void come_back(struct worker *w)
{
    bool long_away = world.now_us - w->left_us >= shortest_us(AWAY_MS);
    if (w->left_us != 0 && (long_away || !clients_are_calm(w->left_us)))
        note_vanished(w);
    w->left_us = 0;
}

static void choose(struct op *op)
{
    struct worker *w = &workers[op->client];
    come_back(w);
    op->is_write = true;
    if (w->keeps && w->session == 0) {
        op->kind = OPEN;
        return;
    }
    tally("list: retries", w->busy);
    if (!w->busy)
        take_up(op, w);
    op->kind = w->kind;
    op->is_write = w->kind != LENGTH || w->keeps;
    if (!waits(w->kind))
        return;
    op->wait_ms = w->wait_ms + LOCK_WAITERS_TAKE_MS;
    op->remembered = w->keeps;
    if (percent(CHANCE_CLIENTS, 30))
        op->patience_us = 1000 + below(CHANCE_CLIENTS, 300000);
}

static const char *key_of(unsigned generation, unsigned list)
{
    static char keys[LISTS][32];
    snprintf(keys[list], sizeof keys[list], "f%u.%u", list, generation);
    return keys[list];
}

static bool uses_vpop(const struct worker *w)
{
    return w->kind == POP && w->generation % 2 == 1;
}

/* An element is a number. Those of the first list are often padded, so that some lists are too long for one row. */
static const char *pushed_elements(const struct worker *w)
{
    static char text[PUSH_MAX * (ELEMENT_PAD_MAX + 32)];
    char *end = text;
    for (size_t i = 0; i < w->n; i++) {
        size_t pad = w->list == 0 ? below(CHANCE_CLIENTS, ELEMENT_PAD_MAX) : 0;
        end += sprintf(end, " %zu", w->first + i);
        end = (char *)memset(end, '\t', 1 + pad) + 1 + pad;
    }
    *end = '\0';
    return text;
}

static long encode(const struct op *op, struct buf *buf)
{
    const struct worker *w = &workers[op->client];
    const char *key = key_of(w->generation, w->list), *next = key_of(w->generation, (w->list + 1) % LISTS);
    double seconds = (double)w->wait_ms / 1000;
    char once[64] = "";
    if (w->keeps)
        snprintf(once, sizeof once, "ONCE %s %s ", digits(w->session), digits(w->serial));
    switch (op->kind) {
    case OPEN:
        return words_format(buf, "SESSION OPEN TTL %d", SESSION_TTL_MS);
    case PUSH:
        return words_format(buf, "%sLPUSH %s%s", once, key, pushed_elements(w));
    case POP:
        return words_format(buf, "%s%s %s", once, uses_vpop(w) ? "VPOP" : "RPOP", key);
    case MOVE:
        return words_format(buf, "%sLMOVE %s %s RIGHT LEFT", once, key, next);
    case WAIT_POP:
        return words_format(buf, "%sBRPOP %s %.3f", once, key, seconds);
    case WAIT_ANY:
        return words_format(buf, "%sBRPOP %s %s %.3f", once, key, next, seconds);
    case WAIT_MOVE:
        return words_format(buf, "%sBLMOVE %s %s RIGHT LEFT %.3f", once, key, next, seconds);
    default:
        return words_format(buf, "LLEN %s", key);
    }
}

/* ---- What came of it ---- */

static void take_push(struct worker *w)
{
    struct place *p = &places[w->generation][w->list];
    uint64_t now = clients_order();
    for (size_t i = 0; i < w->n; i++)
        elements[w->first + i].visits[w->list].came_told = now;
    p->sure += (int64_t)w->n;
    more_idle(p, (int64_t)w->n);
    tally("list: elements pushed", w->n);
}

static struct element *element_in(struct response r)
{
    uint64_t n = response_value(response_expect(r, OUTCOME_BULK));
    if (r.head.len == 0 || n >= n_elements)
        fail("a list has an element that was never pushed: %.*s", (int)r.head.len, r.head.bytes);
    return &elements[n];
}

static unsigned long long number_of(const struct element *e)
{
    return (unsigned long long)(e - elements);
}

/* Those lists that it asked for, too, and got nothing from. */
static void spare_others(const struct worker *w, unsigned list)
{
    for (unsigned l = 0; l < LISTS; l++)
        if (l != list && asks_for(w, l))
            places[w->generation][l].sure++;
}

static void take_element(int client, struct worker *w, unsigned list, struct element *e)
{
    uint64_t now = clients_order();
    struct visit *v = &e->visits[list];
    if (e->generation != w->generation || !asks_for(w, list) || list < e->list)
        fail("client %d has got element %llu from list %u, where it never was", client, number_of(e), list);
    if (v->went_told != NEVER)
        fail("element %llu of list %u, told before, is given to client %d again", number_of(e), list, client);
    v->went_asked = w->asked;
    v->went_told = now;
    v->went_before = w->waits_since < now ? w->waits_since : now;
    places[w->generation][list].went++;
    more_idle(&places[w->generation][list], -1);
    spare_others(w, list);
    if (moves_on(w)) {
        e->visits[list + 1].came_asked = w->asked;
        e->visits[list + 1].came_told = now;
        places[w->generation][list + 1].sure++;
        more_idle(&places[w->generation][list + 1], 1);
        tally("list: elements moved", 1);
        return;
    }
    if (e->popped)
        fail("element %llu is popped by client %d from list %u, and was from list %u before", number_of(e), client,
             list, e->popped_from);
    e->popped = true;
    e->popped_from = list;
    tally("list: elements popped", 1);
}

/* Who asks through ONCE may have been offered something while he is away. */
static int64_t kept_for_others(int client, unsigned generation, unsigned list)
{
    int64_t n = 0;
    for (int k = 0; k < CLIENTS; k++) {
        const struct worker *w = &workers[k];
        n += k != client && w->busy && w->keeps && waits(w->kind) && w->generation == generation && asks_for(w, list);
    }
    return n;
}

static void check_in_vain(int client, const struct worker *w, unsigned list)
{
    const struct place *p = &places[w->generation][list];
    uint64_t then_us = world.now_us - VAIN_US;
    if (w->sure[list] >= 0)
        fail("client %d is told that there is nothing in list %u, which had %lld at least", client, list,
             (long long)w->sure[list] + 1);
    if (waits(w->kind) && clients_are_calm(then_us) && w->began_us < then_us && p->idle_since_us < then_us &&
        p->idle > kept_for_others(client, w->generation, list))
        fail("client %d has waited in vain for list %u, which has had %lld for %.3f ms", client, list,
             (long long)p->idle, (double)(world.now_us - p->idle_since_us) / 1e3);
}

static void take_nothing(int client, struct worker *w)
{
    if (waits(w->kind) && world.now_us + 2000 < w->began_us + shortest_us(w->wait_ms))
        fail("client %d was to wait %llu ms for list %u, and is told after %.3f ms that it was in vain", client,
             (unsigned long long)w->wait_ms, w->list, (double)(world.now_us - w->began_us) / 1e3);
    for (unsigned l = 0; l < LISTS; l++)
        if (asks_for(w, l))
            check_in_vain(client, w, l);
    spare_others(w, LISTS);
    if (moves_on(w))
        places[w->generation][w->list + 1].came--;
    tally("list: empty replies", 1);
}

static void take_length(int client, const struct worker *w, int64_t n)
{
    int64_t most = places[w->generation][w->list].came - w->went;
    if (n < w->sure[w->list] || n > most)
        fail("client %d is told that list %u has %lld elements, which are %lld to %lld", client, w->list, (long long)n,
             (long long)w->sure[w->list], (long long)most);
}

static unsigned list_called(const struct worker *w, struct response key)
{
    for (unsigned l = 0; l < LISTS; l++)
        if (response_is_text(key, key_of(w->generation, l)))
            return l;
    fail("an element is of the unknown list %.*s", (int)key.head.len, key.head.bytes);
}

static void take(int client, struct worker *w, struct response r)
{
    if (w->kind == PUSH && r.head.tag == OUTCOME_INT)
        take_push(w);
    else if (w->kind == LENGTH && r.head.tag == OUTCOME_INT)
        take_length(client, w, r.head.n);
    else if (!pops_or_moves(w->kind))
        fail("client %d, lists: a request of kind %d was answered with '%c'", client, w->kind, (int)r.head.tag);
    else if (response_is_nil(r))
        take_nothing(client, w);
    else if (r.head.tag != OUTCOME_ARRAY)
        take_element(client, w, w->list, element_in(r));
    else if (uses_vpop(w))
        take_element(client, w, w->list, element_in(response_at(r, 0)));
    else
        take_element(client, w, list_called(w, response_at(r, 0)), element_in(response_at(r, 1)));
}

/* Nobody was told what came of it. gone: no element can have gone with it. */
static void give_up(struct worker *w, bool gone)
{
    struct place *p = places[w->generation];
    w->busy = false;
    for (unsigned l = 0; l < LISTS && pops_or_moves(w->kind); l++)
        if (asks_for(w, l))
            more_idle(&p[l], -1);
    note_vanished(w);
    tally("list: waiters that vanished", waits(w->kind));
    if (gone || !pops_or_moves(w->kind))
        return;
    if (w->kind == WAIT_MOVE && profile.clock_slowest < CLOCK_IN_TIME)
        unknown_pops[w->generation]++; /* What it was offered may go back after the end of the run only. */
    if (moves_on(w))
        p[w->list].unknown_moves++;
    else
        unknown_pops[w->generation]++;
}

/* It was certainly not done. */
static void refused(struct worker *w)
{
    struct place *p = places[w->generation];
    w->busy = false;
    for (size_t i = 0; w->kind == PUSH && i < w->n; i++)
        elements[w->first + i].refused = true;
    if (w->kind == PUSH)
        p[w->list].came -= (int64_t)w->n;
    if (pops_or_moves(w->kind))
        spare_others(w, LISTS);
    if (moves_on(w))
        p[w->list + 1].came--;
}

static void answered(struct op *op, struct response r)
{
    struct worker *w = &workers[op->client];
    if (op->queued_order != 0 && op->queued_order < w->waits_since)
        w->waits_since = op->queued_order;
    if (op->kind == OPEN) {
        w->session = r.head.tag == OUTCOME_INT ? response_int(r) : 0;
    } else if (response_is_refusal(r, REFUSAL_SESSION_EXPIRED) && w->keeps) {
        give_up(w, false);
        w->session = w->serial = 0;
    } else if (response_is_refusal(r, REFUSAL_UNBLOCKED) && waits(w->kind)) {
        if (!w->keeps)
            give_up(w, true);
    } else {
        take(op->client, w, r);
        w->busy = false;
    }
}

static void ended(struct op *op, enum op_end how)
{
    struct worker *w = &workers[op->client];
    if (op->queued_order != 0 && op->queued_order < w->waits_since)
        w->waits_since = op->queued_order;
    if (w->keeps && op->left_queue)
        w->left_us = world.now_us;
    if (op->kind == OPEN || !w->busy || w->keeps)
        return; /* Through ONCE it asks again. */
    if (how == OP_REFUSED && op->queued_order == 0)
        refused(w);
    else /* What it was offered while it waited, if it was, goes back some time later. */
        give_up(w, op->left_queue || op->unblocked || how == OP_REFUSED);
}

/* ---- The end ---- */

/* An element has got somewhere without that anybody was told: only if a move before was not told either. */
static void account_for_move(const struct element *e, unsigned list)
{
    if (list == e->list || e->visits[list].came_told != NEVER)
        return;
    unsigned *unknown = &places[e->generation][list - 1].unknown_moves;
    if (*unknown == 0)
        fail("element %llu came to list %u, to where nobody can have moved it", number_of(e), list);
}

static void look_at_element(int node, unsigned generation, unsigned list, struct element *e, size_t place)
{
    struct visit *v = &e->visits[list];
    if (e->refused || e->generation != generation || list < e->list)
        fail("n%d has element %llu in list %u.%u, where nobody has put it", node + 1, number_of(e), list, generation);
    if (e->popped || v->went_told != NEVER)
        fail("n%d has element %llu in list %u, which was told to have gone", node + 1, number_of(e), list);
    if (e->found)
        fail("n%d has element %llu twice", node + 1, number_of(e));
    e->found = true;
    account_for_move(e, list);
    v->went_asked = v->went_before = NEVER / 2 + place;
}

/* The last of a list is the next that would be popped. */
static void look_at_list(int node, unsigned generation, unsigned list)
{
    struct response all = response_of_state(node, "LRANGE %s 0 -1", key_of(generation, list));
    for (size_t n = response_count(all); n > 0; n--) {
        struct element *e = element_in(response_take(&all));
        e->visits[list].went_asked = NEVER; /* As another node may have it. */
        look_at_element(node, generation, list, e, n);
    }
}

static void check_lost(int node)
{
    unsigned lost[GENERATIONS_MAX] = {0};
    for (struct element *e = elements; e < elements + n_elements; e++) {
        bool there = e->visits[e->list].came_told != NEVER && !e->popped;
        if (there && !e->found && ++lost[e->generation] > unknown_pops[e->generation])
            fail("n%d does not have element %llu, which was pushed to list %u and not popped; %u may be", node + 1,
                 number_of(e), e->list, unknown_pops[e->generation]);
        e->found = false;
    }
}

/* Did a surely come to the list before b? */
static bool came_before(const struct element *a, const struct element *b, unsigned list)
{
    if (a->push == b->push && list == a->list)
        return a < b;
    return a->visits[list].came_told < b->visits[list].came_asked;
}

static void check_order(const struct element *a, const struct element *b, unsigned list)
{
    const struct visit *x = &a->visits[list], *y = &b->visits[list];
    if (x->went_asked == NEVER || y->went_before == NEVER || y->went_before >= x->went_asked)
        return; /* One of them is lost, or they went in this order. */
    if (came_before(a, b, list) && places[a->generation][list].vanished >= x->went_told)
        fail("element %llu came to list %u.%u before %llu, and %s after it", number_of(a), list, a->generation,
             number_of(b), a->popped || x->went_told != NEVER ? "went" : "is to go");
}

/* Those of one generation stand together. */
static void check_orders(void)
{
    for (size_t i = 0; i < n_elements; i++)
        for (size_t k = i + 1; k < n_elements && elements[k].generation == elements[i].generation; k++)
            for (unsigned l = 0; l < LISTS; l++) {
                check_order(&elements[i], &elements[k], l);
                check_order(&elements[k], &elements[i], l);
            }
}

static void finish(void)
{
    for (int k = 0; k < CLIENTS; k++)
        if (workers[k].busy)
            give_up(&workers[k], false);
    for (struct element *e = elements; e < elements + n_elements; e++) {
        if (e->popped && e->refused)
            fail("element %llu was popped, and its push refused", number_of(e));
        if (e->popped)
            account_for_move(e, e->popped_from);
    }
    for (int i = 0; i < n_nodes; i++) {
        if (!node_is_judged(i))
            continue; /* No member any more. */
        for (unsigned g = 0; g < GENERATIONS_MAX; g++)
            for (unsigned l = 0; l < LISTS; l++)
                look_at_list(i, g, l);
        check_lost(i);
    }
    check_orders();
}

const struct workload work_list = {"list", 1, begin, choose, encode, answered, ended, finish};
