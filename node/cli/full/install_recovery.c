/* install_recovery.c - runs `holdfast recover apply` as a child process. Its result stays in a draft directory until
 * the data directory has all files, so an interrupted installation can be repeated. */
#include "node/cli/full/install_recovery.h"
#include "node/cli/full/data_dir.h"
#include "node/cli/setup/setup_recover.h"
#include "node/cli/spawn/spawn.h"
#include <inttypes.h>
#include <stdlib.h>
#include <sys/wait.h>

#define FIXED_ARGUMENTS_MAX 18

/* The bundle's node comes first. The others are reserved as learners, so they can join in any order. */
static struct machines_text members_of(const struct bundle *b)
{
    struct machines list = b->roster.machines;
    list.all[b->node - b->roster.machines.all] = list.all[0];
    list.all[0] = *b->node;
    return machines_members(&list);
}

/* `own` is the node's data directory, or NULL. */
static enum ctl_exit recover_into(const struct ctl *ctl, const char *draft, const struct bundle *b, const char *own,
                                  int64_t committed)
{
    const json_t *copies = json_object_get(b->recovery, "copies");
    const char *omitted = json_string_value(json_object_get(b->recovery, "omit_command"));
    struct machines_text members = members_of(b);
    struct path expected = path_format("--expect-index=%" PRId64, committed);
    const char *fixed[FIXED_ARGUMENTS_MAX] = {"holdfast",  "recover",    "apply",       "--into",     draft,
                                              "--members", members.text, "--supersede", expected.text};
    const char **argv = calloc(FIXED_ARGUMENTS_MAX + json_array_size(copies), sizeof *argv);
    size_t n = 0;
    if (argv == NULL)
        return ctl_say(CTL_OUTPUT, "out of memory");
    for (; fixed[n] != NULL; n++)
        argv[n] = fixed[n];
    if (json_is_true(json_object_get(b->recovery, "forget_users")))
        argv[n++] = "--forget-users";
    if (setup_recover_accepts_loss(ctl, b->recovery))
        argv[n++] = "--accept-loss";
    if (omitted != NULL) {
        argv[n++] = "--omit-command";
        argv[n++] = omitted;
    }
    argv[n++] = "--";
    if (own != NULL)
        argv[n++] = own;
    for (size_t i = 0; i < json_array_size(copies); i++)
        argv[n++] = json_string_value(json_array_get(copies, i));
    fflush(stdout);
    const struct spawn child = {.argv = (char *const *)argv, .path = "/proc/self/exe", .dies_with_parent = true};
    int status = spawn_wait(spawn_start(&child));
    free(argv);
    if (status == 0)
        return CTL_OK;
    int code = status > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : CTL_INPUT;
    if (code == CTL_REFUSED)
        return ctl_say(CTL_REFUSED, "the node is stopped, and its data is unchanged; repeat this command with "
                                    "--accept-loss, or run 'holdfast setup recover' with more copies");
    return ctl_say(code == CTL_OUTPUT ? CTL_OUTPUT : CTL_INPUT,
                   "the recovery failed; the node is stopped, and its data is unchanged; fix the cause and repeat this "
                   "command, or run 'holdfast setup recover' with other copies or options");
}

enum ctl_exit install_recovery_run(const struct ctl *ctl, const struct service *s, const struct bundle *b,
                                   int64_t committed)
{
    const struct layout *l = s->layout;
    struct data_dir data;
    struct path draft = path_format("%s/" INSTALL_RECOVERY_DRAFT "%" PRId64, l->data_dir.text, b->node->id);
    enum ctl_exit status = service_stop(s);
    if (status != CTL_OK || (status = data_dir_prepare(l)) != CTL_OK || (status = data_dir_inspect(l, &data)) != CTL_OK)
        return status;
    bool only_copies = json_is_true(json_object_get(b->recovery, "only_copies"));
    bool uses_own = data.has_data && !only_copies;
    bool is_made = file_exists(path_format("%s/" JOIN_FILE, draft.text).text) &&
                   !file_exists(path_format("%s/" JOIN_RECOVERING, draft.text).text);
    if (!is_made && !uses_own && json_array_size(json_object_get(b->recovery, "copies")) == 0)
        return ctl_say(CTL_INPUT,
                       "%s has no data to recover; mount its disk, or run 'holdfast setup recover' with another "
                       "machine or with a backup",
                       l->data_dir.text);
    if (!is_made && (status = file_make_directory(draft.text, layout_for_user(l, 0700))) == CTL_OK)
        status = recover_into(ctl, draft.text, b, uses_own ? l->data_dir.text : NULL, only_copies ? 0 : committed);
    if (status == CTL_OK && data.has_data)
        status = data_dir_set_aside(l);
    return status == CTL_OK ? data_dir_adopt(l, draft.text) : status;
}
