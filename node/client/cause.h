/* cause.h - why a request to one node failed, as a code. Callers decide by this code, never by a message's words. */
#pragma once

#include "node/resp/value.h"

enum cause {
    CAUSE_OTHER,           /* No failure, or one that no caller needs to distinguish. */
    CAUSE_UNRESOLVED,      /* The node's host name does not resolve. */
    CAUSE_CLOSED,          /* The server accepted the connection, and closed it before it had replied. */
    CAUSE_TLS_UNTRUSTED,   /* The node's certificate is not from the client's CA. */
    CAUSE_TLS_WRONG_HOST,  /* The node's certificate is for another name or address. */
    CAUSE_TLS_EXPIRED,     /* A certificate of the node's chain has expired, or is not valid yet. */
    CAUSE_TLS_CLIENT_CERT, /* The node demands a client certificate, or rejected the one that it got. */
    CAUSE_TLS_FAILED,      /* The TLS layer rejected a file or a record. */
    CAUSE_TLS_UNANSWERED,  /* The connection was closed or timed out during the TLS handshake. */
    CAUSE_TLS_REQUIRED,    /* The node does not accept plaintext connections. */
    CAUSE_DENIED,          /* NOAUTH. */
    CAUSE_NO_PERMISSION,   /* NOPERM. */
    CAUSE_WRONG_PASSWORD,  /* WRONGPASS. */
    CAUSE_NO_PASSWORD_SET, /* A password was sent to a node that has none. */
    CAUSE_LOADING,         /* LOADING. */
    CAUSE_UNKNOWN_COMMAND, /* The server is not a Holdfast node, or the command does not exist. */
    CAUSE_WRONG_SERVER,    /* The server does not speak RESP, or belongs to another cluster. */
    CAUSE_MAX_CLIENTS,     /* The node has max_clients connections. */
};

/* A node sends this before it has read anything, so also to a client that expects a TLS handshake. */
#define CAUSE_MAX_CLIENTS_REPLY "ERR max number of clients reached"

/* Classifies an error reply. Any other reply is CAUSE_OTHER. */
enum cause cause_from_reply(const struct resp_value *reply);
/* Did a running node reject the client's login, permissions or transport? */
bool cause_is_denial(enum cause cause);
/* Did either side reject the other's certificate or TLS records? */
bool cause_is_tls_failure(enum cause cause);
