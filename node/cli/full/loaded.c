/* loaded.c - a node loads its certificate, key and CA together or not at all, and an installation writes the
 * certificate last. A node that presents the new certificate has therefore loaded all three. */
#include "node/cli/full/loaded.h"
#include "node/cli/full/overrides.h"
#include "node/cli/setup/client_files.h"
#include "node/cli/setup/served.h"
#include "node/cli/setup/settings_edit.h"
#include "node/settings/config.h"
#include "node/settings/settings_file.h"
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PROBE_MS 2000
#define POLL_MS 100
#define CERTIFICATE_PROBES_MAX 25 /* Without a signal, a node notices a new file within a second. */

enum ctl_exit loaded_check_certificate(const struct service *s, const struct machine *m)
{
    struct path path = overrides_effective(s->layout, "tls_cert_file");
    if (!file_exists(path.text)) /* overrides_check() has warned about this. */
        return CTL_OK;
    enum served served = SERVED_UNKNOWN;
    for (unsigned i = 0; i < CERTIFICATE_PROBES_MAX; i++, poll(NULL, 0, POLL_MS))
        if ((served = served_compare(m, path.text, PROBE_MS)) == SERVED_SAME)
            return CTL_OK;
    ctl_say(CTL_REFUSED, "node %" PRId64 " has not loaded %s: it presents %s certificate", m->id, path.text,
            served == SERVED_OTHER ? "another" : "no");
    fprintf(stderr,
            "Run '%s' to see whether the node has rejected a file. If it was started with other files, or with systemd "
            "credentials, restart it.\n",
            service_log_command(s).text);
    return CTL_REFUSED;
}

bool loaded_rejects_password(const struct layout *l, const struct machine *m)
{
    char password[sizeof((struct config *)NULL)->requirepass], why[SETTINGS_WHY_MAX];
    if (!settings_read_secret(path_format("%s/" CLIENT_PASSWORD_FILE, l->dir.text).text, password, sizeof password,
                              why))
        return true;
    struct machine_text address = machine_address(m, PORT_CLIENT);
    const struct client_options options = {
        .only_node = address.text, .user = "default", .password = password, .timeout_ms = PROBE_MS};
    struct client *client = NULL;
    struct resp_value *reply = NULL;
    bool is_rejected = client_open(&options, &client) == 0 &&
                       client_call_node(client, 0, 1, (const char *const[]){"PING"}, NULL, &reply) != 0 &&
                       client_cause(client) == CAUSE_WRONG_PASSWORD;
    resp_value_free(reply);
    client_close(client);
    return is_rejected;
}

bool loaded_default_is_disabled(const struct machine *m)
{
    struct machine_text address = machine_address(m, PORT_CLIENT);
    const struct client_options options = {.only_node = address.text, .is_anonymous = true, .timeout_ms = PROBE_MS};
    struct client *client = NULL;
    struct resp_value *reply = NULL;
    bool is_disabled =
        client_open(&options, &client) == 0 &&
        client_call_node(client, 0, 2, (const char *const[]){"ACL", "DEFAULTENABLED"}, NULL, &reply) == 0 &&
        reply->type == RESP_INT && reply->n == 0;
    resp_value_free(reply);
    client_close(client);
    return is_disabled;
}

bool loaded_cluster_has_disabled_default(const struct bundle *b)
{
    const struct machines *list = &b->roster.machines;
    for (const struct machine *m = list->all; m < list->all + list->n; m++)
        if (loaded_default_is_disabled(m))
            return true;
    return false;
}

bool loaded_has_other_login(const struct ctl *ctl, const struct layout *l)
{
    struct path in_profile = settings_value(path_format("%s/" CLIENT_PROFILE_FILE, l->dir.text).text, "user");
    const char *user = ctl->options->user != NULL ? ctl->options->user : getenv("HOLDFAST_USER");
    user = user != NULL && user[0] != '\0' ? user : in_profile.text;
    return user[0] != '\0' && strcmp(user, "default") != 0;
}

enum ctl_exit loaded_report_password(const struct service *s, const struct machine *m)
{
    ctl_say(CTL_REFUSED, "node %" PRId64 " is running, but rejects the password in %s/" CLIENT_PASSWORD_FILE, m->id,
            s->layout->dir.text);
    if (service_pid(s) == 0)
        fputs("The node was started by other means. Send it SIGHUP to load the password, and repeat the command.\n",
              stderr);
    fputs("A password that is stored in the cluster overrides that file: see "
          "docs/operating/authentication.md#change-the-password\n"
          "If it was changed there, write the new one to DIR/password, run 'holdfast setup renew DIR', and install the "
          "new bundles.\n"
          "If the cluster was recovered with the passwords of its backup, stop it and use 'holdfast setup recover'.\n",
          stderr);
    return CTL_REFUSED;
}
