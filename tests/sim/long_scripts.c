/* long_scripts.c - see long_scripts.h. */
#include "tests/sim/long_scripts.h"
#include "tests/sim/os/wrap.h"
#include "store/base/little.h"

WRAPPED(script_guard_receive);

static void look_for_long_script(struct sim_node *n)
{
    for (int peer = 0; peer < NODES_MAX; peer++)
        if (n->scripts.long_at_ms[peer] != 0 && node_now_us(n) / 1000 >= n->scripts.long_at_ms[peer])
            n->scripts.has_seen_long = true;
}

void __wrap_script_guard_receive(struct cluster *c, uint64_t from, const uint8_t *payload, size_t len)
{
    struct sim_node *n = &nodes[c->id - 1];
    bool is_running = little_u64(payload) != 0;
    look_for_long_script(n);
    n->scripts.long_at_ms[from - 1] = is_running ? node_now_us(n) / 1000 + REQUESTS_LONG_SCRIPT_MS : 0;
    __real_script_guard_receive(c, from, payload, len);
}

uint64_t long_scripts_extension_ms(struct sim_node *n)
{
    look_for_long_script(n);
    return n->scripts.has_seen_long ? REQUESTS_EXCUSE_MS_MAX : 0;
}
