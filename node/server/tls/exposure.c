/* exposure.c - see exposure.h. A name that does not resolve yet counts as reachable. */
#include "node/server/tls/exposure.h"
#include "node/server/tls/trust.h"
#include "raft/net/resolver.h"
#include "store/base/escape.h"
#include <libgen.h>
#include <stdio.h>
#include <string.h>

static bool is_reachable(const char *address)
{
    char host[256], port[16];
    struct endpoints found;
    if (address[0] == '\0')
        return false;
    if (!config_split_address(address, host, sizeof host, port, sizeof port) ||
        resolver_find(host, port, UINT32_MAX, &found) != 0)
        return true;
    for (unsigned i = 0; i < found.n; i++)
        if (!endpoint_is_loopback(&found.all[i]))
            return true;
    return false;
}

static bool has_password(const struct config *c)
{
    return c->requirepass[0] != '\0' || c->requirepass_hash[0] != '\0';
}

bool exposure_has_open_peer_port(const char *peer_address)
{
    return trust_peer_tls() != STEP_REQUIRE && trust_peer_secret() != STEP_REQUIRE && is_reachable(peer_address);
}

/* ---- The refusal ---- */

static void print_open_port(const char *setting, const char *address, const char *lack, const char *remedy)
{
    fprintf(stderr, "holdfastd: other machines can reach %s (%s) without %s: set %s\n", setting, address, lack, remedy);
}

/* Without a settings file, the secrets go alongside the data directory, and variables name them. */
static void print_command(const struct config *c, bool needs_password, bool needs_secret)
{
    char data_dir[sizeof c->data_dir], parent[sizeof data_dir + 1];
    bool has_file = c->file[0] != '\0';
    strcpy(data_dir, c->data_dir);
    snprintf(parent, sizeof parent, "%s/", dirname(data_dir));
    fprintf(stderr, "This command does that. All nodes need the same secrets, so first copy any that exist:\n");
    fprintf(stderr, "  %sholdfast protect ", has_file ? "" : "eval \"$(");
    escape_print_shell_word(stderr, has_file ? c->file : parent);
    fprintf(stderr, "%s%s%s\n", needs_password ? " password" : "", needs_secret ? " peer-secret" : "",
            has_file ? "" : ")\"");
}

/* Returns true if the port is open, and has then reported it. */
static bool report_client_port(const struct config *c, const char *setting, const char *address, bool is_tls_only)
{
    bool is_open = !has_password(c) && !(is_tls_only && c->tls_client_certs) && is_reachable(address);
    if (is_open)
        print_open_port(setting, address, "a password", "requirepass_file or HOLDFAST_REQUIREPASS");
    return is_open;
}

static bool report_peer_port(const char *address, const char *remedy)
{
    bool is_open = exposure_has_open_peer_port(address);
    if (is_open)
        print_open_port("peer_listen", address, "a secret or certificate", remedy);
    return is_open;
}

bool exposure_check(const struct config *c, const char *peer_address)
{
    if (!c->protected_mode)
        return true;
    const char *unfinished_step = trust_peer_tls() != STEP_NO     ? "peer_tls = require"
                                  : c->peer_secret_use[0] != '\0' ? "peer_secret_use = require"
                                                                  : nullptr;
    bool needs_password = report_client_port(c, "listen", c->listen, c->tls_only);
    needs_password |= report_client_port(c, "tls_listen", c->tls_listen, true);
    bool has_open_peer_port =
        report_peer_port(peer_address, unfinished_step != nullptr ? unfinished_step : "peer_secret_file");
    bool needs_secret = has_open_peer_port && unfinished_step == nullptr;
    if (!needs_password && !has_open_peer_port)
        return true;
    if (needs_password || needs_secret)
        print_command(c, needs_password, needs_secret);
    fputs("To start anyway, set protected_mode = no. To protect a running cluster without downtime, see\n"
          "docs/operating/manual-configuration.md#protect-a-running-cluster.\n",
          stderr);
    return false;
}
