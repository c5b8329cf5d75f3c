/* values.c - parses, formats and compares the value of one setting. */
#include "node/settings/config_internal.h"
#include "node/settings/secret_text.h"
#include "store/base/duration.h"
#include "store/base/host_port.h"
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* ---- Numbers with units ---- */

static bool digits(const char *text, char **ret_end, uint64_t *ret)
{
    errno = 0;
    *ret = strtoull(text, ret_end, 10);
    return isdigit((unsigned char)*text) && errno == 0;
}

bool config_bytes_from_text(const char *text, uint64_t *ret)
{
    char *unit;
    uint64_t n;
    if (!digits(text, &unit, &n))
        return false;
    char first = (char)tolower((unsigned char)*unit);
    unsigned shift = first == 'k' ? 10 : first == 'm' ? 20 : first == 'g' ? 30 : 0;
    unit += shift > 0;
    if (tolower((unsigned char)*unit) == 'b')
        unit++;
    if (*unit != '\0' || n > (UINT64_MAX >> shift))
        return false;
    *ret = n << shift;
    return true;
}

/* `unit_ns` is the unit of a duration, or 0 for a plain count. A duration is rounded up to that unit. */
static bool number_from_text(const char *text, int64_t unit_ns, uint64_t *ret)
{
    char *end;
    if (digits(text, &end, ret) && *end == '\0')
        return true;
    int64_t ns = duration_parse(bytes_of_text(text), 0);
    if (ns < 0 || unit_ns == 0)
        return false;
    *ret = (uint64_t)((ns + unit_ns - 1) / unit_ns);
    return true;
}

/* ---- One value ---- */

/* Others would fall apart in a list of addresses or members. International names are written in ASCII (RFC 5890). */
static bool is_host(const char *text)
{
    while (isgraph((unsigned char)*text) && strchr(",=[]", *text) == NULL)
        text++;
    return *text == '\0';
}

bool config_split_address(const char *address, char *host, size_t host_cap, char *port, size_t port_cap)
{
    struct host_port a;
    if (!host_port_parse(bytes_of_text(address), &a) || a.port[0] == '\0' || !is_host(a.host) ||
        strlen(a.host) >= host_cap || strlen(a.port) >= port_cap)
        return false;
    strcpy(host, a.host);
    strcpy(port, a.port);
    return true;
}

static bool is_address(const char *text)
{
    char host[256], port[16];
    return config_split_address(text, host, sizeof host, port, sizeof port);
}

static bool are_addresses(const char *text)
{
    char list[1024], *rest = list;
    if (strlen(text) >= sizeof list)
        return false;
    strcpy(list, text);
    for (char *address; (address = strsep(&rest, ",")) != NULL;)
        if (!is_address(address))
            return false;
    return true;
}

/* As it is spelt here; NULL: there is none. */
static const char *level_named(const char *text)
{
    static const char *const levels[] = {"error", "warning", "info", "debug"};
    for (size_t i = 0; i < countof(levels); i++)
        if (strcasecmp(text, levels[i]) == 0)
            return levels[i];
    return NULL;
}

/* One "id=host:port" into the list. */
static int add_member(struct config *config, char *entry, char error[CONFIG_ERROR_MAX])
{
    while (isspace((unsigned char)*entry))
        entry++;
    size_t len = strlen(entry);
    while (len > 0 && isspace((unsigned char)entry[len - 1]))
        entry[--len] = '\0';
    if (len == 0)
        return 0; /* "1=a:1," with its comma at the end of a line. */
    char *rest;
    uint64_t id;
    if (!digits(entry, &rest, &id) || id < 1 || id > UINT32_MAX || *rest != '=' || !is_address(rest + 1))
        return config_fail(error, "invalid entry '%.100s': expected id=host:port with an id of 1 or more", entry);
    if (strlen(rest + 1) >= sizeof config->members[0].address)
        return config_fail(error, "the address of node %" PRIu64 " is too long (limit: %zu bytes)", id,
                           sizeof config->members[0].address - 1);
    for (size_t i = 0; i < config->n_members; i++) {
        if (config->members[i].id == id)
            return config_fail(error, "node %" PRIu64 " is listed twice: give each node its own id", id);
        if (strcmp(config->members[i].address, rest + 1) == 0)
            return config_fail(error, "address %.100s is listed twice: give each node its own address", rest + 1);
    }
    if (config->n_members == CONFIG_MEMBERS_MAX)
        return config_fail(error, "too many members (limit: %d)", CONFIG_MEMBERS_MAX);
    struct config_member *m = &config->members[config->n_members++];
    m->id = id;
    strcpy(m->address, rest + 1);
    return 0;
}

static int add_members(struct config *config, const char *value, char error[CONFIG_ERROR_MAX])
{
    char *list = strdup(value);
    if (list == NULL)
        return config_fail(error, "out of memory");
    size_t before = config->n_members;
    int rc = 0;
    for (char *entry = list, *comma; entry != NULL && rc == 0; entry = comma) {
        comma = strchr(entry, ',');
        if (comma != NULL)
            *comma++ = '\0';
        rc = add_member(config, entry, error);
    }
    free(list);
    if (rc != 0)
        config->n_members = before;
    return rc;
}

static void *field(struct config *config, const struct config_setting *setting)
{
    return (char *)config + setting->offset;
}

static void store_number(struct config *config, const struct config_setting *setting, uint64_t n)
{
    void *to = field(config, setting);
    if (setting->size == sizeof(unsigned))
        *(unsigned *)to = (unsigned)n;
    else
        *(uint64_t *)to = n;
}

static uint64_t load_number(const struct config *config, const struct config_setting *setting)
{
    const void *from = (const char *)config + setting->offset;
    return setting->size == sizeof(unsigned) ? *(const unsigned *)from : *(const uint64_t *)from;
}

/* "~/data" from a file, where no shell has seen it. False: there is no home, or it is somebody else's. */
static bool in_home(const char *value, char path[PATH_MAX], const char **ret)
{
    const char *home = getenv("HOME");
    *ret = value;
    if (value[0] != '~')
        return true;
    *ret = path;
    return home != NULL && (value[1] == '/' || value[1] == '\0') &&
           snprintf(path, PATH_MAX, "%s%s", home, value + 1) < PATH_MAX;
}

static int set_text(struct config *config, const struct config_setting *setting, const char *value,
                    char error[CONFIG_ERROR_MAX])
{
    char path[PATH_MAX];
    const char *given = value;
    if (setting->type == SETTING_PATH && !in_home(value, path, &value))
        return config_fail(error, "cannot expand the ~ in '%.100s': use an absolute path", given);
    if (setting->type == SETTING_LEVEL && (value = level_named(value)) == NULL)
        return config_fail(error, "invalid value '%.100s': expected error, warning, info or debug", given);
    size_t len = strlen(value);
    if (setting->type == SETTING_ADDRESS && len > 0 && !is_address(value))
        return config_fail(error, "invalid address '%.100s': expected host:port, or [host]:port for IPv6", value);
    if (setting->type == SETTING_ADDRESSES && len > 0 && !are_addresses(value))
        return config_fail(error, "invalid address list '%.100s': expected host:port,host:port,...", value);
    if (setting->type == SETTING_SHA256 && len > 0 && (len != 64 || strspn(value, "0123456789abcdefABCDEF") != len))
        return config_fail(error,
                           "invalid hash: expected the 64 hex digits that 'printf %%s TOKEN | sha256sum' prints");
    if ((setting->type == SETTING_SHA256 || setting->type == SETTING_SECRET) &&
        strcasecmp(value, SECRET_HASH_OF_NOTHING) == 0)
        return config_fail(error, "the value is the hash of an empty text: compute it again from the secret");
    if ((setting->type == SETTING_TEXT || setting->type == SETTING_PATH) && len < setting->min)
        return config_fail(error, "the value is empty: set a value, or remove the setting");
    if (config_setting_is_shared(setting) && setting->type != SETTING_SECRET && strpbrk(value, "\r\n") != nullptr)
        return config_fail(error, "the value contains a line break");
    if (len >= setting->size)
        return config_fail(error, "the value is too long (%zu bytes; limit: %zu)", len, setting->size - 1);
    memcpy(field(config, setting), value, len + 1);
    return 0;
}

#define EVENT_CLASSES "g$lshzxetd"

/* The value is stored as Redis reports it: each letter once, in a fixed order, and 'A' in place of all classes. */
static int set_events(struct config *config, const struct config_setting *setting, const char *value,
                      char error[CONFIG_ERROR_MAX])
{
    char letters[sizeof EVENT_CLASSES] = "", other = value[strspn(value, "AKE" EVENT_CLASSES)];
    size_t len = 0;
    if (other == 'm' || other == 'n')
        return config_fail(error, "the event class '%c' is not supported: use letters of 'AKE" EVENT_CLASSES "'",
                           other);
    if (other != '\0')
        return config_fail(error, "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."); /* Redis's text. */
    for (const char *letter = EVENT_CLASSES; *letter != '\0'; letter++)
        if (strchr(value, *letter) != NULL)
            letters[len++] = *letter;
    bool has_all = strchr(value, 'A') != NULL || len == strlen(EVENT_CLASSES);
    snprintf(field(config, setting), setting->size, "%s%s%s", has_all ? "A" : letters,
             strchr(value, 'K') != NULL ? "K" : "", strchr(value, 'E') != NULL ? "E" : "");
    return 0;
}

static int set_switch(struct config *config, const struct config_setting *setting, const char *value,
                      char error[CONFIG_ERROR_MAX])
{
    static const char *const words[] = {"no", "yes", "off", "on", "false", "true", "0", "1"};
    for (size_t i = 0; i < countof(words); i++)
        if (strcasecmp(value, words[i]) == 0) {
            *(bool *)field(config, setting) = i % 2 != 0;
            return 0;
        }
    return config_fail(error, "invalid value '%.100s': expected yes or no", value);
}

static int set_number(struct config *config, const struct config_setting *setting, const char *value,
                      char error[CONFIG_ERROR_MAX])
{
    uint64_t n = UINT64_MAX; /* Stored, it is -1. */
    enum setting_type type = setting->type;
    int64_t unit_ns = type == SETTING_SECONDS ? SECOND_NS
                      : type == SETTING_MS    ? MILLISECOND_NS
                      : type == SETTING_US    ? 1000
                                              : 0;
    bool bytes = type == SETTING_BYTES || type == SETTING_BYTES64,
         none = type == SETTING_US && strcmp(value, "-1") == 0;
    if (!none && !(bytes ? config_bytes_from_text(value, &n) : number_from_text(value, unit_ns, &n)))
        return config_fail(error, "invalid value '%.100s': expected %s", value,
                           bytes                ? "a size such as 64k, 8m or 1g"
                           : type == SETTING_US ? "a number of microseconds, a duration such as 10ms, or -1"
                           : unit_ns != 0       ? DURATION_FORMS
                                                : "a whole number");
    if (!none && (n < setting->min || n > setting->max)) {
        char range[CONFIG_RANGE_MAX];
        config_format_range(setting, range);
        return config_fail(error, "%.100s is out of range: expected %s", value, range);
    }
    store_number(config, setting, n);
    return 0;
}

int config_set(struct config *config, const struct config_setting *setting, const char *value,
               char error[CONFIG_ERROR_MAX])
{
    switch (setting->type) {
    case SETTING_MEMBERS:
        return add_members(config, value, error);
    case SETTING_TEXT:
    case SETTING_SECRET:
    case SETTING_SHA256:
    case SETTING_PATH:
    case SETTING_ADDRESS:
    case SETTING_ADDRESSES:
    case SETTING_LEVEL:
        return set_text(config, setting, value, error);
    case SETTING_EVENTS:
        return set_events(config, setting, value, error);
    case SETTING_SWITCH:
        return set_switch(config, setting, value, error);
    default:
        return set_number(config, setting, value, error);
    }
}

static int format_members(const struct config *config, char *text, size_t cap)
{
    int n = 0;
    for (size_t i = 0; i < config->n_members; i++) {
        size_t at = (size_t)n < cap ? (size_t)n : cap;
        n += snprintf(text + at, cap - at, "%s%" PRIu64 "=%s", i > 0 ? "," : "", config->members[i].id,
                      config->members[i].address);
    }
    return n;
}

static int format_bytes(uint64_t n, char *text, size_t cap)
{
    static const char *const units[] = {"", "k", "m", "g"};
    int unit = 0;
    for (; n != 0 && n % 1024 == 0 && unit < 3; unit++)
        n /= 1024;
    return snprintf(text, cap, "%" PRIu64 "%s", n, units[unit]);
}

static void format_with_unit(enum setting_type type, uint64_t n, char *text, size_t cap)
{
    if (n != 0 && (type == SETTING_BYTES || type == SETTING_BYTES64))
        format_bytes(n, text, cap);
    else if (n != 0 && type == SETTING_MS)
        snprintf(text, cap, "%" PRIu64 "%s", n % 1000 == 0 ? n / 1000 : n, n % 1000 == 0 ? "s" : "ms");
    else
        snprintf(text, cap, "%" PRIu64 "%s", n, n != 0 && type == SETTING_SECONDS ? "s" : "");
}

void config_format_range(const struct config_setting *setting, char text[CONFIG_RANGE_MAX])
{
    char min[24] = "-1", max[24] = "2^63-1";
    if (setting->type != SETTING_US)
        format_with_unit(setting->type, setting->min, min, sizeof min);
    if (setting->max != INT64_MAX)
        format_with_unit(setting->type, setting->max, max, sizeof max);
    snprintf(text, CONFIG_RANGE_MAX, "%s to %s", min, max);
}

int config_format(const struct config *config, const struct config_setting *setting, char *text, size_t cap)
{
    if (cap > 0)
        *text = '\0';
    switch (setting->type) {
    case SETTING_MEMBERS:
        return format_members(config, text, cap);
    case SETTING_TEXT:
    case SETTING_SECRET:
    case SETTING_SHA256:
    case SETTING_PATH:
    case SETTING_ADDRESS:
    case SETTING_ADDRESSES:
    case SETTING_LEVEL:
    case SETTING_EVENTS:
        return snprintf(text, cap, "%s", (const char *)config + setting->offset);
    case SETTING_SWITCH:
        return snprintf(text, cap, "%s", *(const bool *)((const char *)config + setting->offset) ? "yes" : "no");
    case SETTING_US:
        return snprintf(text, cap, "%" PRId64, (int64_t)load_number(config, setting));
    case SETTING_BYTES:
    case SETTING_BYTES64:
        return format_bytes(load_number(config, setting), text, cap);
    default:
        return snprintf(text, cap, "%" PRIu64, load_number(config, setting));
    }
}

bool config_normalize(const struct config_setting *setting, char value[CONFIG_VALUE_BYTES])
{
    struct config scratch;
    char ignored[CONFIG_ERROR_MAX];
    scratch.n_members = 0;
    if (config_set(&scratch, setting, value, ignored) != 0)
        return false;
    config_format(&scratch, setting, value, CONFIG_VALUE_BYTES);
    return true;
}

static bool same_members(const struct config *a, const struct config *b)
{
    bool same = a->n_members == b->n_members;
    for (size_t i = 0; same && i < a->n_members; i++)
        same = a->members[i].id == b->members[i].id && strcmp(a->members[i].address, b->members[i].address) == 0;
    return same;
}

bool config_same(const struct config *a, const struct config *b, const struct config_setting *setting)
{
    const char *x = (const char *)a + setting->offset, *y = (const char *)b + setting->offset;
    if (setting->type == SETTING_MEMBERS)
        return same_members(a, b);
    bool is_text = setting->size > sizeof(uint64_t);
    return is_text ? strcmp(x, y) == 0 : memcmp(x, y, setting->size) == 0;
}

void config_copy(struct config *to, const struct config *from, const struct config_setting *setting)
{
    memcpy(field(to, setting), (const char *)from + setting->offset, setting->size);
}
