/* role.h - the roles of `holdfast user`, as ACL rules. The cluster stores only the rules. */
#pragma once
#include "node/cli/base/ctl.h"
#include "store/base/buf.h"

enum role { ROLE_READER, ROLE_WORKER, ROLE_ADMIN, ROLE_CUSTOM };

const char *role_name(enum role role);
/* Returns ROLE_CUSTOM for an unknown name. */
enum role role_by_name(const char *name);
/* Checks a list of prefixes that are separated by commas. A failure has been reported on standard error. */
enum ctl_exit role_check_prefixes(const char *prefixes);
/* Appends the rules in the order of ACL LIST, each followed by a blank. `prefixes` is "" for all keys. */
void role_rules(enum role role, const char *prefixes, struct buf *ret);
/* The reverse, for the permissions in a line of ACL LIST. Rules that differ in any way from a role are ROLE_CUSTOM.
 * Otherwise `ret_prefixes` gets the list, with a terminator. */
enum role role_of(struct bytes rules, struct buf *ret_prefixes);
/* Takes the next part off `text`. False: there is none. Empty parts are skipped. */
bool role_next(struct bytes *text, char separator, struct bytes *ret);
