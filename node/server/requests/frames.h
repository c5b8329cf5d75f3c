/* frames.h - the kinds of frames that nodes exchange above Raft. Their numbers never change, and all integers are
 * little-endian. docs/internals/peer-protocol.md has the details. */
#pragma once

enum peer_kind {
    PEER_FORWARD = 32,       /* A batch of writes (store/codec/command.h). */
    PEER_REFUSED = 33,       /* u64 start, u64 seq, u64 enum peer_refusal: this copy of the batch was not appended. */
    PEER_ANSWER = 34,        /* u64 start, u64 seq, and one outcome for each command. */
    PEER_READS = 35,         /* u64 id, u64 n, and n commands. */
    PEER_READ_ANSWERS = 36,  /* u64 id, u64 n (0: rejected), and the outcomes of the first n reads. */
    PEER_EVENTS = 37,        /* Pairs of u64 enum store_event_kind and u64 token: events for blocked requests. */
    PEER_CHANGE = 38,        /* A request for a change of membership (member_changes.h). */
    PEER_CHANGE_ANSWER = 39, /* Its result. */
    PEER_TIMES = 40,         /* u64 kind, u64 start, u64 seq or id, and 3 durations: precedes a slow reply (trace.c). */
    PEER_TOKEN = 41,         /* A join token (tokens.h). */
    PEER_COMPARE = 42,       /* u64 index, u64 fingerprint, u64 0: the leader's state at that index (compare.h). */
    PEER_COMPARED = 43,      /* The same, of a follower. */
    PEER_VERDICT = 44,       /* u64 index, u64 fingerprint, u64 1: the majority has it, or 2: there is no majority. */
    PEER_CLOCK = 45,         /* u64 term, u64 ms: the leader's replicated clock (clock.h). */
    PEER_LISTENS = 46,       /* The subscriptions of the sender's clients (audience.h). */
    PEER_LEVEL = 47,         /* u64 each: highest feature level, largest change, holder, ended hold (levels.h). */
    PEER_USERS = 48,         /* u64 revision of the last change of users that the sender has applied. */
    PEER_ECHO = 50,          /* u64 start, u64 us: to be sent back (round_trips.h). */
    PEER_ECHOED = 51,
    PEER_ACCOUNT_WANTED = 52, /* Empty (onlooker.h). */
    PEER_ACCOUNT = 53,        /* Figures and slow requests (node/server/web/account.h). */
    PEER_CLIENTS_QUERY = 54,  /* A request to list, close or unblock clients (node/server/conn/peer_clients.h). */
    PEER_CLIENTS = 55,        /* Its result. */
    PEER_WALL_WANTED = 56,    /* u64 term, u64 replicated clock: a request for the wall clock (wall_clocks.h). */
    PEER_WALL = 57,           /* The same two numbers, and u64 Unix ms. */
    PEER_INFO_WANTED = 58,    /* u64 ticket (node/server/web/survey.c). */
    PEER_INFO = 59,           /* The ticket, and the text of INFO. */
    PEER_PROTECTION = 60,     /* u32 own, u32 required, u64 as in PEER_USERS, the password's hash: for version 0.6. */
    PEER_INDEX_WANTED = 61,   /* u64 id, u64 the sender's term or 0: a request for a read index. */
    PEER_INDEX = 62,          /* u64 id, u64 read index (0: rejected), u64 replicated clock. */
    PEER_SCRIPT = 63,         /* u64 1 while a script runs, u64 the leader's term or 0, SHA-1 (script_guard.h). */
    PEER_PRIORITY = 64,       /* u64 leader_priority, u64 ms of health, u64 term of a manual transfer (priority.h). */
    PEER_SETTINGS = 65, /* The cluster's settings, and the sender's own (node/server/member/settings/reports.c). */
};

/* PEER_NO_SPACE is followed by u64 admits_scripts, data_bytes and quota_bytes (admission.h). */
enum peer_refusal { PEER_NOT_LEADER = 1, PEER_NO_SPACE = 2 };
#define REFUSAL_FRAME_BYTES 24
#define SHORTAGE_FRAME_BYTES 48

/* A kind in PEER_EVENTS that has the replicated clock of the later events in place of a token. */
#define EVENTS_CLOCK 256
