/* operator.c - the name is what this machine says: a help for those who ask around later, no proof. */
#include "node/cli/base/operator.h"
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

void operator_sign(struct client *client)
{
    char host[HOST_NAME_MAX + 1] = "", name[HOST_NAME_MAX + 64];
    char texts[4096];
    struct passwd entry, *account = NULL;
    getpwuid_r(getuid(), &entry, texts, sizeof texts, &account);
    const char *user = getenv("SUDO_USER");
    gethostname(host, sizeof host - 1);
    snprintf(name, sizeof name, "%.60s@%s", user != NULL ? user : account != NULL ? account->pw_name : "?", host);
    client_set_name(client, name);
}

void operator_audit(struct client *client, const char *what, const char *of)
{
    const char *const argv[] = {"AUDIT", what, of};
    struct resp_value *reply = NULL;
    client_call(client, false, 3, argv, NULL, &reply);
    resp_value_free(reply);
}

bool operator_agrees(const char *question)
{
    char line[64];
    fprintf(stderr, "%s [y/N] ", question);
    if (fgets(line, sizeof line, stdin) == NULL)
        return false;
    line[strcspn(line, " \r\n")] = '\0';
    return strcasecmp(line, "y") == 0 || strcasecmp(line, "yes") == 0;
}
