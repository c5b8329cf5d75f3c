/* sentinel_mode.h - recognizes a connection whose client expects a Redis Sentinel and checks that with INFO.
 *
 * A node is a Sentinel and a data server on one port, and StackExchange.Redis requires redis_mode:sentinel from the
 * former only. Its Sentinel connections open with SENTINEL MASTERS. Its data connections send that command too, but
 * after commands that its Sentinel connections never send.
 *
 *     state      command                                             then
 *     UNDECIDED  AUTH, HELLO, PING                                   UNDECIDED
 *                SENTINEL MASTERS                                    ON
 *     ON         those, INFO, ROLE, SENTINEL, or a subscription      ON
 *     any        any other                                           OFF */
#pragma once

struct command_row;

enum sentinel_mode { SENTINEL_MODE_UNDECIDED, SENTINEL_MODE_ON, SENTINEL_MODE_OFF };

enum sentinel_mode sentinel_mode_after(enum sentinel_mode mode, const struct command_row *row);
