/* key_slot.h - the hash slot of a key, as the specification of Redis Cluster defines it. */
#pragma once
#include "store/base/bytes.h"

#define KEY_SLOTS 16384

unsigned key_slot(struct bytes key);
