/* unreleased.c - recognizes the commands as the Lua client spells them: LOCK VERB name session OPTION... */
#include "node/cli/bridge/unreleased.h"
#include "store/base/escape.h"
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#define FIRST_OPTION 4
#define SHOWN_BYTES_MAX 1024 /* Of a lock's name. */

static bool is_lock_command(struct request command, const char *verb)
{
    for (size_t i = FIRST_OPTION; i < command.n; i++)
        if (bytes_is_word(command.args[i], "OWNER"))
            return false;
    return command.n >= FIRST_OPTION && bytes_is_word(command.args[0], "LOCK") &&
           bytes_is_word(command.args[1], verb) && bytes_is_word(command.args[3], "-");
}

void unreleased_count(struct unreleased *u, const struct host *host, struct request command,
                      const struct resp_value *reply)
{
    if ((reply->type != RESP_INT && reply->type != RESP_ARRAY) || reply->n == 0)
        return;
    if (is_lock_command(command, "REQUEST") || is_lock_command(command, "ACQUIRE")) {
        if (u->n_grants++ == 0)
            u->stderr_fd = host_open_stderr(host);
    } else if (is_lock_command(command, "RELEASE")) {
        if (u->n_grants > 1)
            u->n_grants--;
        else
            unreleased_reset(u);
    }
}

void unreleased_warn(const struct unreleased *u, const struct resp_value *names)
{
    struct pollfd writable = {.fd = u->stderr_fd, .events = POLLOUT};
    char name[SHOWN_BYTES_MAX];
    for (int64_t i = 0; i < names->n && poll(&writable, 1, 0) == 1; i++)
        dprintf(u->stderr_fd,
                "holdfast: lock '%s' was released because the task or goroutine that held it ended; unlock it there, "
                "or acquire it with an owner to keep it across tasks\n",
                escape_line(bytes_at(names->parts[i].bytes, names->parts[i].len), name, sizeof name));
}

void unreleased_reset(struct unreleased *u)
{
    if (u->n_grants > 0 && u->stderr_fd >= 0)
        close(u->stderr_fd);
    u->n_grants = 0;
}
