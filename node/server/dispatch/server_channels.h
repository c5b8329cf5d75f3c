/* server_channels.h - the channels on which the server itself publishes: keyspace notifications and Sentinel's events.
 * A user with hide-names may subscribe to them without a rule, because its rules for channels also allow publishing. */
#pragma once
#include "store/base/bytes.h"

/* Does the channel or pattern name such channels? Notifications must be about keys that the rights allow reading. */
bool server_channels_allow(struct bytes rights, struct bytes name, bool is_pattern);
/* Finds the key that a message is about. Returns false if the message is no keyspace notification. */
bool server_channels_find_key(struct bytes channel, struct bytes message, struct bytes *ret);
