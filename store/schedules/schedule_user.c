/* schedule_user.c - the user is the one under whom the schedule's name is recorded (holdings.h). The payload's record is
 * written only with a definition, so a user who was created after it merely has the same name. */
#include "store/schedules/schedule_user.h"
#include "store/coordination/users.h"
#include <stdcountof.h>

/* The user default cannot be removed, and is disabled to close a cluster and not to dismiss a person. */
static bool belongs_to_cluster(struct bytes user)
{
    return user.len == 0 || bytes_equal(user, bytes_of_text(USER_DEFAULT));
}

/* The state does not know the table of commands. A test compares these names with ACL DRYRUN. */
static bool allows_command(struct bytes rights)
{
    static const char *const names[] = {"@all", "@write", "@slow", "@jobs", "schedule", "schedule|set"};
    bool is_allowed = false;
    for (struct bytes word; user_next_word(&rights, &word);)
        for (size_t i = 0; user_word_kind(word) == WORD_COMMANDS && i < countof(names); i++)
            if (bytes_equal(bytes_at(word.base + 1, word.len - 1), bytes_of_text(names[i])))
                is_allowed = word.base[0] == '+';
    return is_allowed;
}

bool schedule_is_permitted(struct op_context *cx, const struct schedule *s, struct bytes rights)
{
    const struct bytes queue = schedule_text(s, SCHEDULE_QUEUE);
    work_add(&cx->work, rights.len);
    return allows_command(rights) && users_rights_allow(cx, rights, 'R', &s->name) &&
           users_rights_allow(cx, rights, 'W', &s->name) && users_rights_allow(cx, rights, 'W', &queue);
}

enum schedule_stop schedule_stop_for(struct op_context *cx, const struct schedule *s, struct bytes user)
{
    struct user u;
    if (belongs_to_cluster(user))
        return STOP_NONE;
    const struct row *payload = jobs_record(cx, JOB_KIND_SCHEDULE_PAYLOAD, s->name);
    int64_t latest = s->fields[SCHEDULE_USER_CREATED];
    if (latest == 0 && payload != nullptr)
        latest = (int64_t)payload->version;
    if (!users_find(cx->rows, user, &u))
        return latest == SCHEDULE_USER_AWAITED ? STOP_USER_MISSING : STOP_USER_REMOVED;
    if ((int64_t)u.created > latest)
        return STOP_USER_REMOVED;
    if (!u.on)
        return STOP_USER_DISABLED;
    return schedule_is_permitted(cx, s, u.rights) ? STOP_NONE : STOP_USER_NOT_PERMITTED;
}

enum schedule_stop schedule_stop_of(struct op_context *cx, const struct schedule *s)
{
    if (cx->level < LEVEL_SEVENTH)
        return STOP_NONE;
    const struct user_name name = job_names_user(cx, JOB_KIND_SCHEDULE, s->name);
    return schedule_stop_for(cx, s, user_name_bytes(&name));
}

struct user_name schedule_user(struct op_context *cx, const struct schedule *s)
{
    const struct user_name name = job_names_user(cx, JOB_KIND_SCHEDULE, s->name);
    return belongs_to_cluster(user_name_bytes(&name)) ? (struct user_name){} : name;
}

void schedule_tie_to_user(struct op_context *cx, struct schedule *s)
{
    struct user u;
    if (s->fields[SCHEDULE_USER_CREATED] != SCHEDULE_USER_AWAITED)
        return;
    const struct user_name name = schedule_user(cx, s);
    if (name.len > 0 && users_find(cx->rows, user_name_bytes(&name), &u))
        s->fields[SCHEDULE_USER_CREATED] = (int64_t)u.created;
}

/* holdings.c takes the user from the running command, and records none for an import. */
bool schedule_define_for(struct op_context *cx, struct schedule *s, struct bytes payload, struct bytes user)
{
    const struct caller caller = cx->caller;
    const struct command *command = cx->nesting.command, set = {.op = OP_SCHEDULE_SET};
    cx->caller = (struct caller){.name = user};
    cx->nesting.command = &set;
    bool ok = schedule_define(cx, s, payload);
    cx->caller = caller;
    cx->nesting.command = command;
    return ok;
}
