/* program_settings.c - each of the first clients changes one setting with CONFIG SET and CONFIG UNSET, or the password
 * with CONFIG SET and ACL ROTATE. The last client tries former passwords. Meanwhile an operator edits the nodes' own
 * settings (settings_operator.h). In addition to the checks of settings_model.h:
 *   - The log has applied a change that is acknowledged, and never applies one that is refused.
 *   - No node serves a request without a login, or with a password that the log had ended when the request was sent.
 *   - In a calm cluster, every node accepts the newest password, and rejects the former ones. */
#include "tests/sim/os/process.h"
#include "tests/sim/whole/connection.h"
#include "tests/sim/whole/settings_model.h"
#include "tests/sim/whole/settings_operator.h"

constexpr uint64_t GRACE_MS_MAX = 1500;
constexpr uint64_t SPREAD_US = 100000; /* In a calm cluster, all nodes have applied an entry after this time. */

static uint64_t change_us_max[N_SETTINGS];

static bool log_in(struct connection *c, int password)
{
    enum result r = connection_call(c, "AUTH %s", settings_model_value(SETTING_PASSWORD, password).text);
    if (c->is_calm && password == settings_model_password())
        connection_check(c, r == RESULT_DONE, "the newest password %d is rejected", password);
    if (c->is_calm && settings_model_has_ended(password, c->sent_us - SPREAD_US))
        connection_check(c, r == RESULT_ERROR, "the former password %d is not rejected", password);
    return r == RESULT_DONE;
}

/* Below feature level 7, the command changes one node only. */
static void change_setting(struct connection *c, enum setting s)
{
    bool is_shared = settings_model_is_shared_at(c->node);
    int position = settings_model_position(s);
    int number = is_shared && percent(CHANCE_CLIENTS, 25) ? 0 : settings_model_add(s, BY_COMMAND);
    if (number == 0)
        settings_model_add_unset(s);
    enum result r = number == 0 ? connection_call(c, "CONFIG UNSET %s", settings_model_name(s))
                                : connection_call(c, "CONFIG SET %s %s", settings_model_name(s),
                                                  settings_model_value(s, number).text);
    if (r == RESULT_DONE && is_shared)
        connection_check(c, settings_model_was_applied(s, number, position - 1), "change %d is lost", number);
    if (!result_may_be_applied(r) && number != 0)
        settings_model_refuse(s, number);
}

static void change_password(struct connection *c)
{
    int number = settings_model_add(SETTING_PASSWORD, BY_COMMAND);
    const struct setting_text password = settings_model_value(SETTING_PASSWORD, number);
    enum result r = percent(CHANCE_CLIENTS, 50) ? connection_call(c, "CONFIG SET requirepass %s", password.text)
                                                : connection_call(c, "ACL ROTATE default >%s %d", password.text,
                                                                  (int)between(CHANCE_CLIENTS, 1, GRACE_MS_MAX));
    if (r == RESULT_DONE)
        connection_check(c, settings_model_was_applied(SETTING_PASSWORD, number, 0), "password %d is lost", number);
    if (!result_may_be_applied(r))
        settings_model_refuse(SETTING_PASSWORD, number);
}

static void administer(struct connection *c, enum setting s)
{
    if (!log_in(c, settings_model_password()) || !program_has_faults())
        return;
    if (s != SETTING_PASSWORD)
        change_setting(c, s);
    else if (settings_model_has_risen() && !settings_operator_owns_password())
        change_password(c);
    connection_close(c);
    process_sleep_us(below(CHANCE_CLIENTS, change_us_max[s]));
}

static void probe(struct connection *c)
{
    int password = percent(CHANCE_CLIENTS, 60)
                       ? settings_model_password()
                       : (int)between(CHANCE_CLIENTS, 1, (uint64_t)settings_model_n_passwords());
    if (settings_operator_owns_password() && password > 1 && percent(CHANCE_CLIENTS, 50))
        password--;
    connection_check(c, connection_call(c, "PING") != RESULT_DONE, "a request is served without a login");
    if (!log_in(c, password))
        return;
    do {
        if (connection_call(c, "%s settings:n", percent(CHANCE_CLIENTS, 50) ? "INCR" : "GET") != RESULT_DONE)
            return;
        connection_check(c, !settings_model_has_ended(password, c->sent_us),
                         "a request is served with the former password %d", password);
        program_progresses(&program_settings);
    } while (percent(CHANCE_CLIENTS, 80) && program_goes_on());
}

static void run(struct connection *c)
{
    c->is_revocable = true;
    c->errors = "NOAUTH WRONGPASS REFUSED";
    while (program_goes_on()) {
        if (!connection_open(c))
            continue;
        if (c->client < N_SETTINGS)
            administer(c, (enum setting)c->client);
        else
            probe(c);
        connection_close(c);
    }
}

static void begin(void)
{
    for (enum setting s = 0; s < N_SETTINGS; s++)
        change_us_max[s] = between(CHANCE_CLIENTS, 200000, 4000000);
    settings_model_begin();
    settings_operator_begin();
}

static void finish(struct connection *)
{
    settings_model_finish();
}

const struct program program_settings = {.name = "settings",
                                         .run = run,
                                         .finish = finish,
                                         .begin = begin,
                                         .check_node = settings_model_check_node,
                                         .knows_any_level = true};
