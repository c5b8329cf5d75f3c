/* secret_forms.c - the other forms are the trimmed secret with each line end, with and without a byte order mark. */
#include "node/settings/secret_forms.h"
#include "node/settings/secret_text.h"
#include <stdcountof.h>

#define TYPED_BYTES_MAX 4096 /* A longer secret comes from no file or setting, and has no other forms. */

bool secret_form(struct bytes secret, size_t i, struct buf *ret)
{
    static const char *const ends[] = {"", "\n", "\r\n", "\r"};
    enum { N_ENDS = countof(ends) };
    static_assert(SECRET_FORMS == 1 + 2 * N_ENDS, "each end has two forms");
    if (i == 0)
        return buf_append(ret, secret.base, secret.len);
    if (secret.len == 0 || secret.len > TYPED_BYTES_MAX)
        return false;
    const char *start = i > N_ENDS ? SECRET_MARK : "", *end = ends[(i - 1) % N_ENDS];
    struct bytes trimmed = secret_trim(secret);
    buf_append(ret, start, strlen(start));
    buf_append(ret, trimmed.base, trimmed.len);
    return buf_append(ret, end, strlen(end));
}
