/* overrides.c - the environment file overrides the settings. Neither is rewritten when a bundle is installed again, so
 * either may name other files than those that the bundle installs. */
#include "node/cli/full/overrides.h"
#include "node/cli/full/node_settings.h"
#include "node/cli/setup/client_files.h"
#include "node/cli/setup/env_lines.h"
#include "node/cli/setup/settings_edit.h"
#include "node/settings/env_file.h"
#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define VARIABLE_PREFIX "HOLDFAST_"

struct review {
    const struct layout *layout;
    struct env_file env;
    bool keeps_settings; /* Otherwise the installation writes all of its settings. */
    bool is_forced;
};

/* `holdfastd --check` reports a file that cannot be read. */
static void read_variables(const struct layout *l, struct env_file *env)
{
    if (!env_file_read(env, l->environment.text))
        env->variables[0] = NULL;
}

static const char *variable(const struct env_file *env, const char *name)
{
    size_t at = strlen(VARIABLE_PREFIX), len = strlen(name);
    for (char *const *v = env->variables; *v != NULL; v++)
        if (strncmp(*v, VARIABLE_PREFIX, at) == 0 && strncasecmp(*v + at, name, len) == 0 && (*v)[at + len] == '=')
            return *v + at + len + 1;
    return NULL;
}

struct path overrides_effective(const struct layout *l, const char *name)
{
    struct env_file env;
    read_variables(l, &env);
    const char *value = variable(&env, name);
    return value != NULL ? path_format("%s", value) : settings_value(l->settings.text, name);
}

/* ---- The certificate, key, CA and password ---- */

struct credential {
    const char *label, *setting;
    struct path installed;
    const char *text, *previous;
};

static bool is_same_file(const char *a, const char *b)
{
    struct path real_a, real_b;
    return strcmp(a, b) == 0 || (realpath(a, real_a.text) != NULL && realpath(b, real_b.text) != NULL &&
                                 strcmp(real_a.text, real_b.text) == 0);
}

static const char *source_of(const struct review *r, const char *setting)
{
    return variable(&r->env, setting) != NULL ? r->layout->environment.text : r->layout->settings.text;
}

static enum ctl_exit report(const struct review *r, const struct credential *c, const char *cause)
{
    bool is_new = c->previous == NULL || strcmp(c->previous, c->text) != 0;
    if (r->is_forced || !is_new)
        return ctl_note("the node does not load the bundle's %s, because %s", c->label, cause);
    return ctl_say(CTL_INPUT,
                   "the node would not load the bundle's %s, because %s, and nothing was changed; set %s to %s, or use "
                   "--force if you provide the %s yourself",
                   c->label, cause, c->setting, c->installed.text, c->label);
}

static enum ctl_exit check_credential(const struct review *r, const struct credential *c)
{
    if (!r->keeps_settings && variable(&r->env, c->setting) == NULL)
        return CTL_OK;
    struct path used = overrides_effective(r->layout, c->setting);
    if (is_same_file(used.text, c->installed.text) || (file_exists(used.text) && !file_differs(used.text, c->text)))
        return CTL_OK;
    const char *source = source_of(r, c->setting);
    return report(r, c,
                  used.text[0] == '\0' ? path_format("%s does not set %s", source, c->setting).text
                                       : path_format("%s sets %s to %s", source, c->setting, used.text).text);
}

/* The installation replaces the line for the password file that an earlier version installed. */
static enum ctl_exit check_password(const struct review *r)
{
    static const char *const names[] = {"requirepass", "requirepass_file"};
    struct path installed = path_format("%s/" CLIENT_PASSWORD_FILE, r->layout->dir.text);
    for (size_t i = 0; i < countof(names); i++) {
        struct path value = settings_value(r->layout->settings.text, names[i]);
        if (variable(&r->env, names[i]) != nullptr ||
            (r->keeps_settings && value.text[0] != '\0' && !is_same_file(value.text, installed.text)))
            return ctl_say(CTL_INPUT,
                           "%s sets %s, but a node gets only the hash of the password, and nothing was changed; remove "
                           "that line, and keep the password in the cluster's directory",
                           source_of(r, names[i]), names[i]);
    }
    return CTL_OK;
}

static enum ctl_exit check_credentials(const struct review *r, const struct bundle *b, const struct bundle *old)
{
    const struct layout *l = r->layout;
    const struct credential files[] = {
        {"certificate", "tls_cert_file", l->cert, b->cert, old->cert},
        {"key", "tls_key_file", l->key, b->key, old->key},
        {"CA", "tls_ca_file", path_format("%s/" CLIENT_CA_FILE, l->dir.text), b->ca, old->ca}};
    enum ctl_exit status = check_password(r);
    for (size_t i = 0; i < countof(files); i++)
        if (check_credential(r, &files[i]) != CTL_OK)
            status = CTL_INPUT;
    return status;
}

/* ---- Other settings ---- */

/* The node works despite such a line, so the line does not delay a replacement or a recovery. */
static enum ctl_exit report_ignored(struct path line, bool is_repair)
{
    if (line.text[0] == '\0')
        return CTL_OK;
    return is_repair ? ctl_note("%s", line.text)
                     : ctl_say(CTL_INPUT, "%s; nothing was changed, so correct or remove that line", line.text);
}

/* The operator may choose the addresses and the protocols, but not the node's identity or the password. */
static enum ctl_exit check_variables(const struct review *r, const struct bundle *b)
{
    static const char *const chosen[] = {"members",     "listen",   "advertise",   "tls_only",
                                         "peer_listen", "peer_tls", "metrics_tls", "metrics_listen"};
    const struct path id = path_format("%" PRId64, b->node->id);
    const struct settings_edit fixed[] = {
        {"node_id", id.text}, {"cluster_name", b->roster.cluster}, {"requirepass_hash", b->password_hash.hex}};
    const char *path = r->layout->environment.text;
    for (const struct settings_edit *e = fixed; e < fixed + countof(fixed); e++)
        if (variable(&r->env, e->name) != nullptr && strcmp(variable(&r->env, e->name), e->value) != 0)
            return ctl_say(CTL_INPUT, "%s sets another %s than the bundle, and nothing was changed; remove that line",
                           path, e->name);
    for (size_t i = 0; i < countof(chosen); i++)
        if (variable(&r->env, chosen[i]) != NULL)
            ctl_note("%s sets %s to %s, which overrides the bundle", path, chosen[i], variable(&r->env, chosen[i]));
    return CTL_OK;
}

/* The node is started with --data-dir. */
static struct path find_ignored_data_dir(const struct review *r)
{
    const struct layout *l = r->layout;
    struct path wanted = overrides_effective(l, "data_dir");
    if ((!r->keeps_settings && variable(&r->env, "data_dir") == NULL) || wanted.text[0] == '\0' ||
        is_same_file(wanted.text, l->data_dir.text))
        return (struct path){""};
    return path_format("%s sets data_dir to %s, which has no effect: the node uses %s", source_of(r, "data_dir"),
                       wanted.text, l->data_dir.text);
}

enum ctl_exit overrides_check(const struct layout *l, const struct bundle *b, const struct bundle *previous,
                              bool is_forced)
{
    struct review r = {.layout = l, .keeps_settings = node_settings_match_cluster(l, b), .is_forced = is_forced};
    read_variables(l, &r.env);
    bool is_repair = bundle_is_repair(b, previous);
    enum ctl_exit status = check_variables(&r, b);
    if (status == CTL_OK)
        status = report_ignored(env_lines_find(l), is_repair);
    if (status == CTL_OK)
        status = report_ignored(find_ignored_data_dir(&r), is_repair);
    return status == CTL_OK ? check_credentials(&r, b, previous != NULL ? previous : &(struct bundle){0}) : status;
}
