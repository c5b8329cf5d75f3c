/* event.h - what others may want to hear about while an entry is applied. */
#pragma once
#include "store/codec/command.h"

enum store_event_kind {
    STORE_LOCK_GRANTED,   /* The waiter with this token holds the lock now. */
    STORE_LOCK_TIMED_OUT, /* Its time to wait is over. */
    STORE_LOCK_WITHDRAWN, /* It has left the queue because it was asked to. */
    STORE_LOCK_ORPHANED,  /* Its session has ended. */
    STORE_LOCK_BROKEN,    /* All holders have been put out; told once, with token 0. */
    /* Of those who wait for a list. */
    STORE_WAIT_OFFERED,   /* There is something to be taken. */
    STORE_WAIT_TIMED_OUT, /* Its time to wait is over. */
    STORE_WAIT_ENDED,     /* It does not wait any more: its node or session counts as gone. */
    STORE_ASKED_AGAIN,    /* Whoever waits with this token has asked for it once more, through ONCE. */
    STORE_LOCK_ABSENT,    /* A connection of this request has closed (lock_absence.h). */
    STORE_LOCK_ENDED,     /* The lock no longer has this token, as a holder or as a waiter. */
};

struct store_event {
    enum store_event_kind kind;
    uint64_t token;
    uint64_t clock_ms; /* Of a lock's event: the replicated clock. */
    struct bytes name;
    struct bytes reason, who;          /* Of a break. */
    uint64_t grace_ms, session_end_ms; /* Of an absence. */
};
