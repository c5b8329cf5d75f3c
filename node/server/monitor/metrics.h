/* metrics.h - what this node counts and how it fares, for machines: the numbers of INFO in Prometheus's text format,
 * and whether clients should be sent here. Loop thread. */
#pragma once
#include "node/server/member/status/status.h"
#include "node/resp/resp.h"
#include "raft/io/histogram.h"

struct server;

#define METRICS_TYPE "text/plain; version=0.0.4; charset=utf-8"
#define METRICS_WHY_MAX 200

/* Everything, appended to text; text->failed when memory ran out. The series are the same without names_users, but a
 * placeholder stands for each user. */
void metrics_write(struct server *s, bool names_users, struct buf *text);
/* The samples of one histogram in seconds. labels: none "", else name="value" with its quotes. */
void metrics_histogram(struct buf *text, const char *name, const char *labels, const struct histogram *h);
/* Can this node do what a client wants of it? why: a sentence either way. /readyz shows it without a login, so
 * it has only numbers and fixed words. */
bool metrics_ready(const struct node_status *status, char why[METRICS_WHY_MAX]);
/* For a node that is ready: can it stand in for the next voter that a rollout stops? If not, `why` is replaced. */
bool metrics_ready_for_rollout(const struct node_status *status, char why[METRICS_WHY_MAX]);
