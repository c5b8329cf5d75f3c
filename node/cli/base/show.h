/* show.h - replies made of maps, as lists and maps of fields: for people as a table, for programs as JSON. */
#pragma once
#include "node/cli/base/ctl.h"
#include "store/base/time_text.h"

/* Prints a key within a line of stdout, escaped by store/base/escape.h. */
void show_key(const char *bytes, size_t len);
#define show_time(unix_ms) time_text_utc(TIME_TEXT_SECONDS " UTC", unix_ms)
/* A map, one field a line. */
enum ctl_exit show_map(const struct ctl *ctl, const struct resp_value *map);
/* Sends a read whose reply is an array of maps with the same fields, and prints a row for each, or else `none`.
 * The field "name" is printed without the namespace. */
enum ctl_exit show_listing(const struct ctl *ctl, int argc, const char *const *argv, const char *none);
/* `name` is the number's field in JSON. */
enum ctl_exit show_integer(const struct ctl *ctl, const char *name, int64_t n);
/* Sends a write whose reply is an integer, and prints that with show_integer(). */
enum ctl_exit show_write(const struct ctl *ctl, int argc, const char *const *argv, const char *name, int64_t *ret);
/* The pairs of a map, name before value in its parts; in RESP2, which has none, a flat array. -1: it is no map. */
int64_t show_pairs(const struct resp_value *v);
/* "CLUSTER-ID (identity IDENTITY)", or the cluster id alone for the identity 0. Returns ret. */
#define SHOW_CLUSTER_BYTES 64
const char *show_cluster(const uint8_t *cluster_id, uint64_t identity, char ret[SHOW_CLUSTER_BYTES]);
/* "N keys", followed by the numbers of queues, workflows and schedules if there are any. Returns ret. */
#define SHOW_CONTENTS_BYTES 128
struct copy_jobs;
const char *show_contents(uint64_t keys, const struct copy_jobs *jobs, char ret[SHOW_CONTENTS_BYTES]);
