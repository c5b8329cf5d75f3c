/* old_users.c - a second password belongs to a rotation that has probably ended, so enabling a user must not bring it
 * back. Join tokens and web logins are only in the memory of nodes, so no copy has them. */
#include "node/cli/recover/old_users.h"
#include "node/cli/recover/handoff.h"
#include "store/base/entropy.h"
#include "store/base/hex.h"
#include "store/store_refound.h"
#include <openssl/sha.h>
#include <stdio.h>

constexpr size_t RULES_BYTES = 128;

static bool is_default(struct bytes name)
{
    return bytes_equal(name, bytes_of_text(USER_DEFAULT));
}

bool old_user_is_disabled(struct bytes name, const struct user *u)
{
    return u->on && !is_default(name);
}

static bool change(struct store *s, struct bytes name, struct bytes text, const char *rules, char error[256])
{
    struct user_draft draft;
    const char *why = user_change(text, bytes_of_text(rules), &draft);
    if (why == nullptr && store_refound_user(s, name, &(struct bytes){draft.text, draft.len}) != 0)
        why = store_error(s);
    if (why != nullptr)
        snprintf(error, 256, "cannot change the user %.*s: %.100s", (int)name.len, name.base, why);
    return why == nullptr;
}

static bool disable(struct store *s, struct bytes name, const struct user *u, char error[256])
{
    char rules[RULES_BYTES] = "off";
    struct bytes hash = user_newest_hash(u);
    if (hash.len > 0)
        snprintf(rules, sizeof rules, "off resetpass #%.*s", (int)hash.len, hash.base);
    return change(s, name, u->text, rules, error);
}

static bool reset_default(struct store *s, char error[256], char ret_password[OLD_USERS_PASSWORD_CHARS + 1])
{
    uint8_t random[OLD_USERS_PASSWORD_CHARS / 2], digest[SHA256_DIGEST_LENGTH];
    char rules[RULES_BYTES] = "#";
    entropy_fill(random, sizeof random);
    *hex_encode(random, sizeof random, ret_password) = '\0';
    SHA256((const uint8_t *)ret_password, OLD_USERS_PASSWORD_CHARS, digest);
    hex_encode(digest, sizeof digest, rules + 1);
    return change(s, bytes_of_text(USER_DEFAULT), bytes_of_text(USER_TEXT_DEFAULT), rules, error);
}

bool old_users_disable(struct store *s, struct bytes users, char error[256],
                       char ret_password[OLD_USERS_PASSWORD_CHARS + 1])
{
    struct user u;
    bool ok = true;
    ret_password[0] = '\0';
    for (struct bytes name; ok && handoff_next_user(&users, &name, &u);)
        if (!is_default(name))
            ok = disable(s, name, &u, error);
        else if (!u.on || !u.nopass || !user_may_all(&u))
            ok = reset_default(s, error, ret_password);
    return ok;
}
