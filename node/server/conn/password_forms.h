/* password_forms.h - the texts that count as the same password (node/settings/secret_text.h). A node has only the hash
 * of a password, so a login tries each of them. */
#pragma once
#include "node/server/dispatch/rules.h"
#include "node/settings/secret_forms.h"

#define PASSWORD_FORMS SECRET_FORMS

/* Hashes form `i` of the password. Form 0 is the password as it was sent. Returns false if it has no such form, or
 * if memory has run out. */
bool password_form_hash(struct bytes password, size_t i, char ret[USER_HASH_CHARS + 1]);
