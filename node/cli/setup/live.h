/* live.h - the members of the running cluster that belongs to a cluster's directory. */
#pragma once
#include "node/cli/cluster/members.h"
#include "node/cli/setup/inventory.h"

struct live {
    bool is_known; /* A node has sent its list of members. Otherwise `why` says what happened. */
    bool has_leader;
    struct members members;      /* The leader's list if the leader replied. */
    struct machines respondents; /* The addresses that replied. */
    char why[400];
};

/* True with --offline or HOLDFAST_OFFLINE. */
bool live_is_off(const struct ctl *ctl);
/* Asks the directory's machines and `other` (may be NULL) at the same time, with the directory's profile. Prints
 * nothing, and contacts no node if live_is_off(). */
void live_ask(const struct ctl *ctl, const struct inventory *v, const struct machine *other, struct live *ret);
/* True if the member has the machine's address. */
bool live_is_at(const struct member *member, const struct machine *m);
/* Returns the member that the machine's node is, or else the member that it will replace, or NULL. */
const struct member *live_find_holder(const struct live *l, const struct machine *m);

// clang-format off
#define OPTION_OFFLINE {"offline", .help = "Do not contact the cluster (default: HOLDFAST_OFFLINE)."}
// clang-format on
#define LIVE_TIMEOUT_NOTE "Wait at most TIME for the comparison with the cluster (default: 2 s)."
