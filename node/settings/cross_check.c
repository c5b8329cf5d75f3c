/* cross_check.c - checks the rules that involve several settings, and fills in defaults that depend on others. */
#include "node/settings/config_internal.h"
#include "node/settings/memory.h"
#include "store/base/minmax.h"
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define AUTO_JOIN_MEMBERS_MIN 3
#define LOG_KEEP_BYTES (256u << 20)
#define CACHE_PART_OF_MEMORY 4
#define DEFAULT_PEER_ADDRESS "127.0.0.1:7501"
#define HEARTBEATS_PER_ELECTION 5u

static const struct config_member *own_member(const struct config *config)
{
    for (size_t i = 0; i < config->n_members; i++)
        if (config->members[i].id == config->node_id)
            return &config->members[i];
    return NULL;
}

static bool is_wildcard(const char *address)
{
    char host[256], port[16];
    config_split_address(address, host, sizeof host, port, sizeof port);
    return host[0] == '\0' || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

/* Such a node takes its ID from the data directory, so node_id and members may be out of date. */
static bool has_joined(const struct config *config)
{
    char path[sizeof config->data_dir + sizeof JOIN_FILE];
    snprintf(path, sizeof path, "%s/" JOIN_FILE, config->data_dir);
    return access(path, F_OK) == 0;
}

/* The cluster will say who the members are; it must know where this node can be dialled. */
static int check_join(struct config *config, char error[CONFIG_ERROR_MAX])
{
    const struct config_member *self = config->node_id != 0 ? own_member(config) : NULL;
    if (config->peer_listen[0] == '\0' && self != NULL)
        strcpy(config->peer_listen, self->address);
    if (config->peer_listen[0] == '\0')
        return config_fail(error,
                           "join needs peer_listen: set it to the address at which other nodes can reach this node");
    if (is_wildcard(config->peer_listen) && (self == NULL || is_wildcard(self->address)) && !has_joined(config))
        return config_fail(error,
                           "peer_listen is the wildcard address %.100s: a joining node needs an address that other "
                           "nodes can connect to",
                           config->peer_listen);
    return 0;
}

/* Whose peer_listen is an entry of members is that member; so is who is the only one. */
static void guess_node_id(struct config *config)
{
    config->node_id = config->n_members == 1 ? config->members[0].id : 1;
    config->node_id_is_guessed = true;
    for (size_t i = 0; i < config->n_members; i++)
        if (strcmp(config->members[i].address, config->peer_listen) == 0) {
            config->node_id = config->members[i].id;
            config->node_id_is_guessed = false;
        }
}

/* Its name says which founder it is, if any. */
static int check_auto_join(struct config *config, char error[CONFIG_ERROR_MAX])
{
    if (config->join[0] == '\0' || config->join_token[0] == '\0')
        return config_fail(error, "auto_join needs join and join_token: set both to the same values on all nodes");
    if (config->n_members < AUTO_JOIN_MEMBERS_MIN)
        return config_fail(
            error,
            "auto_join needs at least %d nodes in members, not %zu: a smaller cluster cannot replace a lost node",
            AUTO_JOIN_MEMBERS_MIN, config->n_members);
    if (config_step_named(config->peer_tls) != STEP_NO)
        return config_fail(error, "auto_join cannot be used with peer_tls, because it assigns node ids that no "
                                  "certificate names: use peer_secret_file instead");
    if (config->replace != 0)
        return config_fail(error, "auto_join chooses the node to replace by itself: remove the setting replace");
    for (size_t i = 0; i < config->n_members && config->node_id == 0; i++)
        if (strcmp(config->members[i].address, config->peer_listen) == 0)
            config->node_id = config->members[i].id;
    return check_join(config, error);
}

static int check_members(struct config *config, char error[CONFIG_ERROR_MAX])
{
    if (config->auto_join)
        return check_auto_join(config, error);
    if (config->join[0] != '\0')
        return check_join(config, error);
    if (config->node_id == 0)
        guess_node_id(config);
    if (config->n_members == 0) {
        struct config_member *self = &config->members[config->n_members++];
        self->id = config->node_id;
        strcpy(self->address, config->peer_listen[0] != '\0' ? config->peer_listen : DEFAULT_PEER_ADDRESS);
        config->listens_by_default = config->peer_listen[0] == '\0';
    }
    const struct config_member *self = own_member(config);
    bool is_unlisted = self == NULL && !has_joined(config);
    if (is_unlisted && config->node_id_is_guessed)
        return config_fail(error, CONFIG_WHICH_MEMBER, config->n_members);
    if (is_unlisted)
        return config_fail(error, "node_id %" PRIu64 " is not in members: correct node_id, or add this node to members",
                           config->node_id);
    config->listens_by_members = config->peer_listen[0] == '\0' && !config->listens_by_default;
    if (config->peer_listen[0] == '\0')
        strcpy(config->peer_listen, self != NULL ? self->address : DEFAULT_PEER_ADDRESS);
    return 0;
}

enum config_step config_step_named(const char *name)
{
    static const char *const names[] = {"no", "accept", "send", "require"};
    for (enum config_step step = STEP_NO; step <= STEP_REQUIRE; step++)
        if (strcasecmp(name, names[step]) == 0)
            return step;
    return STEP_UNKNOWN;
}

static int check_tls(const struct config *c, char error[CONFIG_ERROR_MAX])
{
    enum config_step peers = config_step_named(c->peer_tls);
    const struct {
        const char *name;
        bool is_set, needs_ca;
    } uses[] = {
        {"peer_tls", peers != STEP_NO, true},
        {"tls_client_certs", c->tls_client_certs, true},
        {"tls_key_file", c->tls_key_file[0] != '\0', false},
        {"tls_listen", c->tls_listen[0] != '\0', false},
        {"tls_only", c->tls_only, false},
        {"metrics_tls", c->metrics_tls, false},
    };
    if (peers == STEP_UNKNOWN)
        return config_fail(error, "peer_tls: invalid value '%s': expected no, accept, send or require", c->peer_tls);
    if (c->peer_secret_use[0] != '\0' && config_step_named(c->peer_secret_use) == STEP_UNKNOWN)
        return config_fail(error, "peer_secret_use: invalid value '%s': expected no, accept, send or require",
                           c->peer_secret_use);
    for (size_t i = 0; i < countof(uses); i++) {
        if (uses[i].is_set && c->tls_cert_file[0] == '\0')
            return config_fail(error, "%s needs tls_cert_file: set it to this node's certificate", uses[i].name);
        if (uses[i].is_set && uses[i].needs_ca && c->tls_ca_file[0] == '\0')
            return config_fail(error, "%s needs tls_ca_file: set it to the CA certificate", uses[i].name);
    }
    if (c->tls_client_certs && !c->tls_only && c->tls_listen[0] == '\0')
        return config_fail(error, "tls_client_certs needs tls_only or tls_listen: otherwise a client could avoid the "
                                  "check with a plain connection");
    return 0;
}

/* Names are not looked up, because a machine's own name often resolves to a loopback address. */
static bool is_loopback(const char *address)
{
    char host[256], port[16];
    if (!config_split_address(address, host, sizeof host, port, sizeof port))
        return false;
    const char *v4 = strncasecmp(host, "::ffff:", strlen("::ffff:")) == 0 ? host + strlen("::ffff:") : host;
    bool is_v4_loopback = strncmp(v4, "127.", strlen("127.")) == 0 && v4[strspn(v4, "0123456789.")] == '\0';
    return is_v4_loopback || strcmp(host, "::1") == 0 || strcasecmp(host, "localhost") == 0;
}

static bool has_only_loopback_addresses(const struct config *c)
{
    for (size_t i = 0; i < c->n_members; i++)
        if (!is_loopback(c->members[i].address))
            return false;
    return is_loopback(c->listen) && is_loopback(c->advertise) && is_loopback(c->peer_listen) &&
           (c->tls_listen[0] == '\0' || is_loopback(c->tls_listen));
}

/* Every version of `holdfast setup` names its cluster in this way (node/cli/setup/inventory.c). A setting would miss
 * the nodes that are already installed. */
static bool is_from_setup(const struct config *c)
{
    int len = 0;
    sscanf(c->cluster_name, "holdfast-%*8[0-9a-f]%n", &len);
    return len == sizeof "holdfast-01234567" - 1 && c->cluster_name[len] == '\0';
}

static void size_cache(struct config *config)
{
    uint64_t mib = memory_available() / CACHE_PART_OF_MEMORY >> 20;
    config->cache_bytes = (size_t)(mib > 0 ? mib : 1) << 20;
}

static bool is_given(const struct config *config, const char *name)
{
    return config->sources.origins[config_setting_index(config_setting_named(name))] != ORIGIN_DEFAULT;
}

void config_raise_limits(struct config *config)
{
    config->max_request_bytes = MAX(config->max_request_bytes, config->max_key_bytes + config->max_value_bytes);
    config->max_queue_bytes = MAX(config->max_queue_bytes, config->max_request_bytes);
    config->election_timeout_ms = MAX(config->election_timeout_ms, config->heartbeat_ms * HEARTBEATS_PER_ELECTION);
}

int config_check_limits(const struct config *config, char error[CONFIG_ERROR_MAX])
{
    if (is_given(config, "election_timeout_ms") &&
        config->heartbeat_ms * HEARTBEATS_PER_ELECTION > config->election_timeout_ms)
        return config_fail(error,
                           "heartbeat_ms (%u) must be at most a fifth of election_timeout_ms (%u): lower heartbeat_ms "
                           "or raise election_timeout_ms",
                           config->heartbeat_ms, config->election_timeout_ms);
    if (is_given(config, "max_request_bytes") &&
        config->max_request_bytes < config->max_key_bytes + config->max_value_bytes)
        return config_fail(error,
                           "max_request_bytes (%zu) must be at least max_value_bytes (%zu) plus max_key_bytes (%zu)",
                           config->max_request_bytes, config->max_value_bytes, config->max_key_bytes);
    if (is_given(config, "max_queue_bytes") && config->max_queue_bytes < config->max_request_bytes)
        return config_fail(error, "max_queue_bytes (%zu) must be at least max_request_bytes (%zu)",
                           config->max_queue_bytes, config->max_request_bytes);
    return 0;
}

int config_cross_check(struct config *config, char error[CONFIG_ERROR_MAX])
{
    if (config->cache_bytes == 0)
        size_cache(config);
    if (config->log_keep_bytes == CONFIG_UNSET) {
        config->log_keep_bytes = LOG_KEEP_BYTES;
        config->log_keeps_on_demand = true;
    }
    if (config->manual_clock_runs && !config->manual_clock)
        return config_fail(error, "manual_clock_runs needs the setting manual_clock");
    if (config->manual_clock && (config->n_members > 1 || config->join[0] != '\0'))
        return config_fail(error, "manual_clock needs a single node: remove manual_clock, or the setting %s",
                           config->join[0] != '\0' ? "join" : "members");
    if (check_members(config, error) != 0 || check_tls(config, error) != 0)
        return -1;
    if (config->listen[0] == '\0')
        return config_fail(error, "listen is empty: set it to host:port, or remove the setting");
    if (config->advertise[0] == '\0')
        strcpy(config->advertise, config->listen);
    if (!config->sources.has_allow_bootstrap)
        config->allow_bootstrap = has_only_loopback_addresses(config) && !is_from_setup(config);
    if (strcmp(config->listen, config->peer_listen) == 0)
        return config_fail(error, "listen and peer_listen are both %.200s: use different ports", config->listen);
    if (config_check_limits(config, error) != 0)
        return -1;
    config_raise_limits(config);
    return 0;
}
