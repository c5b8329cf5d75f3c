/* access.c - with a reverse proxy, a request travels two hops, and both must be private. The socket shows the hop that
 * ends at this node. The header Origin, which a page cannot forge, shows the hop that begins at the browser. */
#include "node/server/web/access.h"
#include "node/server/conn/login.h"
#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

enum host_kind { HOST_LOOPBACK, HOST_ADDRESS, HOST_NAME };

static bool is_loopback_v4(const void *address)
{
    return *(const uint8_t *)address == IN_LOOPBACKNET;
}

static bool is_loopback_v6(const struct in6_addr *a)
{
    return IN6_IS_ADDR_LOOPBACK(a) || (IN6_IS_ADDR_V4MAPPED(a) && is_loopback_v4(&a->s6_addr[12]));
}

static bool is_loopback(const struct sockaddr_storage *a)
{
    if (a->ss_family == AF_INET6)
        return is_loopback_v6(&((const struct sockaddr_in6 *)a)->sin6_addr);
    return a->ss_family == AF_INET && is_loopback_v4(&((const struct sockaddr_in *)a)->sin_addr);
}

static bool has_https_origin(const struct http_post *request)
{
    return strncmp(http_post_header(request, "Origin"), "https://", strlen("https://")) == 0;
}

/* The host and port of the header Origin. NULL: it has none. */
static const char *origin_authority(const struct http_post *request)
{
    const char *origin = http_post_header(request, "Origin");
    const char *separator = origin != NULL ? strstr(origin, "://") : NULL;
    return separator != NULL ? separator + strlen("://") : NULL;
}

static enum host_kind origin_kind(const struct http_post *request)
{
    char host[INET6_ADDRSTRLEN] = "";
    struct in6_addr address;
    const char *authority = origin_authority(request);
    bool is_v6 = authority[0] == '[';
    size_t len = strcspn(authority + is_v6, is_v6 ? "]" : ":");
    if (len >= sizeof host)
        return HOST_NAME;
    memcpy(host, authority + is_v6, len);
    if (inet_pton(is_v6 ? AF_INET6 : AF_INET, host, &address) != 1)
        return strcmp(host, "localhost") == 0 ? HOST_LOOPBACK : HOST_NAME;
    return (is_v6 ? is_loopback_v6(&address) : is_loopback_v4(&address)) ? HOST_LOOPBACK : HOST_ADDRESS;
}

/* A proxy may rewrite Host, so Sec-Fetch-Site decides where browsers send it. Besides, a browser sends this content
 * type to another site only after a CORS preflight, which this server never grants. */
const char *access_check_origin(const struct http_post *request)
{
    const char *type = http_post_header(request, "Content-Type"), *site = http_post_header(request, "Sec-Fetch-Site");
    const char *host = http_post_header(request, "Host"), *authority = origin_authority(request);
    if (type == NULL || strcmp(type, HTTP_POST_TYPE) != 0 || authority == NULL)
        return "BADORIGIN the request needs the header Origin and the content type " HTTP_POST_TYPE;
    if (site != NULL ? strcmp(site, "same-origin") != 0 : host == NULL || strcasecmp(host, authority) != 0)
        return "BADORIGIN the request comes from another site; a reverse proxy must pass on the header Host";
    return NULL;
}

static bool is_private(const struct http_post *request)
{
    return (request->is_tls || is_loopback(&request->remote)) &&
           (has_https_origin(request) || origin_kind(request) == HOST_LOOPBACK);
}

const char *access_check_transport(struct server *s, const struct http_post *request)
{
    const struct config *config = server_config(s);
    if (!config->web_login)
        return "DISABLED the login is turned off (web_login = no)";
    if (!config->web_login_without_tls && !is_private(request))
        return "NEEDTLS a login needs HTTPS or loopback: set metrics_tls, or web_login_without_tls";
    if (config->tls_client_certs && !http_post_has_client_certificate(request))
        return "NEEDCERT this cluster has tls_client_certs: a login needs HTTPS and a valid client certificate";
    return NULL;
}

static bool is_local(const struct http_post *request)
{
    return is_loopback(&request->remote) && origin_kind(request) == HOST_LOOPBACK;
}

bool access_is_local_and_open(struct server *s, const struct http_post *request)
{
    return is_local(request) && login_is_needless(s);
}

/* A program can forge Origin, and a reverse proxy on this machine then makes it look local. Keys need more. */
const char *access_check_browsing(struct server *s, bool has_password)
{
    if (!has_password && !server_config(s)->web_login_without_password)
        return "NEEDPASSWORD this user has no password: set a password, or web_login_without_password";
    return NULL;
}

/* Any site can point its own name at this node (DNS rebinding), and would then need no secret to read the keys. */
const char *access_check_passwordless(struct server *s, const struct http_post *request)
{
    const char *error = access_check_browsing(s, false);
    if (error == NULL && !has_https_origin(request) && origin_kind(request) == HOST_NAME)
        return "NEEDADDRESS a login without a password needs HTTPS, or an IP address instead of a host name in the URL";
    return error;
}

/* web_login_without_password opens a node to readers. It lets nobody on another machine change anything. */
const char *access_check_actions(struct server *s, const struct http_post *request, bool has_password)
{
    if (!server_config(s)->web_actions)
        return "READONLY the web UI is read-only (web_actions = no)";
    if (!has_password && !is_local(request))
        return "READONLY a login without a password can change something only through a loopback address";
    return NULL;
}
