/* control.c - finds the node by its receipt, and starts it only if its data is there. */
#include "node/cli/full/control.h"
#include "node/cli/full/admission.h"
#include "node/cli/full/data_dir.h"
#include "node/cli/full/startup.h"
#include "node/cli/setup/client_profile.h"
#include "node/cli/setup/env_lines.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* The first node of a machine is not an instance. Its port selects it too, because `holdfast status` cannot tell. */
static void try_first_node(const struct ctl *ctl, unsigned port, struct layout *l)
{
    struct layout first;
    struct bundle b = {0};
    if (layout_for_node(&first, option_text(ctl->options, "into"), 0) == CTL_OK && file_exists(first.receipt.text) &&
        bundle_read_node(&b, first.receipt.text) == CTL_OK && b.node->port == port)
        *l = first;
    bundle_release(&b);
}

static enum ctl_exit open_service(const struct ctl *ctl, struct layout *l, struct service *s)
{
    int64_t instance = 0;
    if (ctl->argc > 1 && !options_integer(ctl->argv[1], 1, UINT16_MAX, &instance))
        return ctl_say(CTL_USAGE, "invalid instance '%s': expected a port, such as 7402", ctl->argv[1]);
    enum ctl_exit status = layout_for_node(l, option_text(ctl->options, "into"), (unsigned)instance);
    if (status != CTL_OK)
        return status;
    if (instance != 0 && !file_exists(l->receipt.text))
        try_first_node(ctl, (unsigned)instance, l);
    if (!file_exists(l->receipt.text))
        return ctl_say(CTL_INPUT,
                       "'holdfast setup install' has not installed the node %s in %s; on a machine with several "
                       "nodes, give the node's port",
                       l->unit, l->dir.text);
    status = layout_open(l);
    service_init(s, l);
    return status;
}

static enum ctl_exit stop(const struct service *s)
{
    struct data_dir data;
    enum ctl_exit status = service_stop(s);
    if (status == CTL_OK)
        status = data_dir_inspect(s->layout, &data);
    if (status == CTL_OK && data.is_locked)
        return ctl_say(CTL_INPUT, "a node that was started by other means is using %s; stop it by the same means",
                       s->layout->data_dir.text);
    return status;
}

enum ctl_exit control_stop(struct ctl *ctl)
{
    struct layout l;
    struct service s = {.layout = &l};
    enum ctl_exit status = open_service(ctl, &l, &s);
    if (status == CTL_OK)
        status = stop(&s);
    if (status == CTL_OK)
        printf("The node is stopped. To start it, run: holdfast setup start%s\n", l.arguments.text);
    return status;
}

/* The settings of every node list `members`, so a node that should join would bootstrap a second cluster instead. */
static enum ctl_exit check_has_data(const struct layout *l, const struct bundle *b)
{
    struct data_dir data;
    enum ctl_exit status = data_dir_inspect(l, &data);
    if (status != CTL_OK || data.has_data || b->bootstraps)
        return status;
    ctl_say(CTL_INPUT,
            "node %" PRId64 " was not started, because %s is empty; mount its disk, or repeat 'holdfast setup install' "
            "if that command failed",
            b->node->id, l->data_dir.text);
    admission_advise_replacing(b->node);
    return CTL_INPUT;
}

enum ctl_exit control_start(struct ctl *ctl)
{
    struct layout l;
    struct service s = {.layout = &l};
    struct bundle b = {0};
    enum ctl_exit status = open_service(ctl, &l, &s);
    if (status == CTL_OK && !env_lines_warn(&l) && strcmp(ctl->argv[0], "restart") == 0)
        status = ctl_say(CTL_INPUT, "the node was not restarted");
    if (status == CTL_OK)
        status = bundle_read_node(&b, l.receipt.text);
    if (status == CTL_OK)
        status = check_has_data(&l, &b);
    if (status == CTL_OK && strcmp(ctl->argv[0], "restart") == 0)
        status = (status = service_check(&s)) == CTL_OK ? stop(&s) : status;
    if (status == CTL_OK)
        status = service_start(&s);
    if (status == CTL_OK) {
        client_profile_use(l.dir.text);
        status = startup_await(ctl, &s, &b, (struct startup_wish){STARTUP_READY});
    }
    bundle_release(&b);
    return status;
}
