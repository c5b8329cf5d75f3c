/* recovery_lock.h - the lock that a recovered cluster holds during its grace period. An operator may break it. */
#pragma once

#define LOCK_RECOVERY_NAME "holdfast:recovery"
