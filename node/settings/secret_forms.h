/* secret_forms.h - the texts that count as the same password (secret_text.h). Only the hash of a password is stored, so
 * a comparison tries each of them. */
#pragma once
#include "store/base/buf.h"

#define SECRET_FORMS 9

/* Appends form `i` of the secret. Form 0 is the secret as it was given. Returns false if it has no such form, or if
 * memory has run out. */
bool secret_form(struct bytes secret, size_t i, struct buf *ret);
