/* account.c - a line of ACL LIST is "user NAME on|off", then "nopass" or the hashes, then any quota,
 * and then the permissions. */
#include "node/cli/users/account.h"
#include "node/cli/setup/user_record.h"
#include "node/cli/users/role.h"
#include "node/settings/secret_forms.h"
#include "store/codec/user.h"
#include <stdlib.h>

enum ctl_exit account_list(const struct ctl *ctl, struct resp_value **ret)
{
    enum ctl_exit status = ctl_ask(ctl, false, 2, (const char *const[]){"ACL", "LIST"}, NULL, ret);
    if (status != CTL_OK)
        return status;
    bool is_valid = (*ret)->type == RESP_ARRAY;
    for (int64_t i = 0; is_valid && i < (*ret)->n; i++)
        is_valid = (*ret)->parts[i].type == RESP_BULK;
    return is_valid ? CTL_OK : ctl_surprised();
}

struct account account_parse(struct bytes line)
{
    struct account a = {.line = line};
    struct bytes rest = a.line, word = rest;
    role_next(&rest, ' ', &word);
    role_next(&rest, ' ', &word);
    snprintf(a.name, sizeof a.name, "%.*s", (int)word.len, word.base);
    a.is_enabled = role_next(&rest, ' ', &word) && bytes_is_word(word, "on");
    while (role_next(&rest, ' ', &word) && (word.base[0] == '#' || bytes_is_word(word, "nopass"))) {
        a.n_passwords += word.base[0] == '#';
        a.takes_any_password |= word.base[0] != '#';
    }
    if ((a.quota = user_quota(word)) != 0)
        role_next(&rest, ' ', &word);
    a.rules = bytes_at(word.base, (size_t)(a.line.base + a.line.len - word.base));
    return a;
}

struct account account_at(const struct resp_value *list, int64_t i)
{
    return account_parse(bytes_at(list->parts[i].bytes, list->parts[i].len));
}

bool account_find(const struct resp_value *list, const char *name, struct account *ret)
{
    for (int64_t i = 0; i < list->n; i++) {
        *ret = account_at(list, i);
        if (strcmp(ret->name, name) == 0)
            return true;
    }
    return false;
}

enum ctl_exit account_demand(const struct resp_value *list, const char *name, struct account *ret)
{
    return account_find(list, name, ret) ? CTL_OK
                                         : ctl_say(CTL_NO, "there is no user '%s'; see 'holdfast user list'", name);
}

void account_hash(const char *password, char ret[ACCOUNT_HASH_BYTES])
{
    snprintf(ret, ACCOUNT_HASH_BYTES, "%.*s", ACCOUNT_HASH_BYTES - 1, user_record_hash(password).text);
}

static int64_t find_exact_password(const struct account *a, const char *password)
{
    char hash[ACCOUNT_HASH_BYTES];
    int64_t i = 0;
    account_hash(password, hash);
    for (struct bytes rest = bytes_at(a->line.base, a->line.len - a->rules.len), word; role_next(&rest, ' ', &word);) {
        if (hash[1] != '\0' && bytes_equal(word, bytes_of_text(hash)))
            return i;
        i += word.len == strlen(hash) && word.base[0] == '#';
    }
    return -1;
}

int64_t account_find_password(const struct account *a, const char *password)
{
    int64_t position = -1;
    struct secret_form form;
    for (size_t i = 0; position < 0 && secret_form(bytes_of_text(password), i, &form); i++)
        position = find_exact_password(a, (const char *)form.text.base);
    return position;
}

bool account_has_password(const struct account *a, const char *password)
{
    return account_find_password(a, password) >= 0;
}

enum ctl_exit account_hosts(const struct ctl *ctl, const char *name, struct resp_value **ret)
{
    return ctl_ask(ctl, false, 3, (const char *const[]){"ACL", "HOSTS", name}, NULL, ret);
}

enum ctl_exit account_change(const struct ctl *ctl, const char *const *head, const struct buf *words,
                             struct resp_value **ret)
{
    size_t n = 0, n_max = words->len + 8;
    const char **argv = calloc(n_max, sizeof *argv);
    size_t *lens = calloc(n_max, sizeof *lens);
    enum ctl_exit status = CTL_UNAVAILABLE;
    if (argv == NULL || lens == NULL || words->failed) {
        ctl_say(status, "out of memory");
    } else {
        for (; head[n] != NULL; n++)
            lens[n] = strlen(argv[n] = head[n]);
        for (struct bytes rest = buf_bytes(words), word; role_next(&rest, ' ', &word); n++) {
            argv[n] = (const char *)word.base;
            lens[n] = word.len;
        }
        status = ctl_ask(ctl, true, (int)n, argv, lens, ret);
    }
    free(argv);
    free(lens);
    if (status == CTL_UNKNOWN)
        fputs("Repeat the command to complete it.\n", stderr);
    return status;
}
