/* layout.c - the paths match those of the systemd units. Clients search only /etc/holdfast for a system-wide profile,
 * so only the settings follow the installation prefix. */
#include "node/cli/setup/layout.h"
#include "node/client/profile.h"
#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct path directory_of(const char *file)
{
    return path_format("%s", dirname(path_format("%s", file).text));
}

/* The path goes into the settings, which have no escapes. */
static enum ctl_exit use_directory(struct layout *l, const char *path)
{
    char cwd[PATH_MAX] = "";
    if (path_check_directory(path) != CTL_OK)
        return CTL_USAGE;
    if (path[0] != '/' && getcwd(cwd, sizeof cwd) == NULL)
        return ctl_say(CTL_INPUT, "cannot find the working directory: %s", strerror(errno));
    l->dir = path_format("%s%s%s", cwd, path[0] != '/' ? "/" : "", path);
    if (strpbrk(l->dir.text, "\"\r\n") != NULL)
        return ctl_say(CTL_USAGE, "the path %s contains a double quote or a line break; use another directory",
                       l->dir.text);
    return path_check_directory(l->dir.text);
}

static void use_system_directory(struct layout *l)
{
    const struct group *group = getgrnam(LAYOUT_USER);
    l->is_system = true;
    l->dir = directory_of(PROFILE_SYSTEM_PATH);
    l->group = group != NULL ? group->gr_gid : FILE_OWN;
}

enum ctl_exit layout_for_client(struct layout *l, const char *into)
{
    const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    *l = (struct layout){.user = FILE_OWN, .group = FILE_OWN};
    if (into != NULL)
        return use_directory(l, into);
    if (geteuid() == 0) {
        use_system_directory(l);
        return CTL_OK;
    }
    if (config != NULL && config[0] == '/')
        return use_directory(l, path_format("%s/holdfast", config).text);
    if (home != NULL && home[0] == '/')
        return use_directory(l, path_format("%s/.config/holdfast", home).text);
    return ctl_say(CTL_INPUT, "HOME is not set; use --into DIR to choose the profile's directory");
}

/* ---- Nodes ---- */

static enum ctl_exit find_user(struct layout *l)
{
    if (geteuid() != 0)
        return ctl_say(CTL_INPUT, "only root can manage this machine's node; use sudo, or use --into DIR for a node "
                                  "that runs as the current user");
    use_system_directory(l);
    const struct passwd *user = getpwnam(LAYOUT_USER);
    if (user == NULL || l->group == FILE_OWN)
        return ctl_say(CTL_INPUT, "the user or the group " LAYOUT_USER " does not exist; install the package, run the "
                                  "archive's script 'install', or run 'useradd --system --user-group " LAYOUT_USER "'");
    l->user = user->pw_uid;
    return CTL_OK;
}

static enum ctl_exit find_daemon(struct layout *l)
{
    struct path self;
    if (realpath("/proc/self/exe", self.text) == NULL)
        return ctl_say(CTL_INPUT, "cannot find this program through /proc/self/exe: %s", strerror(errno));
    l->daemon = path_format("%s/holdfastd", directory_of(self.text).text);
    if (access(l->daemon.text, X_OK) != 0)
        return ctl_say(CTL_INPUT, "cannot run %s: %s; install it alongside holdfast", l->daemon.text, strerror(errno));
    return CTL_OK;
}

/* A program that runs from a build directory belongs to no prefix. */
static bool is_installed(const struct layout *l)
{
    struct path installed;
    return realpath(HOLDFAST_BIN_DIR "/holdfastd", installed.text) != NULL &&
           strcmp(installed.text, l->daemon.text) == 0;
}

static void name_files(struct layout *l, unsigned instance)
{
    const char *dir = l->dir.text, *settings_dir = l->is_system && is_installed(l) ? HOLDFAST_SETTINGS_DIR : dir;
    struct path suffix = instance != 0 ? path_format("-%u", instance) : (struct path){""};
    const char *s = suffix.text;
    if (instance != 0)
        snprintf(l->unit, sizeof l->unit, "holdfast@%u", instance);
    else
        strcpy(l->unit, "holdfast");
    l->settings = path_format("%s/holdfast%s.conf", settings_dir, s);
    l->environment = path_format("%s/holdfast%s.env", settings_dir, s);
    l->cert = path_format("%s/node%s.crt", dir, s);
    l->key = path_format("%s/node%s.key", dir, s);
    l->receipt = path_format("%s/.node%s.installed", dir, s);
    l->lock = path_format("%s/.node%s.lock", dir, s);
    l->data_dir = l->is_system ? path_format("/var/lib/holdfast%s", s) : path_format("%s/data%s", dir, s);
    l->log_dir = l->is_system ? path_format("/var/log/holdfast%s", s) : l->dir;
    l->log = path_format("%s/holdfast%s.log", l->log_dir.text, l->is_system ? "" : s);
    l->arguments = instance != 0 ? path_format(" %u", instance) : (struct path){""};
    if (!l->is_system)
        l->arguments = path_format("%s --into %s", l->arguments.text, path_quote(dir).text);
}

enum ctl_exit layout_for_node(struct layout *l, const char *into, unsigned instance)
{
    *l = (struct layout){.user = FILE_OWN, .group = FILE_OWN};
    enum ctl_exit status = into != NULL ? use_directory(l, into) : find_user(l);
    if (status == CTL_OK)
        status = find_daemon(l);
    if (status == CTL_OK)
        name_files(l, instance);
    return status;
}

enum ctl_exit layout_open(const struct layout *l)
{
    enum ctl_exit status =
        file_make_directory(l->dir.text, (struct file_access){l->is_system ? 0755 : 0700, FILE_OWN, FILE_OWN});
    if (status == CTL_OK && l->is_system && !file_only_root_writes(l->dir.text))
        return ctl_say(CTL_INPUT,
                       "users other than root can write to %s, and could make this command change any file; check its "
                       "contents, and run 'chown root %s' and 'chmod go-w %s'",
                       l->dir.text, l->dir.text, l->dir.text);
    return status == CTL_OK ? file_lock_directory(l->dir.text) : status;
}

struct file_access layout_for_group(const struct layout *l)
{
    return (struct file_access){l->group != FILE_OWN ? 0640 : 0600, FILE_OWN, l->group};
}

struct file_access layout_for_user(const struct layout *l, mode_t mode)
{
    return (struct file_access){mode, l->user, l->group};
}

struct path layout_command_prefix(const struct layout *l)
{
    if (l->is_system)
        return path_format("sudo ");
    return path_format("HOLDFAST_PROFILE=%s ", path_quote(path_format("%s/client.conf", l->dir.text).text).text);
}
