/* protection.c - see protection.h. */
#include "node/settings/cluster/protection.h"
#include "store/base/hex.h"
#include "store/base/text_file.h"
#include "store/codec/user.h"
#include <errno.h>
#include <limits.h>
#include <stdlib.h>

const char *const protection_settings[PROTECTIONS] = {SETTINGS_PASSWORD, "tls_only", "tls_client_certs", "metrics_tls",
                                                      "peer_auth_required"};

bool protection_stays_in_cluster(const struct config_setting *setting)
{
    for (size_t i = 0; i < PROTECTIONS; i++)
        if (setting == config_setting_named(protection_settings[i]))
            return true;
    return config_setting_is_path(setting);
}

void protection_inherit(struct buf *map, unsigned long flags, const char *hash)
{
    char password[USER_HASH_CHARS + 1];
    snprintf(password, sizeof password, "%s", hash);
    if (strspn(password, HEX_DIGITS) != USER_HASH_CHARS)
        memset(password, '0', USER_HASH_CHARS);
    password[USER_HASH_CHARS] = '\0';
    for (size_t i = 0; i < PROTECTIONS; i++)
        if ((flags & 1u << i) != 0)
            cluster_value_inherit(map, config_setting_named(protection_settings[i]), i == 0 ? password : "yes");
}

static bool read_file(const char *data_dir, const char *name, char ret[POLICY_BYTES])
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", data_dir, name);
    return text_file_read_state(path, ret, POLICY_BYTES) || errno == ENOENT;
}

bool protection_inherit_policy_file(struct buf *map, const char *data_dir, const char *name)
{
    char policy[POLICY_BYTES];
    if (!read_file(data_dir, name, policy))
        return false;
    cluster_values_inherit_policy(map, policy);
    return true;
}

bool protection_inherit_files(struct buf *map, const char *data_dir)
{
    char text[POLICY_BYTES];
    char *hash;
    if (!read_file(data_dir, "protection", text))
        return false;
    unsigned long flags = strtoul(text, &hash, 10);
    if (text[0] != '\0' && *hash != ' ')
        return false;
    protection_inherit(map, flags, hash + (*hash == ' '));
    return protection_inherit_policy_file(map, data_dir, "inherited");
}
