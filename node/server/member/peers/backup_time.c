/* backup_time.c - each node learns the time of the last backup from its peers. `holdfast backup` reports a backup only
 * to the nodes that are up, and SAVE involves one node. Without this exchange, the time would be lost when those nodes
 * are down or have been replaced.
 *
 * The request is the INFO_WANTED frame of the web UI, with a reserved ticket. */
#include "node/client/fields.h"
#include "node/server/member/backup/backup.h"
#include "node/server/member/node_state.h"
#include "node/server/member/peers/peers.h"
#include "store/base/little.h"
#include <stdlib.h>
#include <string.h>

#define ASK_EVERY_MS 30000
#define ASK_NEW_LINK_MS 1000
#define TICKET_BYTES 8 /* All zero. The tickets of the web UI are times. */

void node_ask_backup_time(struct node *n)
{
    static const uint8_t ticket[TICKET_BYTES];
    struct backup_time *b = &n->peers->backup_time;
    struct replica_status s;
    uint64_t now_ms = node_now_ms(n), linked = 0;
    if (now_ms - b->checked_ms < ASK_NEW_LINK_MS)
        return;
    b->checked_ms = now_ms;
    if (now_ms - b->asked_ms >= ASK_EVERY_MS) {
        b->asked_ms = now_ms;
        b->asked = 0;
    }
    replica_status(n->cluster.replica, &s);
    for (size_t i = 0; i < s.n_members; i++) {
        uint64_t id = s.members[i].member.id, bit = (uint64_t)1 << id % 64;
        if (id == s.id || !round_trips_reach(n, id))
            continue;
        if ((b->asked & bit) == 0)
            node_send_query(n, NODE_QUERY_INFO, id, true, bytes_at(ticket, sizeof ticket));
        linked |= bit;
    }
    b->asked = linked;
}

bool node_receive_backup_time(struct node *n, struct bytes payload)
{
    int64_t at_s;
    if (payload.len < TICKET_BYTES || little_u64(payload.base) != 0)
        return false;
    char *info = strndup((const char *)payload.base + TICKET_BYTES, payload.len - TICKET_BYTES);
    if (info != NULL && fields_number(info, "last_backup_time", &at_s))
        saver_learn(&n->backups->saver, at_s);
    free(info);
    return true;
}
