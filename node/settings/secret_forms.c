/* secret_forms.c - the other forms are the trimmed secret with each line end, with and without a byte order mark. */
#include "node/settings/secret_forms.h"
#include "node/settings/secret_text.h"
#include <stdcountof.h>

bool secret_form(struct bytes secret, size_t i, struct secret_form *ret)
{
    static const char *const ends[] = {"", "\n", "\r\n", "\r"};
    ret->text = secret;
    if (i == 0 || i > 2 * countof(ends) || secret.len == 0 || secret.len > SECRET_TYPED_BYTES_MAX)
        return i == 0;
    struct bytes trimmed = secret_trim(secret);
    char *end = stpcpy(ret->storage, i > countof(ends) ? TEXT_FILE_MARK : "");
    end = stpcpy(mempcpy(end, trimmed.base, trimmed.len), ends[i % countof(ends)]);
    ret->text = bytes_at(ret->storage, (size_t)(end - ret->storage));
    return true;
}
