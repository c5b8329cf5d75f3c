/* secret_forms.h - the texts that count as the same password (secret_text.h).
 *
 * A cluster stores only the hash of a password as it was given, perhaps with a line break. A hash cannot be trimmed, so a
 * comparison tries each text that trims to the same password. Without that, such a user's password file would not work. */
#pragma once
#include "store/base/bytes.h"

constexpr size_t SECRET_TYPED_BYTES_MAX = 4096; /* A longer secret comes from no file or setting, and has one form. */

struct secret_form {
    struct bytes text; /* Terminated, if the secret is. */
    char storage[SECRET_TYPED_BYTES_MAX + sizeof "\ufeff\r\n"];
};

/* Sets *ret to form `i` of the secret, or returns false after the last form. Form 0 is the secret as it was given. */
bool secret_form(struct bytes secret, size_t i, struct secret_form *ret);
