/* help.c - prints --help from the table of settings.
 * deploy/manuals turns this text into the man page, and tests/docs/settings_page.py into the reference page. Both rely
 * on the layout: a heading ends in a colon, an entry is indented by two spaces, and its description by eight. */
#include "node/settings/config_internal.h"
#include "node/settings/help_format.h"
#include <stddef.h>
#include <stdio.h>

#define HELP_INDENT 8

static const char *const headings[GROUPS_N] = {
    [GROUP_NODE] = "Node and cluster",
    [GROUP_NETWORK] = "Network",
    [GROUP_JOINING] = "Joining a cluster",
    [GROUP_AUTHENTICATION] = "Authentication and auditing",
    [GROUP_TLS] = "Encryption",
    [GROUP_TIMING] = "Timeouts and leases",
    [GROUP_LIMITS] = "Limits",
    [GROUP_STORAGE] = "Memory and disk",
    [GROUP_LOGGING] = "Logging",
    [GROUP_REDIS] = "Redis compatibility",
};

static const struct {
    const char *placeholder;
    bool has_range;
} types[] = {
    [SETTING_TEXT] = {"TEXT"},
    [SETTING_SECRET] = {"SECRET"},
    [SETTING_SHA256] = {"HASH"},
    [SETTING_PATH] = {"PATH"},
    [SETTING_ADDRESS] = {"HOST:PORT"},
    [SETTING_ADDRESSES] = {"HOST:PORT,..."},
    [SETTING_MEMBERS] = {"ID=HOST:PORT,..."},
    [SETTING_LEVEL] = {"LEVEL"},
    [SETTING_EVENTS] = {"LETTERS"},
    [SETTING_SWITCH] = {"[yes|no]"},
    [SETTING_ID] = {"ID", true},
    [SETTING_COUNT] = {"NUMBER", true},
    [SETTING_SIZE] = {"NUMBER", true},
    [SETTING_COUNT64] = {"NUMBER", true},
    [SETTING_BYTES] = {"SIZE", true},
    [SETTING_BYTES64] = {"SIZE", true},
    [SETTING_MS] = {"DURATION", true},
    [SETTING_SECONDS] = {"SECONDS", true},
    [SETTING_US] = {"MICROSECONDS", true},
};

static const char introduction[] = "holdfastd " HOLDFAST_VERSION " - one node of a Holdfast cluster\n"
                                   "\n"
                                   "Usage: holdfastd [--config FILE] [--check] [--SETTING VALUE]...\n"
                                   "\n"
                                   "Every setting has three forms: a flag (--max-clients 500), an environment\n"
                                   "variable (HOLDFAST_MAX_CLIENTS=500) and a line in the config file\n"
                                   "(max_clients = 500). A flag overrides the variable, and the variable overrides\n"
                                   "the file.\n"
                                   "\n"
                                   "A SIZE is a number of bytes, or has the suffix k, m or g (powers of 1024).\n"
                                   "A DURATION is a number of milliseconds, or has units, as in 30s or 1h30m.\n"
                                   "A setting marked \"cluster\" has one value on all nodes: see 'holdfast config'.\n"
                                   "Editing it on one node changes it on all, and removing it changes nothing.\n"
                                   "If nodes of version 0.6 disagree, the value after \"upgrade\" wins.\n"
                                   "A setting marked \"machine\" belongs to this node. If it is \"live\", SIGHUP or\n"
                                   "CONFIG SET can change it. Otherwise a change needs a restart.\n"
                                   "\n"
                                   "Options:\n"
                                   "  --config FILE  Read settings from FILE (default: $HOLDFAST_CONFIG).\n"
                                   "  --check        Check that a node could start with these settings, and exit.\n"
                                   "  --version      Print the version and exit.\n"
                                   "  -h, --help     Print this help and exit.\n"
                                   "\n"
                                   "Examples:\n"
                                   "  # Run a single-node cluster on 127.0.0.1:7401.\n"
                                   "  holdfastd --data-dir ./data\n"
                                   "  # Start the first of three nodes for the first time, on the host n1.\n"
                                   "  mkdir -m 700 data && touch data/bootstrap\n"
                                   "  holdfastd --node-id 1 --listen n1:7401 --members 1=n1:7501,2=n2:7501,3=n3:7501\n"
                                   "  # Validate a config file.\n"
                                   "  holdfastd --config /etc/holdfast/holdfast.conf --check\n";

static const char conclusion[] = "\n"
                                 "Signals:\n"
                                 "  SIGTERM, SIGINT\n"
                                 "        Transfer leadership, finish the requests in flight, and exit.\n"
                                 "  SIGHUP\n"
                                 "        Reload the config file and the TLS files, and reopen the log file.\n"
                                 "\n"
                                 "Exit status:\n"
                                 "  0  The node shut down cleanly after SIGTERM, SIGINT or SHUTDOWN.\n"
                                 "  1  A setting is invalid, or the cluster rejected the request to join.\n"
                                 "  2  The data directory is empty, corrupt, in use, read-only or another node's.\n"
                                 "  3  The node cannot listen on one of its addresses.\n"
                                 "  4  A disk read, write or fsync failed, or the disk timed out.\n"
                                 "  5  The node ran out of memory, or had an internal error.\n"
                                 "  6  The node was removed, or its data directory was lost or rolled back.\n";

static const char *default_of(const struct config_setting *s)
{
    if (s->fallback[0] != '\0')
        return s->fallback;
    return s->if_unset != NULL ? s->if_unset : "none";
}

static const char *owner_of(const struct config_setting *s)
{
    bool is_switch = s->type == SETTING_SWITCH;
    switch (s->owner) {
    case MACHINE:
        return "machine";
    case MACHINE_LIVE:
        return "machine, live";
    case CLUSTER_LOWEST:
        return is_switch ? "cluster; upgrade: no" : "cluster; upgrade: lowest";
    case CLUSTER_LOWEST_NONZERO:
        return "cluster; upgrade: lowest above 0";
    case CLUSTER_HIGHEST:
        return is_switch ? "cluster; upgrade: yes" : "cluster; upgrade: highest";
    case CLUSTER_COMMONEST:
        return "cluster; upgrade: most common";
    }
    unreachable();
}

static void print_setting(const struct config_setting *s)
{
    char range[CONFIG_RANGE_MAX] = "", facts[256];
    printf("  --");
    for (const char *c = s->name; *c != '\0'; c++)
        putchar(*c == '_' ? '-' : *c);
    printf(" %s\n", types[s->type].placeholder);
    help_paragraph(s->help, HELP_INDENT);
    if (types[s->type].has_range)
        config_format_range(s, range);
    snprintf(facts, sizeof facts, "(default: %s%s%s; %s)", default_of(s), range[0] != '\0' ? "; range: " : "", range,
             owner_of(s));
    help_paragraph(facts, HELP_INDENT);
}

void config_print_help(void)
{
    const struct config_setting *s;
    fputs(introduction, stdout);
    for (enum setting_group group = 0; group < GROUPS_N; group++) {
        printf("\n%s:\n", headings[group]);
        for (size_t i = 0; (s = config_setting_at(i)) != NULL; i++)
            if (s->group == group)
                print_setting(s);
    }
    fputs(conclusion, stdout);
}
