/* job_holds.h - the jobs and workflows that each session holds, so that they are freed when the session ends. */
#pragma once
#include "store/records/job_tree.h"

#define SESSION_JOBS_MAX 1024

struct job_hold {
    enum job_kind kind;
    struct job_key name;
    struct job_name id;
};

/* False: the session holds SESSION_JOBS_MAX already, and the error has been replied. */
bool job_holds_have_room(struct op_context *cx, uint64_t session);
/* `token` identifies the hold. `id` is that of a job, and empty for a workflow. */
void job_holds_add(struct op_context *cx, uint64_t session, uint64_t token, enum job_kind kind, struct bytes name,
                   struct bytes id);
void job_holds_remove(struct op_context *cx, uint64_t session, uint64_t token);
uint64_t job_holds_count(struct op_context *cx, uint64_t session);
/* Removes the session's oldest hold, and returns it. False: there is none. */
bool job_holds_pop(struct op_context *cx, uint64_t session, struct job_hold *ret);
/* Copies the name of a session that has a hold, also while that session ends. */
struct bytes job_holds_worker(struct op_context *cx, uint64_t session, struct job_name *ret);
/* For invariants.h: checks that the session exists and has this hold. */
void jobs_check_hold(struct invariants *c, uint64_t session, uint64_t token, enum job_kind kind, struct bytes name,
                     struct bytes id);
