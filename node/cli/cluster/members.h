/* members.h - who the members of the cluster are, as a node tells it, for the commands that show or change them. */
#pragma once
#include "node/cli/base/ctl.h"
#include "node/health/naming.h"
#include <jansson.h>

#define MEMBERS_MAX 16
#define MEMBERS_ID_MAX 24 /* Bytes of an id in digits. */

struct member {
    int64_t id, leader, linked, last_heard_ms;
    int64_t snapshot_percent; /* Of the one it takes in; -1: none. */
    bool is_unready;          /* Not part of MEMBER LIST: cmd_drain.c takes it from INFO. */
    char role[16], peer_address[256], client_address[256];
};

struct members {
    struct member all[MEMBERS_MAX];
    size_t n;
};

/* Returns false if the reply is not that of MEMBER LIST. */
bool members_from_reply(const struct resp_value *reply, struct members *ret);
/* As the node tells it that the client talks to. Not CTL_OK: why was said. */
enum ctl_exit members_get(const struct ctl *ctl, struct members *ret);
/* As the node in this place of the client's list tells it; -1: as above. */
enum ctl_exit members_get_at(const struct ctl *ctl, int place, struct members *ret);
/* Likewise, but the leader's list replaces it if a leader can be reached. Only the leader knows who is up. */
enum ctl_exit members_get_from_leader(const struct ctl *ctl, int place, struct members *ret);
/* If `list` names no leader although other nodes have one, replaces it by theirs and returns the leader's place in the
 * client's list. Otherwise returns -1. */
int members_find_majority(const struct ctl *ctl, struct members *list);
/* NULL: there is none with this id. */
const struct member *members_find(const struct members *list, int64_t id);
/* NULL: none serves clients or peers there. */
const struct member *members_find_at(const struct members *list, const char *address);
/* Its place in the client's list, where it is put if it is not there. -1: its address is not known. */
int members_place(const struct ctl *ctl, const struct member *m);
/* "node 5 (n3:7401)", or "node 5" if it is not in the list. */
struct node_name members_name(const struct members *list, int64_t id);
/* The title and a cell of a table's first column: "ID" and "5" on a terminal, or else "NODE" and "n5". The ID 0 is "-". */
const char *members_id_title(void);
void members_id_cell(int64_t id, char ret[MEMBERS_ID_MAX]);
/* Prints the address of each member that a node's message refers to as "node ID". */
void members_locate(const struct members *list, const char *message);
void members_print(const struct members *list);
/* NULL: no memory. */
json_t *members_json(const struct members *list);
/* The number of the node that text names: "n3", "3", or host:port, where a member serves clients or peers. The digits
 * in ret. CTL_USAGE, or CTL_REFUSED when nobody has that address; why was said. With a client profile, "n3" is a usage
 * error if the host n3 runs another member than node 3. */
enum ctl_exit members_node(const struct ctl *ctl, const char *text, char ret[MEMBERS_ID_MAX]);

#define CTL_HELP_NODE                                                                                                  \
    "NODE is a node ID, such as 2, or the node's client or peer address as HOST:PORT. 'n2' means the ID 2, not the "   \
    "host n2."
