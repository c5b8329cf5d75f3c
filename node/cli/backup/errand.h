/* errand.h - a job of node/cli/transfer at the command line: its progress, its exit status, and which node it takes a
 * backup from. */
#pragma once
#include "node/cli/base/progress.h"
#include "node/cli/cluster/report.h"
#include "node/cli/import/sink.h"
#include "node/cli/transfer/fetch.h"

struct errand {
    struct ctl ctl; /* With a client of its own once errand_connect() was called. */
    struct job job;
    struct progress progress;
    const char *pattern;  /* Of the names that errand_start() has selected. */
    struct report report; /* Of errand_fetch(). */
    const char *from;
    struct copy_info info;
};

void errand_begin(struct errand *e, const struct ctl *ctl);
/* session_ttl_ms: 0, none. Anything but CTL_OK has been told. Also starts the watchdog of cleanup.h. */
enum ctl_exit errand_connect(struct errand *e, unsigned session_ttl_ms);
/* errand_begin(), and errand_connect() unless --backup is given. *ret selects what the options select. */
enum ctl_exit errand_start(struct errand *e, const struct ctl *ctl, unsigned session_ttl_ms, struct sink *ret);
/* Another client, without a session, which the caller closes. NULL: the reason has been printed. */
struct client *errand_open_database(const struct errand *e, unsigned database);
/* From a follower if one can, else from the leader. Fills from and info. */
bool errand_fetch(struct errand *e, struct draft *into);
/* Check all of a backup that is there. Fills info. The command must have OPTION_ACCEPT_LOSS. */
bool errand_verify(struct errand *e, const char *path);
/* Tells why it failed, if it did. */
enum ctl_exit errand_end(struct errand *e);

// clang-format off
#define OPTION_ACCEPT_LOSS \
    {"accept-loss", .help = "Go on although the result may be stale or incomplete. The refusal says what is at risk."}
#define OPTION_NO_VERSIONS {"no-versions", .help = "Leave out the version rules and the versions of keys."}
#define OPTION_SOURCE_DATABASE \
    {"database", "N", .letter = 'd', .help = "Select only the keys of database N (default: all databases)."}
// clang-format on

#define BULK_TIMEOUT_MS 30000
#define BULK_TIMEOUT_NOTE "Wait at most TIME for each step (default: 30 s)."
