/* schedule_user.h - a schedule puts its jobs on behalf of its user, who has defined it last or has taken it over. From
 * feature level 7, it is stopped for as long as that user could not define it. All calls invalidate borrowed rows. */
#pragma once
#include "store/schedules/schedule.h"

enum schedule_stop { STOP_NONE, STOP_USER_REMOVED, STOP_USER_DISABLED, STOP_USER_NOT_PERMITTED, STOP_USER_MISSING };

/* SCHEDULE_USER_CREATED is 0 unless an import has written the schedule. Then it is the latest revision at which the
 * user may have been created, or one of these. A restore writes the users after the schedules. */
constexpr int64_t SCHEDULE_USER_AWAITED = INT64_MAX;
constexpr int64_t SCHEDULE_USER_GONE = -1;

/* Derived from the users as they are now, and never stored. */
[[nodiscard]] enum schedule_stop schedule_stop_of(struct op_context *cx, const struct schedule *s);
/* The same at any feature level, for a schedule whose user the caller has looked up. */
[[nodiscard]] enum schedule_stop schedule_stop_for(struct op_context *cx, const struct schedule *s, struct bytes user);
/* The user on whose behalf the schedule runs, or an empty name if it belongs to the cluster. */
struct user_name schedule_user(struct op_context *cx, const struct schedule *s);
/* If the schedule awaits its user and that user exists, ties it to that user. The caller stores the schedule. */
void schedule_tie_to_user(struct op_context *cx, struct schedule *s);
/* schedule_define() on behalf of that user, whoever the caller is. */
[[nodiscard]] bool schedule_define_for(struct op_context *cx, struct schedule *s, struct bytes payload,
                                       struct bytes user);
/* Do these rights, which are not empty, allow the SCHEDULE SET that defines this schedule? */
[[nodiscard]] bool schedule_is_permitted(struct op_context *cx, const struct schedule *s, struct bytes rights);
