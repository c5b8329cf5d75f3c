/* rows_state.h - the struct that rows.c, rows_dry_run.c and rows_lifecycle.c share. No other file includes it. */
#pragma once
#include "store/rows/area.h"
#include "store/rows/key_index.h"
#include "store/rows/recall.h"

struct rows_dry_run {
    struct undo *undo;               /* NULL: there is no dry run. */
    struct area *hidden[SPACE_N];    /* The areas of the spaces that the dry run has cleared. */
    struct rows_observer *observers; /* Suspended, */
    struct rows_meter *meters;       /* as are these. */
};

struct rows {
    struct area areas[SPACE_N];
    uint64_t generation;           /* The current one, from 1. */
    uint64_t frozen;               /* The one being flushed; 0: none. */
    uint64_t recalled;             /* That of rows which only runs had at the start; */
    struct recall *recall;         /* those that nobody has asked for yet. NULL: there are none. */
    uint64_t merged;               /* The last one that SQLite has, */
    uint64_t merging;              /* and the last that it is getting; the same when it gets none. */
    size_t bytes_max, extra_bytes; /* rows_hold() */
    struct rows_disk_watch disk_watch;
    size_t bytes, held[HELD_N]; /* Of all areas. */
    size_t hand;                /* The area under the clock hand. */
    sqlite3_stmt *begin, *end;
    bool reading; /* SQLite's view stays the same from the first read until rows_end_reads(): that costs it locks. */
    struct trash trash;
    size_t discarded_bytes;
    struct undo *undo; /* Borrowed; NULL: nobody wants to take changes back. */
    uint64_t view;     /* Of SQLite: how often it has changed. */
    uint64_t footprint_since, entry_since;
    size_t footprint;
    struct rows_observer *observers;
    struct rows_meter *meters;
    struct key_indexes key_indexes;
    struct rows_dry_run dry_run;
    int error;
};

/* rows_clear_in() during a dry run. 0 or STORE_ENOMEM. */
int rows_hide_area(struct rows *r, enum space space);
