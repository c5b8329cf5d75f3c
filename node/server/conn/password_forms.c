/* password_forms.c - the other forms are the trimmed password with each line end, with and without a byte order mark. */
#include "node/server/conn/password_forms.h"
#include "node/settings/secret_text.h"
#include "store/base/buf.h"

#define TYPED_BYTES_MAX 4096 /* A longer password comes from no file or setting, and has no other forms. */

bool password_form_hash(struct bytes password, size_t i, char ret[USER_HASH_CHARS + 1])
{
    static const char *const ends[] = {"", "\n", "\r\n", "\r"};
    enum { N_ENDS = sizeof ends / sizeof *ends };
    _Static_assert(PASSWORD_FORMS == 1 + 2 * N_ENDS, "each end has two forms");
    if (i == 0)
        return password_hash(password, ret);
    if (password.len == 0 || password.len > TYPED_BYTES_MAX)
        return false;
    const char *start = i > N_ENDS ? SECRET_MARK : "", *end = ends[(i - 1) % N_ENDS];
    struct bytes trimmed = secret_trim(password);
    struct buf form = {0};
    buf_append(&form, start, strlen(start));
    buf_append(&form, trimmed.base, trimmed.len);
    bool ok = buf_append(&form, end, strlen(end)) && password_hash(buf_bytes(&form), ret);
    buf_release(&form);
    return ok;
}
