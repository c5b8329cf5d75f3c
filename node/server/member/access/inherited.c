/* inherited.c - reports which requirements the node has inherited, and whether it can meet them. */
#include "node/server/member/access/access_state.h"
#include "node/server/member/node_state.h"
#include "node/server/tls/trust.h"

unsigned node_inherited(const struct node *n)
{
    return protection_inherited(&n->access->protection.self);
}

const char *node_inherited_password(const struct node *n)
{
    return (node_inherited(n) & PROTECT_PASSWORD) != 0 ? n->access->protection.self.hash : NULL;
}

uint64_t node_asks_certificates_since_ms(const struct node *n)
{
    return n->access->asks_certificates_since_ms;
}

bool node_knows_protection(const struct node *n)
{
    struct user u;
    const char *hash = node_inherited_password(n);
    if (n->access->awaits_cluster)
        return false;
    return hash == NULL || *hash != '\0' || !node_user(n, bytes_of_text(USER_DEFAULT), &u) || !u.on || !u.nopass;
}

const char *node_missing_setting(const struct node *n)
{
    unsigned inherited = node_inherited(n);
    if ((inherited & PROTECT_TLS_ONLY) != 0 && trust_for_clients() == NULL)
        return "tls_cert_file";
    if ((inherited & PROTECT_CLIENT_CERTS) != 0 && (n->access->protection.self.required & PROTECT_TLS_ONLY) != 0 &&
        n->access->asks_certificates_since_ms == UINT64_MAX)
        return "tls_ca_file";
    return !n->access->awaits_cluster && !node_knows_protection(n) ? "requirepass" : NULL;
}
