/* scripted_node.h - a node that replies as a test's script says, on a thread and a port of its own. It runs
 * on the real machine, or inside a simulated process. */
#pragma once
#include "node/client/waker.h"
#include <pthread.h>
#include <stddef.h>

#define FAKE_CONNS_MAX 8
#define FAKE_SCRIPT_MAX 64
/* What the script may say instead of a reply's bytes. */
#define CUT "cut"       /* Close when the request has been read. */
#define SILENT "silent" /* Read and say nothing. */
#define REPEAT "repeat" /* The previous line, from now on. */
#define GARBAGE "HTTP/1.1 400 Bad Request\r\n"
/* Said after SLOW_MS, as a node does that waits for a leader. */
#define SLOW "-CLUSTERDOWN no leader, after a while\r\n"
#define SLOW_MS 900

struct fake {
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    int listener;
    struct waker stop;
    char name[32];        /* host:port */
    _Atomic int delay_ms; /* The node sleeps so long after each read. */
    /* Under the mutex: */
    char info[256];                      /* The node's identity, or CUT, SILENT or GARBAGE; "" is an error. */
    const char *auth;                    /* AUTH's answer. */
    const char *script[FAKE_SCRIPT_MAX]; /* Answers to other requests, in order; then ECHO echoes, the rest is OK. */
    size_t n_script, at_script;
    bool close_idle; /* Hang up after the next answer. */
    int n_accepted, n_closed, n_reads;
    int n_seen; /* Requests that are not part of a handshake. */
    char auth_seen[64];
    char seen[1024]; /* Those requests as text, a bar after each. */
};

int bind_port(char name[32]);
void fake_start(struct fake *f);
void fake_stop(struct fake *f);
/* Adds lines to the script, up to a NULL. */
void fake_add_lines(struct fake *f, const char *const *lines);
#define fake_says(f, ...) fake_add_lines(f, (const char *const[]){__VA_ARGS__, NULL})
int fake_count(struct fake *f, const int *which);
void fake_await(struct fake *f, const int *which, int n);
void expect_seen(struct fake *f, const char *want);
