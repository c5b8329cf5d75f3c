/* obstacle.c - the table of client-side failures, each with its fix. */
#include "node/health/obstacle.h"
#include <stdcountof.h>

#define SET_CA "set HOLDFAST_CA, or ca in the client profile, to the cluster's CA certificate"
#define SET_LOGIN "set HOLDFAST_PASSWORD_FILE (and HOLDFAST_USER), or password_file (and user) in the client profile"
#define NODE_LIST "--nodes, HOLDFAST_NODES or the client profile"

const struct obstacle obstacle_no_configuration = {
    false, "this client is not configured, and nothing responds at the default addresses",
    "list the cluster's nodes in --nodes or HOLDFAST_NODES, or name its client profile in HOLDFAST_PROFILE; if the "
    "cluster runs on this machine, start it"};

static const struct obstacle other_ca = {true, "this client trusts the certificates of some nodes, but not of all",
                                         "give that node a certificate from the cluster's CA, or add its CA to the "
                                         "file in HOLDFAST_CA or the client profile"};

static const struct obstacle no_certificate = {
    true, "this client can use TLS with some nodes, but not with all",
    "a node without tls_cert_file rejects all clients while the cluster has tls_only: read that node's log, set "
    "tls_cert_file, and restart it"};

static const struct {
    enum cause cause;
    struct obstacle obstacle;
} obstacles[] = {
    {CAUSE_DENIED, {true, "this client is not logged in", "log in as a user of the cluster: " SET_LOGIN}},
    {CAUSE_WRONG_PASSWORD,
     {true, "this client's user name or password was rejected", "log in as a user of the cluster: " SET_LOGIN}},
    {CAUSE_NO_PERMISSION,
     {true, "this client's user lacks a permission",
      "grant the permission with 'holdfast user change', or log in as another user: " SET_LOGIN}},
    {CAUSE_NO_PASSWORD_SET,
     {true, "this client sent a password to a node that has no password",
      "unset HOLDFAST_PASSWORD, HOLDFAST_PASSWORD_FILE and password_file in the client profile, or set requirepass if "
      "the node has no password by mistake"}},
    {CAUSE_TLS_REQUIRED, {true, "this client does not use TLS, which is required", SET_CA}},
    {CAUSE_TLS_UNTRUSTED, {true, "this client does not trust the CA of the node's certificate", SET_CA}},
    {CAUSE_TLS_WRONG_HOST,
     {true, "this client uses a host name or address that is not in the node's certificate",
      "in " NODE_LIST ", use the names that the certificates list, or issue certificates for your names"}},
    {CAUSE_TLS_EXPIRED,
     {true, "this client considers the node's certificate expired or not yet valid",
      "check this machine's clock; if it is correct, renew the certificate ('holdfast setup renew' or 'holdfast "
      "cert'), and check that "
      "HOLDFAST_CA or the client profile names the current CA"}},
    {CAUSE_TLS_CLIENT_CERT,
     {true, "this client's certificate is missing or was rejected",
      "set HOLDFAST_CERT and HOLDFAST_KEY, or cert and key in the client profile, to a valid certificate from the "
      "cluster's CA"}},
    {CAUSE_TLS_FAILED,
     {true, "this client cannot establish a TLS connection",
      "check HOLDFAST_CA, HOLDFAST_CERT and HOLDFAST_KEY, or the client profile; leave them unset if the nodes do not "
      "use TLS"}},
    {CAUSE_TLS_UNANSWERED,
     {false, "this client uses TLS, and its handshake got no reply",
      "if the nodes do not use TLS, unset HOLDFAST_CA and ca in the client profile; otherwise read the nodes' logs"}},
    {CAUSE_UNRESOLVED,
     {false, "this client cannot resolve a host name",
      "correct the names in " NODE_LIST ", or check this machine's DNS settings"}},
    {CAUSE_WRONG_SERVER,
     {true, "this client reached a port that is not a Holdfast client port",
      "in " NODE_LIST ", list the nodes' client addresses (the setting listen)"}},
    {CAUSE_CLOSED,
     {false, "this client's connection was accepted, and closed without a reply",
      "check that " NODE_LIST " lists client addresses (the setting listen), that any proxy reaches the node, and that "
      "the node is below max_clients"}},
    {CAUSE_MAX_CLIENTS,
     {true, "this client was rejected because a node has reached max_clients",
      "close idle client connections, or raise max_clients in the settings of that node and reload it"}},
    {CAUSE_LOADING,
     {true, "a node is running, but does not accept clients yet",
      "wait until the node has caught up; if it lacks the cluster's password, set requirepass or requirepass_file on "
      "it and restart it"}},
};

const struct obstacle *obstacle_from_cause(enum cause cause, bool tls_works)
{
    if (cause == CAUSE_TLS_UNANSWERED && tls_works)
        return NULL;
    if (cause == CAUSE_TLS_UNTRUSTED && tls_works)
        return &other_ca;
    if (cause == CAUSE_TLS_FAILED && tls_works)
        return &no_certificate;
    for (size_t i = 0; i < countof(obstacles); i++)
        if (obstacles[i].cause == cause)
            return &obstacles[i].obstacle;
    return NULL;
}
