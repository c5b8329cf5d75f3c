/* inventory.c - the list of machines is written last, so an interrupted command can be repeated. The certificates of
 * former nodes stay in the directory: their names record which IDs have been used. */
#include "node/cli/setup/inventory.h"
#include "node/cli/setup/exposure.h"
#include "node/cli/setup/client_files.h"
#include "node/cli/setup/hand_edits.h"
#include "node/cli/setup/inventory_bundles.h"
#include "store/base/entropy.h"
#include "store/base/hex.h"
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define ROSTER_FILE "cluster.json"
#define PASSWORD_BYTES 32

struct path inventory_path(const struct inventory *v, const char *name)
{
    return path_format("%s%s%s", v->dir, v->dir[strlen(v->dir) - 1] == '/' ? "" : "/", name);
}

/* The serial follows the clock, so that it also grows in a directory that was restored from a backup. */
static void advance_serial(struct roster *r)
{
    int64_t now = time(NULL);
    r->serial = now > r->serial ? now : r->serial + 1;
}

void inventory_init(struct inventory *v, const char *dir)
{
    *v = (struct inventory){.dir = dir};
    snprintf(v->roster.cluster, sizeof v->roster.cluster, "holdfast-%08x", entropy_u32());
    advance_serial(&v->roster);
}

static int64_t highest_certified_id(const struct inventory *v)
{
    int64_t highest = 0;
    DIR *dir = opendir(v->dir);
    for (const struct dirent *e; dir != NULL && (e = readdir(dir)) != NULL;) {
        int64_t id = strncmp(e->d_name, "node-", 5) == 0 ? strtoll(e->d_name + 5, NULL, 10) : 0;
        highest = id > highest && id < UINT32_MAX ? id : highest;
    }
    if (dir != NULL)
        closedir(dir);
    return highest;
}

static enum ctl_exit make_password(const struct inventory *v)
{
    uint8_t random[PASSWORD_BYTES];
    char text[2 * PASSWORD_BYTES + 2];
    if (file_exists(inventory_path(v, CLIENT_PASSWORD_FILE).text))
        return CTL_OK;
    entropy_fill(random, sizeof random);
    strcpy(hex_encode(random, sizeof random, text), "\n");
    return file_write(inventory_path(v, CLIENT_PASSWORD_FILE).text, text, FILE_PRIVATE);
}

enum ctl_exit inventory_create(struct inventory *v, bool *ret_exists)
{
    enum ctl_exit status = file_make_directory(v->dir, (struct file_access){0700, FILE_OWN, FILE_OWN});
    if (status == CTL_OK)
        status = file_lock_directory(v->dir);
    if (status != CTL_OK)
        return status;
    *ret_exists = file_exists(inventory_path(v, ROSTER_FILE).text);
    if (*ret_exists)
        return roster_read(&v->roster, inventory_path(v, ROSTER_FILE).text);
    if (highest_certified_id(v) > 0 || file_exists(inventory_path(v, CLIENT_PROFILE_FILE).text))
        return ctl_say(CTL_INPUT, "%s already holds node certificates or a client profile; use another directory",
                       v->dir);
    return make_password(v);
}

/* Two such entries would share a certificate or a bundle. */
static enum ctl_exit check_distinct(const struct inventory *v)
{
    const struct machines *list = &v->roster.machines;
    for (const struct machine *a = list->all; a < list->all + list->n; a++)
        for (const struct machine *b = list->all; b < a; b++)
            if (a->id == b->id || machine_collides(a, b))
                return ctl_say(
                    CTL_INPUT,
                    "%s gives node %" PRId64 " at %s and node %" PRId64
                    " at %s the same %s; undo that edit, and use 'holdfast setup add' or 'holdfast setup move'",
                    inventory_path(v, ROSTER_FILE).text, b->id, machine_name(b).text, a->id, machine_name(a).text,
                    a->id == b->id ? "ID" : "port");
    return CTL_OK;
}

enum ctl_exit inventory_open(struct inventory *v, const char *dir)
{
    *v = (struct inventory){.dir = dir};
    enum ctl_exit status = path_check_directory(dir);
    if (status != CTL_OK)
        return status;
    if (!file_exists(inventory_path(v, ROSTER_FILE).text))
        return ctl_say(CTL_INPUT, "%s: %s; name the directory that 'holdfast setup create' made",
                       inventory_path(v, ROSTER_FILE).text, strerror(errno));
    status = file_lock_directory(dir);
    if (status == CTL_OK)
        status = roster_read(&v->roster, inventory_path(v, ROSTER_FILE).text);
    if (status == CTL_OK)
        status = exposure_record(dir, &v->roster.machines);
    advance_serial(&v->roster);
    return status == CTL_OK ? check_distinct(v) : status;
}

/* ---- Machines ---- */

int64_t inventory_next_id(const struct inventory *v)
{
    int64_t highest = highest_certified_id(v);
    for (size_t i = 0; i < v->roster.machines.n; i++)
        if (v->roster.machines.all[i].id > highest)
            highest = v->roster.machines.all[i].id;
    return highest + 1;
}

static enum ctl_exit parse(const char *text, struct machine *ret)
{
    const char *fault = machine_parse(text, ret);
    return fault == NULL ? CTL_OK : ctl_say(CTL_USAGE, "invalid machine '%s': %s", text, fault);
}

enum ctl_exit inventory_find(struct inventory *v, const char *text, struct machine **ret)
{
    struct machine wanted;
    size_t n_found = 0;
    if (parse(text, &wanted) != CTL_OK)
        return CTL_USAGE;
    for (size_t i = 0; i < v->roster.machines.n; i++) {
        struct machine *m = &v->roster.machines.all[i];
        if (strcmp(m->host, wanted.host) == 0 && (!wanted.has_port || m->port == wanted.port)) {
            *ret = m;
            n_found++;
        }
    }
    if (n_found == 1)
        return CTL_OK;
    return ctl_say(CTL_INPUT, "%s has %s '%s'; name one of %s", v->dir,
                   n_found == 0 ? "no machine" : "several nodes on", text,
                   machines_client_addresses(&v->roster.machines).text);
}

enum ctl_exit inventory_parse_new(const struct inventory *v, const char *text, const struct machine *leaving,
                                  struct machine *ret)
{
    if (parse(text, ret) != CTL_OK)
        return CTL_USAGE;
    for (size_t i = 0; i < v->roster.machines.n; i++) {
        const struct machine *m = &v->roster.machines.all[i];
        if (m == leaving || !machine_collides(m, ret))
            continue;
        if (m->port == ret->port)
            return ctl_say(CTL_USAGE,
                           "%s is already listed; name each machine once, and use 'holdfast setup replace' for a "
                           "node that has lost its data",
                           machine_address(m, PORT_CLIENT).text);
        return ctl_say(CTL_USAGE, "%s collides with %s, because a node also uses its port plus 100 and plus 200",
                       machine_address(ret, PORT_CLIENT).text, machine_address(m, PORT_CLIENT).text);
    }
    return CTL_OK;
}

bool inventory_shares_host(const struct inventory *v, const struct machine *m)
{
    for (size_t i = 0; i < v->roster.machines.n; i++)
        if (&v->roster.machines.all[i] != m && strcmp(v->roster.machines.all[i].host, m->host) == 0)
            return true;
    return false;
}

enum ctl_exit inventory_add(struct inventory *v, const struct machine *m)
{
    struct machines *list = &v->roster.machines;
    if (list->n == MACHINES_MAX)
        return ctl_say(CTL_USAGE, "too many machines (limit: %d)", MACHINES_MAX);
    list->all[list->n++] = *m;
    return CTL_OK;
}

void inventory_remove(struct inventory *v, struct machine *m)
{
    struct machines *list = &v->roster.machines;
    list->n--;
    memmove(m, m + 1, (size_t)(list->all + list->n - m) * sizeof *m);
}

enum ctl_exit inventory_save(const struct inventory *v)
{
    enum ctl_exit status = inventory_write_client_bundles(v);
    return status == CTL_OK ? hand_edits_write_roster(&v->roster, inventory_path(v, ROSTER_FILE).text) : status;
}
