/* role.c - a role with prefixes has no command that reveals or changes anything outside them: hide-names filters the
 * listings, and CLIENT LIST, SLOWLOG and MONITOR are in @admin. The cache of loaded scripts is shared, so only the
 * cluster's administrators may flush it. */
#include "node/cli/users/role.h"
#include "store/codec/user.h"
#include <ctype.h>

#define READER_COMMANDS                                                                                                \
    "-@all +@read +@connection +@transaction +@pubsub -publish -spublish +eval_ro +evalsha_ro +script|load +info "     \
    "+time +member|list +sentinel +cluster +acl|whoami "
#define WORKER_COMMANDS                                                                                                \
    "+@all -@admin -@dangerous -script|flush -script|kill -function|flush +info +keys +sort +sort_ro +lock|list "      \
    "+session|list "

static const char *const names[] = {"reader", "worker", "admin", "custom"};

const char *role_name(enum role role)
{
    return names[role];
}

enum role role_by_name(const char *name)
{
    enum role role = ROLE_READER;
    while (role < ROLE_CUSTOM && strcmp(names[role], name) != 0)
        role++;
    return strcmp(name, "administrator") == 0 ? ROLE_ADMIN : role;
}

bool role_next(struct bytes *text, char separator, struct bytes *ret)
{
    while (text->len > 0 && text->base[0] == (uint8_t)separator)
        *text = bytes_at(text->base + 1, text->len - 1);
    if (text->len == 0)
        return false;
    const uint8_t *end = memchr(text->base, separator, text->len);
    *ret = bytes_at(text->base, end != NULL ? (size_t)(end - text->base) : text->len);
    *text = bytes_at(text->base + ret->len, text->len - ret->len);
    return true;
}

static bool is_literal(struct bytes prefix)
{
    for (size_t i = 0; i < prefix.len; i++)
        if (prefix.base[i] <= ' ' || strchr("*?[\\,", prefix.base[i]) != NULL)
            return false;
    return true;
}

enum ctl_exit role_check_prefixes(const char *prefixes)
{
    size_t n = 0;
    for (struct bytes rest = bytes_of_text(prefixes), p; role_next(&rest, ',', &p); n++) {
        if (!is_literal(p))
            return ctl_say(CTL_USAGE,
                           "invalid prefix '%.*s': expected plain text without blanks or any of * ? [ \\, "
                           "such as 'billing:'",
                           (int)p.len, p.base);
        if (isalnum(p.base[p.len - 1]))
            ctl_note("the prefix '%.*s' also covers names such as '%.*s2:key'; the prefix of a namespace "
                     "ends in a colon",
                     (int)p.len, p.base, (int)p.len, p.base);
    }
    return n > 0 ? CTL_OK : ctl_say(CTL_USAGE, "--prefix is empty; to allow every name, use --all-keys");
}

static void put(struct buf *b, const char *text)
{
    buf_append(b, text, strlen(text));
}

static void put_patterns(struct buf *b, const char *sign, const char *prefixes)
{
    struct bytes rest = bytes_of_text(prefixes), prefix = rest;
    role_next(&rest, ',', &prefix);
    do {
        put(b, sign);
        buf_append(b, prefix.base, prefix.len);
        put(b, "* ");
    } while (role_next(&rest, ',', &prefix));
}

void role_rules(enum role role, const char *prefixes, struct buf *ret)
{
    bool is_limited = prefixes[0] != '\0';
    put(ret, is_limited ? "hide-names " : "");
    put_patterns(ret, role == ROLE_READER ? "%R~" : "~", prefixes);
    put(ret, is_limited ? "resetchannels " : "");
    put_patterns(ret, "&", prefixes);
    if (role == ROLE_ADMIN)
        put(ret, is_limited ? WORKER_COMMANDS "+lock|break " : "+@all ");
    else
        put(ret, role == ROLE_READER ? READER_COMMANDS : WORKER_COMMANDS);
}

enum role role_of(struct bytes rules, struct buf *ret_prefixes)
{
    struct user_pattern p;
    for (struct bytes rest = rules; user_next_pattern(&rest, ACCESS_CHANNELS, &p);) {
        if (p.glob.len < 2 || !is_literal(bytes_at(p.glob.base, p.glob.len - 1)))
            continue;
        put(ret_prefixes, ret_prefixes->len > 0 ? "," : "");
        buf_append(ret_prefixes, p.glob.base, p.glob.len - 1);
    }
    enum role role = buf_append(ret_prefixes, "", 1) ? ROLE_READER : ROLE_CUSTOM;
    struct buf expected = {0};
    for (; role < ROLE_CUSTOM; role++) {
        expected.len = 0;
        role_rules(role, ret_prefixes->text, &expected);
        if (!expected.failed && bytes_equal(bytes_at(expected.base, expected.len - 1), rules))
            break;
    }
    buf_release(&expected);
    return role;
}
