/* key_scan.h - KEYS and VLIST in slices. Log entries may be applied between two slices; the result is still that of
 * one applied index, which is not older than the call of key_scan_open(). Loop thread. */
#pragma once
#include "store/store.h"

struct key_scan;

static inline bool key_scan_runs(enum command_op op)
{
    return op == OP_KEYS || op == OP_VLIST;
}

/* command: one such command, which every key_scan_step() reads. Close every scan before its store.
 * Errors: STORE_ENOMEM, STORE_ECORRUPT (the command is malformed). */
int key_scan_open(struct store *s, const uint8_t *command, size_t len, struct key_scan **ret);
/* Does about `work` units (work.h). *ret is NULL while there is more to do. After the last slice it is the command's
 * outcome, valid until key_scan_close(); its `failed` means that memory ran out. now_ms and errors: as
 * store_read_within(). */
int key_scan_step(struct key_scan *scan, uint64_t work, uint64_t now_ms, const struct outcome_buf **ret);
void key_scan_close(struct key_scan *scan);
