/* work_register.c - registers that several clients read, write, swap by version or by value, and delete. Each
 * register's history is short, and judged by linear.c when it is complete. Values are numbers of operations, so an
 * answer tells whose write was seen. Besides, the versions told agree with one another. */
#include "tests/sim/workloads/workload.h"
#include "tests/sim/linear.h"

#define REGISTERS 2
#define UNKNOWN_MAX 8 /* Operations without an answer multiply the orders to be searched. */

enum { GET, VGET, SET, VSET, SWAP_VERSION, SWAP_VALUE, DELETE };

/* One register, under a name of its own, from its first operation to its verdict. */
struct register_history {
    char name[24];
    struct linear_op ops[LINEAR_OPS_MAX];
    size_t n, unanswered, unknown;
    uint64_t version[LINEAR_OPS_MAX + 1]; /* By number; 0: not told yet. */
    bool retired;
};
static struct register_history *registers[REGISTERS];
static unsigned generation;

static struct register_history *begin_history(int i)
{
    struct register_history *h = must(calloc(1, sizeof *h));
    snprintf(h->name, sizeof h->name, "r%d.%u", i, generation++);
    return h;
}

static void begin(void)
{
    generation = 0;
    for (int i = 0; i < REGISTERS; i++) {
        free(registers[i]);
        registers[i] = begin_history(i);
    }
}

static void print_history(const struct register_history *h)
{
    static const char *const words[] = {"read", "write", "swap", "clear"};
    for (size_t i = 0; i < h->n; i++) {
        const struct linear_op *o = &h->ops[i];
        printf("  %s %-5s asked %llu answered %lld", h->name, words[o->kind], (unsigned long long)o->asked,
               (long long)o->answered);
        if (o->kind == LINEAR_READ || o->kind == LINEAR_CLEAR)
            printf(" got %d\n", (int)o->got);
        else if (o->kind == LINEAR_SWAP)
            printf(" %u for %u: %s\n", o->number, o->expected, o->done ? "done" : "not done");
        else
            printf(" %u\n", o->number);
    }
}

static void judge(struct register_history *h)
{
    enum linear verdict = linear_check(h->ops, h->n);
    tally(verdict == LINEAR_TOO_HARD ? "register: histories too hard to check" : "register: histories checked", 1);
    if (verdict != LINEAR_NO)
        return;
    print_history(h);
    fail("the history of register %s is not linearizable", h->name);
}

/* Take an operation out that certainly was not done: it explains nothing and needs no explanation. */
static void withdraw(struct register_history *h, struct op *op)
{
    struct linear_op *o = &h->ops[op->value];
    *o = (struct linear_op){.kind = LINEAR_READ, .asked = o->asked, .answered = UINT64_MAX};
}

static void settle(struct register_history *h)
{
    h->unanswered--;
    if (!h->retired || h->unanswered > 0)
        return;
    judge(h);
    free(h);
}

static void retire(int i)
{
    struct register_history *h = registers[i];
    h->retired = true;
    registers[i] = begin_history(i);
    if (h->unanswered > 0)
        return;
    judge(h);
    free(h);
}

/* A number whose version is known, mostly the last one. */
static uint32_t known_version(const struct register_history *h)
{
    for (size_t i = h->n; i > 0; i--)
        if (h->version[i] != 0 && percent(CHANCE_CLIENTS, 70))
            return (uint32_t)i;
    return 0;
}

static int choose_kind(void)
{
    static const struct {
        unsigned percent;
        int kind;
    } mix[] = {{20, GET}, {20, VGET}, {15, SET}, {15, VSET}, {15, SWAP_VERSION}, {10, SWAP_VALUE}, {5, DELETE}};
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    size_t i = 0;
    while (at >= mix[i].percent)
        at -= mix[i++].percent;
    return mix[i].kind;
}

static void choose(struct op *op)
{
    static const enum linear_kind kinds[] = {
        [GET] = LINEAR_READ,          [VGET] = LINEAR_READ,       [SET] = LINEAR_WRITE,   [VSET] = LINEAR_WRITE,
        [SWAP_VERSION] = LINEAR_SWAP, [SWAP_VALUE] = LINEAR_SWAP, [DELETE] = LINEAR_CLEAR};
    int i = (int)below(CHANCE_CLIENTS, REGISTERS);
    if (registers[i]->n == LINEAR_OPS_MAX || registers[i]->unknown >= UNKNOWN_MAX)
        retire(i);
    struct register_history *h = registers[i];
    op->more = h;
    op->kind = choose_kind();
    op->is_write = op->kind >= SET;
    op->value = h->n;
    struct linear_op *o = &h->ops[h->n++];
    *o = (struct linear_op){.kind = kinds[op->kind], .asked = op->ask_order, .answered = UINT64_MAX};
    o->number = (uint32_t)h->n;
    o->got = LINEAR_ANY;
    if (o->kind == LINEAR_SWAP)
        o->expected = op->kind == SWAP_VERSION ? known_version(h) : 1 + (uint32_t)below(CHANCE_CLIENTS, h->n);
    h->unanswered++;
}

static long encode(const struct op *op, struct buf *buf)
{
    static const char *const commands[] = {
        [GET] = "GET", [VGET] = "VGET", [SET] = "SET", [VSET] = "VSET", [DELETE] = "GETDEL"};
    const struct register_history *h = op->more;
    const struct linear_op *o = &h->ops[op->value];
    if (op->kind == SWAP_VERSION)
        return words_format(buf, "VSET %s %u IFVER %s", h->name, o->number, digits(h->version[o->expected]));
    if (op->kind == SWAP_VALUE)
        return words_format(buf, "VSET %s %u IFEQ %u", h->name, o->number, o->expected);
    if (o->kind == LINEAR_WRITE)
        return words_format(buf, "%s %s %u", commands[op->kind], h->name, o->number);
    return words_format(buf, "%s %s", commands[op->kind], h->name);
}

static void told_version(struct register_history *h, uint64_t number, uint64_t version)
{
    if (number > h->n || number == 0)
        fail("register %s holds %llu, which nobody wrote", h->name, (unsigned long long)number);
    if (h->version[number] != 0 && h->version[number] != version)
        fail("register %s: the write of %llu has two versions, %llu and %llu", h->name, (unsigned long long)number,
             (unsigned long long)h->version[number], (unsigned long long)version);
    for (size_t i = 1; i <= h->n; i++)
        if (i != number && h->version[i] == version)
            fail("register %s: two writes have the version %llu", h->name, (unsigned long long)version);
    h->version[number] = version;
}

static void answered(struct op *op, struct response r)
{
    enum { VALUE, TYPE, VERSION, TTL, N_FIELDS }; /* Of VGET. */
    struct register_history *h = op->more;
    struct linear_op *l = &h->ops[op->value];
    l->answered = clients_order();
    if (op->kind == VGET && r.head.tag != OUTCOME_NIL) {
        l->got = (uint32_t)response_value(response_at(response_tuple(r, N_FIELDS), VALUE));
        told_version(h, l->got, response_int(response_at(r, VERSION)));
    } else if (l->kind == LINEAR_READ || l->kind == LINEAR_CLEAR) {
        l->got = (uint32_t)response_value(r);
    } else if (op->kind == SET) {
        response_expect(r, OUTCOME_OK);
    } else if (op->kind == VSET || r.head.tag != OUTCOME_NIL) {
        l->done = true;
        told_version(h, l->number, response_int(r));
    }
    settle(h);
}

static void ended(struct op *op, enum op_end how)
{
    struct register_history *h = op->more;
    if (how == OP_REFUSED || !op->is_write)
        withdraw(h, op);
    else
        h->unknown++;
    settle(h);
}

static void finish(void)
{
    for (int i = 0; i < REGISTERS; i++)
        judge(registers[i]);
}

const struct workload work_register = {"register", 1, begin, choose, encode, answered, ended, finish};
