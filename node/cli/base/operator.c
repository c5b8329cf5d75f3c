/* operator.c - the name is what this machine says: a help for those who ask around later, no proof. */
#include "node/cli/base/operator.h"
#include <limits.h>
#include <pthread.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

static char own_name[HOST_NAME_MAX + 64];

static void find_own_name(void)
{
    char host[HOST_NAME_MAX + 1] = "", texts[4096];
    struct passwd entry, *account = NULL;
    const char *user = getenv("SUDO_USER");
    if (user == NULL)
        getpwuid_r(getuid(), &entry, texts, sizeof texts, &account);
    gethostname(host, sizeof host - 1);
    snprintf(own_name, sizeof own_name, "%.60s@%s", user ? user : account ? account->pw_name : "?", host);
    for (char *c = own_name; *c != '\0'; c++)
        if (*c < '!' || *c > '~') /* CLIENT SETNAME would reject the whole name. */
            *c = '_';
}

void operator_sign(struct client *client)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, find_own_name);
    client_set_name(client, own_name);
}

void operator_audit(struct client *client, const char *what, const char *of)
{
    const char *const argv[] = {"AUDIT", what, of};
    struct resp_value *reply = NULL;
    client_call_unwrapped(client, 3, argv, NULL, &reply);
    resp_value_free(reply);
}

static bool agrees(const char *question)
{
    char line[64];
    fprintf(stderr, "%s [y/N] ", question);
    if (fgets(line, sizeof line, stdin) == NULL)
        return false;
    line[strcspn(line, " \r\n")] = '\0';
    return strcasecmp(line, "y") == 0 || strcasecmp(line, "yes") == 0;
}

bool operator_asks(const struct command_line *o)
{
    return !option_given(o, "yes") && isatty(STDIN_FILENO);
}

enum ctl_exit operator_confirm(const struct command_line *o, const char *question, bool is_all, const char *done)
{
    if (operator_asks(o))
        return agrees(question) ? CTL_OK : ctl_say(CTL_NO, "nothing was %s", done);
    if (is_all && !option_given(o, "yes"))
        return ctl_say(CTL_USAGE, "nothing was %s: the selection may include every key; use --yes to confirm", done);
    return CTL_OK;
}
