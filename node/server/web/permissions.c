/* permissions.c - reads the user from this node's state, which may lag behind the cluster's. */
#include "node/server/web/permissions.h"
#include "node/server/conn/login.h"
#include "node/server/conn/server.h"
#include "node/server/dispatch/rights.h"
#include "node/server/member/node.h"
#include "node/server/web/relay.h"

static struct bytes rights_of(struct server *s, struct conn *c)
{
    struct user u;
    return node_user(server_node(s), bytes_of_text(login_user(c)), &u) ? u.rights : bytes_of_text("-@all");
}

void permissions_describe(struct server *s, struct conn *c, struct buf *out)
{
    size_t n = 0;
    resp_map(out, 3, 1);
    resp_text(out, "patterns");
    struct bytes rights = rights_of(s, c);
    struct user_pattern p;
    for (struct bytes rest = rights; user_next_pattern(&rest, ACCESS_READ, &p);)
        n++;
    resp_array(out, n);
    while (user_next_pattern(&rights, ACCESS_READ, &p))
        resp_bulk(out, p.glob.base, p.glob.len);
}

struct testing {
    struct bytes rights;
    bool may_act;
    struct buf *out;
};

static const char *test_command(void *ctx, const struct bytes *args, size_t n)
{
    const struct testing *t = ctx;
    const struct command_row *row = commands_match(args, n);
    bool is_offered = row != NULL && (t->may_act || (row->flags & (ROW_WRITE | ROW_FRAMED)) == 0);
    resp_bool(t->out, 3, is_offered && rights_judge(t->rights, row, args, n).reason == DENIED_NOTHING);
    return NULL;
}

const char *permissions_test(struct server *s, struct conn *c, bool may_act, struct bytes body, struct buf *out)
{
    return relay_each_command(body, test_command, &(struct testing){rights_of(s, c), may_act, out});
}
