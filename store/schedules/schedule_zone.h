/* schedule_zone.h - how a stored schedule follows the zone database. Feature level 4.
 *
 * The leader compares each schedule with its own database, and proposes OP_SCHEDULE_ZONE if they differ. A schedule
 * remembers the release that its zone came from, so that a leader with an older database does not undo a change. */
#pragma once
#include "store/schedules/schedule.h"

/* Whether the schedule would take this edition instead of its own. A release that is not known counts as recent. */
bool schedule_zone_is_stale(const struct schedule *s, const struct zone_edition *edition);
/* Takes another edition of the same zone. The caller stores the schedule. */
void schedule_zone_follow(struct schedule *s, const struct zone_edition *edition);
/* Appends OP_SCHEDULE_ZONE for this schedule to a batch. */
void schedule_zone_encode(const struct schedule *s, const struct zone_edition *edition, struct buf *batch);
/* Its nums are the release. Its args are the names of the schedule and the zone, and the packed zone as i64. It
 * replies 1 if the schedule has changed, or else 0. */
void schedule_zone_op(struct op_context *cx, const struct command *c);
