/* prometheus.c - Prometheus resolves relative paths against the directory of its configuration, so the files also work
 * as copies on another machine. A comment marks the one line that later commands rewrite. */
#include "node/cli/setup/prometheus.h"
#include "node/cli/setup/client_files.h"
#include "store/base/text_file.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CONFIG_FILE "prometheus.yml"
#define ALERTS_FILE "alerts.yml"
#define TARGETS_KEY "targets:"
#define TARGETS_MARK "# holdfast setup updates this line."

static const char alert_rules[] = {
#embed "../../../deploy/monitoring/alerts.yml" suffix(, '\0')
};

static const char template[] =
    "# Prometheus configuration for a Holdfast cluster. It needs " CLIENT_CA_FILE " and " ALERTS_FILE " alongside it.\n"
    "# You can edit this file. See docs/operating/monitoring.md#prometheus.\n"
    "rule_files:\n"
    "  - " ALERTS_FILE "\n"
    "scrape_configs:\n"
    "  - job_name: %s\n"
    "    scrape_interval: 15s\n"
    "    scheme: https\n"
    "    tls_config:\n"
    "      ca_file: " CLIENT_CA_FILE "\n"
    "    static_configs:\n"
    "      - " TARGETS_KEY " [%s] " TARGETS_MARK "\n";

static struct machines_text format_targets(const struct machines *list)
{
    struct machines_text t = {""};
    for (size_t i = 0, len = 0; i < list->n; i++)
        len += (size_t)snprintf(t.text + len, sizeof t.text - len, "%s\"%s\"", i > 0 ? ", " : "",
                                machine_address(&list->all[i], PORT_WEB).text);
    return t;
}

static enum ctl_exit write_config(const char *path, char *text, int len)
{
    if (len < 0)
        return ctl_say(CTL_OUTPUT, "cannot write %s: out of memory", path);
    enum ctl_exit status = file_write(path, text, FILE_PUBLIC);
    free(text);
    return status;
}

static enum ctl_exit create_config(const char *path, const struct roster *r)
{
    char *text = NULL;
    int len = asprintf(&text, template, r->cluster, format_targets(&r->machines).text);
    enum ctl_exit status = write_config(path, text, len);
    if (status == CTL_OK)
        printf("For monitoring, use %s, with " CLIENT_CA_FILE " and " ALERTS_FILE " alongside it.\n", path);
    return status;
}

/* Returns the start of the list on the marked line, or NULL. */
static const char *find_targets(const char *config, const char *mark)
{
    const char *line = mark;
    while (line > config && line[-1] != '\n')
        line--;
    const char *key = strstr(line, TARGETS_KEY);
    return key != NULL && key < mark ? key + strlen(TARGETS_KEY) : NULL;
}

static enum ctl_exit update_config(const char *path, const char *config, const struct roster *r)
{
    struct machines_text targets = format_targets(&r->machines);
    const char *mark = strstr(config, TARGETS_MARK), *list = mark != NULL ? find_targets(config, mark) : NULL;
    if (list == NULL)
        return ctl_say(CTL_OK,
                       "warning: %s was not updated, because it has no marked line of targets; the targets are [%s]; "
                       "delete the file to get a new one",
                       path, targets.text);
    char *text = NULL;
    int len = asprintf(&text, "%.*s [%s] %s", (int)(list - config), config, targets.text, mark);
    if (len >= 0 && strcmp(text, config) == 0) {
        free(text);
        return CTL_OK;
    }
    enum ctl_exit status = write_config(path, text, len);
    if (status == CTL_OK)
        printf("Updated %s. Copy it to Prometheus again. The previous targets were%.*s.\n", path,
               (int)(mark - list) - (mark[-1] == ' '), list);
    return status;
}

/* Operators tune the thresholds, so existing rules stay. */
static enum ctl_exit update_alerts(const char *path)
{
    if (!file_exists(path))
        return file_write(path, alert_rules, FILE_PUBLIC);
    if (file_differs(path, alert_rules))
        printf("Kept %s, which differs from the rules of this version. Delete it to get those rules.\n", path);
    return CTL_OK;
}

enum ctl_exit prometheus_update(const struct inventory *v)
{
    struct path path = inventory_path(v, CONFIG_FILE);
    char why[TEXT_FILE_WHY_MAX], *config = text_file_load(path.text, why);
    if (config == NULL && errno != ENOENT)
        return ctl_say(CTL_INPUT, "cannot read %s: %s", path.text, why);
    enum ctl_exit status =
        config != NULL ? update_config(path.text, config, &v->roster) : create_config(path.text, &v->roster);
    free(config);
    return status == CTL_OK ? update_alerts(inventory_path(v, ALERTS_FILE).text) : status;
}
