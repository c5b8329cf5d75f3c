/* schedule_user.h - a schedule puts its jobs on behalf of its user, who has defined it last or has taken it over. From
 * feature level 7, it is stopped for as long as that user could not define it. All calls invalidate borrowed rows. */
#pragma once
#include "store/schedules/schedule.h"

enum schedule_stop { STOP_NONE, STOP_USER_REMOVED, STOP_USER_DISABLED, STOP_USER_NOT_PERMITTED };

/* Derived from the users as they are now, and never stored. */
[[nodiscard]] enum schedule_stop schedule_stop_of(struct op_context *cx, const struct schedule *s);
/* The same at any feature level, for a schedule whose user the caller has looked up. */
[[nodiscard]] enum schedule_stop schedule_stop_for(struct op_context *cx, const struct schedule *s, struct bytes user);
/* Do these rights, which are not empty, allow the SCHEDULE SET that defines this schedule? */
[[nodiscard]] bool schedule_is_permitted(struct op_context *cx, const struct schedule *s, struct bytes rights);
