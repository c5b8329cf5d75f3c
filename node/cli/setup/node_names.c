/* node_names.c - the certificates in the directory are the only record of further names. A name therefore survives
 * whether --names has added it or the operator has issued the certificate by hand. */
#include "node/cli/setup/node_names.h"
#include <inttypes.h>
#include <string.h>

struct path node_names_stem(const struct inventory *v, const struct machine *m)
{
    return inventory_path(v, path_format("node-%" PRId64, m->id).text);
}

bool node_names_certificate(const struct inventory *v, const struct machine *m, struct certificate *ret)
{
    struct bundle b;
    if (certificate_peek(ret, path_format("%s.crt", node_names_stem(v, m).text).text))
        return true;
    bool is_bundled = bundle_peek(&b, inventory_path(v, machine_bundle_name(m).text).text) && b.node != nullptr &&
                      b.node->id == m->id && certificate_parse(ret, b.cert);
    bundle_release(&b);
    return is_bundled;
}

/* Leaves out the host. Returns false if the directory has no certificate for the node. */
static bool read_further_names(const struct inventory *v, const struct machine *m, struct names *ret)
{
    struct certificate c = {0};
    bool exists = node_names_certificate(v, m, &c);
    ret->n = 0;
    if (exists)
        names_from_certificate(c.x509, ret);
    names_remove(ret, m->host);
    certificate_release(&c);
    return exists;
}

/* Returns false if not all names fit. */
static bool join_names(const char *host, const struct names *further, struct names *ret)
{
    ret->n = 0;
    bool fits = names_add(ret, host);
    for (size_t i = 0; i < further->n; i++)
        fits &= names_add(ret, further->all[i].text);
    return fits;
}

void node_names_read(const struct inventory *v, const struct machine *m, struct names *ret)
{
    struct names further;
    read_further_names(v, m, &further);
    join_names(m->host, &further, ret);
}

/* Finds the further names that all certificates have, such as that of a load balancer. */
static void read_shared_names(const struct inventory *v, struct names *ret)
{
    bool is_first = true;
    ret->n = 0;
    for (size_t i = 0; i < v->roster.machines.n; i++) {
        struct names own;
        if (!read_further_names(v, &v->roster.machines.all[i], &own))
            continue;
        if (is_first)
            *ret = own;
        is_first = false;
        for (size_t k = ret->n; k-- > 0;)
            if (!names_have(&own, ret->all[k].text))
                names_remove(ret, ret->all[k].text);
    }
}

/* ---- The options ---- */

/* One element of a list: NAME, or HOST=NAME. */
struct item {
    bool has_machine;
    struct machine machine;
    struct name name;
};

static bool item_parse(const char *text, size_t len, struct item *ret)
{
    const char *equals = memchr(text, '=', len), *name = equals != NULL ? equals + 1 : text;
    ret->has_machine = equals != NULL;
    if (ret->has_machine && machine_parse(path_format("%.*s", (int)(equals - text), text).text, &ret->machine) != NULL)
        return false;
    return name_parse(name, (size_t)(text + len - name), &ret->name);
}

static bool item_selects(const struct item *item, const struct machine *m)
{
    return !item->has_machine ||
           (strcmp(item->machine.host, m->host) == 0 && (!item->machine.has_port || item->machine.port == m->port));
}

static enum ctl_exit reject_too_many(const struct machine *m)
{
    return ctl_say(CTL_USAGE, "too many names for the certificate of %s (limit: %d); remove some with --drop-names",
                   machine_name(m).text, NAMES_MAX);
}

static enum ctl_exit add_item(const struct item *item, const struct node_batch *batch, struct names *sets)
{
    bool is_used = false;
    for (size_t i = 0; i < batch->n; i++) {
        if (!item_selects(item, &batch->machines[i]))
            continue;
        if (!names_add(&sets[i], item->name.text))
            return reject_too_many(&batch->machines[i]);
        is_used = true;
    }
    if (!is_used)
        return ctl_say(CTL_USAGE, "--names has a name for %s, but this command makes no certificate for that machine",
                       machine_name(&item->machine).text);
    return CTL_OK;
}

static enum ctl_exit drop_item(const struct item *item, const struct node_batch *batch, struct names *sets)
{
    bool is_used = false;
    for (size_t i = 0; i < batch->n; i++)
        if (item_selects(item, &batch->machines[i]) && strcmp(item->name.text, batch->machines[i].host) != 0)
            is_used |= names_remove(&sets[i], item->name.text);
    if (!is_used)
        return ctl_say(CTL_USAGE, "--drop-names has %s, which is not a further name in the selected certificates",
                       item->name.text);
    return CTL_OK;
}

static enum ctl_exit apply_option(const struct ctl *ctl, const char *option, const struct node_batch *batch,
                                  struct names *sets)
{
    enum ctl_exit status = CTL_OK;
    for (const char *text = option_text(ctl->options, option); status == CTL_OK && text != NULL;) {
        struct item item;
        size_t len = strcspn(text, ",");
        if (!item_parse(text, len, &item))
            return ctl_say(CTL_USAGE,
                           "invalid name '%.*s' in --%s: expected a host name or an IP address without a port, "
                           "optionally after HOST=",
                           (int)len, text, option);
        status = strcmp(option, "names") == 0 ? add_item(&item, batch, sets) : drop_item(&item, batch, sets);
        text = text[len] == ',' ? text + len + 1 : NULL;
    }
    return status;
}

enum ctl_exit node_names_plan(const struct ctl *ctl, const struct inventory *v, const struct node_batch *batch,
                              struct names *ret)
{
    for (size_t i = 0; i < batch->n; i++) {
        const struct machine *m = &batch->machines[i];
        struct names further;
        if (!read_further_names(v, batch->former != NULL ? batch->former : m, &further))
            read_shared_names(v, &further);
        if (!join_names(m->host, &further, &ret[i]))
            return reject_too_many(m);
    }
    enum ctl_exit status = apply_option(ctl, "drop-names", batch, ret);
    return status == CTL_OK ? apply_option(ctl, "names", batch, ret) : status;
}
