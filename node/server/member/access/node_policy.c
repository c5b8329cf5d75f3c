/* node_policy.c - a node that has joined or was recovered inherits the policy (node/settings/policy.h) of its cluster.
 *
 * It inherits once: from the file that the recovery has left, or from the reports of its peers during its first
 * startup. A report precedes every log entry, so the node enforces the policy before it serves. The first value that
 * is not the default wins. A setting of the node's own ends the inheritance permanently, so the inherited value does
 * not return when the operator removes that line again.
 *
 * tls_client_certs is passed on to protection.h, which has its own rule for when the requirement ends. */
#include "node/server/logging/log.h"
#include "node/server/member/access/access_state.h"
#include "node/server/member/node_state.h"
#include "store/base/file.h"
#include "store/base/text_file.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define CLIENT_CERTS "tls_client_certs"

static const struct config_setting *client_certs(void)
{
    return config_setting_find(CLIENT_CERTS, strlen(CLIENT_CERTS));
}

static bool is_own(const struct node_policy *p, const struct config_setting *setting)
{
    return (p->running->sources.policy & policy_bit(setting)) != 0;
}

bool node_policy_value(const struct node *n, const struct config *running, const struct config_setting *setting,
                       char ret[POLICY_VALUE_MAX])
{
    bool is_inherited = policy_find(n->access->policy.inherited, setting, ret);
    config_format(running, setting, ret, POLICY_VALUE_MAX);
    if (setting != client_certs() || (node_inherited(n) & PROTECT_CLIENT_CERTS) == 0)
        return is_inherited;
    strcpy(ret, "yes");
    return true;
}

/* ---- The files ---- */

/* `held` is what the file holds. */
static bool store_text(struct node *n, const char *name, const char *text, char held[POLICY_TEXT_MAX])
{
    char path[NODE_PATH_BYTES];
    if (strcmp(text, held) == 0)
        return true;
    node_path_in(n, name, path);
    disk_sync_bans--; /* A policy rarely changes. */
    bool is_stored = file_replace(path, bytes_of_text(text), 0600);
    disk_sync_bans++;
    if (is_stored)
        strcpy(held, text);
    else if (!n->access->policy.store_failed)
        log_warning("cannot write the file %s: %s", name, strerror(errno));
    return is_stored;
}

void node_keep_policy(struct node *n)
{
    struct node_policy *p = &n->access->policy;
    const struct config_setting *setting;
    char inherited[POLICY_TEXT_MAX] = "", value[POLICY_VALUE_MAX];
    if (p->running == NULL)
        return;
    p->enforced[0] = '\0';
    for (size_t i = 0; (setting = policy_setting_at(i)) != NULL; i++) {
        if (!is_own(p, setting) && policy_find(p->inherited, setting, value))
            policy_add(inherited, setting, value);
        node_policy_value(n, p->running, setting, value);
        policy_add(p->enforced, setting, value);
    }
    strcpy(p->inherited, inherited);
    p->store_failed = n->access->store_failed || !store_text(n, INHERITED_FILE, p->inherited, p->stored_inherited) ||
                      !store_text(n, POLICY_FILE, p->enforced, p->stored_enforced);
}

static bool load_text(const struct node *n, const char *name, char ret[POLICY_TEXT_MAX])
{
    char path[NODE_PATH_BYTES];
    node_path_in(n, name, path);
    return text_file_read_state(path, ret, POLICY_TEXT_MAX) || errno == ENOENT;
}

int node_load_policy(struct node *n, char error[256])
{
    load_text(n, POLICY_FILE, n->access->policy.stored_enforced); /* If it cannot be read, it is written again. */
    if (load_text(n, INHERITED_FILE, n->access->policy.stored_inherited))
        return 0;
    snprintf(error, 256,
             "cannot read the file " INHERITED_FILE
             ": %s; give this node the quota, audit and web settings of the other members, then delete the file",
             errno == EILSEQ ? "it is not text" : strerror(errno));
    return NODE_EXIT_DATA_DIR;
}

/* ---- Inheriting ---- */

static bool can_append(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0600);
    return fd >= 0 && close(fd) == 0;
}

static bool cannot_check_certificates(const struct node *n, const struct config *c)
{
    bool has_tls_port = c->tls_only || c->tls_listen[0] != '\0' || (node_inherited(n) & PROTECT_TLS_ONLY) != 0;
    return (node_inherited(n) & PROTECT_CLIENT_CERTS) != 0 && (c->tls_ca_file[0] == '\0' || !has_tls_port);
}

const char *node_unenforced_policy(struct node *n, const struct config *c)
{
    if (cannot_check_certificates(n, c))
        return CLIENT_CERTS;
    n->access->policy.lacks_audit_file = n->access->policy.lacks_audit_file && !can_append(c->audit_file);
    return n->access->policy.lacks_audit_file ? "audit_file" : NULL;
}

/* An audit file that cannot be opened does not stop the node, because its lines then go to the log. */
static void inherit(struct node *n, const struct config_setting *setting, const char *value)
{
    struct node_policy *p = &n->access->policy;
    char why[CONFIG_ERROR_MAX];
    if (config_set(p->running, setting, value, why) != 0) {
        log_error("cannot inherit the setting %s from the cluster: %s", config_setting_name(setting), why);
        return;
    }
    policy_add(p->inherited, setting, value);
    log_info("this node inherits %s = %s from the cluster; a setting of its own overrides that",
             config_setting_name(setting), value);
    if (strcmp(config_setting_name(setting), "audit_file") == 0 && strcmp(value, "-") != 0 &&
        (p->lacks_audit_file = !can_append(value)))
        log_error("cannot open the inherited audit_file %s: %s; audit events go to this log until you create its "
                  "directory, or set audit_file and restart the node",
                  value, strerror(errno));
}

void node_inherit_policy(struct node *n, struct bytes offer)
{
    struct node_policy *p = &n->access->policy;
    const struct config_setting *setting;
    char text[POLICY_TEXT_MAX], value[POLICY_VALUE_MAX];
    if (p->running == NULL || !n->config.inherit_protection)
        return;
    snprintf(text, sizeof text, "%.*s", (int)offer.len, offer.base);
    for (size_t i = 0; (setting = policy_setting_at(i)) != NULL; i++) {
        if (is_own(p, setting) || policy_find(p->inherited, setting, value) || !policy_find(text, setting, value))
            continue;
        if (setting == client_certs())
            n->access->protection.self.required |= PROTECT_CLIENT_CERTS | PROTECT_HEIR;
        else
            inherit(n, setting, value);
    }
    node_take_settings(n, p->running);
    if (!is_own(p, client_certs()) && cannot_check_certificates(n, p->running))
        log_error("this node cannot enforce the cluster's " CLIENT_CERTS
                  ": set tls_cert_file, tls_ca_file and tls_only");
}

void node_follow_settings(struct node *n, struct config *running)
{
    bool is_first = n->access->policy.running == NULL;
    n->access->policy.running = running;
    if (is_first)
        node_inherit_policy(n, bytes_of_text(n->access->policy.stored_inherited));
    if (running != NULL && is_own(&n->access->policy, client_certs()))
        n->access->protection.self.required &= ~(unsigned)PROTECT_HEIR;
}
