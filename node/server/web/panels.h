/* panels.h - the parts of the page that are made from how things stand now, each of a bounded size. The JSON is the
 * caller's; NULL: no memory. Loop thread. */
#pragma once
#include "node/health/health.h"
#include "node/server/web/peers.h"
#include <jansson.h>

#define PANEL_TEXT_MAX 200

struct server;

/* panels.c */
json_t *panel_node(struct server *s, const struct node_status *status);
json_t *panel_members(struct server *s, const struct node_status *status, const struct peers_told *told);
json_t *panel_leaders(struct server *s);
/* Any bytes as a string, cut after PANEL_TEXT_MAX. If they are no UTF-8 text, with \xNN for all but plain ASCII. */
json_t *panel_text(struct bytes text);
/* Never negative. */
json_int_t panel_age(uint64_t since, uint64_t now);

/* panel_health.c: JSON's null for a NULL report. */
json_t *panel_health(const struct report *r);
/* panel_clients.c: a few of this node's clients, and the queues in which all of them stand. */
json_t *panel_clients(struct server *s);
/* panel_slow.c: the newest of each member. */
json_t *panel_slow(const struct node_status *status, const struct peers_told *told);
/* panel_jobs.c: some of the queues, dead jobs, workflows and schedules. JSON's null while they are not known. */
json_t *panel_jobs(struct server *s);
/* The numbers of dead jobs and stopped workflows, or JSON's null. */
json_t *panel_jobs_attention(struct server *s);
