/* show.h - formats single values for the lines that commands print themselves. view.h prints whole replies. */
#pragma once
#include "node/cli/base/ctl.h"
#include "node/cli/base/moment.h"

/* Prints a key within a line of stdout, escaped by store/base/escape.h. */
void show_key(const char *bytes, size_t len);
#define show_time(unix_ms) moment_show(unix_ms)
/* "CLUSTER-ID (identity IDENTITY)", or the cluster id alone for the identity 0. Returns ret. */
#define SHOW_CLUSTER_BYTES 64
const char *show_cluster(const uint8_t *cluster_id, uint64_t identity, char ret[SHOW_CLUSTER_BYTES]);
/* "N keys", followed by the numbers of queues, workflows and schedules if there are any. Returns ret. */
#define SHOW_CONTENTS_BYTES 128
struct copy_jobs;
const char *show_contents(uint64_t keys, const struct copy_jobs *jobs, char ret[SHOW_CONTENTS_BYTES]);
