/* report.h - how the CLI gathers a health report from the client ports of the nodes, and how it prints one. */
#pragma once
#include "node/cli/cluster/ask.h"
#include "node/health/health.h"
#include <jansson.h>

/* Asks every node of the client's list at once, and then those that the cluster has besides; the client's list grows by
 * them. When that took long, for some are silent, the others are asked once more: all tell of the same moment. 0, or
 * CLIENT_ENOMEM; report_release() either way. */
int report_gather(const struct ctl *ctl, struct report *ret);
void report_release(struct report *r);
/* The exit status it comes to: all well, something wrong, nothing served. */
enum ctl_exit report_status(const struct report *r);

/* findings.c: for people, for programs; and text from a node, which may be none. */
void report_print_findings(const struct report *r);
json_t *report_json_findings(const struct report *r, bool notes);
/* What to do next, the most urgent first; nothing when all is well. */
void report_print_advice(const struct report *r);
json_t *report_json_advice(const struct report *r);
json_t *report_json_text(const char *text);

/* The results of report_status(), for the help. */
#define HEALTH_EXITS                                                                                                   \
    "0\tThe cluster is healthy.\n"                                                                                     \
    "1\tThe cluster is available, but has a problem.\n"                                                                \
    "3\tThe cluster is unavailable.\n"                                                                                 \
    "5\tThe nodes rejected the login."
