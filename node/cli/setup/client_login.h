/* client_login.h - tries a login at the cluster, and reports an installed password to it. */
#pragma once
#include "node/cli/setup/bundle.h"
#include "node/cli/setup/layout.h"

enum login_result { LOGIN_ACCEPTED, LOGIN_REJECTED, LOGIN_UNREACHABLE, LOGIN_INVALID };

struct login_verdict {
    enum login_result result;
    enum cause cause;
    char why[700]; /* Unless the login was accepted. */
};

/* Tries a bundle's password and the CA in the file `ca`, with the client certificate of the layout's profile.
 * If `with_password` is false, only a failure of TLS is a rejection. */
struct login_verdict client_login_try_bundle(const struct ctl *ctl, const struct layout *l, const struct bundle *b,
                                             const char *ca, bool with_password);
/* Does the cluster say that the user of this bundle may manage users? */
bool client_login_is_administrator(const struct ctl *ctl, const struct layout *l, const struct bundle *b);
/* Tries the installed profile. Both functions ignore the logins in the environment. */
struct login_verdict client_login_try_profile(const struct ctl *ctl, const struct layout *l);
/* Reports which password the installed profile has. A failure is only a note. A password that a rotation is replacing
 * is reported as a loss. */
void client_login_report(const struct ctl *ctl, const struct layout *l);
