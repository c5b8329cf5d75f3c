/* client_install.c - installs the bundle of a client. */
#include "node/cli/setup/client_install.h"
#include "node/cli/setup/client_files.h"
#include <stdio.h>

enum ctl_exit client_install(const struct ctl *ctl, const struct bundle *b)
{
    struct layout l;
    enum ctl_exit status = layout_for_client(&l, option_text(ctl->options, "into"));
    if (status == CTL_OK)
        status = layout_open(&l);
    if (status == CTL_OK && !option_given(ctl->options, "force"))
        status = client_files_check(&l, b);
    if (status == CTL_OK)
        status = client_files_install(&l, b);
    if (status != CTL_OK)
        return status;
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
