/* policies.c - compares the policy_NAME fields of the members. A difference is a note: it may be deliberate, and
 * scripts must be able to wait for a healthy cluster while they change a setting on one node after the other. */
#include "node/health/policies.h"
#include "node/client/fields.h"
#include <stdio.h>
#include <string.h>

#define FIELD_PREFIX "policy_"

static bool is_member(const struct report *r, const struct report_node *node)
{
    struct report_member seen;
    return node->up && (r->leader < 0 || report_seen(&r->nodes[r->leader], node->id, &seen));
}

static void compare(struct report *r, const char *field)
{
    char all[700] = "", first[32] = "", value[32];
    bool differ = false;
    for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++) {
        if (!is_member(r, node) || !fields_copy(node->info->bytes, field, value, sizeof value))
            continue;
        bool is_inherited = strchr(value, ',') != NULL;
        value[strcspn(value, ",")] = '\0';
        if (first[0] == '\0')
            strcpy(first, value);
        differ |= strcmp(first, value) != 0;
        snprintf(all + strlen(all), sizeof all - strlen(all), "%s%s on %s%s", all[0] != '\0' ? ", " : "", value,
                 node->name, is_inherited ? " by inheritance" : "");
    }
    if (!differ)
        return;
    r->policies_differ = true;
    report_find(r, FINDING_NOTE, "%s differs between the members: %s", field + strlen(FIELD_PREFIX), all);
    report_advise(r, "set it in the settings of each member that is wrong, even to 0 or to an empty value, and "
                     "reload or restart that member");
}

const char *policies_advice(const char *setting)
{
    return strcmp(setting, "audit_file") == 0
               ? "create the directory of the file that 'CONFIG GET audit_file' returns, and let the node write to it; "
                 "until then, audit events go to the node's log"
               : "set tls_cert_file, tls_ca_file and tls_only, or else tls_client_certs = no, and restart the node";
}

void policies_judge(struct report *r)
{
    const char *fields = "";
    char name[40];
    for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++) {
        if (!is_member(r, node) || !fields_copy(node->info->bytes, "unenforced_policy", name, sizeof name))
            continue;
        fields = node->info->bytes;
        if (name[0] == '\0')
            continue;
        report_find(r, FINDING_WRONG, "%s has inherited %s, but cannot enforce it", node->name, name);
        report_advise(r, "on %s, %s", node->name, policies_advice(name));
    }
    while ((fields = strstr(fields, "\n" FIELD_PREFIX)) != NULL)
        if (sscanf(++fields, "%39[a-z_]", name) == 1)
            compare(r, name);
}
