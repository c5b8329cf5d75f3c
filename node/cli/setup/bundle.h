/* bundle.h - a bundle: everything that one machine needs, as a JSON file. docs/internals/disk-formats.md has the
 * format. A function that returns an exit status has reported its failure on standard error. */
#pragma once
#include "node/cli/base/ctl.h"
#include "node/cli/setup/machine.h"
#include "store/base/text_file.h"
#include <jansson.h>

#define BUNDLE_CLUSTER_NAME_BYTES 64
#define BUNDLE_USER_DEFAULT "default"
#define BUNDLE_USER_BYTES_MAX 128
#define BUNDLE_PASSWORD_BYTES_MAX 1024

/* The SHA-256 of a password, in hexadecimal digits. */
struct bundle_hash {
    char hex[65];
};

/* The part of a bundle that is the same for all machines, and holds no secret. */
struct roster {
    char cluster[BUNDLE_CLUSTER_NAME_BYTES]; /* Random, so it also identifies the cluster. */
    int64_t serial;                          /* Grows with every change. */
    struct machines machines;
};

struct bundle {
    struct roster roster;
    const char *ca;   /* NULL: the cluster has no TLS. Only in the bundle of a user. */
    const char *user; /* NULL: client.bundle or the bundle of a node, whose password is that of the user default. */
    /* A node has only the hash. Its password is NULL in its bundle and "" in its receipts, except in those of 0.6. */
    const char *password;
    const struct machine *node; /* An element of the roster, or NULL in the bundle for clients. */
    const char *cert, *key;
    const char *metrics_token_hash; /* Only for a node. NULL in a bundle of version 0.6. */
    bool bootstraps; /* With an empty data directory, the node is an initial member. Otherwise it joins. */
    /* Only for a node, and each may be NULL: the directory's users, the user that stands in for the user default, and
     * the order of `holdfast setup recover`. */
    json_t *users, *login, *recovery;
    struct bundle_hash password_hash; /* Only for a node. */
    json_t *json;                     /* Owns the strings of a bundle that was read. NULL: nothing was read. */
};

const char *bundle_user(const struct bundle *b);
bool bundle_has_password(const struct bundle *b);
/* True if the bundle is for a replacement or a recovery that this machine has not installed yet. `previous` is the
 * installed bundle of the same cluster, or NULL. */
bool bundle_is_repair(const struct bundle *b, const struct bundle *previous);
struct bundle_hash bundle_hash_of(const char *password);
/* Users with bundles have names that can be part of a file name. */
bool bundle_allows_user(const char *name);
#define BUNDLE_USER_RULE "1 to 128 letters, digits and the characters . _ - @, starting with a letter or digit"

/* Reads a file, or standard input if the path is "-". Call bundle_release() in every case. */
enum ctl_exit bundle_read(struct bundle *b, const char *path);
/* The same, but fails for the bundle of clients. */
enum ctl_exit bundle_read_node(struct bundle *b, const char *path);
/* Reads a file without any message. Returns false unless it is an intact bundle. */
bool bundle_peek(struct bundle *b, const char *path);
/* Only the file's owner can read it. */
enum ctl_exit bundle_write(const struct bundle *b, const char *path);
/* Writes a node's bundle without any password. After a rollback, the previous version can still read it. */
enum ctl_exit bundle_write_receipt(const struct bundle *b, const char *path);
void bundle_release(struct bundle *b);

/* Returns NULL on failure. `why` is then the cause if the file cannot be read as text, and otherwise empty: the parser's
 * message is dropped, because it may quote a secret. A NULL path stands for standard input. */
json_t *bundle_read_json(const char *path, char why[TEXT_FILE_WHY_MAX]);
/* Writes a private file, and releases `json`. */
enum ctl_exit bundle_write_json(json_t *json, const char *path);
json_t *machine_to_json(const struct machine *m);
bool machine_from_json(json_t *json, json_int_t id_min, struct machine *ret);

enum ctl_exit roster_read(struct roster *r, const char *path);
enum ctl_exit roster_write(const struct roster *r, const char *path);
