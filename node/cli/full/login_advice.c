/* login_advice.c - WRONGPASS does not distinguish a wrong password from a disabled user, so this asks the nodes. */
#include "node/cli/full/login_advice.h"
#include "node/cli/full/loaded.h"
#include "node/cli/setup/client_profile.h"
#include <string.h>

/* Prints advice and returns true if this command's login comes from the profile of a user. */
static bool advise_bundle(FILE *to, const struct ctl *ctl)
{
    struct client *client = NULL;
    const struct client_options options = {.user = ctl->options->user};
    const char *user = client_open(&options, &client) == 0 ? client_bundle_user(client) : NULL;
    bool has_bundle = user != NULL;
    if (has_bundle)
        fprintf(to, "Next: install the current bundle of the user %s, and repeat this command.\n", user);
    client_close(client);
    return has_bundle;
}

bool login_advise_profile(const struct layout *l, const struct machine *m)
{
    if (strcmp(client_profile_user(l->dir.text).text, BUNDLE_USER_DEFAULT) != 0 || !loaded_default_is_disabled(m))
        return false;
    printf("This machine's profile cannot log in, because the user default is disabled.\n"
           "Next: install an administrator's bundle: holdfast setup install NAME.bundle --force%s%s\n",
           l->is_system ? "" : " --into ", l->is_system ? "" : path_quote(l->dir.text).text);
    return true;
}

void login_advise_node(const struct ctl *ctl, const struct layout *l, const struct machine *m)
{
    if (!advise_bundle(stdout, ctl) && !login_advise_profile(l, m))
        puts("Next: run 'holdfast status' with a valid login. If the cluster was recovered with the passwords of its "
             "backup, stop it and use 'holdfast setup recover'.");
}

void login_advise_join(const struct ctl *ctl, const struct bundle *b)
{
    fputs("The node was not started.\n", stderr);
    if (client_cause(ctl->client) == CAUSE_WRONG_PASSWORD && advise_bundle(stderr, ctl))
        return;
    if (loaded_cluster_has_disabled_default(b))
        fputs("The user default is disabled, and the bundle has no other login. Run 'holdfast user disable default "
              "--user ADMIN' where the cluster's directory is, and install the bundle again. Or set HOLDFAST_USER and "
              "HOLDFAST_PASSWORD_FILE.\n",
              stderr);
    else
        fputs("If the password has changed, write it to DIR/password, run 'holdfast setup renew DIR', and install the "
              "new bundle.\n"
              "To log in as another administrator, set HOLDFAST_USER and HOLDFAST_PASSWORD_FILE.\n",
              stderr);
}
