/* node_settings.c - a node that joins also gets `members`. Its own entry there is the address that it announces if it
 * listens on a wildcard. */
#include "node/cli/full/node_settings.h"
#include "node/cli/setup/client_files.h"
#include "node/cli/setup/settings_edit.h"
#include <inttypes.h>
#include <libgen.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

struct wanted {
    struct path id, ca;
    struct machines_text members;
    struct machine_text listen, advertise, peer_listen, metrics_listen;
    struct settings_edit edits[SETTINGS_EDITS_MAX];
    size_t n;
};

static void want(struct wanted *w, const char *name, const char *value)
{
    w->edits[w->n++] = (struct settings_edit){name, value};
}

static void want_identity(struct wanted *w, const struct bundle *b)
{
    static const char *const for_joining[] = {"join",      "join_token_file", "join_token",
                                              "auto_join", "replace",         "learner"};
    w->id = path_format("%" PRId64, b->node->id);
    w->members = machines_members(&b->roster.machines);
    want(w, "node_id", w->id.text);
    want(w, "members", w->members.text);
    for (size_t i = 0; i < countof(for_joining); i++)
        want(w, for_joining[i], NULL);
}

static void want_addresses(struct wanted *w, const struct machine *m, const char *listen_host)
{
    w->listen = machine_address_on(m, listen_host, PORT_CLIENT);
    w->advertise = machine_address(m, PORT_CLIENT);
    w->peer_listen = machine_address_on(m, listen_host, PORT_PEER);
    w->metrics_listen = machine_address_on(m, listen_host, PORT_WEB);
    want(w, "listen", w->listen.text);
    want(w, "advertise", w->advertise.text);
    want(w, "peer_listen", w->peer_listen.text);
    want(w, "metrics_listen", w->metrics_listen.text);
}

static void want_rest(struct wanted *w, const struct layout *l, const struct bundle *b)
{
    w->ca = path_format("%s/" CLIENT_CA_FILE, l->dir.text);
    want(w, "cluster_name", b->roster.cluster);
    want(w, "data_dir", l->data_dir.text);
    want(w, "tls_ca_file", w->ca.text);
    want(w, "tls_cert_file", l->cert.text);
    want(w, "tls_key_file", l->key.text);
    want(w, "tls_only", "yes");
    want(w, "peer_tls", "require");
    want(w, "metrics_tls", "yes");
    want(w, "requirepass_hash", b->password_hash.hex);
    want(w, "requirepass_file", NULL);
    want(w, "requirepass", NULL);
}

static void wanted_init(struct wanted *w, const struct layout *l, const struct bundle *b, const char *listen_host,
                        enum node_settings_extent extent)
{
    w->n = 0;
    want_identity(w, b);
    if (extent >= NODE_SETTINGS_ADDRESSES)
        want_addresses(w, b->node, listen_host);
    if (extent == NODE_SETTINGS_ALL)
        want_rest(w, l, b);
}

/* Skips node_id, which the packaged file sets. */
static const char *find_conflict(const struct wanted *w, const struct layout *l)
{
    return settings_conflict(l->settings.text, w->edits + 1, w->n - 1);
}

bool node_settings_match_cluster(const struct layout *l, const struct bundle *b)
{
    return strcmp(settings_value(l->settings.text, "cluster_name").text, b->roster.cluster) == 0;
}

enum ctl_exit node_settings_check(const struct layout *l, const struct bundle *b, const char *listen_host)
{
    struct wanted w;
    wanted_init(&w, l, b, listen_host, NODE_SETTINGS_ALL);
    const char *name = find_conflict(&w, l);
    if (name == NULL)
        return CTL_OK;
    return ctl_say(CTL_INPUT,
                   "%s sets %s, which conflicts with this bundle, and nothing was changed; remove that line, or use "
                   "--force to save a copy of the file and override the conflicting lines",
                   l->settings.text, name);
}

/* Returns true if a line is removed. The value of such a line may be a secret. */
static bool print_changes(const struct wanted *w, const struct layout *l)
{
    bool removes = false;
    for (const struct settings_edit *e = w->edits; e < w->edits + w->n; e++) {
        if (settings_conflict(l->settings.text, e, 1) == NULL)
            continue;
        if (e->value == NULL)
            printf("Removing the setting %s.\n", e->name);
        else
            printf("Changing the setting %s from %s to %s.\n", e->name, settings_value(l->settings.text, e->name).text,
                   e->value);
        removes |= e->value == NULL;
    }
    return removes;
}

enum ctl_exit node_settings_write(const struct layout *l, const struct bundle *b, const char *listen_host,
                                  enum node_settings_extent extent)
{
    struct wanted w;
    struct path dir = l->settings;
    wanted_init(&w, l, b, listen_host, extent);
    enum ctl_exit status = file_make_directory(dirname(dir.text), (struct file_access){0755, FILE_OWN, FILE_OWN});
    if (status == CTL_OK && (extent == NODE_SETTINGS_ALL ? find_conflict(&w, l) != NULL : print_changes(&w, l)))
        status = file_save_copy(l->settings.text);
    return status == CTL_OK ? settings_apply(l->settings.text, w.edits, w.n, layout_for_group(l)) : status;
}

enum ctl_exit node_settings_write_password(const struct layout *l, const struct bundle *b, bool is_new)
{
    struct path hash = settings_value(l->settings.text, "requirepass_hash");
    if (hash.text[0] == '\0')
        hash = path_format("%s", client_files_password_hash(l).hex);
    const struct settings_edit edits[] = {
        {"requirepass_hash", is_new || hash.text[0] == '\0' ? b->password_hash.hex : hash.text}, {"requirepass_file"}};
    return settings_apply(l->settings.text, edits, countof(edits), layout_for_group(l));
}
