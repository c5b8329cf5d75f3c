/* service.c - chooses between systemctl and daemon.c. */
#include "node/cli/full/service.h"
#include "node/cli/full/daemon.h"
#include "node/cli/setup/settings_edit.h"
#include "store/base/clock.h"
#include "node/cli/spawn/proc_stat.h"
#include "node/cli/spawn/spawn.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define STOP_MS 30000 /* As TimeoutStopSec in the unit. */
#define STOP_POLL_MS 20
#define PROPERTY_BYTES 64

static void drop_input(const void *unused)
{
    (void)unused;
    spawn_redirect(STDIN_FILENO, "/dev/null", O_RDONLY);
}

/* Runs a program with `output` as its standard output. Returns true if it exits with status 0. */
static bool run(int output, const char *const *argv)
{
    const int streams[] = {STDIN_FILENO, output, STDERR_FILENO};
    return spawn_wait(spawn_start(&(struct spawn){(char *const *)argv, .streams = streams, .prepare = drop_input})) ==
           0;
}

/* Returns the property of the node's unit, or "". */
static const char *property(const struct layout *l, const char *name, char ret[PROPERTY_BYTES])
{
    int ends[2];
    ret[0] = '\0';
    if (pipe2(ends, O_CLOEXEC) != 0)
        return ret;
    bool ok = run(ends[1], (const char *const[]){"systemctl", "show", "--value", "--property", name, l->unit, NULL});
    close(ends[1]);
    ssize_t len = ok ? read(ends[0], ret, PROPERTY_BYTES - 1) : 0;
    close(ends[0]);
    ret[len > 0 ? len : 0] = '\0';
    ret[strcspn(ret, "\n")] = '\0';
    return ret;
}

static enum ctl_exit systemctl(const struct service *s, const char *verb, const char *option)
{
    if (run(STDERR_FILENO, (const char *const[]){"systemctl", verb, option, s->layout->unit, NULL}))
        return CTL_OK;
    return ctl_say(CTL_OUTPUT, "'systemctl %s %s' failed; fix the error above, and repeat the command", verb,
                   s->layout->unit);
}

/* A node that was started directly stays so until it stops, even if the unit has been installed since. */
static bool has_unit(const struct layout *l)
{
    char state[PROPERTY_BYTES];
    return l->is_system && file_exists("/run/systemd/system") && daemon_pid(l) == 0 &&
           property(l, "LoadState", state)[0] != '\0' && strcmp(state, "not-found") != 0;
}

void service_init(struct service *s, struct layout *l)
{
    *s = (struct service){.layout = l, .has_systemd = has_unit(l)};
    struct path data_dir = settings_value(l->settings.text, "data_dir");
    if (!s->has_systemd && data_dir.text[0] == '/')
        l->data_dir = data_dir;
}

pid_t service_pid(const struct service *s)
{
    char pid[PROPERTY_BYTES];
    return s->has_systemd ? (pid_t)strtol(property(s->layout, "MainPID", pid), NULL, 10) : daemon_pid(s->layout);
}

enum ctl_exit service_enable(const struct service *s)
{
    return s->has_systemd ? systemctl(s, "enable", "--quiet") : CTL_OK;
}

bool service_has_failed(const struct service *s)
{
    char state[PROPERTY_BYTES];
    if (s->has_systemd)
        return strcmp(property(s->layout, "ActiveState", state), "failed") == 0;
    return daemon_pid(s->layout) == 0;
}

/* An edited unit may add credentials, variables or flags that a check outside the unit lacks. */
static bool is_unit_edited(const struct layout *l)
{
    char paths[PROPERTY_BYTES];
    return property(l, "DropInPaths", paths)[0] != '\0' ||
           strncmp(property(l, "FragmentPath", paths), "/etc/", strlen("/etc/")) == 0;
}

/* Before systemd starts a node, the node's directories may be missing or have another owner. */
enum ctl_exit service_check(const struct service *s)
{
    return s->has_systemd && (service_pid(s) == 0 || is_unit_edited(s->layout)) ? CTL_OK : daemon_check(s->layout);
}

enum ctl_exit service_start(const struct service *s)
{
    if (service_pid(s) != 0)
        return CTL_OK;
    enum ctl_exit status = service_check(s);
    if (status == CTL_OK && s->has_systemd && service_has_failed(s))
        status = systemctl(s, "reset-failed", "--quiet");
    if (status != CTL_OK)
        return status;
    return s->has_systemd ? systemctl(s, "start", "--no-block") : daemon_start(s->layout);
}

enum ctl_exit service_stop(const struct service *s)
{
    if (s->has_systemd)
        return systemctl(s, "stop", "--quiet");
    pid_t pid = daemon_pid(s->layout);
    if (pid != 0 && kill(pid, SIGTERM) != 0 && errno != ESRCH)
        return ctl_say(CTL_OUTPUT, "cannot stop the node, process %d: %s", pid, strerror(errno));
    uint64_t deadline_ms = clock_monotonic_ms() + STOP_MS;
    for (; daemon_pid(s->layout) != 0 || proc_stat_of(pid).state != PROCESS_EXITED; poll(NULL, 0, STOP_POLL_MS))
        if (clock_monotonic_ms() > deadline_ms)
            return ctl_say(CTL_TIMED_OUT, "the node has not exited after %d s; read %s, or run 'kill -KILL %d'",
                           STOP_MS / 1000, s->layout->log.text, pid);
    return CTL_OK;
}

void service_show_log(const struct service *s)
{
    if (s->has_systemd)
        run(STDERR_FILENO, (const char *const[]){"journalctl", "--no-pager", "--output=cat", "--lines=8", "--unit",
                                                 s->layout->unit, NULL});
    else
        daemon_show_log(s->layout);
}

struct path service_log_command(const struct service *s)
{
    if (s->has_systemd)
        return path_format("journalctl -u %s", s->layout->unit);
    return path_format("tail %s", path_quote(s->layout->log.text).text);
}
