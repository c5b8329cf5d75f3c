/* check.c - takes the steps of startup that need no lock on the data directory, and predicts the others from permissions.
 * The Raft log and the state file are not opened. */
#include "node/server/check.h"
#include "node/server/check_addresses.h"
#include "node/server/logging/exit.h"
#include "node/server/member/identity/identity.h"
#include "node/settings/installed.h"
#include "node/settings/secrets.h"
#include "node/server/joining/bootstrap.h"
#include "node/server/joining/join.h"
#include "node/server/tls/exposure.h"
#include "node/server/tls/trust.h"
#include "node/settings/cluster/copy_file.h"
#include "node/settings/cluster/values.h"
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* As in the systemd unit. */
#define SERVICE_USER "holdfast"
#define SERVICE_LOG_PREFIX "/var/log/holdfast"
#define PATH_BYTES (PATH_MAX + 32)

/* ---- Files ---- */

static int fail_on(const char *setting, const char *verb, const char *path, char error[CONFIG_ERROR_MAX])
{
    snprintf(error, CONFIG_ERROR_MAX, "%s: cannot %s %.300s: %s", setting, verb, path, strerror(errno));
    return -1;
}

/* Can entries be created in this directory? */
static bool is_writable_directory(const char *path)
{
    char inside[PATH_BYTES + 2];
    snprintf(inside, sizeof inside, "%s/.", path);
    return faccessat(AT_FDCWD, inside, W_OK | X_OK, AT_EACCESS) == 0;
}

static int check_output(const char *setting, const char *path, char error[CONFIG_ERROR_MAX])
{
    char copy[PATH_BYTES];
    struct stat file;
    if (path[0] == '\0' || strcmp(path, "-") == 0)
        return 0;
    snprintf(copy, sizeof copy, "%s", path);
    bool is_writable;
    if (stat(path, &file) == 0) {
        errno = EISDIR;
        is_writable = !S_ISDIR(file.st_mode) && faccessat(AT_FDCWD, path, W_OK, AT_EACCESS) == 0;
    } else { /* systemd creates the log directory when it first starts the node. */
        is_writable = errno == ENOENT && (is_writable_directory(dirname(copy)) ||
                                          (errno == ENOENT && bytes_begin(bytes_of_text(path), SERVICE_LOG_PREFIX)));
    }
    return is_writable ? 0 : fail_on(setting, "open", path, error);
}

static int check_outputs(const struct config *c, char error[CONFIG_ERROR_MAX])
{
    return check_output("audit_file", c->audit_file, error) != 0 ? -1 : check_output("log_file", c->log_file, error);
}

static int check_data_dir(const struct config *c, char error[CONFIG_ERROR_MAX])
{
    static const char *const names[] = {"lock", "meta", "state.db"};
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s", c->data_dir);
    const char *nearest = path; /* Startup creates the directories that are missing. */
    while (lstat(nearest, &(struct stat){0}) != 0 && errno == ENOENT && strcmp(nearest, ".") != 0)
        nearest = dirname(path);
    if (!is_writable_directory(nearest))
        return fail_on("data_dir", "write to", nearest, error);
    for (size_t i = 0; i < countof(names); i++) {
        snprintf(path, sizeof path, "%s/%s", c->data_dir, names[i]);
        if (faccessat(AT_FDCWD, path, R_OK | W_OK, AT_EACCESS) != 0 && errno != ENOENT)
            return fail_on("data_dir", "write to", path, error);
    }
    return 0;
}

static int check_inputs(const struct config *c, char error[CONFIG_ERROR_MAX])
{
    const char *const files[][2] = {
        {"--config", c->file},
        {"tls_ca_file", c->tls_ca_file},
        {"tls_cert_file", c->tls_cert_file},
        {"tls_key_file", c->tls_key_file},
        {"requirepass_file", c->requirepass_file},
        {"join_token_file", c->join_token_file},
        {"peer_secret_file", c->peer_secret_file},
    };
    for (size_t i = 0; i < countof(files); i++)
        if (files[i][1][0] != '\0' && faccessat(AT_FDCWD, files[i][1], R_OK, AT_EACCESS) != 0 && errno == EACCES)
            return fail_on(files[i][0], "read", files[i][1], error);
    return 0;
}

static bool has_run_here(const struct config *c)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/meta", c->data_dir);
    return c->sources.has_data_dir && access(path, F_OK) == 0;
}

/* Could a node be running with these settings? Taking the lock could disturb one that is just starting, so this is
 * asked only if one of its ports is in use. */
static bool may_be_running(const struct config *c)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/lock", c->data_dir);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_locked = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0;
    if (fd >= 0)
        close(fd);
    return is_locked || !c->sources.has_data_dir;
}

/* ---- The user who runs the node ---- */

struct service_user {
    uid_t uid; /* 0: unknown, or root. */
    gid_t gid;
    char name[64];
    bool is_certain;    /* Otherwise the user merely owns a data directory that holds no node. */
    bool owns_data_dir; /* Otherwise systemd hands the directory over at startup. */
};

static struct service_user find_service_user(const struct config *c)
{
    char path[PATH_BYTES];
    struct stat dir = {0}, meta = {0};
    snprintf(path, sizeof path, "%s/meta", c->data_dir);
    bool has_dir = c->sources.has_data_dir && stat(c->data_dir, &dir) == 0,
         has_node = has_dir && stat(path, &meta) == 0;
    const struct passwd *entry = dir.st_uid != 0          ? getpwuid(dir.st_uid)
                                 : installed_stem(c) != 0 ? getpwnam(SERVICE_USER)
                                                          : NULL;
    struct service_user u = {entry != NULL ? entry->pw_uid : dir.st_uid, entry != NULL ? entry->pw_gid : dir.st_gid};
    if (entry != NULL)
        snprintf(u.name, sizeof u.name, "%s", entry->pw_name);
    else
        snprintf(u.name, sizeof u.name, "%u", u.uid);
    u.owns_data_dir = dir.st_uid == u.uid;
    u.is_certain = strcmp(u.name, SERVICE_USER) == 0 || (has_node && meta.st_uid == u.uid);
    return u;
}

/* Root can read files that the node cannot. Returns the status, and sets *ret_user to the user whose access is fine. */
static int check_as_service_user(const struct config *c, struct service_user *ret_user)
{
    char error[CONFIG_ERROR_MAX];
    struct service_user u = geteuid() == 0 ? find_service_user(c) : (struct service_user){0};
    if (u.uid == 0 || initgroups(u.name, u.gid) != 0 || setgid(u.gid) != 0 || setuid(u.uid) != 0)
        return 0;
    if (check_inputs(c, error) == 0 && check_outputs(c, error) == 0 &&
        (!u.owns_data_dir || check_data_dir(c, error) == 0)) {
        *ret_user = u;
        return 0;
    }
    fprintf(stderr, "holdfastd: %sas user %s, who %s: %s\n", u.is_certain ? "" : "note: ", u.name,
            u.is_certain ? "runs the node" : "owns the data directory", error);
    return u.is_certain ? NODE_EXIT_USAGE : 0;
}

/* ---- The check ---- */

static int check_identity(struct config *c, char error[CONFIG_ERROR_MAX], bool *ret_needs_permit)
{
    if (node_check_identity(c, error, ret_needs_permit) == 0)
        return 0;
    if (!c->sources.has_data_dir)
        snprintf(error + strlen(error), CONFIG_ERROR_MAX - strlen(error),
                 ". If the node has run before, add --data-dir to this check");
    return -1;
}

/* Without the file for a requirement of its cluster, the node would start and reject every client. */
static int check_cluster_settings(const struct config *c, char error[CONFIG_ERROR_MAX])
{
    struct settings_copy copy = {0};
    char value[CONFIG_VALUE_BYTES];
    const struct config_setting *tls_only = config_setting_named("tls_only");
    bool is_corrupt = !settings_copy_read(c->data_dir, &copy) && errno == EILSEQ;
    bool lacks_certificate = cluster_value(buf_bytes(&copy.map), tls_only, value) && strcmp(value, "yes") == 0 &&
                             c->tls_cert_file[0] == '\0' &&
                             c->sources.origins[config_setting_index(tls_only)] == ORIGIN_DEFAULT;
    buf_release(&copy.map);
    if (is_corrupt)
        snprintf(error, CONFIG_ERROR_MAX, "the file %.300s/" SETTINGS_COPY_FILE " is corrupt: delete it", c->data_dir);
    else if (lacks_certificate)
        snprintf(error, CONFIG_ERROR_MAX,
                 "the cluster has tls_only, which needs tls_cert_file: set it to this node's certificate");
    return is_corrupt || lacks_certificate ? -1 : 0;
}

static int check_startup(struct config *c, char error[CONFIG_ERROR_MAX], bool *ret_needs_permit)
{
    if (secrets_within_reach(error) != 0 || trust_begin(c, error) != 0 || check_outputs(c, error) != 0 ||
        (c->sources.has_data_dir && (check_data_dir(c, error) != 0 || check_cluster_settings(c, error) != 0)) ||
        check_identity(c, error, ret_needs_permit) != 0)
        return -1;
    enum address_verdict verdict = check_addresses(c, !has_run_here(c), error);
    return verdict == ADDRESSES_USABLE || (verdict == ADDRESSES_IN_USE && may_be_running(c)) ? 0 : -1;
}

/* A check that the unit runs already has the file's variables. */
static void print_env_file(const struct config *c)
{
    char path[PATH_MAX];
    if (!installed_env_path(c, path))
        return;
    if (c->sources.has_env_file)
        printf("  variables from: %s\n", path);
    else if (getenv("INVOCATION_ID") == NULL && access(path, F_OK) == 0)
        printf("  not checked:    %s, which this user cannot read\n", path);
}

static void print_scope(const struct config *c, const struct service_user *user)
{
    printf("holdfastd: the settings are valid\n");
    printf("  settings file:  %s\n", c->file[0] != '\0'    ? c->file
                                     : c->sources.has_file ? "a pipe"
                                                           : "none; add --config FILE to check one");
    printf("  overrides:      %u from variables, %u from flags\n", c->sources.n_variables, c->sources.n_flags);
    printf("  data directory: %s\n", c->sources.has_data_dir ? c->data_dir : "not checked; add --data-dir DIR");
    if (user->uid != 0)
        printf("  file access:    checked as user %s\n", user->name);
    print_env_file(c);
}

/* Without peer_listen, a node that has joined or was recovered listens at the address in its data directory. */
static bool has_closed_ports(const struct config *c)
{
    char error[256];
    struct join join;
    const char *peer_address = c->peer_listen;
    if ((c->listens_by_members || c->listens_by_default) && join_load(c->data_dir, &join, error) == 1)
        for (const struct config_member *m = join.members; m < join.members + join.n_members; m++)
            peer_address = m->id == join.node_id ? m->address : peer_address;
    return exposure_check(c, peer_address);
}

/* Whatever starts a node with a settings file may add --data-dir, as the systemd unit does. */
static bool knows_data_dir(const struct config *c)
{
    return c->sources.has_data_dir || c->sources.lacks_unit_data_dir || !c->sources.has_file;
}

int check_run(struct config *config)
{
    char error[CONFIG_ERROR_MAX];
    struct service_user user = {0};
    bool needs_permit = false;
    if (!config->sources.has_file && config->sources.n_variables + config->sources.n_flags == 0) {
        fputs("holdfastd: there are no settings to check; name the file, as in 'holdfastd --config "
              "/etc/holdfast/holdfast.conf --check'\n",
              stderr);
        return NODE_EXIT_USAGE;
    }
    if (check_startup(config, error, &needs_permit) != 0) {
        fprintf(stderr, "holdfastd: %s\n", error);
        return NODE_EXIT_USAGE;
    }
    if (!has_closed_ports(config)) {
        if (installed_stem(config) != 0 && getenv("CREDENTIALS_DIRECTORY") == nullptr)
            fputs("If the secrets are systemd credentials, run this check as root while the unit runs.\n", stderr);
        return NODE_EXIT_USAGE;
    }
    if (needs_permit && knows_data_dir(config) && !bootstrap_is_allowed(config, error)) {
        fprintf(stderr, "holdfastd: data_dir %s: %s\n", config->data_dir, error);
        if (!config->sources.has_data_dir)
            fputs("If the node uses another directory, add --data-dir to this check.\n", stderr);
        return NODE_EXIT_USAGE;
    }
    int status = check_as_service_user(config, &user);
    if (status == 0)
        print_scope(config, &user);
    return status;
}
