/* sources.c - reads settings from the file, the environment and the flags. Each source finds the setting's row and
 * passes it the text. `members` may appear on several lines of the file; a later line adds to the earlier ones. */
#include "node/settings/config_internal.h"
#include "node/settings/env_file.h"
#include "node/settings/installed.h"
#include "node/settings/secret_text.h"
#include "node/settings/secrets.h"
#include "node/settings/settings_file.h"
#include "node/settings/spelling.h"
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#define SLIP_MAX 2      /* Letters a misspelt variable is away from a setting, at most. */
#define SLIP_NAME_MIN 5 /* In shorter names as many slips make any word of any other. */
#define ADVICE_MAX 80
#define REMOVED_SETTING "inherit_protection"
#define REMOVED_ADVICE                                                                                                 \
    "it was removed, because all nodes share the cluster's settings: delete it, and see 'holdfast config show'"

static int set_from(struct config *config, const struct config_setting *setting, const char *value, const char *where,
                    enum config_origin origin, char error[CONFIG_ERROR_MAX])
{
    char why[CONFIG_ERROR_MAX];
    char before[CONFIG_VALUE_BYTES];
    char after[CONFIG_VALUE_BYTES];
    size_t i = config_setting_index(setting);
    if (secrets_must_have_value(setting) && value[strspn(value, " \t\r\n")] == '\0')
        return config_fail(error, "%s: %s is empty: give it a value, or remove the setting", where, setting->name);
    config->sources.has_data_dir |= strcmp(setting->name, "data_dir") == 0;
    config->sources.has_allow_bootstrap |= strcmp(setting->name, "allow_bootstrap") == 0;
    config_format(config, setting, before, sizeof before);
    if (config_set(config, setting, value, why) != 0)
        return config_fail(error, "%s: %s: %.380s", where, setting->name, why);
    config_format(config, setting, after, sizeof after);
    if (config->sources.origins[i] == ORIGIN_FILE && origin != ORIGIN_FILE)
        config->sources.overrides_file[i] = strcmp(before, after) != 0;
    config->sources.origins[i] = origin;
    return 0;
}

/* A flag or a variable has no quotes that could show that such a character is intended. */
static int set_unquoted(struct config *config, const struct config_setting *setting, const char *value,
                        const char *where, enum config_origin origin, char error[CONFIG_ERROR_MAX])
{
    char why[SETTINGS_WHY_MAX];
    struct bytes text = bytes_of_text(value);
    if (!settings_check_edges(config_setting_is_secret(setting) ? secret_trim(text) : text, why))
        return config_fail(error, "%s: %s", where, why);
    return set_from(config, setting, value, where, origin, error);
}

static void load_defaults(struct config *config)
{
    char ignored[CONFIG_ERROR_MAX];
    memset(config, 0, sizeof *config);
    config->log_keep_bytes = CONFIG_UNSET;
    const struct config_setting *setting;
    for (size_t i = 0; (setting = config_setting_at(i)) != NULL; i++)
        if (*setting->fallback != '\0')
            config_set(config, setting, setting->fallback, ignored);
}

/* Returns the setting that `name` is probably a misspelling of, or NULL. */
static const struct config_setting *meant_setting(const char *name)
{
    const struct config_setting *setting;
    for (size_t i = 0; (setting = config_setting_at(i)) != NULL && strlen(name) >= SLIP_NAME_MIN; i++)
        if (spelling_distance(name, setting->name) <= SLIP_MAX)
            return setting;
    return NULL;
}

/* Returns what to do about the unknown setting `name`. */
static const char *advice_for(const char *name, char ret[ADVICE_MAX])
{
    const struct config_setting *meant = meant_setting(name);
    if (spelling_distance(name, REMOVED_SETTING) <= SLIP_MAX)
        return REMOVED_ADVICE;
    if (meant == NULL)
        return "see holdfastd --help";
    snprintf(ret, ADVICE_MAX, "did you mean %s?", meant->name);
    return ret;
}

/* ---- The file ---- */

struct file_reader {
    const char *path;
    struct config *config;
    char *error;
    const struct config_setting *last;    /* An indented line may go on with it. */
    unsigned set_in[CONFIG_SETTINGS_MAX]; /* The line of each setting; 0: none yet. */
};

/* Members may stand on several lines; any other line may be indented as people like. */
static const struct config_setting *setting_of(const struct file_reader *r, const struct settings_line *line,
                                               const char **ret_value)
{
    const struct config_setting *setting =
        line->value != NULL ? config_setting_find(line->name, strlen(line->name)) : NULL;
    bool goes_on = setting == NULL && line->is_indented && r->last != NULL && r->last->type == SETTING_MEMBERS;
    *ret_value = goes_on ? line->all : line->value;
    return goes_on ? r->last : setting;
}

static int take_line(struct file_reader *r, const struct settings_line *line)
{
    char where[256], advice[ADVICE_MAX];
    const char *value;
    snprintf(where, sizeof where, "%.200s:%u", r->path, line->number);
    const struct config_setting *setting = setting_of(r, line, &value);
    if (setting == NULL && line->all[0] == '[')
        return config_fail(r->error, "%s: sections are not supported: remove the line %.60s", where, line->all);
    if (setting == NULL && line->value == NULL)
        return config_fail(r->error, "%s: invalid line: expected name = value", where);
    bool has_blank = setting == NULL && strpbrk(line->name, " \t") != NULL;
    if (setting == NULL)
        return config_fail(r->error, "%s: unknown setting '%.*s'%s%s", where, (int)strcspn(line->name, " \t"),
                           line->name, has_blank ? " followed by more text: " : ": ",
                           has_blank ? "expected name = value" : advice_for(line->name, advice));
    unsigned *set_in = &r->set_in[setting - config_setting_at(0)];
    if (*set_in != 0 && setting->type != SETTING_MEMBERS)
        return config_fail(r->error, "%s: %s is already set on line %u: remove one of the two lines", where,
                           setting->name, *set_in);
    if (line->may_be_cut && config_setting_is_secret(setting))
        return config_fail(r->error, "%s: %s contains a # or ; that would start a comment: put the value in quotes",
                           where, setting->name);
    if (line->is_unfinished && config_setting_is_shared(setting))
        return config_fail(r->error, "%s: the file ends after '%s =': if the empty value is meant, write \"\"", where,
                           setting->name);
    *set_in = line->number;
    r->last = setting;
    return set_from(r->config, setting, value, where, ORIGIN_FILE, r->error);
}

static int load_file(struct config *config, const char *path, char error[CONFIG_ERROR_MAX])
{
    struct file_reader r = {.path = path, .config = config, .error = error};
    struct settings_file file;
    struct settings_line line;
    int rc = 0;
    if (!settings_open(&file, path))
        return config_fail(error, "cannot read config file %.250s: %s%s", path, file.why,
                           errno == EILSEQ ? " (a conversion would change a password: use requirepass_file)" : "");
    config->n_members = 0; /* Lines of members add up, but not to a default. */
    while (rc == 0 && settings_next(&file, &line))
        rc = take_line(&r, &line);
    if (rc == 0 && file.why[0] != '\0')
        rc = config_fail(error, "%.300s:%u: %s", path, file.line, file.why);
    settings_close(&file);
    return rc;
}

/* HOLDFAST_MAX_KEY_BYTES for max_key_bytes. */
static const char *environment_value(char *const *environment, const char *name)
{
    static const char prefix[] = "HOLDFAST_";
    size_t n = sizeof prefix - 1, len = strlen(name);
    for (; environment != NULL && *environment != NULL; environment++) {
        const char *entry = *environment;
        if (strncmp(entry, prefix, n) == 0 && strncasecmp(entry + n, name, len) == 0 && entry[n + len] == '=')
            return entry + n + len + 1;
    }
    return NULL;
}

/* Other programs have variables of this prefix, too (clients, containers that are told where services are), so only
 * what looks like one of ours is refused. */
static int check_spelling(char *const *environment, char error[CONFIG_ERROR_MAX])
{
    static const char prefix[] = "HOLDFAST_";
    for (; environment != NULL && *environment != NULL; environment++) {
        const char *name = *environment + sizeof prefix - 1;
        char word[SPELLING_WORD_MAX + 1];
        size_t len = strcspn(*environment, "=");
        if (strncmp(*environment, prefix, sizeof prefix - 1) != 0 || len - (sizeof prefix - 1) > SPELLING_WORD_MAX)
            continue;
        snprintf(word, sizeof word, "%.*s", (int)(len - (sizeof prefix - 1)), name);
        const struct config_setting *meant = meant_setting(word);
        if (strcasecmp(word, REMOVED_SETTING) == 0)
            return config_fail(error, "HOLDFAST_%s: unknown setting: " REMOVED_ADVICE, word);
        if (meant != NULL && config_setting_find(word, strlen(word)) == NULL)
            return config_fail(error, "HOLDFAST_%s: unknown setting: did you mean %s?", word, meant->name);
    }
    return 0;
}

static int load_environment(struct config *config, char *const *environment, char error[CONFIG_ERROR_MAX])
{
    if (check_spelling(environment, error) != 0)
        return -1;
    const struct config_setting *setting;
    for (size_t i = 0; (setting = config_setting_at(i)) != NULL; i++) {
        const char *value = environment_value(environment, setting->name);
        if (value == NULL)
            continue;
        char where[80] = "HOLDFAST_";
        for (size_t at = strlen(where), c = 0; setting->name[c] != '\0' && at + 1 < sizeof where; c++, at++)
            where[at] = (char)toupper((unsigned char)setting->name[c]);
        if (setting->type == SETTING_MEMBERS)
            config->n_members = 0; /* It replaces the file's. */
        config->sources.n_variables++;
        if (set_unquoted(config, setting, value, where, ORIGIN_VARIABLE, error) != 0)
            return -1;
    }
    return 0;
}

/* The node would run without what such a line was meant to set. */
static int check_env_lines(const struct env_file *file, const char *path, char error[CONFIG_ERROR_MAX])
{
    if (file->ignored_line != 0)
        return config_fail(error, "%.300s:%u has no effect: expected NAME=VALUE, without 'export' or a byte order mark",
                           path, file->ignored_line);
    for (char *const *v = file->variables; *v != nullptr; v++)
        if (config_setting_find(*v, strcspn(*v, "=")) != nullptr)
            return config_fail(error, "%.300s sets %.*s, which has no effect without the prefix HOLDFAST_", path,
                               (int)strcspn(*v, "="), *v);
    return 0;
}

/* A node gets these variables from whatever starts it, so only --check reads the file. */
static int load_env_file(struct config *config, char error[CONFIG_ERROR_MAX])
{
    static struct env_file file;
    char path[PATH_MAX], why[CONFIG_ERROR_MAX];
    if (!installed_env_path(config, path))
        return 0;
    if (!env_file_read(&file, path))
        return errno == ENOENT || errno == EACCES
                   ? 0
                   : config_fail(error, "cannot read %.300s: %s", path,
                                 errno == EILSEQ ? "the file is not UTF-8 text, which systemd requires"
                                                 : strerror(errno));
    config->sources.has_env_file = true;
    if (check_env_lines(&file, path, error) != 0)
        return -1;
    return load_environment(config, file.variables, why) == 0 ? 0 : config_fail(error, "%.100s: %.400s", path, why);
}

/* ---- Flags ---- */

struct flag {
    char name[64];     /* with '_' for '-' */
    const char *value; /* after '=', or NULL */
};

static bool parse_flag(const char *arg, struct flag *ret)
{
    if (strncmp(arg, "--", 2) != 0)
        return false;
    const char *name = arg + 2, *equals = strchr(name, '=');
    size_t len = equals != NULL ? (size_t)(equals - name) : strlen(name);
    if (len == 0 || len >= sizeof ret->name)
        return false;
    for (size_t i = 0; i < len; i++)
        ret->name[i] = name[i] == '-' ? '_' : name[i];
    ret->name[len] = '\0';
    ret->value = equals != NULL ? equals + 1 : NULL;
    return true;
}

static bool is_action(const char *name, enum config_action *ret)
{
    if (strcmp(name, "help") == 0)
        *ret = CONFIG_HELP;
    else if (strcmp(name, "version") == 0)
        *ret = CONFIG_VERSION;
    else if (strcmp(name, "check") == 0)
        *ret = CONFIG_CHECK;
    else
        return false;
    return true;
}

/* `--requirepass $UNSET --tls-only` must not take the next flag as the password. */
static bool is_known_flag(const char *arg)
{
    struct flag flag;
    enum config_action action;
    return parse_flag(arg, &flag) && (is_action(flag.name, &action) || strcmp(flag.name, "config") == 0 ||
                                      config_setting_find(flag.name, strlen(flag.name)) != NULL);
}

static bool is_regular_file(const char *path)
{
    struct stat s;
    return stat(path, &s) == 0 && S_ISREG(s.st_mode);
}

/* Walk the flags: actions and --config are noted; settings are set when `config` is given. */
static int walk_flags(int argc, char *const *argv, struct config *config, const char **ret_path,
                      enum config_action *ret_action, char error[CONFIG_ERROR_MAX])
{
    for (int i = 1; i < argc; i++) {
        struct flag flag;
        char advice[ADVICE_MAX];
        if (!parse_flag(strcmp(argv[i], "-h") == 0 ? "--help" : argv[i], &flag))
            return config_fail(error, "unexpected argument '%.100s': %s", argv[i],
                               is_regular_file(argv[i]) ? "put --config before a config file" : "see holdfastd --help");
        if (flag.value == NULL && is_action(flag.name, ret_action))
            continue;
        const struct config_setting *setting = config_setting_find(flag.name, strlen(flag.name));
        if (setting == NULL && strcmp(flag.name, "config") != 0)
            return config_fail(error, "unknown flag %.*s: %s", (int)strcspn(argv[i], "="), argv[i],
                               advice_for(flag.name, advice));
        const char *shown = argv[i];
        bool is_switch = setting != NULL && setting->type == SETTING_SWITCH;
        bool is_secret = setting != NULL && secrets_must_have_value(setting);
        if (flag.value == NULL && is_switch && (i + 1 == argc || strncmp(argv[i + 1], "--", 2) == 0))
            flag.value = "yes";
        else if (flag.value == NULL && ++i < argc && !(is_secret && is_known_flag(argv[i])))
            flag.value = argv[i];
        if (flag.value == NULL)
            return config_fail(error, "%.100s needs a value", shown);
        if (setting == NULL)
            *ret_path = flag.value;
        else if (config != NULL && setting->type == SETTING_MEMBERS)
            config->n_members = 0;
        char where[128];
        snprintf(where, sizeof where, "--%.*s", (int)strcspn(shown + 2, "="), shown + 2);
        if (setting == NULL || config == NULL)
            continue;
        config->sources.n_flags++;
        if (set_unquoted(config, setting, flag.value, where, ORIGIN_FLAG, error) != 0)
            return -1;
    }
    return 0;
}

int config_load(int argc, char *const *argv, char *const *environment, struct config *ret,
                enum config_action *ret_action, char error[CONFIG_ERROR_MAX])
{
    const char *path = environment_value(environment, "config");
    enum config_action action = CONFIG_RUN;
    if (walk_flags(argc, argv, NULL, &path, &action, error) != 0)
        return -1;
    *ret_action = action;
    load_defaults(ret);
    if (action == CONFIG_HELP || action == CONFIG_VERSION)
        return 0;
    ret->sources.has_file = path != NULL;
    if (path != NULL && load_file(ret, path, error) != 0)
        return -1;
    if (path != NULL && realpath(path, ret->file) == NULL)
        ret->file[0] = '\0'; /* It has gone since. */
    if (action == CONFIG_CHECK && load_env_file(ret, error) != 0)
        return -1;
    if (load_environment(ret, environment, error) != 0)
        return -1;
    if (walk_flags(argc, argv, ret, &path, &action, error) != 0)
        return -1;
    if (action == CONFIG_CHECK)
        installed_adopt_data_dir(ret); /* The directory decides whether node_id must be in members. */
    return secrets_load(ret, environment, error) != 0 ? -1 : config_cross_check(ret, error);
}
