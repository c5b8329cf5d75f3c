/* zone_files.h - looks up the rule of a time zone in this host's zone database. Never call it from the state machine. */
#pragma once
#include "store/codec/command.h"
#include "store/text/zone.h"

#define ZONE_DIRECTORY "/usr/share/zoneinfo"

enum zone_err {
    ZONE_EUNKNOWN = -1,  /* The name is invalid, or has no readable zone file. */
    ZONE_EIRREGULAR = -2 /* No yearly rule describes the zone's offsets in the two years after now_s. */
};

int zone_files_find(const char *directory, struct bytes name, int64_t now_s, struct zone *ret);
