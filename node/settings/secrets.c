/* secrets.c - a file that is named and holds no password stops the start: the node would be open otherwise. */
#include "node/settings/secrets.h"
#include "node/settings/settings_file.h"
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool secrets_must_have_value(const struct config_setting *setting)
{
    const char *name = config_setting_name(setting);
    return strcmp(name, "requirepass") == 0 || strcmp(name, "requirepass_file") == 0 ||
           strcmp(name, "requirepass_hash") == 0 || strcmp(name, "peer_secret_file") == 0;
}

static bool is_blank(const char *text)
{
    return text[strspn(text, " \t\r\n")] == '\0';
}

/* A dangling symbolic link counts as a credential, so that reading it fails. */
static bool find_credential(char *const *environment, const char *name, char path[PATH_MAX])
{
    static const char prefix[] = "CREDENTIALS_DIRECTORY=";
    for (; environment != NULL && *environment != NULL; environment++)
        if (strncmp(*environment, prefix, sizeof prefix - 1) == 0)
            return snprintf(path, PATH_MAX, "%s/%s", *environment + sizeof prefix - 1, name) < PATH_MAX &&
                   (lstat(path, &(struct stat){0}) == 0 || errno == EIO);
    return false;
}

struct secret {
    const char *name, *file;
    char *value;
    size_t cap;
    bool may_be_empty;
};

static int load(struct secret s, char *const *environment, char error[CONFIG_ERROR_MAX])
{
    char credential[PATH_MAX], why[SETTINGS_WHY_MAX];
    if (*s.value != '\0' && *s.file != '\0') {
        snprintf(error, CONFIG_ERROR_MAX, "%s and %s_file are both set: remove one of them", s.name, s.name);
        return -1;
    }
    if (*s.value == '\0' && *s.file == '\0' && find_credential(environment, s.name, credential))
        s.file = credential;
    if (*s.file == '\0' || settings_read_secret(s.file, s.value, s.cap, why) || (s.may_be_empty && errno == ENODATA))
        return 0;
    snprintf(error, CONFIG_ERROR_MAX, "%s_file: cannot use %.300s: %s", s.name, s.file, why);
    return -1;
}

static int check_hash(const struct config *config, char error[CONFIG_ERROR_MAX])
{
    const char *hash = config->requirepass_hash;
    if (*hash != '\0' && config->requirepass[0] != '\0')
        snprintf(error, CONFIG_ERROR_MAX,
                 "requirepass_hash is set together with requirepass or requirepass_file: remove one of them");
    else if (*hash != '\0' && strspn(hash, "0123456789abcdef") != sizeof config->requirepass_hash - 1)
        snprintf(error, CONFIG_ERROR_MAX,
                 "requirepass_hash: expected 64 lowercase hexadecimal digits, from: printf %%s PASSWORD | sha256sum");
    else
        return 0;
    return -1;
}

int secrets_load(struct config *config, char *const *environment, char error[CONFIG_ERROR_MAX])
{
    if (is_blank(config->join_token)) /* Otherwise a blank would be a valid token. */
        config->join_token[0] = '\0';
    if (is_blank(config->join_token_file))
        config->join_token_file[0] = '\0';
    const struct secret password = {"requirepass", config->requirepass_file, config->requirepass,
                                    sizeof config->requirepass};
    const struct secret token = {"join_token", config->join_token_file, config->join_token, sizeof config->join_token,
                                 .may_be_empty = true};
    if (load(password, environment, error) != 0 || check_hash(config, error) != 0)
        return -1;
    return load(token, environment, error);
}

int secrets_within_reach(char error[CONFIG_ERROR_MAX])
{
    const char *folder = getenv("CREDENTIALS_DIRECTORY");
    char path[PATH_MAX];
    if (folder == NULL || *folder == '\0')
        return 0;
    snprintf(path, sizeof path, "%s/.", folder);
    if (access(path, F_OK) == 0 || errno == ENOENT) /* There may be no folder where there are none. */
        return 0;
    snprintf(error, CONFIG_ERROR_MAX, "cannot access the systemd credentials in %.300s: %s", folder, strerror(errno));
    return -1;
}

void secrets_hide(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        size_t end = strcspn(argv[i], "=");
        const struct config_setting *s =
            strncmp(argv[i], "--", 2) == 0 ? config_setting_find(argv[i] + 2, end - 2) : NULL;
        if (s == NULL || !config_setting_is_secret(s))
            continue;
        char *value = argv[i][end] == '=' ? argv[i] + end + 1 : argv[++i];
        char *copy = value != NULL ? strdup(argv[i]) : NULL;
        if (copy != NULL) {
            memset(value, '*', strlen(value));
            argv[i] = copy;
        }
    }
}
