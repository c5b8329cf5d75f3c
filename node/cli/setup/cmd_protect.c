/* cmd_protect.c - `holdfast protect`: creates the secrets of a manually configured node, and points the node to them. */
#include "node/cli/setup/layout.h"
#include "node/cli/setup/settings_edit.h"
#include <errno.h>
#include <libgen.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <pwd.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static constexpr size_t SECRET_BYTES = 32;

static const struct secret {
    const char *file, *setting, *variable;
    const char *rivals[2]; /* Other settings that give the same secret. */
} secrets[] = {
    {"password", "requirepass_file", "HOLDFAST_REQUIREPASS_FILE", {"requirepass", "requirepass_hash"}},
    {"peer-secret", "peer_secret_file", "HOLDFAST_PEER_SECRET_FILE"},
};

/* A settings file or a directory. */
struct target {
    struct path path, directory;
    struct stat stat;
};

static const struct secret *find_secret(const char *name)
{
    for (size_t i = 0; i < countof(secrets); i++)
        if (strcmp(secrets[i].file, name) == 0)
            return &secrets[i];
    return nullptr;
}

static enum ctl_exit find_target(const char *path, struct target *ret)
{
    bool names_directory = path[0] != '\0' && path[strlen(path) - 1] == '/';
    if (names_directory && file_make_directory(path, (struct file_access){0755, FILE_OWN, FILE_OWN}) != CTL_OK)
        return CTL_OUTPUT;
    if (realpath(path, ret->path.text) == nullptr || stat(path, &ret->stat) != 0)
        return ctl_say(CTL_INPUT, "cannot use %s: %s; name a settings file or a directory", path, strerror(errno));
    struct path copy = ret->path;
    bool is_directory = S_ISDIR(ret->stat.st_mode);
    ret->directory = path_format("%s", is_directory ? copy.text : dirname(copy.text));
    return is_directory ? CTL_OK : settings_check_readable(path);
}

/* Root writes the secrets for the user who runs the node. */
static struct file_access access_for_node(const struct target *t)
{
    const struct passwd *service = t->stat.st_uid == 0 ? getpwnam(LAYOUT_USER) : nullptr;
    uid_t user = service != nullptr ? service->pw_uid : t->stat.st_uid;
    return (struct file_access){0600, geteuid() == 0 ? user : FILE_OWN, FILE_OWN};
}

static enum ctl_exit create_secret(const char *path, struct file_access access)
{
    uint8_t random[SECRET_BYTES];
    char hex[2 * SECRET_BYTES + 1];
    if (RAND_priv_bytes(random, sizeof random) != 1 ||
        OPENSSL_buf2hexstr_ex(hex, sizeof hex, nullptr, random, sizeof random, '\0') != 1)
        return ctl_say(CTL_OUTPUT, "cannot create %s: the random number generator failed", path);
    enum ctl_exit status = file_write(path, path_format("%s\n", hex).text, access);
    return status != CTL_OK ? status : ctl_note("created %s; all nodes need this same file", path);
}

/* A copy from another node may have any owner and mode. */
static enum ctl_exit adopt_secret(const char *path, struct file_access access)
{
    char *text = file_read(path);
    if (text == nullptr)
        return ctl_say(CTL_INPUT, "cannot read %s: %s", path, strerror(errno));
    enum ctl_exit status = file_write(path, text, access);
    free(text);
    return status != CTL_OK ? status : ctl_note("kept the secret in %s", path);
}

static struct path secret_path(const struct target *t, const struct secret *s)
{
    return path_format("%s/%s", t->directory.text, s->file);
}

static enum ctl_exit check(const struct target *t, const struct secret *s)
{
    const struct path file = secret_path(t, s);
    const struct settings_edit edits[] = {{s->setting, file.text}, {s->rivals[0]}, {s->rivals[1]}};
    size_t n_edits = s->rivals[0] != nullptr ? countof(edits) : 1;
    const char *conflict = S_ISDIR(t->stat.st_mode) ? nullptr : settings_conflict(t->path.text, edits, n_edits);
    if (conflict != nullptr)
        return ctl_say(CTL_INPUT, "%s already sets %s; leave out '%s'", t->path.text, conflict, s->file);
    char *text = file_read(file.text);
    bool is_empty = text != nullptr && text[strspn(text, " \t\r\n")] == '\0';
    free(text);
    return is_empty ? ctl_say(CTL_INPUT, "%s is empty; copy the file of another node, or delete it", file.text)
                    : CTL_OK;
}

static enum ctl_exit protect(const struct target *t, const struct secret *s)
{
    const struct path file = secret_path(t, s);
    enum ctl_exit status = (file_exists(file.text) ? adopt_secret : create_secret)(file.text, access_for_node(t));
    if (status != CTL_OK)
        return status;
    if (!S_ISDIR(t->stat.st_mode))
        return settings_apply(t->path.text, &(struct settings_edit){s->setting, file.text}, 1,
                              (struct file_access){t->stat.st_mode & 0777, t->stat.st_uid, t->stat.st_gid});
    printf("export %s=%s\n", s->variable, path_quote(file.text).text);
    return CTL_OK;
}

static enum ctl_exit cmd_protect(struct ctl *ctl)
{
    struct target target;
    for (int i = 1; i < ctl->argc; i++)
        if (find_secret(ctl->argv[i]) == nullptr)
            return ctl_say(CTL_USAGE, "unknown secret '%s': expected password or peer-secret", ctl->argv[i]);
    enum ctl_exit status = find_target(ctl->argv[0], &target);
    for (int i = 1; i < ctl->argc && status == CTL_OK; i++)
        status = check(&target, find_secret(ctl->argv[i]));
    for (int i = 1; i < ctl->argc && status == CTL_OK; i++)
        status = protect(&target, find_secret(ctl->argv[i]));
    return status;
}

// clang-format off
const struct ctl_command protect_command = {
    .name = "protect", .usage = "PATH SECRET...", .group = GROUP_ADMINISTRATION, .run = cmd_protect,
    .args_min = 2, .args_max = 1 + countof(secrets), .is_local = true,
    .help = {
        .summary = "Create the password and the peer secret of a node",
        .details = "A node that other machines can reach needs both. SECRET is 'password' or 'peer-secret', which is "
                   "also the name of its file. A file that exists keeps its secret, so copy the files of the first "
                   "node to the others before you run the command there.\n"
                   "If PATH is a settings file, the secrets go into its directory, and the command adds their "
                   "settings to the file. If PATH is a directory, the command prints the variables "
                   "HOLDFAST_REQUIREPASS_FILE and HOLDFAST_PEER_SECRET_FILE for the shell instead. A PATH that ends "
                   "with a slash is created if it is missing.",
        .is_offline = true,
        .examples = "eval \"$(holdfast protect secrets/ password peer-secret)\"",
        .exits = "0\tThe secrets exist.\n"
                 "7\tA file could not be written.\n"
                 "8\tA file is empty or cannot be read, or the settings already have another secret."}};
// clang-format on
