/* password_forms.c - the usual form is hashed without a copy. */
#include "node/server/conn/password_forms.h"

bool password_form_hash(struct bytes password, size_t i, char ret[USER_HASH_CHARS + 1])
{
    if (i == 0)
        return password_hash(password, ret);
    struct buf form = {0};
    bool ok = secret_form(password, i, &form) && password_hash(buf_bytes(&form), ret);
    buf_release(&form);
    return ok;
}
