/* client_install.c - installs the bundle of a client in four steps: it tries the bundle's login, writes the files, tries
 * the resulting profile, and reports the password to the cluster. An unreachable cluster is no error, because images
 * are built without one. */
#include "node/cli/setup/client_install.h"
#include "node/cli/setup/client_files.h"
#include "node/cli/setup/client_login.h"
#include "node/cli/setup/env_lines.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define DRAFT_CA_FILE ".ca.draft"

static enum ctl_exit try_bundle(const struct ctl *ctl, const struct layout *l, const struct client_plan *p,
                                struct login_verdict *ret)
{
    const struct bundle *b = &p->bundle;
    struct path ca = path_format("%s/" DRAFT_CA_FILE, l->dir.text);
    enum ctl_exit status = b->ca != NULL ? file_write(ca.text, b->ca, FILE_PRIVATE) : CTL_OK;
    if (status == CTL_OK)
        *ret = client_login_try_bundle(ctl, l, b, b->ca != NULL ? ca.text : NULL, p->writes_password);
    unlink(ca.text);
    return status;
}

static enum ctl_exit reject(const struct client_plan *p, const struct login_verdict *v)
{
    bool is_tls = cause_is_tls_failure(v->cause) || v->cause == CAUSE_TLS_REQUIRED;
    if (v->result == LOGIN_INVALID)
        return ctl_say(CTL_INPUT, "cannot use the bundle, and nothing was changed: %s", v->why);
    ctl_say(CTL_REFUSED, "%s, and nothing was changed: %s",
            is_tls ? "TLS fails with this bundle" : "the cluster rejects the login of this bundle", v->why);
    if (p->is_outdated)
        fputs("A newer bundle is installed here, and was tried in place of this one.\n", stderr);
    if (is_tls)
        fputs("Check that the bundle is the current one of this cluster, and run 'holdfast status' on a node.\n",
              stderr);
    else
        fprintf(stderr,
                "The password was rotated, or the user is disabled or removed. 'holdfast user show %s' names the "
                "current bundle.\n",
                bundle_user(&p->bundle));
    return CTL_REFUSED;
}

/* The files may be the only ones that work. */
static enum ctl_exit save_unverified(const struct layout *l, const struct client_plan *p)
{
    const struct bundle *b = &p->bundle;
    struct path ca = path_format("%s/" CLIENT_CA_FILE, l->dir.text);
    struct path password = path_format("%s/%s", l->dir.text, client_profile_password_name(bundle_user(b)).text);
    enum ctl_exit status = CTL_OK;
    if (p->previous != NULL && p->previous->ca != NULL && b->ca != NULL && strcmp(p->previous->ca, b->ca) != 0 &&
        file_exists(ca.text))
        status = file_save_copy(ca.text);
    if (status == CTL_OK && p->writes_password && p->own != NULL && strcmp(p->own->password, b->password) != 0 &&
        file_exists(password.text))
        status = file_save_copy(password.text);
    return status;
}

/* A host needs a profile before the operator can add a client certificate to it. */
static enum ctl_exit write_if_accepted(const struct layout *l, const struct client_plan *p,
                                       const struct login_verdict *v)
{
    bool lacks_certificate = v->cause == CAUSE_TLS_CLIENT_CERT && !file_exists(client_profile_path(l->dir.text).text);
    if (v->result == LOGIN_INVALID || (v->result == LOGIN_REJECTED && !lacks_certificate))
        return reject(p, v);
    enum ctl_exit status = v->result == LOGIN_UNREACHABLE ? save_unverified(l, p) : CTL_OK;
    return status == CTL_OK ? client_files_write(l, p) : status;
}

/* The verdict on the bundle also holds for a profile to which the operator has added nothing. */
static enum ctl_exit verify(const struct ctl *ctl, const struct layout *l, const struct bundle *b,
                            struct login_verdict v)
{
    struct path profile = client_profile_path(l->dir.text);
    if (v.result != LOGIN_UNREACHABLE || client_profile_own_lines(l->dir.text, b, NULL).text[0] != '\0')
        v = client_login_try_profile(ctl, l);
    switch (v.result) {
    case LOGIN_ACCEPTED:
        if (!bundle_has_password(b))
            return ctl_note("this machine runs a node, so only the addresses and the CA were installed");
        printf("The cluster accepts the login of the user %s.\n", client_profile_user(l->dir.text).text);
        client_login_report(ctl, l);
        return CTL_OK;
    case LOGIN_UNREACHABLE:
        return ctl_note("the password and the CA were not verified, and a password rotation will not "
                        "know this host; install the bundle again when the cluster is reachable: %s",
                        v.why);
    case LOGIN_REJECTED:
        ctl_say(CTL_REFUSED, "the files are installed, but the cluster rejects the profile %s: %s", profile.text,
                v.why);
        fprintf(stderr, "%s, and install the bundle again.\n",
                v.cause == CAUSE_TLS_CLIENT_CERT ? "Add this host's certificate as 'cert = FILE' and 'key = FILE'"
                                                 : "Correct or remove the settings and files that you have changed");
        return CTL_REFUSED;
    default:
        return ctl_say(CTL_INPUT, "the files are installed, but the profile is unusable: %s", v.why);
    }
}

static enum ctl_exit install(const struct ctl *ctl, const struct layout *l, const struct bundle *b)
{
    struct client_plan p;
    struct login_verdict v = {LOGIN_INVALID};
    enum ctl_exit status = client_plan_init(&p, l, b, option_given(ctl->options, "force"));
    if (status == CTL_OK && p.replaced_node != 0)
        status = ctl_say(CTL_INPUT,
                         "this bundle comes from an old copy of the cluster's directory, and nothing was changed: "
                         "it lists node %" PRId64 ", which has been replaced; install the current bundle",
                         p.replaced_node);
    if (status == CTL_OK)
        status = try_bundle(ctl, l, &p, &v);
    if (status == CTL_OK)
        status = write_if_accepted(l, &p, &v);
    if (status == CTL_OK)
        status = verify(ctl, l, &p.bundle, v);
    client_plan_release(&p);
    return status;
}

enum ctl_exit client_install(const struct ctl *ctl, const struct bundle *b)
{
    struct layout l;
    enum ctl_exit status = layout_for_client(&l, option_text(ctl->options, "into"));
    if (status == CTL_OK)
        status = layout_open(&l);
    /* An administrator's password would outlive the machine's node, whose certificate is such a login already. */
    const struct bundle without_user = {.roster = b->roster, .ca = b->ca, .password = b->password};
    if (status == CTL_OK && b->user != nullptr && strcmp(b->user, BUNDLE_USER_DEFAULT) != 0 &&
        client_files_has_node_login(&l, b) && client_login_is_administrator(ctl, &l, b))
        b = &without_user;
    if (status == CTL_OK && !option_given(ctl->options, "force"))
        status = client_files_check(&l, b);
    if (status == CTL_OK)
        status = install(ctl, &l, b);
    if (status != CTL_OK)
        return status;
    env_lines_warn(&l);
    printf("The client profile is %s/" CLIENT_PROFILE_FILE ".\n", l.dir.text);
    if (l.is_system && l.group != FILE_OWN)
        puts("Root and the group " LAYOUT_USER " can use it. To add a user, run: sudo usermod -aG " LAYOUT_USER
             " USER");
    else if (l.is_system)
        puts("Only root can use it. For another user, install the bundle as that user.");
    printf("Next: %sholdfast status\n",
           l.is_system || option_given(ctl->options, "into") ? layout_command_prefix(&l).text : "");
    return CTL_OK;
}
