/* voucher.c - a voucher is the start of a password's hash, as in a stamp, and then a hash that identifies the user. */
#include "node/server/conn/voucher.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/member/node.h"
#include "node/server/member/status/status.h"
#include <inttypes.h>
#include <stdio.h>
#include <xxhash.h>

static void write_tag(struct bytes name, const struct user *u, char ret[VOUCHER_TAG_CHARS + 1])
{
    snprintf(ret, VOUCHER_TAG_CHARS + 1, "%08" PRIx32, (uint32_t)XXH3_64bits_withSeed(name.base, name.len, u->created));
}

void voucher_make(struct conn *c, char ret[VOUCHER_CHARS + 1])
{
    struct user u = user_parse(bytes_of_text(USER_TEXT_NEW));
    const struct bytes name = bytes_of_text(c->login.user);
    node_user(c->node, name, &u);
    struct bytes hash = c->login.hash[0] != '\0' ? bytes_of_text(c->login.hash) : user_newest_hash(&u);
    memcpy(ret, hash.len > 0 ? (const char *)hash.base : "00000000", USER_PROOF_CHARS);
    write_tag(name, &u, ret + USER_PROOF_CHARS);
}

struct search {
    struct bytes voucher;
    bool holds;
};

static void check_user(void *ctx, struct bytes name, const struct user *u)
{
    struct search *s = ctx;
    char tag[VOUCHER_TAG_CHARS + 1];
    write_tag(name, u, tag);
    s->holds |= memcmp(tag, s->voucher.base + USER_PROOF_CHARS, VOUCHER_TAG_CHARS) == 0 && u->on &&
                (u->nopass || user_has_hash(u, bytes_at(s->voucher.base, USER_PROOF_CHARS))) &&
                rights_allow_any(u->rights, "member|token");
}

static bool is_of_member(struct node *n, struct bytes voucher)
{
    struct node_status s;
    char name[32], tag[VOUCHER_TAG_CHARS + 1];
    node_status(n, &s);
    for (const struct node_member *m = s.members; m < s.members + s.n_members; m++) {
        snprintf(name, sizeof name, USER_NODE_PREFIX "%" PRIu64, m->id);
        write_tag(bytes_of_text(name), &(struct user){0}, tag);
        if (memcmp(tag, voucher.base + USER_PROOF_CHARS, VOUCHER_TAG_CHARS) == 0)
            return true;
    }
    return false;
}

bool voucher_holds(struct node *n, struct bytes voucher)
{
    struct search s = {voucher};
    if (voucher.len != VOUCHER_CHARS)
        return false;
    node_each_user(n, check_user, &s);
    return s.holds || is_of_member(n, voucher);
}
