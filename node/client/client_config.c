/* client_config.c - options override variables, and variables override the profile.
 * The environment is read once, so that a later setenv() cannot redirect a running client. */
#include "node/client/client_config.h"
#include "node/settings/settings_file.h"
#include <stdcountof.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* ---- Options and variables ---- */

#define AT(field) offsetof(struct client_options, field)
static const size_t texts[] = {AT(nodes),   AT(user), AT(password),    AT(database),
                               AT(ca),      AT(cert), AT(key),         AT(password_file),
                               AT(profile), AT(home), AT(config_home), AT(only_node)};
#define N_TEXTS countof(texts)

static char **text_at(const struct client_options *options, size_t i)
{
    return (char **)((const char *)options + texts[i]);
}

/* Returns NULL in place of an empty text. */
static const char *or_variable(const char *given, const char *variable)
{
    const char *value = given != NULL ? given : getenv(variable);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

/* An empty node list in the options and an empty TLS path are kept, because they are errors. */
bool client_options_capture(const struct client_options *options, struct client_options *ret)
{
    const char *cert = options->cert != NULL ? options->cert : getenv("HOLDFAST_CERT");
    *ret = (struct client_options){
        .nodes = options->nodes != NULL ? options->nodes : or_variable(NULL, "HOLDFAST_NODES"),
        .user = or_variable(options->user, "HOLDFAST_USER"),
        .password = or_variable(options->password, "HOLDFAST_PASSWORD"),
        .password_file = or_variable(options->password_file, "HOLDFAST_PASSWORD_FILE"),
        .database = or_variable(options->database, "HOLDFAST_DATABASE"),
        .ca = options->ca != NULL ? options->ca : getenv("HOLDFAST_CA"),
        .cert = cert,
        .key = options->key != NULL || cert == NULL ? options->key : getenv("HOLDFAST_KEY"),
        .profile = or_variable(options->profile, "HOLDFAST_PROFILE"),
        .home = or_variable(options->home, "HOME"),
        .config_home = or_variable(options->config_home, "XDG_CONFIG_HOME"),
        .only_node = options->only_node,
    };
    bool ok = true;
    for (size_t i = 0; i < N_TEXTS; i++) {
        char **text = text_at(ret, i);
        if (*text != NULL && (*text = strdup(*text)) == NULL)
            ok = false;
    }
    return ok;
}

bool client_options_equal(const struct client_options *a, const struct client_options *b)
{
    for (size_t i = 0; i < N_TEXTS; i++) {
        const char *x = *text_at(a, i), *y = *text_at(b, i);
        if (x == NULL || y == NULL ? x != y : strcmp(x, y) != 0)
            return false;
    }
    return true;
}

void client_options_release(struct client_options *given)
{
    if (given->password != NULL)
        explicit_bzero((char *)given->password, strlen(given->password));
    for (size_t i = 0; i < N_TEXTS; i++)
        free(*text_at(given, i));
}

/* ---- Loading ---- */

static bool set_nodes(struct client_config *c, const struct client_options *merged, char why[CLIENT_CONFIG_WHY_MAX])
{
    const char *text = merged->only_node != NULL ? merged->only_node : merged->nodes;
    char fault[160];
    c->nodes.n = addresses_parse(text != NULL ? text : CLIENT_NODES_DEFAULT, c->nodes.all, fault, sizeof fault);
    if (c->nodes.n < 0)
        snprintf(why, CLIENT_CONFIG_WHY_MAX, "nodes: %s", fault);
    return c->nodes.n >= 0;
}

static bool set_database(struct client_config *c, const char *text, char why[CLIENT_CONFIG_WHY_MAX])
{
    char *end;
    if (text == NULL)
        return true;
    unsigned long n = strtoul(text, &end, 10);
    if (text[0] < '0' || text[0] > '9' || *end != '\0' || n >= CLIENT_DATABASES) {
        snprintf(why, CLIENT_CONFIG_WHY_MAX, "database: '%.40s' is not an integer from 0 to %d", text,
                 CLIENT_DATABASES - 1);
        return false;
    }
    c->database = (unsigned)n;
    return true;
}

/* A pipe or a terminal can be read only once, and a second read could block. */
static bool is_regular_file(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISREG(status.st_mode);
}

static bool read_password(struct client_config *c, const char *path, char why[CLIENT_CONFIG_WHY_MAX])
{
    char fault[SETTINGS_WHY_MAX];
    if (settings_read_secret(path, c->login.password, sizeof c->login.password, fault)) {
        c->login.is_from_file = is_regular_file(path);
        return true;
    }
    if (path != c->profile.values[PROFILE_PASSWORD_FILE])
        snprintf(why, CLIENT_CONFIG_WHY_MAX, "HOLDFAST_PASSWORD_FILE: %.140s: %s", path, fault);
    else if (errno == EACCES)
        snprintf(why, CLIENT_CONFIG_WHY_MAX,
                 "%.140s: %s; the client profile %.140s needs this password file, so use sudo, or join the file's "
                 "group, or set HOLDFAST_USER and HOLDFAST_PASSWORD",
                 path, fault, c->profile.path);
    else
        snprintf(why, CLIENT_CONFIG_WHY_MAX, "%.140s: %s; the client profile %.140s needs this password file", path,
                 fault, c->profile.path);
    return false;
}

static bool set_login(struct client_config *c, const struct client_options *merged, char why[CLIENT_CONFIG_WHY_MAX])
{
    if (merged->password == NULL && merged->password_file != NULL) {
        if (!read_password(c, merged->password_file, why))
            return false;
        profile_absolute_path(merged->password_file, c->password_file, sizeof c->password_file);
    }
    snprintf(c->login.user, sizeof c->login.user, "%s", merged->user != NULL ? merged->user : "");
    return true;
}

int client_config_load(struct client_config *c, const struct client_options *given, char why[CLIENT_CONFIG_WHY_MAX])
{
    struct client_options merged = *given;
    *c = (struct client_config){0};
    int rc = profile_load(&c->profile, given, given->nodes, why);
    if (rc == 0) {
        profile_apply(&c->profile, &merged);
        if (!certs_init(&c->certs, &merged, why) || !set_nodes(c, &merged, why) || !set_login(c, &merged, why) ||
            !set_database(c, merged.database, why))
            rc = CLIENT_EINVAL;
    }
    profile_release(&c->profile);
    return rc;
}

/* ---- Reloading ---- */

/* A truncated profile can be valid. It must never turn TLS off, so a profile that has lost a setting is not used. */
static bool keeps_settings(const struct client_config *c, const struct client_options *merged)
{
    return (c->certs.ca[0] == '\0' || merged->ca != NULL) && (c->certs.cert[0] == '\0' || merged->cert != NULL) &&
           (c->password_file[0] == '\0' || merged->password_file != NULL);
}

static bool reread_profile(const struct client_config *c, struct client_options *merged, struct profile *ret)
{
    char why[PROFILE_WHY_MAX];
    if (merged->profile != NULL)
        merged->profile = c->profile.path; /* The working directory may have changed. */
    if (c->profile.is_ignored || !is_regular_file(c->profile.path) ||
        profile_load(ret, merged, merged->nodes, why) != 0 || ret->is_ignored ||
        strcmp(ret->path, c->profile.path) != 0)
        return false;
    profile_apply(ret, merged);
    return keeps_settings(c, merged);
}

void client_config_reload(struct client_config *c, const struct client_options *given, bool with_login)
{
    char why[CLIENT_CONFIG_WHY_MAX];
    struct client_options merged = *given;
    struct profile profile = {0};
    struct certs certs;
    bool has_profile = reread_profile(c, &merged, &profile);
    if (has_profile)
        set_nodes(c, &merged, why); /* profile_load() has checked the list. */
    if (has_profile && certs_init(&certs, &merged, why))
        c->certs = certs;
    if (with_login && has_profile && given->password_file == NULL) {
        if (merged.password_file == NULL || is_regular_file(merged.password_file))
            set_login(c, &merged, why);
    } else if (with_login && is_regular_file(c->password_file)) {
        read_password(c, c->password_file, why);
    }
    profile_release(&profile);
}

bool client_login_equal(const struct client_login *a, const struct client_login *b)
{
    return strcmp(a->user, b->user) == 0 && strcmp(a->password, b->password) == 0;
}

bool client_config_equal(const struct client_config *a, const struct client_config *b)
{
    return addresses_equal(&a->nodes, &b->nodes) && client_login_equal(&a->login, &b->login) &&
           strcmp(a->certs.ca, b->certs.ca) == 0 && strcmp(a->certs.cert, b->certs.cert) == 0 &&
           strcmp(a->certs.key, b->certs.key) == 0 && strcmp(a->password_file, b->password_file) == 0 &&
           strcmp(a->profile.path, b->profile.path) == 0 && a->profile.is_ignored == b->profile.is_ignored;
}
