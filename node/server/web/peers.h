/* peers.h - the members' accounts of themselves: asked for, and given, over the peer links. Loop thread. */
#pragma once
#include "node/server/member/status/status.h"
#include "node/server/web/account.h"

struct peers;
struct server;

/* In the order of the status's members, this node included. NULL: it has not answered of late. */
struct peers_told {
    const struct account *accounts[NODE_MEMBERS_MAX];
};

/* From now on this node answers. NULL: no memory. */
struct peers *peers_open(struct server *server);
/* Before the server closes. NULL is fine. */
void peers_close(struct peers *p);
/* What was told so far, which lives until the loop goes on; and have all asked once more. */
void peers_look(struct peers *p, const struct node_status *status, struct peers_told *ret);
/* Has a member answered that the last look had to do without? */
bool peers_have_news(const struct peers *p);
