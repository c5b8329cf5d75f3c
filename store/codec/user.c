/* user.c - a rule drops the words that it makes pointless, and is appended. Logs are replayed: what a rule does is for
 * ever. */
#include "store/codec/user.h"
#include "store/base/little.h"
#include "store/text/number.h"
#include <inttypes.h>
#include <stdio.h>

#define MARK_CREATED '@'
#define MARK_ROTATION '='
#define RULE_PASSES 3 /* Applying one rule reads the user's text about so many times. */

static bool is(struct bytes word, const char *text)
{
    return bytes_equal(word, bytes_of_text(text));
}

static struct bytes rest_of(struct bytes word, size_t from)
{
    return bytes_at(word.base + from, word.len - from);
}

bool user_next_word(struct bytes *text, struct bytes *ret)
{
    while (text->len > 0 && text->base[0] <= ' ')
        *text = rest_of(*text, 1);
    *ret = bytes_at(text->base, 0);
    while (ret->len < text->len && text->base[ret->len] > ' ')
        ret->len++;
    if (ret->len > 0)
        *text = rest_of(*text, ret->len);
    return ret->len > 0;
}

enum user_word user_word_kind(struct bytes word)
{
    switch (word.base[0]) {
    case '#':
        return word.len == 1 + USER_HASH_CHARS ? WORD_HASH : WORD_OTHER;
    case '%':
        return word.len >= 3 && word.base[2] == '~' ? WORD_KEYS : WORD_OTHER;
    case '~':
        return WORD_KEYS;
    case '&':
        return WORD_CHANNELS;
    case '+':
    case '-':
        return word.len > 1 ? WORD_COMMANDS : WORD_OTHER;
    default:
        if (is(word, USER_HIDE_NAMES))
            return WORD_HIDE;
        if (bytes_begin(word, USER_QUOTA))
            return WORD_QUOTA;
        return is(word, "on") || is(word, "off") ? WORD_SWITCH : is(word, "nopass") ? WORD_NOPASS : WORD_OTHER;
    }
}

bool user_parse_pattern(struct bytes rule, struct user_pattern *ret)
{
    static const char *const signs[] = {
        [ACCESS_READ] = "%R~", [ACCESS_WRITE] = "%W~", [ACCESS_KEYS] = "~", [ACCESS_CHANNELS] = "&"};
    unsigned access = rule.base[0] == '~' ? ACCESS_KEYS : rule.base[0] == '&' ? ACCESS_CHANNELS : 0;
    size_t at = 0;
    while (rule.base[0] == '%' && ++at < rule.len && rule.base[at] != '~') {
        if (memchr("RrWw", rule.base[at], 4) == NULL)
            return false;
        access |= rule.base[at] == 'R' || rule.base[at] == 'r' ? ACCESS_READ : ACCESS_WRITE;
    }
    if (access == 0 || at == rule.len)
        return false;
    *ret = (struct user_pattern){access, signs[access], rest_of(rule, at + 1)};
    return true;
}

bool user_next_pattern(struct bytes *text, enum user_access access, struct user_pattern *ret)
{
    for (struct bytes word; user_next_word(text, &word);) {
        enum user_word kind = user_word_kind(word);
        if (kind == WORD_COMMANDS || (kind == WORD_CHANNELS && (access & ACCESS_CHANNELS) == 0))
            return false;
        if (user_parse_pattern(word, ret) && (ret->access & access) != 0)
            return true;
    }
    return false;
}

bool user_has_pattern_under(struct bytes rights, enum user_access access, struct bytes prefix)
{
    for (struct user_pattern p; user_next_pattern(&rights, access, &p);)
        if (bytes_have_prefix(p.glob, prefix))
            return true;
    return false;
}

struct user user_parse(struct bytes text)
{
    const uint8_t *end = memchr(text.base, '\n', text.len);
    size_t first = end != NULL ? (size_t)(end - text.base) : 0;
    bool on = first >= 2 && text.base[1] == 'n';
    size_t second_word = strlen(on ? "on " : "off ");
    return (struct user){.text = text,
                         .rights = rest_of(text, end != NULL ? first + 1 : text.len),
                         .on = on,
                         .nopass = first > second_word && text.base[second_word] == 'n'};
}

/* Removes a marked number from the front of a row's value. Returns 0 if the value has none. */
static uint64_t take_number(struct bytes *value, char mark)
{
    uint64_t number = 0;
    size_t at = 1;
    if (value->len < 2 || value->base[0] != mark)
        return 0;
    for (; at + 1 < value->len && value->base[at] != ' '; at++)
        number = number * 10 + (uint64_t)(value->base[at] - '0');
    *value = rest_of(*value, at + 1);
    return number;
}

static void put_number(struct buf *value, char mark, uint64_t number)
{
    char text[24];
    if (number != 0)
        buf_append(value, text, (size_t)snprintf(text, sizeof text, "%c%" PRIu64 " ", mark, number));
}

struct user user_from_value(struct bytes value)
{
    uint64_t created = take_number(&value, MARK_CREATED), len = take_number(&value, MARK_ROTATION);
    len = len < value.len ? len : value.len;
    struct user u = user_parse(rest_of(value, len));
    u.created = created;
    u.rotation = bytes_at(value.base, len);
    return u;
}

void user_to_value(const struct user *u, struct buf *ret)
{
    put_number(ret, MARK_CREATED, u->created);
    put_number(ret, MARK_ROTATION, u->rotation.len);
    buf_append(ret, u->rotation.base, u->rotation.len);
    buf_append(ret, u->text.base, u->text.len);
}

bool user_has_hash(const struct user *u, struct bytes hex)
{
    bool found = false;
    size_t first_line = u->text.len - u->rights.len;
    for (size_t at = strlen(u->on ? "on #" : "off #"); at + USER_HASH_CHARS < first_line; at += USER_HASH_CHARS + 2) {
        unsigned differs = 0;
        for (size_t i = 0; i < hex.len; i++)
            differs |= u->text.base[at + i] ^ hex.base[i];
        found |= differs == 0;
    }
    return found;
}

struct bytes user_newest_hash(const struct user *u)
{
    struct bytes hash = bytes_of_text("");
    for (struct bytes text = u->text, word; user_next_word(&text, &word) && user_word_kind(word) <= WORD_HASH;)
        if (user_word_kind(word) == WORD_HASH)
            hash = rest_of(word, 1);
    return hash;
}

bool user_is_locked_out(const struct user *u)
{
    return !u->on || (!u->nopass && user_newest_hash(u).len == 0);
}

bool user_may_all(const struct user *u)
{
    return is(u->rights, USER_ALL_RIGHTS);
}

static void charge(const struct glob_meter *meter, uint64_t steps)
{
    if (meter != NULL)
        meter->charge(meter->ctx, steps);
}

bool user_may_access(struct bytes rights, char access, const struct bytes *name, const struct glob_meter *meter)
{
    for (struct user_pattern p; user_next_pattern(&rights, ACCESS_KEYS, &p);) {
        charge(meter, strlen(p.sign) + p.glob.len); /* Also for a pattern that grants only the other access. */
        if ((p.access & (access == 'R' ? ACCESS_READ : ACCESS_WRITE)) != 0 &&
            (is(p.glob, "*") || (name != NULL && glob_match_metered(p.glob, *name, meter))))
            return true;
    }
    return false;
}

bool user_may_read(struct bytes rights, struct bytes name)
{
    return user_may_access(rights, 'R', &name, NULL);
}

bool user_may_read_all(struct bytes rights)
{
    return user_may_access(rights, 'R', NULL, NULL);
}

bool user_may_write(struct bytes rights, struct bytes name)
{
    return user_may_access(rights, 'W', &name, NULL);
}

bool user_is_reader(struct bytes rights)
{
    return !user_next_pattern(&rights, ACCESS_WRITE, &(struct user_pattern){0});
}

bool user_hides_names(struct bytes rights)
{
    size_t len = strlen(" " USER_HIDE_NAMES);
    return rights.len >= len && is(rest_of(rights, rights.len - len), " " USER_HIDE_NAMES);
}

uint64_t user_quota(struct bytes text)
{
    int64_t bytes = 0;
    for (struct bytes word; user_next_word(&text, &word);)
        if (user_word_kind(word) == WORD_QUOTA) /* An invalid number sets no quota. */
            (void)number_read_int(word.base + strlen(USER_QUOTA), word.len - strlen(USER_QUOTA), &bytes);
    return (uint64_t)bytes;
}

size_t user_prefixes(struct bytes rights, struct bytes *ret)
{
    size_t n = 0;
    enum user_access access = user_is_reader(rights) ? ACCESS_READ : ACCESS_WRITE;
    for (struct user_pattern p; user_next_pattern(&rights, access, &p); n++) {
        struct bytes prefix = glob_plain_head(p.glob);
        if (prefix.len == 0)
            return 0;
        if (ret != NULL)
            ret[n] = prefix;
    }
    return n;
}

/* ---- Comparing ---- */

static bool covers_pattern(struct bytes rights, const struct user_pattern *wanted, const struct glob_meter *meter)
{
    unsigned granted = 0;
    charge(meter, RULE_PASSES * rights.len);
    for (struct user_pattern p; user_next_pattern(&rights, wanted->access, &p);) {
        struct bytes prefix = glob_plain_head(p.glob);
        bool is_prefix = is(rest_of(p.glob, prefix.len), "*");
        if (is_prefix ? bytes_have_prefix(wanted->glob, prefix) : bytes_equal(wanted->glob, p.glob))
            granted |= p.access;
        if ((wanted->access & ~granted) == 0)
            return true;
    }
    return false;
}

/* Takes the next rule about commands off a text. False: there is none. */
static bool next_command_rule(struct bytes *rights, struct bytes *ret)
{
    while (user_next_word(rights, ret))
        if (user_word_kind(*ret) == WORD_COMMANDS)
            return true;
    return false;
}

/* True if `now` allows all commands, or has the rules of `before` and then only adds commands. */
static bool covers_commands(struct bytes now, struct bytes before)
{
    bool allows_all = false, extends = true;
    struct bytes rule, old;
    while (next_command_rule(&now, &rule)) {
        allows_all = is(rule, "+@all") || (allows_all && rule.base[0] == '+');
        extends &= next_command_rule(&before, &old) ? bytes_equal(rule, old) : rule.base[0] == '+';
    }
    return allows_all || (extends && !next_command_rule(&before, &old));
}

bool user_rights_cover(struct bytes now, struct bytes before, const struct glob_meter *meter)
{
    struct bytes patterns = before;
    for (struct user_pattern p; user_next_pattern(&patterns, ACCESS_KEYS | ACCESS_CHANNELS, &p);)
        if (!covers_pattern(now, &p, meter))
            return false;
    return covers_commands(now, before) && (user_hides_names(before) || !user_hides_names(now));
}

/* ---- Changing: in a draft a blank follows each word ---- */

static bool append(struct user_draft *d, struct bytes words)
{
    if (words.len >= sizeof d->text - d->len)
        return false;
    memmove(d->text + d->len, words.base, words.len);
    d->len += words.len;
    d->text[d->len++] = ' ';
    return true;
}

/* The words of a kind: all, or those like this one. Of hashes and commands the sign does not count. */
static bool drop(struct user_draft *d, enum user_word kind, const struct bytes *like)
{
    size_t before = d->len, sign = kind == WORD_HASH || kind == WORD_COMMANDS;
    struct bytes text = bytes_at(d->text, d->len), word;
    for (d->len = 0; user_next_word(&text, &word);)
        if (user_word_kind(word) != kind || (like != NULL && !bytes_equal(rest_of(word, sign), rest_of(*like, sign))))
            append(d, word);
    return d->len < before;
}

static const char *take_away(struct user_draft *d, struct bytes rule)
{
    if (rule.base[0] == '!')
        return drop(d, WORD_HASH, &rule) ? NULL : "The password you are trying to remove from the user does not exist";
    if (is(rule, "resetpass")) {
        drop(d, WORD_NOPASS, NULL);
        drop(d, WORD_HASH, NULL);
        return NULL;
    }
    if (is(rule, USER_SHOW_NAMES)) {
        drop(d, WORD_HIDE, NULL);
        return NULL;
    }
    d->narrows = true;
    if (is(rule, "reset")) {
        d->len = 0;
        append(d, bytes_of_text(USER_TEXT_NEW));
    } else if (is(rule, "resetkeys") || is(rule, "resetchannels")) {
        drop(d, is(rule, "resetkeys") ? WORD_KEYS : WORD_CHANNELS, NULL);
    } else {
        return "Syntax error";
    }
    return NULL;
}

static bool has_word(const struct user_draft *d, const char *wanted)
{
    for (struct bytes text = bytes_at(d->text, d->len), word; user_next_word(&text, &word);)
        if (is(word, wanted))
            return true;
    return false;
}

static const char *apply(struct user_draft *d, struct bytes rule)
{
    if (rule.base[0] == USER_RULE_IF_NOPASS && rule.len == 2 + USER_HASH_CHARS) {
        if (!has_word(d, "nopass"))
            return NULL;
        rule = rest_of(rule, 1);
    }
    enum user_word kind = user_word_kind(rule);
    if (kind == WORD_OTHER)
        return take_away(d, rule);
    bool is_all = kind == WORD_SWITCH || is(rule, "~*") || is(rule, "&*") || is(rule, "+@all") || is(rule, "-@all");
    if (kind == WORD_KEYS && !is_all && has_word(d, "~*"))
        return "the user already has access to all keys; put 'resetkeys' before the pattern to restrict it";
    if (kind == WORD_CHANNELS && !is_all && has_word(d, "&*"))
        return "the user already has access to all channels; put 'resetchannels' before the pattern to restrict it";
    if (kind == WORD_NOPASS || kind == WORD_HASH)
        drop(d, kind == WORD_HASH ? WORD_NOPASS : WORD_HASH, NULL);
    drop(d, kind, is_all || kind == WORD_QUOTA ? NULL : &rule);
    if (is(rule, USER_QUOTA "0"))
        return NULL;
    d->narrows |= rule.base[0] == '-';
    return append(d, rule) ? NULL : USER_TOO_LONG;
}

static void put_in_order(const struct user_draft *d, struct user_draft *ret)
{
    ret->len = 0;
    for (enum user_word kind = WORD_SWITCH; kind < WORD_OTHER; kind++) {
        for (struct bytes text = bytes_at(d->text, d->len), word; user_next_word(&text, &word);)
            if (user_word_kind(word) == kind)
                append(ret, word);
        if (kind == WORD_QUOTA)
            ret->text[ret->len - 1] = '\n';
    }
    ret->len--;
}

const char *user_change(struct bytes text, struct bytes rules, struct user_draft *ret)
{
    return user_change_metered(text, rules, NULL, ret);
}

const char *user_change_metered(struct bytes text, struct bytes rules, const struct glob_meter *meter,
                                struct user_draft *ret)
{
    struct user_draft d = {0};
    const char *why = rules.len <= USER_BYTES_MAX && append(&d, text) ? NULL : USER_TOO_LONG;
    for (struct bytes rule; why == NULL && user_next_word(&rules, &rule);) {
        charge(meter, RULE_PASSES * d.len);
        why = apply(&d, rule);
    }
    if (why != NULL)
        return why;
    put_in_order(&d, ret);
    const struct user changed = user_parse(bytes_at(ret->text, ret->len));
    if (user_quota(changed.text) != 0 && user_is_reader(changed.rights))
        return "a user who may write no key cannot have a quota; give the quota to a user who writes, or set it to 0";
    if (user_quota(changed.text) != 0 && user_prefixes(changed.rights, NULL) == 0)
        return "a user with a quota needs a prefix in each of its key patterns; limit it to a prefix, or set its quota "
               "to 0";
    ret->narrows = d.narrows && !bytes_equal(user_parse(text).rights, changed.rights);
    return NULL;
}

/* Takes the text up to the next zero byte off the front of *rest. */
static struct bytes take_stamp_field(struct bytes *rest)
{
    const uint8_t *end = memchr(rest->base, 0, rest->len);
    struct bytes field = bytes_at(rest->base, end == NULL ? rest->len : (size_t)(end - rest->base));
    size_t used = field.len + (end != NULL);
    *rest = bytes_at(rest->base + used, rest->len - used);
    return bytes_at(field.base, field.len < AUTHOR_TEXT_BYTES_MAX ? field.len : AUTHOR_TEXT_BYTES_MAX);
}

struct bytes user_stamp_name(struct bytes stamp)
{
    return take_stamp_field(&(struct bytes){stamp.base + USER_STAMP_HEAD, stamp.len - USER_STAMP_HEAD});
}

uint64_t user_stamp_node(struct bytes stamp)
{
    uint64_t id = stamp.len >= USER_STAMP_HEAD ? little_u64(stamp.base) - USER_STAMP_NODE : 0;
    return id <= UINT32_MAX ? id : 0;
}

struct author user_stamp_author(struct bytes stamp)
{
    struct author author = {.user = bytes_of_text(USER_DEFAULT)};
    if (stamp.len < USER_STAMP_HEAD)
        return author;
    struct bytes rest = bytes_at(stamp.base + USER_STAMP_HEAD, stamp.len - USER_STAMP_HEAD);
    author.user = take_stamp_field(&rest);
    author.address = take_stamp_field(&rest);
    author.client = take_stamp_field(&rest);
    return author;
}
