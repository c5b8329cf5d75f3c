/* user_repeat.c - compares an existing user with what `user add --if-not-exists` asks for. The store's own code puts
 * both sets of rules into their stored form. */
#include "node/cli/users/role.h"
#include "node/cli/users/user.h"
#include "node/settings/settings_file.h"
#include "store/codec/user.h"
#include <ctype.h>

/* Spells a rule as a node does: only patterns have capital letters. */
static void put_rule(struct buf *to, struct bytes rule)
{
    struct user_pattern p;
    bool is_pattern = user_parse_pattern(rule, &p);
    if (is_pattern) {
        buf_append(to, p.sign, strlen(p.sign));
        buf_append(to, p.glob.base, p.glob.len);
    }
    for (size_t i = 0; !is_pattern && i < rule.len; i++)
        buf_append(to, &(uint8_t){(uint8_t)tolower(rule.base[i])}, 1);
    buf_append(to, " ", 1);
}

/* Returns the permissions, which borrow from *ret, or an empty text if the rules are invalid. */
static struct bytes stored_form(struct bytes rules, struct user_draft *ret)
{
    struct buf spelled = {0};
    for (struct bytes rule; role_next(&rules, ' ', &rule);)
        put_rule(&spelled, rule);
    bool is_valid = !spelled.failed && user_change(bytes_of_text(USER_TEXT_NEW), buf_bytes(&spelled), ret) == NULL;
    buf_release(&spelled);
    return is_valid ? user_parse(bytes_at(ret->text, ret->len)).rights : bytes_of_text("");
}

static bool is_password_file_of(const struct account *a, const char *path)
{
    char password[BUNDLE_PASSWORD_BYTES_MAX + 1], why[SETTINGS_WHY_MAX];
    return settings_read_secret(path, password, sizeof password, why) && account_has_password(a, password);
}

static bool is_bundle_of(const struct account *a, const char *path)
{
    struct bundle b;
    bool is_current = bundle_peek(&b, path) && account_has_password(a, b.password);
    bundle_release(&b);
    return is_current;
}

const char *user_find_difference(const struct user_call *call, const struct account *a, struct bytes rules)
{
    struct user_draft wanted, present;
    const char *given = option_text(call->ctl->options, "password-file");
    if (!bytes_equal(stored_form(rules, &wanted), stored_form(a->rules, &present)))
        return " with other permissions";
    if (!a->is_enabled)
        return " but is disabled";
    if (given != NULL && !is_password_file_of(a, given))
        return " with another password than that of --password-file";
    if (!is_password_file_of(a, user_files_password(&call->files, call->name).text) ||
        !is_bundle_of(a, user_files_bundle(&call->files, call->name).text))
        return " but its password file or bundle is missing or outdated";
    return NULL;
}
