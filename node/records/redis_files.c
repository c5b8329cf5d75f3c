/* redis_files.c - an AOF is any of Redis's commands, and RDB changes with each release: what reads both right is Redis.
 * One is started on a copy in a private folder, without a port. It takes an RDB file for the beginning of an AOF, so
 * all are loaded as that. */
#include "node/records/sources.h"
#include "node/transfer/draft.h"
#include "store/files/copy.h"
#include <fcntl.h>
#include <fnmatch.h>
#include <ftw.h>
#include <glob.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_MS 20
#define NOT_FOUND 127
#define MANIFEST ".manifest"
#define PATH_BYTES (PATH_MAX + 300)

struct stand_in {
    struct job *job;
    const char *source;
    char folder[sizeof((struct sockaddr_un *)0)->sun_path - 16];
    char name[NAME_MAX + 1]; /* appendfilename */
    pid_t pid;               /* 0: none runs. */
};

/* ---- Its files ---- */

static bool copy_in(struct stand_in *r, const char *from, const char *below, const char *name)
{
    char to[PATH_BYTES], error[256];
    snprintf(to, sizeof to, "%s/%s", r->folder, below);
    mkdir(to, 0700);
    snprintf(to, sizeof to, "%s/%s/%s", r->folder, below, name);
    return copy_bytes(from, to, error) == 0 || job_fail(r->job, JOB_INPUT, "%s", error);
}

/* NAME.manifest, and each file that it lists. */
static bool copy_parts(struct stand_in *r, const char *manifest)
{
    char line[1024], part[NAME_MAX + 1], path[PATH_BYTES];
    const char *name = basename(manifest);
    snprintf(r->name, sizeof r->name, "%.*s", (int)(strlen(name) - strlen(MANIFEST)), name);
    FILE *file = fopen(manifest, "re");
    if (file == NULL)
        return job_fail_errno(r->job, JOB_INPUT, manifest);
    bool ok = copy_in(r, manifest, "appendonlydir", name);
    while (ok && fgets(line, sizeof line, file) != NULL) {
        if (sscanf(line, "file %255[^ /]", part) != 1 || strstr(line, " type h") != NULL)
            continue;
        snprintf(path, sizeof path, "%.*s%s", (int)(name - manifest), manifest, part);
        ok = copy_in(r, path, "appendonlydir", part);
    }
    fclose(file);
    return ok;
}

static bool copy_folder(struct stand_in *r)
{
    char pattern[PATH_BYTES];
    glob_t found = {0};
    snprintf(pattern, sizeof pattern, "%s/*" MANIFEST, r->source);
    bool ok = glob(pattern, 0, NULL, &found) == 0 && found.gl_pathc == 1
                  ? copy_parts(r, found.gl_pathv[0])
                  : job_fail(r->job, JOB_INPUT,
                             "%s is not a Redis appendonlydir: expected a directory with exactly one " MANIFEST " file",
                             r->source);
    globfree(&found);
    return ok;
}

static bool copy_files(struct stand_in *r)
{
    struct stat st;
    const char *ending = strrchr(r->source, '.');
    if (stat(r->source, &st) == 0 && S_ISDIR(st.st_mode))
        return copy_folder(r);
    if (fnmatch("*.[0-9]*.@(incr|base).@(aof|rdb)", basename(r->source), FNM_EXTMATCH) == 0)
        return job_fail(r->job, JOB_INPUT, "%s is one part of a multi-part AOF: import its directory instead",
                        r->source);
    return ending != NULL && strcmp(ending, MANIFEST) == 0 ? copy_parts(r, r->source)
                                                           : copy_in(r, r->source, ".", r->name);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st;
    (void)type;
    (void)at;
    return remove(path);
}

/* ---- Its process ---- */

static void become_redis(struct stand_in *r)
{
    char *argv[] = {"redis-server",
                    "--port",
                    "0",
                    "--unixsocket",
                    "socket",
                    "--save",
                    "",
                    "--appendonly",
                    "yes",
                    "--appendfilename",
                    r->name,
                    "--aof-load-truncated",
                    "no",
                    "--databases",
                    "1024",
                    "--loglevel",
                    "warning",
                    NULL};
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    int log = chdir(r->folder) == 0 ? open("log", O_WRONLY | O_CREAT, 0600) : -1;
    if (log >= 0 && dup2(log, STDOUT_FILENO) >= 0 && dup2(log, STDERR_FILENO) >= 0) {
        execvp(argv[0], argv);
        execvp("valkey-server", argv);
    }
    _exit(NOT_FOUND);
}

/* Its last two complaints: the first often has the reason, the second what follows from it. */
/* The phrases only choose which lines of Redis's log are quoted. No decision depends on them. */
static bool explain_end(struct stand_in *r, int status)
{
    char path[PATH_BYTES], line[1024], said[2][200] = {"", ""};
    if (WIFEXITED(status) && WEXITSTATUS(status) == NOT_FOUND)
        return job_fail(
            r->job, JOB_INPUT,
            "reading %s requires redis-server or valkey-server, but neither is in PATH: install one of them",
            r->source);
    snprintf(path, sizeof path, "%s/log", r->folder);
    FILE *log = fopen(path, "re");
    while (log != NULL && fgets(line, sizeof line, log) != NULL) {
        const char *text = strstr(line, " # ");
        if (text == NULL || strstr(text, "WARNING") != NULL || strstr(text, "Server initialized") != NULL) {
            continue;
        }
        memcpy(said[0], said[1], sizeof said[0]);
        snprintf(said[1], sizeof said[1], "%.*s", (int)strcspn(text + 2, "\n"), text + 2);
    }
    if (log != NULL)
        fclose(log);
    return job_fail(r->job, JOB_INPUT,
                    "Redis cannot read %s; the file is corrupt, truncated, or from a newer Redis version:%s%s",
                    r->source, strstr(said[0], "Configuration loaded") == NULL ? said[0] : "", said[1]);
}

static bool has_loaded(const struct stand_in *r, struct dialog *d)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof address.sun_path, "%s/socket", r->folder);
    channel_close(&d->channel);
    d->channel.fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    bool loaded = d->channel.fd >= 0 &&
                  connect(d->channel.fd, (const struct sockaddr *)&address, sizeof address) == 0 &&
                  dialog_ask(d, RESP_INT, DIALOG_NO_ARG, "DBSIZE");
    r->job->fault = JOB_FINE; /* Not yet; or it ends, and says why. */
    return loaded;
}

static bool start(struct stand_in *r, struct dialog *d)
{
    int status = 0;
    r->pid = fork();
    if (r->pid == 0)
        become_redis(r);
    if (r->pid < 0)
        return job_fail_errno(r->job, JOB_INPUT, "redis-server");
    while (waitpid(r->pid, &status, WNOHANG) == 0) {
        if (has_loaded(r, d))
            return true;
        job_tell(r->job, "redis-server is loading %s", r->source);
        poll(NULL, 0, POLL_MS);
    }
    r->pid = 0;
    return explain_end(r, status);
}

bool source_read_redis_files(const struct source *source, struct sink *s)
{
    struct stand_in r = {.job = s->job, .source = source->name, .name = "appendonly.aof"};
    struct dialog d = {.job = s->job, .name = source->name, .fault = JOB_INPUT, .timeout_ms = source->timeout_ms};
    if (snprintf(r.folder, sizeof r.folder, "%s/holdfast-XXXXXX", draft_folder()) >= (int)sizeof r.folder)
        return job_fail(s->job, JOB_OUTPUT, "TMPDIR is too long for a Unix socket path: set it to a shorter path");
    if (mkdtemp(r.folder) == NULL)
        return job_fail_errno(s->job, JOB_OUTPUT, r.folder);
    channel_init(&d.channel);
    bool ok = copy_files(&r) && start(&r, &d) && source_scan_redis(&d, s);
    dialog_close(&d);
    if (r.pid > 0 && kill(r.pid, SIGKILL) == 0)
        waitpid(r.pid, NULL, 0);
    nftw(r.folder, remove_one, 4, FTW_DEPTH | FTW_PHYS);
    return ok;
}
