/* profile.c - finds, reads and applies the client profile.
 * A profile that the user did not name applies only to its own cluster. Otherwise, installing one would send its
 * password to other clusters, and would break programs that reach those clusters without TLS. */
#include "node/client/profile.h"
#include "node/client/address.h"
#include "node/settings/settings_file.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define NO_PROFILE "none"
#define FAULT_MAX 200

static const struct {
    const char *name;
    bool is_path;
} fields[PROFILE_FIELDS] = {
    [PROFILE_NODES] = {"nodes", false}, [PROFILE_CA] = {"ca", true},
    [PROFILE_CERT] = {"cert", true},    [PROFILE_KEY] = {"key", true},
    [PROFILE_USER] = {"user", false},   [PROFILE_PASSWORD_FILE] = {"password_file", true},
};

/* ---- Finding the file ---- */

static bool try_path(const char *directory, const char *rest, char ret[PROFILE_PATH_MAX])
{
    struct stat status;
    if (snprintf(ret, PROFILE_PATH_MAX, "%s%s", directory, rest) < PROFILE_PATH_MAX && lstat(ret, &status) == 0)
        return true;
    ret[0] = '\0';
    return false;
}

static bool search(const struct client_options *options, char ret[PROFILE_PATH_MAX])
{
    const char *config = options->config_home;
    const char *home = options->home;
    if (config != NULL && config[0] == '/') {
        if (try_path(config, "/holdfast/client.conf", ret))
            return true;
    } else if (home != NULL && home[0] == '/' && try_path(home, "/.config/holdfast/client.conf", ret)) {
        return true;
    }
    return try_path("", PROFILE_SYSTEM_PATH, ret);
}

/* Files are read again later, when the program may have changed its working directory. */
bool profile_absolute_path(const char *path, char *ret, size_t size)
{
    char directory[PROFILE_PATH_MAX] = "";
    bool is_relative = path[0] != '/' && getcwd(directory, sizeof directory) != NULL;
    return snprintf(ret, size, "%s%s%s", directory, is_relative ? "/" : "", path) < (int)size;
}

/* ---- Reading it ---- */

static char *path_from_profile(const struct profile *p, const char *path)
{
    const char *slash = strrchr(p->path, '/');
    int n_kept = path[0] != '/' && slash != NULL ? (int)(slash - p->path) + 1 : 0;
    char *joined;
    return asprintf(&joined, "%.*s%s", n_kept, p->path, path) >= 0 ? joined : NULL;
}

static int field_by_name(const char *name)
{
    for (int i = 0; i < PROFILE_FIELDS; i++)
        if (strcasecmp(fields[i].name, name) == 0)
            return i;
    return -1;
}

/* The fault quotes no value, because a user may have put a password there. */
static int take_line(struct profile *p, const struct settings_line *line, char fault[FAULT_MAX])
{
    int field = line->value != NULL ? field_by_name(line->name) : -1;
    if (line->value == NULL)
        snprintf(fault, FAULT_MAX, "expected 'name = value'");
    else if (field < 0)
        snprintf(fault, FAULT_MAX, "unknown name '%.40s'; expected nodes, ca, cert, key, user or password_file",
                 line->name);
    else if (line->value[0] == '\0')
        snprintf(fault, FAULT_MAX, "%s has no value", fields[field].name);
    else if (p->values[field] != NULL)
        snprintf(fault, FAULT_MAX, "%s is set twice", fields[field].name);
    else {
        p->values[field] = fields[field].is_path ? path_from_profile(p, line->value) : strdup(line->value);
        return p->values[field] != NULL ? 0 : CLIENT_ENOMEM;
    }
    return CLIENT_EINVAL;
}

static int read_lines(struct profile *p, struct settings_file *file, char why[PROFILE_WHY_MAX])
{
    struct settings_line line;
    char fault[FAULT_MAX] = "";
    int rc = 0;
    while (rc == 0 && settings_next(file, &line))
        rc = take_line(p, &line, fault);
    if (rc == 0 && file->why[0] == '\0')
        return 0;
    snprintf(why, PROFILE_WHY_MAX, "client profile %.150s, line %u: %.150s", p->path, file->line,
             rc != 0 ? fault : file->why);
    return rc != 0 ? rc : CLIENT_EINVAL;
}

static int read_file(struct profile *p, char why[PROFILE_WHY_MAX])
{
    struct settings_file file;
    if (!settings_open(&file, p->path)) {
        snprintf(why, PROFILE_WHY_MAX, "cannot read the client profile %.150s: %s", p->path, file.why);
        return CLIENT_EINVAL;
    }
    int rc = read_lines(p, &file, why);
    settings_close(&file);
    return rc;
}

/* ---- Deciding whether it applies ---- */

static bool share_a_node(const struct addresses *a, const struct addresses *b)
{
    for (int i = 0; i < a->n; i++)
        for (int j = 0; j < b->n; j++)
            if (strcasecmp(a->all[i].name, b->all[j].name) == 0)
                return true;
    return false;
}

static int parse_own_nodes(const struct profile *p, struct addresses *ret, char why[PROFILE_WHY_MAX])
{
    char fault[FAULT_MAX] = "the list is missing; add a line such as 'nodes = n1:7401,n2:7401,n3:7401'";
    const char *text = p->values[PROFILE_NODES];
    ret->n = text != NULL ? addresses_parse(text, ret->all, fault, sizeof fault) : -1;
    if (ret->n >= 0)
        return 0;
    snprintf(why, PROFILE_WHY_MAX, "client profile %.150s: nodes: %s", p->path, fault);
    return CLIENT_EINVAL;
}

static void ignore_unless_listed(struct profile *p, const struct addresses *own, const char *nodes)
{
    struct addresses listed;
    char fault[FAULT_MAX];
    listed.n = addresses_parse(nodes, listed.all, fault, sizeof fault);
    p->is_ignored = !share_a_node(own, &listed);
}

int profile_load(struct profile *p, const struct client_options *options, const char *nodes, char why[PROFILE_WHY_MAX])
{
    const char *named = options->profile;
    *p = (struct profile){0};
    if (named != NULL ? strcmp(named, NO_PROFILE) == 0 : !search(options, p->path))
        return 0;
    if (named != NULL && !profile_absolute_path(named, p->path, sizeof p->path)) {
        snprintf(why, PROFILE_WHY_MAX, "HOLDFAST_PROFILE: the path is too long (limit: %d bytes)",
                 PROFILE_PATH_MAX - 1);
        return CLIENT_EINVAL;
    }
    bool is_optional = named == NULL && nodes != NULL;
    if (is_optional && eaccess(p->path, R_OK) != 0) { /* It is meant for other users of this machine. */
        p->path[0] = '\0';
        return 0;
    }
    struct addresses own;
    int rc = read_file(p, why);
    if (rc == 0)
        rc = parse_own_nodes(p, &own, why);
    if (rc == 0 && is_optional)
        ignore_unless_listed(p, &own, nodes);
    return rc;
}

/* ---- Applying it ---- */

/* The profile's password belongs to the profile's user, and is never sent under another name. */
static void apply_login(const struct profile *p, struct client_options *options)
{
    const char *own_user = p->values[PROFILE_USER], *user = options->user;
    if (user != NULL && strcmp(user, own_user != NULL ? own_user : "default") != 0)
        return;
    options->user = user != NULL ? user : own_user;
    if (options->password == NULL && options->password_file == NULL)
        options->password_file = p->values[PROFILE_PASSWORD_FILE];
}

/* Without a password, the profile's certificate may be the login, as on a node. It must not stand in for another user
 * whose password is missing, and its key may be closed to those who have a password. */
static bool uses_certificate(const struct profile *p, const struct client_options *options)
{
    const char *key = p->values[PROFILE_KEY];
    if (p->values[PROFILE_PASSWORD_FILE] != nullptr || key == nullptr)
        return true;
    if (options->password != nullptr || options->password_file != nullptr)
        return eaccess(key, R_OK) == 0;
    return options->user == nullptr || strcmp(options->user, "default") == 0;
}

void profile_apply(const struct profile *p, struct client_options *options)
{
    if (p->path[0] == '\0' || p->is_ignored)
        return;
    if (options->nodes == NULL)
        options->nodes = p->values[PROFILE_NODES];
    if (options->ca == NULL)
        options->ca = p->values[PROFILE_CA];
    if (options->cert == NULL && uses_certificate(p, options)) {
        options->cert = p->values[PROFILE_CERT];
        if (options->key == NULL)
            options->key = p->values[PROFILE_KEY] != NULL ? p->values[PROFILE_KEY] : options->cert;
    }
    apply_login(p, options);
}

void profile_release(struct profile *p)
{
    for (int i = 0; i < PROFILE_FIELDS; i++) {
        free(p->values[i]);
        p->values[i] = NULL;
    }
}
