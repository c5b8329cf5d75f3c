/* check_addresses.h - predicts whether a node could listen on its addresses, without listening on them. */
#pragma once
#include "node/settings/config.h"

enum address_verdict {
    ADDRESSES_USABLE,
    ADDRESSES_IN_USE, /* The only fault is that some process has one of the ports. That may be the node itself. */
    ADDRESSES_UNUSABLE,
};

/* Sets `error` unless the addresses are usable. If the settings may be meant for another machine, an address that
 * startup would wait for counts as usable, and gets a note. */
enum address_verdict check_addresses(const struct config *config, bool may_be_elsewhere, char error[CONFIG_ERROR_MAX]);
