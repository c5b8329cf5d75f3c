/* scope.h - the part of a dump that one user could also read with commands. Any thread. */
#pragma once
#include "store/dump/dump.h"

struct scope {
    uint8_t rights[USER_BYTES_MAX];
    size_t rights_len;
    /* What the user's commands can read. */
    bool kinds[KIND_N], items[ITEM_KINDS];
    bool other_databases, ttls, key_versions, locks, versions, rules;
};

/* allows_any: do these rights allow one of these commands, such as "get queue|info"? */
void scope_init(struct scope *s, struct bytes rights, bool (*allows_any)(struct bytes rights, const char *commands));
/* Do the user's key patterns allow reading this name? What is in no database counts as database 0. */
bool scope_has_name(const struct scope *s, unsigned database, struct bytes name);
bool scope_has_rule(const struct scope *s, const struct version_rule *rule);
/* These return whether the user may read the key or item, and clear the fields that the user may not read. */
bool scope_trim_key(const struct scope *s, struct dump_key *key);
bool scope_trim_item(const struct scope *s, struct job_item *item);
