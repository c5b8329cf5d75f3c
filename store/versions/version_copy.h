/* version_copy.h - reads all versions of a state that no node has open, for an export or to rebuild corrupt rows.
 * cx->versions points to a struct that need not be loaded. */
#pragma once
#include "store/context/version_rules.h"

/* Both calls return whether to go on. */
struct version_export {
    void *ctx;
    bool (*rule)(void *ctx, const struct version_rule *rule);
    bool (*version)(void *ctx, unsigned database, struct bytes key, const struct version *version);
};
/* False: a call has returned false. */
bool versions_export(struct op_context *cx, const struct version_export *e);

/* Lost rows may have held changes, so the copied rules start again at this revision and at the present time. */
void versions_salvage_rules(struct op_context *from, struct op_context *to, uint64_t revision);
/* Copies the versions of a key that are newer than any lost one. `name` follows the kind in the name of its head. */
void versions_salvage_key(struct op_context *from, struct op_context *to, struct bytes name);
