/* server_channels.c - a pattern that is allowed here can also match other channels, so each message is checked too. */
#include "node/server/dispatch/server_channels.h"
#include "node/server/dispatch/rights.h"
#include "store/text/glob.h"

/* The channels to which Redis clients subscribe by themselves. A node publishes only on the first. */
static const char client_channels[] =
    "+switch-master switch-master [-+]sdown [-+]odown +slave +slave-reconf-done +replica-reconf-done +sentinel +reboot "
    "+reset-master +failover-end __sentinel__:hello __redis__:invalidate __Booksleeve_MasterChanged";

/* Finds KEY in "__keyspace@DATABASE__:KEY". */
static bool find_keyspace_key(struct bytes name, struct bytes *ret)
{
    const uint8_t *colon = bytes_begin(name, "__keyspace@") ? memchr(name.base, ':', name.len) : NULL;
    if (colon != NULL)
        *ret = bytes_at(colon + 1, (size_t)(name.base + name.len - colon - 1));
    return colon != NULL;
}

bool server_channels_allow(struct bytes rights, struct bytes name, bool is_pattern)
{
    struct bytes key;
    if (find_keyspace_key(name, &key))
        return is_pattern ? rights_read_some(rights, key, true) : user_may_read(rights, key);
    if (bytes_begin(name, "__keyevent@") || (is_pattern && bytes_begin(name, "__key")))
        return true;
    for (struct bytes rest = bytes_of_text(client_channels), known; user_next_word(&rest, &known);)
        if ((is_pattern && bytes_equal(known, name)) || glob_match(known.base, known.len, name.base, name.len))
            return true;
    return false;
}

bool server_channels_find_key(struct bytes channel, struct bytes message, struct bytes *ret)
{
    *ret = message;
    return find_keyspace_key(channel, ret) || bytes_begin(channel, "__keyevent@");
}
