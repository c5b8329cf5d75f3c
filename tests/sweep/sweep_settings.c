/* sweep_settings.c - two whole nodes receive PEER_SETTINGS and PEER_PROTECTION frames that are cut off, or have a wrong
 * byte, at each position. The leader takes such reports into the log. Both nodes must keep running. */
#include "node/server/member/node_state.h"
#include "node/server/member/settings/settings_state.h"
#include "store/base/little.h"
#include "tests/sim/disks.h"
#include "tests/sim/testbed.h"
#include "tests/support/unit.h"
#include <stdcountof.h>
#include <stdlib.h>

#define HASH "5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8"

constexpr size_t FRAMES_PER_ITERATION = 8;
constexpr int CUT = -1;
static const int damages[] = {CUT, '\0', '\n', '=', 0xff};

static struct {
    uint8_t kind;
    struct buf frame;
    size_t n_sent[2];
} sweep;

static size_t n_frames(void)
{
    return sweep.frame.len * countof(damages);
}

/* The copy ends where the frame does, so that a sanitizer detects a read beyond it. */
static void receive_damaged(int node, size_t at, int damage)
{
    struct node *n = (void *)((char *)nodes[node].cluster - offsetof(struct node, cluster));
    size_t len = damage == CUT ? at : sweep.frame.len;
    uint8_t *copy = must(malloc(len + (len == 0)));
    memcpy(copy, sweep.frame.base, len);
    if (damage != CUT)
        copy[at] = (uint8_t)damage;
    node_hear_settings(n, 2 - (uint64_t)node, sweep.kind, bytes_at(copy, len));
    if (sweep.kind == PEER_PROTECTION) /* A node ignores this frame from a peer that has sent the other one. */
        node_settings_peer_lost(n, 2 - (uint64_t)node);
    free(copy);
}

static void receive_some(int node)
{
    size_t *n_sent = &sweep.n_sent[node];
    for (size_t i = 0; i < FRAMES_PER_ITERATION && *n_sent < n_frames(); i++, ++*n_sent)
        receive_damaged(node, *n_sent / countof(damages), damages[*n_sent % countof(damages)]);
}

static bool is_done(void *)
{
    return sweep.n_sent[0] == n_frames() && sweep.n_sent[1] == n_frames();
}

static void run(const char *level, uint8_t kind, struct bytes head, const char *text)
{
    const char *const flags[] = {"--feature-level-max", level, nullptr};
    testbed_begin(&(struct testbed_options){.seed = 1, .n_nodes = 2, .flags = flags, .on_idle = receive_some});
    sweep.kind = kind;
    buf_append(&sweep.frame, head.base, head.len);
    buf_append(&sweep.frame, text, strlen(text));
    assert_true(testbed_run_until(is_done, nullptr));
    buf_release(&sweep.frame);
    sweep.n_sent[0] = sweep.n_sent[1] = 0;
    testbed_run_ms(1000);
    assert_true(nodes[0].up && nodes[1].up);
    testbed_end();
}

/* The index 0 is that of a node below feature level 7. */
static void run_with_reports(const char *level, uint64_t index)
{
#define MAP "node.2=1\nvalue.max_args=99\nsource.max_args=x\nnode.2.lacks.tls_only=\n"
    uint8_t head[32] = {0};
    little_put_u64(head + 8, index);
    little_put_u32(head + 28, strlen(MAP));
    run(level, PEER_SETTINGS, bytes_at(head, sizeof head), MAP "sentinel_name=a\nrequirepass_hash=" HASH "\n");
}

TEST(reports_at_level_seven)
{
    run_with_reports("7", 1);
}

TEST(reports_at_level_six)
{
    run_with_reports("6", 0);
}

TEST(protection_of_the_last_release)
{
    const uint8_t head[16] = {1, 0, 0, 0, 1};
    run("6", PEER_PROTECTION, bytes_at(head, sizeof head), HASH "data_quota_bytes = 1g\nweb_login = no\n");
}

int main(void)
{
    disks_init();
    return unit_run(nullptr, nullptr);
}
