/* zone_files.h - looks up a time zone in this host's zone database. Never call it from the state machine. */
#pragma once
#include "store/base/zone_database.h"
#include "store/codec/command.h"
#include "store/text/zone.h"

enum zone_err {
    ZONE_EUNKNOWN = -1,  /* The name is invalid, or has no readable zone file. */
    ZONE_EIRREGULAR = -2 /* The file has a rule or an offset that struct zone cannot express. */
};

/* Finds the offsets from from_s on. If the file lists more than ZONE_LISTED_MAX changes that its yearly rule does not
 * describe, the result is right only up to the last listed change. */
int zone_files_find(const char *directory, struct bytes name, int64_t from_s, struct zone_edition *ret);
