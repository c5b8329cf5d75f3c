/* crashes.h - the points at which a worker can be killed or its runs canceled, and the decision to do so.
 * A point counts only the writes of one command. It therefore stays the same if a test uses random names, or if timing
 * changes the order or number of other writes. It counts those of all workers, because any of them may take a job. */
#pragma once
#include "node/cli/local/local_node.h"
#include "node/cli/test/request.h"

#define CRASH_POINT_TEXT_MAX (REQUEST_NAME_MAX + 32)

struct crash_point {
    bool is_after;
    char command[REQUEST_NAME_MAX];
    int number; /* From 1. */
};

/* One round. Set `target` or `lists_points`, and zero the rest. */
struct crashes {
    struct crash_point target; /* number 0: none. */
    bool lists_points;

    struct local_node *cancels_on; /* During a round: the node whose runs are canceled. NULL: the worker is killed. */
    struct crash_point *points;    /* In the order of the writes. The owner frees them. */
    size_t n_points, points_cap;
    bool is_out_of_memory;
    int n_sent, n_applied;                     /* Of the target's command. */
    char what[REQUEST_TEXT_MAX + 64];          /* The event in words, or "" if the target was not reached. */
    bool was_tested;                           /* A worker was killed, or a run was canceled. */
    char missed_write[REQUEST_TEXT_MAX + 256]; /* Describes a write that could have no points, or is "". */
};

/* The text has the form "before:queue-complete:3". */
[[nodiscard]] bool crash_point_parse(const char *text, struct crash_point *ret);
const char *crash_point_format(const struct crash_point *p, char ret[CRASH_POINT_TEXT_MAX]);

/* Call these before a request goes to the node, and before its reply goes to the worker. True: kill the worker now.
 * With `cancels_on`, they cancel the runs themselves, and return false. */
bool crashes_on_request(struct crashes *c, int worker, const struct request *q);
bool crashes_on_reply(struct crashes *c, int worker, const struct request *q, const struct resp_value *reply);
/* Could the reply to this request add a point, or reach the target? */
bool crashes_need_reply(const struct crashes *c, const struct request *q);
