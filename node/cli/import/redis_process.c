/* redis_process.c - starts a server without a TCP port on a copy of Redis data files. Redis and Valkey cannot read each
 * other's newer files, so every server in PATH is tried until one has loaded all of the data. */
#include "node/client/fields.h"
#include "node/cli/import/redis.h"
#include "node/cli/transfer/cleanup.h"
#include "node/cli/spawn/spawn.h"
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_MS 20
#define PROGRAMS_MAX 8
#define PATH_BYTES (PATH_MAX + 64)
#define NOT_RUN 127
#define FIRST_VERSION_WITH_MANIFESTS 7

/* Why a server did not load the files. A later value says more about the files themselves. */
enum problem { PROBLEM_NOT_RUN, PROBLEM_TOO_NEW, PROBLEM_COMMAND, PROBLEM_CORRUPT, PROBLEM_MODULE };

struct attempt {
    char program[PATH_BYTES], real_path[PATH_MAX];
    enum problem problem;
    char log_line[240];
};

struct launcher {
    const struct redis_copy *copy;
    struct dialog *dialog;
    char directory[PATH_BYTES]; /* The server's. */
    struct attempt attempts[PROGRAMS_MAX];
    size_t n_attempts;
    pid_t pid;
};

/* ---- Finding servers ---- */

/* Valkey may also be installed as a link named redis-server, so real paths are compared. */
static void find_programs(struct launcher *l, const char *name)
{
    const char *search = getenv("PATH");
    for (const char *at = search != NULL ? search : "/usr/bin:/bin"; *at != '\0' && l->n_attempts < PROGRAMS_MAX;) {
        size_t len = strcspn(at, ":"), first = 0;
        struct attempt *a = &l->attempts[l->n_attempts];
        snprintf(a->program, sizeof a->program, "%.*s/%s", (int)len, at, name);
        at += len + (at[len] == ':');
        if (len == 0 || access(a->program, X_OK) != 0 || realpath(a->program, a->real_path) == NULL)
            continue;
        while (strcmp(l->attempts[first].real_path, a->real_path) != 0)
            first++;
        l->n_attempts += first == l->n_attempts;
    }
}

/* ---- One server ---- */

static void prepare(const void *directory)
{
    cleanup_join();
    if (chdir(directory) != 0 || !spawn_redirect(STDOUT_FILENO, "log", O_WRONLY | O_CREAT) ||
        dup2(STDOUT_FILENO, STDERR_FILENO) < 0)
        _exit(NOT_RUN);
}

static void on_exec_error(const void *unused)
{
    (void)unused;
    perror("cannot run it");
}

/* It runs by its real path, because an entry of PATH can be relative. It takes its role from argv[0]. */
static pid_t start_server(const struct launcher *l, struct attempt *a)
{
    // clang-format off
    char *argv[] = {basename(a->program), "--port", "0", "--unixsocket", "socket", "--save", "", "--appendonly", "yes",
                    "--aof-load-truncated", "no", "--auto-aof-rewrite-percentage", "0", "--databases", "1024",
                    "--loglevel", "warning", NULL};
    // clang-format on
    char *const secrets[] = {"HOLDFAST_PASSWORD", "REDISCLI_AUTH", nullptr};
    return spawn_start(
        &(struct spawn){argv, a->real_path, secrets, .dies_with_parent = true, prepare, on_exec_error, l->directory});
}

void redis_process_stop(pid_t pid)
{
    cleanup_set_child(0);
    if (pid > 0 && kill(pid, SIGKILL) == 0)
        spawn_wait(pid);
}

/* The path of a socket is limited to 107 bytes, so a longer one goes through a descriptor of its directory. */
static bool connect_socket(const struct launcher *l)
{
    struct channel *ch = &l->dialog->channel;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int directory = open(l->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (snprintf(address.sun_path, sizeof address.sun_path, "%s/socket", l->directory) >= (int)sizeof address.sun_path)
        snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/socket", directory);
    channel_close(ch);
    ch->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    bool ok = ch->fd >= 0 && connect(ch->fd, (const struct sockaddr *)&address, sizeof address) == 0;
    if (directory >= 0)
        close(directory);
    return ok;
}

/* False: the server has exited. */
static bool await_loaded(struct launcher *l, struct attempt *a)
{
    struct job *job = l->copy->job;
    int status = 0;
    while (waitpid(l->pid, &status, WNOHANG) == 0) {
        if (connect_socket(l) && dialog_ask(l->dialog, RESP_INT, DIALOG_NO_ARG, "DBSIZE"))
            return true;
        job->fault = JOB_FINE;
        job_tell(job, "%s is loading %s", a->program, l->copy->source);
        poll(NULL, 0, POLL_MS);
    }
    l->pid = 0;
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL)
        snprintf(a->log_line, sizeof a->log_line, "it was killed, perhaps for lack of memory");
    return false;
}

/* A server has no exit status or code for these cases, so the words of its log choose the message. */
static enum problem problem_of(const struct launcher *l, const char *line)
{
    if (strcasestr(line, "module") != NULL)
        return PROBLEM_MODULE;
    if (strstr(line, "RDB format version") != NULL ||
        (l->copy->has_valkey_format && strstr(line, "Bad file format") != NULL))
        return PROBLEM_TOO_NEW;
    if (strstr(line, "Unknown command") != NULL || strstr(line, "AOF-loading-client") != NULL)
        return PROBLEM_COMMAND;
    return strstr(line, "RDB") != NULL || strstr(line, "AOF") != NULL || strstr(line, "append only") != NULL
               ? PROBLEM_CORRUPT
               : PROBLEM_NOT_RUN;
}

/* The first complaint about the files has the reason. Without one, the last line is the best guess. */
static void read_log(const struct launcher *l, struct attempt *a)
{
    char path[PATH_BYTES + 8], line[1024];
    snprintf(path, sizeof path, "%s/log", l->directory);
    FILE *log = a->log_line[0] == '\0' ? fopen(path, "re") : NULL;
    while (log != NULL && a->problem == PROBLEM_NOT_RUN && fgets(line, sizeof line, log) != NULL) {
        const char *mark = strstr(line, " # "), *text = mark != NULL ? mark + strlen(" # ") : line;
        if (strstr(text, "WARNING") != NULL || text[0] == '\n')
            continue;
        a->problem = problem_of(l, text);
        snprintf(a->log_line, sizeof a->log_line, "%.*s", (int)strcspn(text, "\n"), text);
    }
    if (log != NULL)
        fclose(log);
}

/* A server ignores a command of an AOF that fails, such as one with a newer option. Redis 6 ignores manifests. */
static bool has_loaded_all(struct launcher *l, struct attempt *a)
{
    char version[32];
    int64_t n_errors = 0;
    struct resp_value *info = redis_info(l->dialog);
    if (info == NULL)
        return false;
    fields_number(info->bytes, "unexpected_error_replies", &n_errors);
    fields_copy(info->bytes, "redis_version", version, sizeof version);
    resp_value_free(info);
    if (l->copy->n_parts == 0 || strtol(version, NULL, 10) >= FIRST_VERSION_WITH_MANIFESTS)
        return n_errors == 0;
    a->problem = PROBLEM_TOO_NEW;
    snprintf(a->log_line, sizeof a->log_line, "version %s cannot read a multi-part AOF", version);
    return false;
}

static bool try_program(struct launcher *l, struct attempt *a)
{
    struct job *job = l->copy->job;
    snprintf(l->directory, sizeof l->directory, "%s/server%d", l->copy->directory, (int)(a - l->attempts));
    if (!redis_copy_link(l->copy, l->directory))
        return false;
    l->pid = start_server(l, a);
    if (l->pid < 0)
        return job_fail_errno(job, JOB_INPUT, a->program);
    cleanup_set_child(l->pid);
    if (await_loaded(l, a) && has_loaded_all(l, a))
        return true;
    redis_process_stop(l->pid);
    read_log(l, a);
    return false;
}

/* ---- All of them ---- */

static bool explain(const struct launcher *l)
{
    const struct redis_copy *c = l->copy;
    const struct attempt *a = l->attempts;
    char reason[PATH_BYTES + 300];
    for (size_t i = 1; i < l->n_attempts; i++)
        a = l->attempts[i].problem > a->problem ? &l->attempts[i] : a;
    /* An older server advises to repair a file in the format of Valkey 9, which would destroy it. */
    bool is_misread = a->problem == PROBLEM_TOO_NEW && c->has_valkey_format;
    snprintf(reason, sizeof reason, "%s: %s", a->program, is_misread ? "unknown format" : a->log_line);
    if (a->problem == PROBLEM_MODULE)
        return job_fail(
            c->job, JOB_INPUT,
            "%s has data of a Redis module: import from a running server that has the module, with --skip (%s)",
            c->source, reason);
    if (a->problem == PROBLEM_TOO_NEW)
        return job_fail(c->job, JOB_INPUT,
                        "%s was written by %s, which is too new for the servers in PATH: add that version to PATH, or "
                        "import from the running server (%s)",
                        c->source, c->writer[0] != '\0' ? c->writer : "a version", reason);
    if (a->problem == PROBLEM_COMMAND)
        return job_fail(c->job, JOB_INPUT,
                        "%s has a command that is too new for the servers in PATH, or that fails: add the version that "
                        "wrote it to PATH, or import from the running server (%s)",
                        c->source, reason);
    if (a->problem == PROBLEM_CORRUPT)
        return job_fail(c->job, JOB_INPUT, "Redis cannot read %s: it is corrupt or truncated (%s)", c->source, reason);
    return job_fail(c->job, JOB_INPUT, "the server for reading %s has failed (%s)", c->source, reason);
}

bool redis_process_start(const struct redis_copy *c, struct dialog *d, pid_t *ret_pid)
{
    struct launcher l = {.copy = c, .dialog = d};
    find_programs(&l, c->is_valkey ? "valkey-server" : "redis-server");
    find_programs(&l, c->is_valkey ? "redis-server" : "valkey-server");
    if (l.n_attempts == 0)
        return job_fail(
            c->job, JOB_INPUT,
            "reading %s requires redis-server or valkey-server, but neither is in PATH: install one of them",
            c->source);
    for (size_t i = 0; i < l.n_attempts && c->job->fault == JOB_FINE; i++) {
        if (try_program(&l, &l.attempts[i])) {
            *ret_pid = l.pid;
            return true;
        }
    }
    return explain(&l);
}
