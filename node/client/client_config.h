/* client_config.h - a client's nodes, TLS files and login, from its options, the environment and the profile. */
#pragma once
#include "node/client/address.h"
#include "node/client/certs.h"
#include "node/client/profile.h"
#include <limits.h>

#define CLIENT_CONFIG_WHY_MAX 640
#define CLIENT_LOGIN_BYTES_MAX 1024

/* The parts of the login that come from files. "": none, or the options have that part. */
struct client_login {
    char user[CLIENT_LOGIN_BYTES_MAX + 1], password[CLIENT_LOGIN_BYTES_MAX + 1];
    bool is_from_file; /* The password is from a file that can be read again. */
};

/* Copied by assignment. */
struct client_config {
    struct addresses nodes;
    unsigned database;
    struct certs certs;
    struct client_login login;
    char password_file[PATH_MAX]; /* Absolute; "": none. */
    struct profile profile;       /* Without its values. */
};

/* Copies the options that select a cluster and a login, and fills the gaps from the environment. The functions below
 * take this copy. False: out of memory. Release the copy in either case. */
bool client_options_capture(const struct client_options *options, struct client_options *ret);
bool client_options_equal(const struct client_options *a, const struct client_options *b);
void client_options_release(struct client_options *given);

/* Returns 0, CLIENT_ENOMEM, or CLIENT_EINVAL with a message. */
int client_config_load(struct client_config *c, const struct client_options *given, char why[CLIENT_CONFIG_WHY_MAX]);
/* Reads the files again. A file that is missing or invalid changes nothing. */
void client_config_reload(struct client_config *c, const struct client_options *given, bool with_login);
bool client_config_equal(const struct client_config *a, const struct client_config *b);
bool client_login_equal(const struct client_login *a, const struct client_login *b);
