/* profile.h - the client profile: a file that gives a client the addresses, TLS files and login of one cluster.
 * docs/guides/connecting.md describes the file, and where clients look for it. */
#pragma once
#include "node/client/client.h"

#define PROFILE_SYSTEM_PATH "/etc/holdfast/client.conf"
#define PROFILE_PATH_MAX 1024
#define PROFILE_WHY_MAX 400

enum profile_field { PROFILE_NODES, PROFILE_CA, PROFILE_CERT, PROFILE_KEY, PROFILE_USER, PROFILE_PASSWORD_FILE };
#define PROFILE_FIELDS (PROFILE_PASSWORD_FILE + 1)

struct profile {
    char path[PROFILE_PATH_MAX];  /* "": there is no profile. */
    bool is_ignored;              /* It was found by the search, but the caller has listed other nodes. */
    char *values[PROFILE_FIELDS]; /* NULL: not set. Paths are absolute. */
};

/* The options of these functions include the environment: see client_options_capture(). */

/* Finds and reads the profile. `nodes` is the list that the caller or the environment gives, or NULL.
 * Returns 0, CLIENT_ENOMEM, or CLIENT_EINVAL with a message in `why`. Call profile_release() in every case. */
int profile_load(struct profile *p, const struct client_options *options, const char *nodes, char why[PROFILE_WHY_MAX]);
/* Fills in each option that neither the caller nor the environment sets. The options then borrow from `p`. */
void profile_apply(const struct profile *p, struct client_options *options);
/* Frees the values. `path` and `is_ignored` stay valid. */
void profile_release(struct profile *p);
/* Prefixes a relative path with the working directory. False: the result is too long. */
bool profile_absolute_path(const char *path, char *ret, size_t size);
