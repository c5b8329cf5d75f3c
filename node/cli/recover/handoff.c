/* handoff.c - the file is the line "0", or the line "2 HIGHEST_ID USERS_VERSION" followed by the name and the text of
 * each old user, each with a zero byte. Versions 0.5 and 0.6 changed nothing, and began the file with 0 or 1. */
#include "node/cli/recover/handoff.h"
#include "store/base/file.h"
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>

constexpr size_t FILE_BYTES_MAX = (size_t)(USERS_MAX + 1) * (USER_NAME_BYTES_MAX + USER_BYTES_MAX + 2);

static void put_field(struct buf *to, struct bytes field)
{
    buf_append(to, field.base, field.len);
    buf_append(to, "", 1);
}

static void put_user(void *users, struct bytes name, const struct user *u)
{
    put_field(users, name);
    put_field(users, u->text);
}

bool handoff_record_users(struct handoff *h, struct store *s)
{
    h->users_version = store_users_version(s);
    store_each_user(s, put_user, &h->users);
    return !h->users.failed;
}

static bool take_field(struct bytes *rest, struct bytes *ret)
{
    const uint8_t *end = rest->len > 0 ? memchr(rest->base, 0, rest->len) : nullptr;
    if (end == nullptr)
        return false;
    *ret = bytes_at(rest->base, (size_t)(end - rest->base));
    *rest = bytes_at(end + 1, rest->len - ret->len - 1);
    return true;
}

bool handoff_next_user(struct bytes *users, struct bytes *ret_name, struct user *ret)
{
    struct bytes text;
    if (!take_field(users, ret_name) || !take_field(users, &text))
        return false;
    *ret = user_parse(text);
    return true;
}

bool handoff_write(const char *dir, const struct handoff *h)
{
    char path[PATH_MAX], line[64] = "0\n";
    struct buf text = {};
    snprintf(path, sizeof path, "%s/" HANDOFF_FILE, dir);
    if (h->has_old_users)
        snprintf(line, sizeof line, "2 %" PRIu64 " %" PRIu64 "\n", h->highest_id, h->users_version);
    buf_append(&text, line, strlen(line));
    if (h->users.len > 0)
        buf_append(&text, h->users.base, h->users.len);
    errno = ENOMEM;
    bool ok = !text.failed && file_replace(path, buf_bytes(&text), 0600);
    buf_release(&text);
    return ok;
}

bool handoff_read(const char *dir, struct handoff *ret)
{
    char path[PATH_MAX], line[64] = "";
    snprintf(path, sizeof path, "%s/" HANDOFF_FILE, dir);
    *ret = (struct handoff){.has_old_users = true};
    FILE *file = fopen(path, "re");
    if (file == nullptr)
        return errno == ENOENT;
    bool ok = fgets(line, sizeof line, file) != nullptr || !ferror(file);
    ret->has_old_users = line[0] != '0';
    if (ok && sscanf(line, "2 %" SCNu64 " %" SCNu64, &ret->highest_id, &ret->users_version) == 2)
        ok = file_read_stream(file, FILE_BYTES_MAX, &ret->users);
    fclose(file);
    return ok;
}

void handoff_release(struct handoff *h)
{
    buf_release(&h->users);
}
