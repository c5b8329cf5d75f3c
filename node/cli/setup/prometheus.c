/* prometheus.c - Prometheus resolves relative paths against the directory of its configuration, so the files also work
 * as copies on another machine. Comments mark the two lines that later commands rewrite.
 * The file has the token, and is still readable by all: its copy belongs to root, and Prometheus must read it. */
#include "node/cli/setup/prometheus.h"
#include "node/cli/base/loss.h"
#include "node/cli/setup/client_files.h"
#include "node/cli/setup/metrics_token.h"
#include "store/base/text_file.h"
#include <errno.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CONFIG_FILE "prometheus.yml"
#define ALERTS_FILE "alerts.yml"
#define TARGETS_KEY "targets:"
#define TARGETS_MARK "# holdfast setup updates this line."
#define TOKEN_MARK "# From the file " METRICS_TOKEN_FILE "."
#define TOKEN_LINE "authorization: {credentials: \"%s\"} " TOKEN_MARK "\n"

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
    "    " TOKEN_LINE /* For the names of users. */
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

static enum ctl_exit create_config(const char *path, const struct roster *r, const char *token)
{
    char *text = NULL;
    int len = asprintf(&text, template, r->cluster, token, format_targets(&r->machines).text);
    enum ctl_exit status = write_config(path, text, len);
    if (status == CTL_OK)
        printf("For monitoring, use %s, with " CLIENT_CA_FILE " and " ALERTS_FILE " alongside it.\n", path);
    return status;
}

static const char *line_start(const char *config, const char *at)
{
    while (at > config && at[-1] != '\n')
        at--;
    return at;
}

/* Returns the start of the list on the marked line, or NULL. */
static const char *find_targets(const char *config)
{
    const char *mark = strstr(config, TARGETS_MARK);
    const char *key = mark != NULL ? strstr(line_start(config, mark), TARGETS_KEY) : NULL;
    return key != NULL && key < mark ? key + strlen(TARGETS_KEY) : NULL;
}

static enum ctl_exit update_config(const char *path, const char *config, const struct roster *r)
{
    struct machines_text targets = format_targets(&r->machines);
    const char *mark = strstr(config, TARGETS_MARK), *list = find_targets(config);
    if (list == NULL)
        return ctl_note("%s was not updated, because it has no marked line of targets; the targets are [%s]; "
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

/* Returns the line before which a file of version 0.6 gets the token: the "static_configs:" above the marked targets.
 * NULL if there is none, or if the operator has added credentials, of which Prometheus accepts only one kind. */
static const char *find_token_place(const char *config)
{
    static const char *const credentials[] = {"authorization:", "basic_auth:", "bearer_token", "oauth2:"};
    const char *mark = strstr(config, TARGETS_MARK), *targets = mark != NULL ? line_start(config, mark) : config;
    for (size_t i = 0; i < countof(credentials); i++)
        if (strstr(config, credentials[i]) != NULL)
            return NULL;
    const char *line = targets > config ? line_start(config, targets - 1) : config;
    return strncmp(line + strspn(line, " "), "static_configs:\n", strlen("static_configs:\n")) == 0 ? line : NULL;
}

static enum ctl_exit update_token(const char *path, const char *config, const char *token)
{
    if (strstr(config, token) != NULL)
        return CTL_OK;
    const char *mark = strstr(config, TOKEN_MARK "\n");
    const char *line = mark != NULL ? line_start(config, mark) : find_token_place(config);
    if (line == NULL)
        return ctl_note("%s lacks the token in the file " METRICS_TOKEN_FILE ", so the metrics name no users; "
                        "add it to the job as 'authorization: {credentials: TOKEN}', or delete %s to get a new one",
                        path, CONFIG_FILE);
    char *text = NULL;
    int len = asprintf(&text, "%.*s" TOKEN_LINE "%s", (int)(line + strspn(line, " ") - config), config, token,
                       mark != NULL ? mark + strlen(TOKEN_MARK "\n") : line);
    enum ctl_exit status = write_config(path, text, len);
    if (status == CTL_OK)
        printf("Put a new token into %s. Install the nodes' bundles, and copy it to Prometheus again.\n", path);
    return status;
}

static enum ctl_exit edit_config(const char *path, const struct roster *r, const char *token)
{
    char why[TEXT_FILE_WHY_MAX], *config = text_file_load(path, why);
    if (config == NULL)
        return errno == ENOENT ? create_config(path, r, token) : ctl_say(CTL_INPUT, "cannot read %s: %s", path, why);
    enum ctl_exit status = update_token(path, config, token);
    free(config);
    if (status != CTL_OK)
        return status;
    if ((config = text_file_load(path, why)) == NULL)
        return ctl_say(CTL_INPUT, "cannot read %s: %s", path, why);
    status = update_config(path, config, r);
    free(config);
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

enum ctl_exit prometheus_check(const struct ctl *ctl, const struct inventory *v, const struct machine *m)
{
    struct path path = inventory_path(v, CONFIG_FILE);
    struct machine_text target = machine_address(m, PORT_WEB);
    char *config = file_read(path.text);
    bool lacks = config != nullptr && strstr(config, TARGETS_KEY) != nullptr && find_targets(config) == nullptr &&
                 strstr(config, target.text) == nullptr;
    free(config);
    if (!lacks)
        return CTL_OK;
    return loss_foresee(CTL_INPUT, ctl->options, "accept-loss",
                        "%s would not be monitored, because %s has no marked line of targets; add that target, or "
                        "delete the file to get a new one",
                        target.text, path.text);
}

enum ctl_exit prometheus_update(const struct inventory *v)
{
    struct metrics_token token;
    enum ctl_exit status = metrics_token_load(v->dir, &token);
    if (status == CTL_OK)
        status = edit_config(inventory_path(v, CONFIG_FILE).text, &v->roster, token.text);
    return status == CTL_OK ? update_alerts(inventory_path(v, ALERTS_FILE).text) : status;
}
