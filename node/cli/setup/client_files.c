/* client_files.c - a copy of the installed bundle shows which cluster the files belong to, and which of them the
 * operator has changed since. */
#include "node/cli/setup/client_files.h"
#include "node/cli/setup/settings_edit.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define RECEIPT_FILE ".client.installed"

static struct path path_in(const struct layout *l, const char *name)
{
    return path_format("%s/%s", l->dir.text, name);
}

/* Leaves ret->json NULL if no bundle was installed. */
static enum ctl_exit read_receipt(const struct layout *l, struct bundle *ret)
{
    *ret = (struct bundle){0};
    return file_exists(path_in(l, RECEIPT_FILE).text) ? bundle_read(ret, path_in(l, RECEIPT_FILE).text) : CTL_OK;
}

static bool is_same_cluster(const struct bundle *installed, const struct bundle *b)
{
    return installed->json != NULL && strcmp(installed->roster.cluster, b->roster.cluster) == 0;
}

static bool has_other_profile(const struct layout *l, const struct bundle *b)
{
    struct path profile = path_in(l, CLIENT_PROFILE_FILE);
    return file_exists(profile.text) &&
           strcmp(settings_value(profile.text, "nodes").text, machines_client_addresses(&b->roster.machines).text) != 0;
}

static const char *foreign_file(const struct layout *l, const struct bundle *b)
{
    if (file_differs(path_in(l, CLIENT_CA_FILE).text, b->ca))
        return CLIENT_CA_FILE;
    if (file_differs(path_in(l, CLIENT_PASSWORD_FILE).text, b->password))
        return CLIENT_PASSWORD_FILE;
    return has_other_profile(l, b) ? CLIENT_PROFILE_FILE : NULL;
}

enum ctl_exit client_files_check(const struct layout *l, const struct bundle *b)
{
    struct bundle installed;
    enum ctl_exit status = read_receipt(l, &installed);
    const char *foreign = status != CTL_OK || is_same_cluster(&installed, b) ? NULL : foreign_file(l, b);
    bundle_release(&installed);
    if (foreign == NULL)
        return status;
    return ctl_say(CTL_INPUT,
                   "%s belongs to another cluster or was not made by 'holdfast setup', and nothing was changed; use "
                   "--into DIR to install elsewhere, or --force to move it aside",
                   path_in(l, foreign).text);
}

enum ctl_exit client_files_write_profile(const char *dir, const struct machines *machines)
{
    struct path path = path_format("%s/" CLIENT_PROFILE_FILE, dir);
    struct machines_text nodes = machines_client_addresses(machines);
    const struct settings_edit edits[] = {
        {"nodes", nodes.text}, {"ca", CLIENT_CA_FILE}, {"password_file", CLIENT_PASSWORD_FILE}};
    return settings_apply(path.text, edits, file_exists(path.text) ? 1 : sizeof edits / sizeof *edits, FILE_PUBLIC);
}

/* `previous` is the installed bundle of the same cluster, or NULL. */
static enum ctl_exit install_profile(const struct layout *l, const struct bundle *b, const struct bundle *previous)
{
    struct path profile = path_in(l, CLIENT_PROFILE_FILE);
    if (file_exists(profile.text) && previous != NULL &&
        strcmp(machines_client_addresses(&previous->roster.machines).text,
               machines_client_addresses(&b->roster.machines).text) == 0)
        return CTL_OK;
    if (file_exists(profile.text) && has_other_profile(l, previous != NULL ? previous : b)) {
        enum ctl_exit status = file_save_copy(profile.text);
        if (status != CTL_OK)
            return status;
        if (previous == NULL)
            unlink(profile.text);
    }
    return client_files_write_profile(l->dir.text, &b->roster.machines);
}

static enum ctl_exit install(const struct layout *l, const struct bundle *b, const struct bundle *previous)
{
    const struct bundle receipt = {.roster = b->roster, .ca = b->ca, .password = b->password};
    enum ctl_exit status =
        file_update(path_in(l, CLIENT_CA_FILE).text, b->ca, previous != NULL ? previous->ca : NULL, FILE_PUBLIC);
    if (status == CTL_OK)
        status =
            file_update(path_in(l, CLIENT_PASSWORD_FILE).text, path_format("%s\n", b->password).text,
                        previous != NULL ? path_format("%s\n", previous->password).text : NULL, layout_for_group(l));
    if (status == CTL_OK)
        status = install_profile(l, b, previous);
    return status == CTL_OK ? bundle_write(&receipt, path_in(l, RECEIPT_FILE).text) : status;
}

/* A bundle from an old copy of the cluster's directory has a new serial, but may also have an old password or CA.
 * Returns the ID of a node that `b` lists although it has been replaced, or 0. */
static int64_t find_replaced_node(const struct bundle *installed, const struct bundle *b)
{
    const struct machines *current = &installed->roster.machines, *listed = &b->roster.machines;
    for (size_t i = 0; i < current->n; i++)
        for (size_t k = 0; k < listed->n; k++)
            if (machine_succeeds(&current->all[i], listed->all[k].id))
                return listed->all[k].id;
    return 0;
}

static bool is_outdated(const struct layout *l, const struct bundle *installed, const struct bundle *b)
{
    bool is_older = installed->roster.serial > b->roster.serial;
    int64_t replaced = is_older ? 0 : find_replaced_node(installed, b);
    if (replaced != 0)
        ctl_say(CTL_OK,
                "warning: this bundle comes from an old copy of the cluster's directory: it lists node %" PRId64
                ", which has been replaced",
                replaced);
    if (is_older || replaced != 0)
        printf("Kept the client profile in %s, which is newer than this bundle.\n", l->dir.text);
    return is_older || replaced != 0;
}

enum ctl_exit client_files_install(const struct layout *l, const struct bundle *b)
{
    struct bundle installed;
    enum ctl_exit status = read_receipt(l, &installed);
    const struct bundle *previous = status == CTL_OK && is_same_cluster(&installed, b) ? &installed : NULL;
    if (status == CTL_OK)
        status = install(l, previous != NULL && is_outdated(l, previous, b) ? previous : b, previous);
    bundle_release(&installed);
    return status;
}
