/* inventory_bundles.c - collects the files of a cluster's directory into bundles. */
#include "node/cli/setup/inventory_bundles.h"
#include "node/cli/setup/client_files.h"
#include "node/settings/settings_file.h"
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define PASSWORD_LEN_MAX 1024

static char *read_part(const struct inventory *v, const char *name)
{
    char *text = file_read(inventory_path(v, name).text);
    if (text == NULL)
        ctl_say(CTL_INPUT, "cannot read %s: %s", inventory_path(v, name).text, strerror(errno));
    return text;
}

/* Adds the parts that all bundles share. */
static enum ctl_exit write_bundle(const struct inventory *v, struct bundle b, const char *name)
{
    char password[PASSWORD_LEN_MAX + 1], why[SETTINGS_WHY_MAX];
    if (!settings_read_secret(inventory_path(v, CLIENT_PASSWORD_FILE).text, password, sizeof password, why))
        return ctl_say(CTL_INPUT, "cannot use %s: %s", inventory_path(v, CLIENT_PASSWORD_FILE).text, why);
    char *ca = read_part(v, CLIENT_CA_FILE);
    enum ctl_exit status = ca != NULL ? CTL_OK : CTL_INPUT;
    if (ca != NULL && strstr(ca, "PRIVATE KEY-----") != NULL)
        status = ctl_say(CTL_INPUT, "%s contains a private key, which must not go to other machines; remove the key",
                         inventory_path(v, CLIENT_CA_FILE).text);
    b.roster = v->roster;
    b.ca = ca;
    b.password = password;
    if (status == CTL_OK)
        status = bundle_write(&b, inventory_path(v, name).text);
    free(ca);
    return status;
}

enum ctl_exit inventory_write_bundle(const struct inventory *v, const struct machine *m, bool bootstraps)
{
    char *cert = read_part(v, path_format("node-%" PRId64 ".crt", m->id).text);
    char *key = cert != NULL ? read_part(v, path_format("node-%" PRId64 ".key", m->id).text) : NULL;
    const struct bundle b = {.node = m, .cert = cert, .key = key, .bootstraps = bootstraps};
    enum ctl_exit status = key != NULL ? write_bundle(v, b, machine_bundle_name(m).text) : CTL_INPUT;
    free(cert);
    free(key);
    return status;
}

enum ctl_exit inventory_write_client_bundles(const struct inventory *v)
{
    enum ctl_exit status = write_bundle(v, (struct bundle){0}, MACHINE_CLIENT_BUNDLE);
    return status == CTL_OK ? client_files_write_profile(v->dir, &v->roster.machines) : status;
}
