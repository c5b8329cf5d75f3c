/* net.h - the links between nodes: one connection in each direction, first in, first out. Frames are lost only with
 * their connection. A cut swallows what is sent through it, so the connection stalls until it is given up or reset.
 * Whole nodes have their own links over os/tcp.h, and only the cuts, delays, rates and resets apply to them. */
#pragma once
#include "raft/io/io.h"

void net_begin(void);
void net_end(void);
/* No frame that was sent so far is repeated on a later connection. */
void net_forget_frames(void);
/* struct io_ops.send of node `from`. */
void net_send(int from, uint64_t peer, uint8_t kind, const void *head, size_t head_len, const struct io_slice *slices,
              size_t n);
/* The bytes that node i has sent to k on this connection, and that have not arrived. SIZE_MAX: the link is down. */
size_t net_backlog(int i, int k);
/* Node i has started: it and the others dial. */
void net_node_started(int i);
/* Node i's process is gone: its connections end, and the others see that. */
void net_node_ended(int i);

/* For the handshake (greet.c): node i dials k; the link from i to k is up, or down. */
void net_dial(int i, int k, uint64_t in_us);
void net_up(int i, int k);
void net_down(int i, int k);
bool net_is_up(int i, int k);
uint64_t net_travel_us(void);            /* Of a small frame, by chance. */
uint64_t net_under_way_us(int i, int k); /* Until the last frame sent from i to k has arrived. */

/* No frame passes from i to k any more. */
void net_cut(int i, int k);
bool net_is_cut(int i, int k);
/* Frames take so much longer, in their order, until all heals. */
void net_slow(int i, int k, uint64_t us);
uint64_t net_slowness_us(int i, int k);
/* Until all heals. 0: no limit. */
void net_limit_rate(int i, int k, uint64_t bytes_per_s);
uint64_t net_rate(int i, int k);
/* All cuts end; connections that were stalled are made anew. */
void net_heal(void);
/* Both connections between i and k break, and are made anew. A whole node i also loses its clients. */
void net_reset(int i, int k, uint64_t in_us);

struct net_frame {
    uint64_t from, to; /* Node IDs. */
    uint8_t kind;
    const uint8_t *bytes;
    size_t len;
};
/* For directed tests: the tap sees each frame before its receiver does, and returns false to drop it. NULL: no tap. */
void net_set_tap(bool (*tap)(const struct net_frame *f));
