/* zone_database.h - where this host has its time zone files. Any thread, but never the state machine. */
#pragma once

#define ZONE_NAME_BYTES_MAX 64

/* The environment variable TZDIR, as for the C library, or else /usr/share/zoneinfo. */
const char *zone_database_directory(void);
/* Finds the name of the zone's file in the directory. That is the name itself, or the zone that tzdata.zi links it to:
 * Debian 13 and Ubuntu have no files for older names such as US/Eastern. Returns false if there is no file. */
bool zone_database_resolve(const char *directory, const char *name, char ret[ZONE_NAME_BYTES_MAX + 1]);
