/* certs.c - whatever looks like a wish for TLS, an empty HOLDFAST_CA too, gets TLS or an error: passwords must not go
 * out in the clear by a slip. */
#include "node/client/certs.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool take_path(const char *path, const char *option, const char *variable, char why[TLS_WHY_MAX],
                      char ret[CERTS_PATH_MAX])
{
    if (path == NULL)
        return true;
    const char *value = getenv(variable), *name = value != NULL && strcmp(value, path) == 0 ? variable : option;
    if (snprintf(ret, CERTS_PATH_MAX, "%s", path) >= CERTS_PATH_MAX)
        snprintf(why, TLS_WHY_MAX, "%s: the path is %zu bytes long (limit: %d)", name, strlen(path),
                 CERTS_PATH_MAX - 1);
    else if (strstr(path, "-----BEGIN") != NULL)
        snprintf(why, TLS_WHY_MAX, "%s: expected the path of a PEM file, not its contents", name);
    else if (eaccess(path, R_OK) != 0)
        snprintf(why, TLS_WHY_MAX, "%s: cannot read '%.150s': %s%s", name, path, strerror(errno),
                 errno == EACCES ? "; use sudo, join the file's group, or set HOLDFAST_PASSWORD" : "");
    else
        return tls_check_pem_file(path, why) == 0;
    return false;
}

bool certs_init(struct certs *c, const struct client_options *options, char why[TLS_WHY_MAX])
{
    c->ca[0] = c->cert[0] = c->key[0] = '\0';
    if (!take_path(options->ca, "ca", "HOLDFAST_CA", why, c->ca) ||
        !take_path(options->cert, "cert", "HOLDFAST_CERT", why, c->cert))
        return false;
    if (c->cert[0] == '\0' && options->key == NULL)
        return true;
    if (c->ca[0] != '\0' && c->cert[0] != '\0')
        return take_path(options->key, "key", "HOLDFAST_KEY", why, c->key);
    snprintf(why, TLS_WHY_MAX, "a client certificate requires both ca (HOLDFAST_CA) and cert (HOLDFAST_CERT)");
    return false;
}

static const char *or_none(const char *path)
{
    return path[0] != '\0' ? path : NULL;
}

struct tls_files certs_files(const struct certs *c)
{
    return (struct tls_files){.ca = or_none(c->ca), .cert = or_none(c->cert), .key = or_none(c->key)};
}
