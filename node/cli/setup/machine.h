/* machine.h - one node of a cluster that `holdfast setup` manages: its ID, its host and its ports. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define MACHINES_MAX 16
#define MACHINE_HOST_MAX 200 /* An address and a bundle's name must each fit into 255 bytes. */
#define MACHINE_TEXT_BYTES (MACHINE_HOST_MAX + 32)
#define MACHINE_PREDECESSORS_MAX 8
#define MACHINE_PORT_DEFAULT 7401
#define MACHINE_CLIENT_BUNDLE "client.bundle"

/* The distance of each port from the client port. */
enum machine_port { PORT_CLIENT = 0, PORT_PEER = 100, PORT_WEB = 200 };

struct machine {
    int64_t id;
    char host[MACHINE_HOST_MAX + 1]; /* A name in lowercase, or an IP address without brackets. */
    unsigned port;                   /* For clients. */
    bool has_port;                   /* The parsed text named the port. */
    unsigned instance;               /* The instance of the unit holdfast@, or 0 for the unit holdfast. */
    /* The IDs of the nodes that it replaces, newest first, padded with 0. A bundle may never have been installed, so any
     * one of them may still be a member. Higher IDs follow: those of replacements that were taken back. */
    int64_t predecessors[MACHINE_PREDECESSORS_MAX];
};

struct machines {
    struct machine all[MACHINES_MAX];
    size_t n;
};

/* Returned by value, so that a call can be an argument of printf(). */
struct machine_text {
    char text[MACHINE_TEXT_BYTES];
};
struct machines_text {
    char text[MACHINES_MAX * (MACHINE_TEXT_BYTES + 16)];
};

/* Parses HOST, HOST:PORT, an IPv6 address, or [IPv6]:PORT. Returns NULL, or what is wrong with the text. */
[[nodiscard]] const char *machine_parse(const char *text, struct machine *ret);
bool machine_has_ip_address(const struct machine *m);
bool machine_same_address(const struct machine *a, const struct machine *b);
/* True if the two nodes would listen on the same port of the same host. */
bool machine_collides(const struct machine *a, const struct machine *b);

/* Returns the machine that has the address of `m`, or NULL. */
const struct machine *machines_find(const struct machines *list, const struct machine *m);

/* Makes `m` the replacement of `old`. */
void machine_succeed(struct machine *m, const struct machine *old);
bool machine_succeeds(const struct machine *m, int64_t id);

struct machine_text machine_address(const struct machine *m, enum machine_port port);
/* The same port on another host, such as a wildcard address. */
struct machine_text machine_address_on(const struct machine *m, const char *host, enum machine_port port);
/* The shortest text that machine_parse() turns into this host and port. */
struct machine_text machine_name(const struct machine *m);
struct machine_text machine_bundle_name(const struct machine *m);

/* The values of `nodes` in a profile, and of the setting `members`. */
struct machines_text machines_client_addresses(const struct machines *list);
struct machines_text machines_members(const struct machines *list);
