/* audit.c - the request is noted before it runs: it may end the node, or its client may not stay for the answer. Of
 * answers only refusals are quoted, since a token is an answer, too. */
#include "node/server/conn/audit.h"
#include "node/server/logging/audit_file.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/dispatch/logged_args.h"
#include "node/server/logging/log.h"
#include "node/server/member/status/status.h"
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>

#define AUDIT_WORD_BYTES 200
#define AUDIT_WORDS_BYTES 1200
#define AUDIT_WORDS_MAX 256
#define AUDIT_DENIALS_A_SECOND 100 /* Those past it are only counted: strangers are not to fill the disk. */

static uint64_t denials_this_second;

bool audit_wants(struct conn *c, const struct command_row *row)
{
    c->audit.in_transaction &= c->tx.queueing;
    row = command_row_innermost(row, c->parser.args, c->parser.n_args, &(size_t){0});
    bool is_from_web_ui = c->owner != NULL;
    return row != NULL && (row->flags & (ROW_AUDITED | (c->audit.in_transaction ? ROW_TX_NOW : 0) |
                                         (is_from_web_ui ? ROW_WRITE : 0))) != 0;
}

static bool precedes_secret(const struct bytes *word)
{
    static const char *const words[] = {"join",       "join_token",       "join-token",      "requirepass",
                                        "masterauth", "requirepass_hash", "requirepass-hash"};
    for (size_t i = 0; i < countof(words); i++)
        if (arg_is(word, words[i]))
            return true;
    return false;
}

/* The value of a misspelt requirepass is a password, too. */
static bool is_unknown_setting(const struct bytes *name)
{
    int64_t number;
    return config_setting_find((const char *)name->base, name->len) == NULL && !arg_int(name + 1, &number);
}

static bool is_url_with_login(const struct bytes *word)
{
    const uint8_t *login = memmem(word->base, word->len, "://", strlen("://"));
    return login != nullptr && memchr(login, '@', word->len - (size_t)(login - word->base)) != nullptr;
}

/* A rule that is refused may be a password that lacks its sign. */
static struct bytes shown_word(const struct conn *c, size_t i, bool is_doubtful)
{
    const struct bytes *word = &c->parser.args[i];
    if (c->audit.has_data && logged_arg_is_hidden(c->parser.args, c->parser.n_args, i))
        return bytes_of_text("(data)");
    bool is_rule = c->audit.is_secret && word->len > 0 && (i > 2 || word->base[0] == '>');
    bool is_value = i > 2 && i % 2 == 1 && arg_is(c->parser.args, "config");
    if ((is_rule && is_doubtful) || (is_value && is_unknown_setting(word - 1)) ||
        (i > 0 && precedes_secret(word - 1)) || is_url_with_login(word))
        return bytes_of_text("(secret)");
    if (is_rule && strchr("><#!", word->base[0]) != NULL)
        return bytes_of_text(word->base[0] == '>' || word->base[0] == '#' ? ">(secret)" : "<(secret)");
    return *word;
}

static const char *name_of(const struct conn *c)
{
    return c->facts.name[0] != '\0' ? c->facts.name : "no name";
}

static bool has_file(const struct conn *c)
{
    return server_config(c->server)->audit_file[0] != '\0';
}

static void write_event(struct conn *c, const char *event, struct bytes user, json_t *more)
{
    json_t *fields = json_pack("{so ss sI ss}", "user", audit_file_text(user), "client", c->facts.address, "connection",
                               (json_int_t)c->facts.id, "name", c->facts.name);
    json_object_update_new(fields, more);
    audit_file_write(server_config(c->server), event, fields);
}

static void write_request(struct conn *c, const char *command, uint64_t index, bool is_doubtful)
{
    json_t *words = json_array();
    for (size_t i = 0; i < c->parser.n_args && i < AUDIT_WORDS_MAX; i++)
        json_array_append_new(words, audit_file_text(shown_word(c, i, is_doubtful)));
    write_event(c, "request", bytes_of_text(c->login.user),
                json_pack("{ss so si sI}", "command", command, "words", words, "database", (int)c->facts.database,
                          "after_index", (json_int_t)index));
}

void audit_request(struct conn *c, const struct command_row *row, bool is_doubtful)
{
    char words[AUDIT_WORDS_BYTES] = "", database[32] = "";
    struct node_status status;
    row = command_row_innermost(row, c->parser.args, c->parser.n_args, &(size_t){0});
    c->audit = (struct audit){.awaits_answer = strcmp(row->name, "audit") != 0,
                              .is_secret = (row->flags & ROW_SECRET) != 0,
                              .has_data = (row->flags & ROW_AUDITED) == 0,
                              .in_transaction = c->tx.queueing};
    for (size_t i = 0, len = 0; i < c->parser.n_args && len < sizeof words; i++) {
        struct bytes word = shown_word(c, i, is_doubtful);
        len +=
            (size_t)snprintf(words + len, sizeof words - len, " %.*s",
                             (int)(word.len < AUDIT_WORD_BYTES ? word.len : AUDIT_WORD_BYTES), (const char *)word.base);
    }
    if (c->facts.database != 0)
        snprintf(database, sizeof database, " in database %u", c->facts.database);
    node_status(c->node, &status);
    bool is_named = strcmp(c->login.user, USER_DEFAULT) != 0;
    log_write(LOG_AUDIT, "client %s (%s) requested%s%s after index %" PRIu64 "%s:%s", c->facts.address, name_of(c),
              is_named ? " as " : "", is_named ? c->login.user : "", status.applied_index, database, words);
    if (has_file(c))
        write_request(c, row->name, status.applied_index, is_doubtful);
}

void audit_reply(struct conn *c, const char *reply, size_t len)
{
    struct bytes all = bytes_at(reply, len), words = bytes_of_text("done");
    if (reply[0] == '>')
        return; /* A message for a subscriber. */
    if (reply[0] == '_' || bytes_begin(all, "*-1") || (c->audit.is_secret && bytes_begin(all, "-ERR")))
        words = bytes_of_text("not done");
    else if (reply[0] == '-' || bytes_begin(all, "+QUEUED"))
        words = bytes_at(reply + 1, len - strlen("-\r\n"));
    c->audit.awaits_answer = false;
    log_write(LOG_AUDIT, "client %s (%s) received: %.*s", c->facts.address, name_of(c), (int)words.len,
              (const char *)words.base);
    if (has_file(c))
        write_event(c, "answer", bytes_of_text(c->login.user), json_pack("{so}", "result", audit_file_text(words)));
}

void audit_login(struct conn *c)
{
    if (has_file(c))
        write_event(c, "login", bytes_of_text(c->login.user), json_object());
}

void audit_denial(struct conn *c, struct bytes user, const char *reason, struct bytes object)
{
    if (has_file(c) && ++denials_this_second <= AUDIT_DENIALS_A_SECOND)
        write_event(c, "refused", user, json_pack("{ss so}", "reason", reason, "object", audit_file_text(object)));
}

void audit_cron(struct server *s)
{
    if (denials_this_second > AUDIT_DENIALS_A_SECOND)
        audit_file_write(server_config(s), "more_refused",
                         json_pack("{sI}", "count", (json_int_t)(denials_this_second - AUDIT_DENIALS_A_SECOND)));
    denials_this_second = 0;
}
