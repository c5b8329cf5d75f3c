/* fences.h - the locks that this process's writes depend on. Main thread only.
 *
 * They come from HOLDFAST_FENCES, which has one entry CLUSTER:TOKEN:NAME for each enclosing lock, outermost first, with
 * a space between two entries. CLUSTER is the text of client_cluster(), TOKEN is decimal, and NAME is the full name of
 * the lock in hexadecimal. fenced_call.h applies them. */
#pragma once
#include "node/client/cluster_pin.h"
#include <stddef.h>
#include <stdint.h>

#define FENCES_VARIABLE "HOLDFAST_FENCES"

constexpr size_t FENCES_MAX = 1024;          /* As many as one request can have. */
constexpr size_t FENCE_NAME_BYTES_MAX = 512; /* The server's limit for the name of a lock. */

struct fence {
    char cluster[CLUSTER_TEXT_MAX]; /* "": any cluster. */
    char token[24];
    char name[FENCE_NAME_BYTES_MAX + 1]; /* It ends with NUL, and may contain NUL. */
    size_t name_len;
    bool is_explicit; /* The user has asked for it, so it is never left out. */
};

enum fences_err { FENCES_EMALFORMED = -1, FENCES_ETOOMANY = -2 };

/* Adopts the entries of the variable. Without this call, the process has no fences. */
[[nodiscard]] int fences_inherit(void);
/* Adds an explicit fence as the innermost one. */
[[nodiscard]] int fences_add(const char *name, int64_t token);
/* Returns the fences, outermost first. */
const struct fence *fences_all(size_t *ret_n);
/* Returns "HOLDFAST_FENCES=..." with one more entry, which the caller frees. nullptr: out of memory. */
char *fences_variable_with(const char *cluster, int64_t token, const char *name);
