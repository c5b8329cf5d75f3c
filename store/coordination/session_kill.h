/* session_kill.h - ends all sessions of a user, incrementally. Feature level 5. */
#pragma once
#include "store/context/op.h"

#define SESSION_KILL_ROW 'k' /* The kind of its records in SPACE_JOBS (store/records/job_rows.h). */

/* Begins to end the sessions that a user of this name has now. Later sessions are not affected. */
void session_kill_begin(struct op_context *cx, struct bytes user);
/* The timer of the user's record has expired. */
void session_kill_timer(struct op_context *cx, struct bytes user);
