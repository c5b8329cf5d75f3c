/* rules.c - each function here answers NULL, or what is wrong with the rule. */
#include "node/server/dispatch/rules.h"
#include "node/server/dispatch/reply.h"
#include "node/server/dispatch/rights.h"
#include "node/settings/config.h"
#include "store/base/hex.h"
#include <ctype.h>
#include <inttypes.h>
#include <openssl/sha.h>
#include <stdcountof.h>
#include <stdio.h>

#define RULE_SHOWN_MAX 128
#define WHY_SYNTAX "Syntax error"

bool password_hash(struct bytes password, char ret[USER_HASH_CHARS + 1])
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    if (SHA256(password.base, password.len, digest) == NULL)
        return false;
    *hex_encode(digest, USER_HASH_CHARS / 2, ret) = '\0';
    return true;
}

static bool is_one_word(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.base[i] <= ' ')
            return false;
    return true;
}

static const char *put(struct user_draft *d, const char *sign, struct bytes rest)
{
    size_t len = strlen(sign);
    if (!is_one_word(rest))
        return WHY_SYNTAX;
    if (len + rest.len >= sizeof d->text - d->len)
        return USER_TOO_LONG;
    memcpy(mempcpy(d->text + d->len, sign, len), rest.base, rest.len);
    d->len += len + rest.len;
    d->text[d->len++] = ' ';
    return NULL;
}

static const char *put_password(struct user_draft *d, const char *sign, struct bytes password)
{
    char hash[USER_HASH_CHARS + 1];
    return password_hash(password, hash) ? put(d, sign, bytes_of_text(hash)) : "out of memory";
}

static const char *put_hash(struct user_draft *d, const char *sign, struct bytes hash)
{
    bool is_hash = hash.len == USER_HASH_CHARS;
    for (size_t i = 0; is_hash && i < hash.len; i++)
        is_hash = isxdigit(hash.base[i]) && !isupper(hash.base[i]);
    return is_hash
               ? put(d, sign, hash)
               : "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters";
}

static const char *put_commands(struct user_draft *d, const char *sign, struct bytes name)
{
    const struct command_row *row = commands_find(name.base, name.len);
    size_t category;
    if (row != NULL || arg_is(&name, "@all"))
        return put(d, sign, bytes_of_text(row != NULL ? row->name : "@all"));
    if (name.len > 0 && name.base[0] == '@' && category_find(bytes_at(name.base + 1, name.len - 1), &category))
        return put(d, sign, bytes_of_text(category_name(category)));
    return "Unknown command or category name in ACL";
}

static bool is_quota(struct bytes rule)
{
    return rule.len >= strlen(USER_QUOTA) && arg_is(&(struct bytes){rule.base, strlen(USER_QUOTA)}, USER_QUOTA);
}

static const char *put_quota(struct user_draft *d, struct bytes rule)
{
    char text[32];
    uint64_t bytes;
    int len = (int)(rule.len - strlen(USER_QUOTA));
    if (snprintf(text, sizeof text, "%.*s", len, rule.base + strlen(USER_QUOTA)) != len || len >= (int)sizeof text ||
        !config_bytes_from_text(text, &bytes) || bytes > USER_QUOTA_MAX)
        return "expected a size below 2^63, such as quota:500mb, or quota:0 for none";
    snprintf(text, sizeof text, "%" PRIu64, bytes);
    return put(d, USER_QUOTA, bytes_of_text(text));
}

static const char *put_word(struct user_draft *d, struct bytes word)
{
    static const struct {
        const char *said, *means; /* NULL: itself. */
    } words[] = {
        {"on"},
        {"off"},
        {"nopass"},
        {"resetpass"},
        {"resetkeys"},
        {"resetchannels"},
        {"reset"},
        {USER_HIDE_NAMES},
        {USER_SHOW_NAMES},
        {"allkeys", "~*"},
        {"allchannels", "&*"},
        {"allcommands", "+@all"},
        {"nocommands", "-@all"},
        {"clearselectors", ""},
        {"sanitize-payload", ""},
        {"skip-sanitize-payload", ""},
    };
    for (size_t i = 0; i < countof(words); i++)
        if (arg_is(&word, words[i].said))
            return put(d, "", bytes_of_text(words[i].means != NULL ? words[i].means : words[i].said));
    return WHY_SYNTAX;
}

static const char *put_rule(struct user_draft *d, struct bytes rule)
{
    const char sign[] = {(char)rule.base[0], '\0'};
    struct bytes rest = bytes_at(rule.base + 1, rule.len - 1);
    struct user_pattern pattern;
    switch (*sign) {
    case '>':
    case '<':
        return put_password(d, *sign == '>' ? "#" : "!", rest);
    case '#':
    case '!':
        return put_hash(d, sign, rest);
    case '~':
    case '&':
    case '%':
        return user_parse_pattern(rule, &pattern) ? put(d, pattern.sign, pattern.glob) : WHY_SYNTAX;
    case '+':
    case '-':
        return put_commands(d, sign, rest);
    case '(':
        return "selectors are not supported; use %R~ and %W~, or two users";
    default:
        return is_quota(rule) ? put_quota(d, rule) : put_word(d, rule);
    }
}

/* ---- The default user at a node with requirepass ---- */

static bool edits_passwords(const struct bytes *rules, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (rules[i].len > 0 && memchr("><#!", rules[i].base[0], 4) != NULL)
            return true;
    return false;
}

/* Returns true if the rules end with nopass and do not switch the user off. */
static bool asks_for_open_login(const struct bytes *rules, size_t n)
{
    bool nopass = false, off = false;
    for (size_t i = 0; i < n; i++) {
        bool resets = arg_is(&rules[i], "reset");
        if (resets || arg_is(&rules[i], "resetpass") || edits_passwords(&rules[i], 1))
            nopass = false;
        nopass |= arg_is(&rules[i], "nopass");
        off = (off || resets || arg_is(&rules[i], "off")) && !arg_is(&rules[i], "on");
    }
    return nopass && !off;
}

/* ACL LIST shows requirepass as a password of the default user, so the first edit of its passwords starts from that
 * one. From level 3 the state decides whether the edit is the first, because this node may lag behind. */
static void put_node_password(struct user_draft *d, const struct encoding *e)
{
    if (e->level >= LEVEL_THIRD)
        put(d, (const char[]){USER_RULE_IF_NOPASS, '#', '\0'}, bytes_of_text(e->node_password));
    else if (e->uses_node_password)
        put(d, "#", bytes_of_text(e->node_password));
}

int encode_user(struct encoding *e, struct bytes name, const struct bytes *rules, size_t n)
{
    static struct user_draft words;
    if (!is_one_word(name))
        return encode_refuse(e, REPLY_USER_NAME);
    if (name.len == 0 || name.len > USER_NAME_BYTES_MAX)
        return encode_refuse(e, REPLY_USER_NAME_LENGTH, USER_NAME_BYTES_MAX);
    if (name.base[0] == '>')
        return encode_refuse(e, "ERR the user's name is missing before the password");
    words.len = 0;
    bool has_node_password = bytes_equal(name, bytes_of_text(USER_DEFAULT)) && e->node_password != NULL;
    if (has_node_password && asks_for_open_login(rules, n))
        return encode_refuse(e, "ERR nopass would have no effect while the cluster has the setting requirepass: use "
                                "CONFIG UNSET requirepass");
    if (has_node_password && edits_passwords(rules, n))
        put_node_password(&words, e);
    for (size_t i = 0; i < n; i++) {
        if ((arg_is(&rules[i], USER_HIDE_NAMES) || arg_is(&rules[i], USER_SHOW_NAMES)) &&
            !encoding_has_level(e, LEVEL_FOURTH))
            return encode_refuse(e, REPLY_SYNTAX);
        if (is_quota(rules[i]) && !encoding_has_level(e, LEVEL_SIXTH))
            return encode_refuse(e, REPLY_SYNTAX);
        const char *why = rules[i].len > 0 ? put_rule(&words, rules[i]) : NULL;
        int shown = (int)(rules[i].len < RULE_SHOWN_MAX ? rules[i].len : RULE_SHOWN_MAX);
        if (why != NULL)
            return encode_refuse(e, REPLY_USER_MODIFIER, shown, (const char *)rules[i].base, why);
    }
    encode_arg(e, name);
    encode_arg(e, bytes_at(words.text, words.len));
    return encode_op(e, OP_USER_SET);
}
