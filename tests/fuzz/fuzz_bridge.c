/* fuzz_bridge.c - the protocol between Lua and `holdfast bridge`. Every reply has the form that Lua expects.
 * Input: the bytes that Lua writes before it closes the pipe. Because the pipe is closed, no request sleeps.
 *
 * The linker redirects the calls that would open files or connections to this file. The reply to a command is its last
 * argument, parsed as RESP. */
#include "node/cli/bridge/body.h"
#include "node/cli/bridge/worker.h"
#include "node/cli/spawn/mailbox.h"
#include "node/client/client.h"
#include "tests/fuzz/fuzz.h"
#include <unistd.h>

typeof(client_open) __wrap_client_open, __real_client_open;
typeof(client_call) __wrap_client_call;
typeof(client_call_wait) __wrap_client_call_wait;
typeof(client_read_many) __wrap_client_read_many;
typeof(pipes_send) __wrap_pipes_send;
typeof(pipes_send_reply) __wrap_pipes_send_reply;
typeof(pipes_keep_open) __wrap_pipes_keep_open;
typeof(mailbox_open) __wrap_mailbox_open;
int __wrap_socket(int domain, int type, int protocol);

/* ---- In place of the cluster ---- */

int __wrap_socket(int domain, int type, int protocol)
{
    (void)domain, (void)type, (void)protocol;
    fuzz_must(false, "this file replaces every call that connects");
    return -1;
}

int __wrap_client_open(const struct client_options *options, struct client **ret)
{
    const struct client_options without_files = {.nodes = "127.0.0.1:1",
                                                 .profile = "none",
                                                 .user = options->user,
                                                 .password = options->password,
                                                 .database = options->database,
                                                 .timeout_ms = options->timeout_ms,
                                                 .session_ttl_ms = options->session_ttl_ms,
                                                 .session_name = options->session_name};
    return __real_client_open(&without_files, ret);
}

int __wrap_client_call(struct client *c, bool is_write, int argc, const char *const *argv, const size_t *lens,
                       struct resp_value **ret)
{
    size_t used;
    fuzz_must(c != NULL && argc > 0, "a call has a client and a command");
    size_t len = lens != NULL ? lens[argc - 1] : strlen(argv[argc - 1]);
    if (resp_value_parse(argv[argc - 1], len, &used, ret) != RESP_VALUE_DONE)
        return is_write ? CLIENT_EUNKNOWN : CLIENT_EUNAVAILABLE;
    fuzz_accepted = true;
    return 0;
}

int __wrap_client_call_wait(struct client *c, bool is_write, unsigned wait_ms, int argc, const char *const *argv,
                            const size_t *lens, struct resp_value **ret)
{
    (void)wait_ms;
    return __wrap_client_call(c, is_write, argc, argv, lens, ret);
}

int __wrap_client_read_many(struct client *c, size_t n, const struct client_request *requests, struct resp_value **ret)
{
    for (size_t i = 0; i < n; i++) {
        int rc = __wrap_client_call(c, false, requests[i].argc, requests[i].argv, requests[i].lens, &ret[i]);
        if (rc != 0) {
            while (i > 0)
                resp_value_free(ret[--i]);
            return rc;
        }
    }
    return 0;
}

/* ---- In place of Lua ---- */

static void check_body(const char *body, size_t len)
{
    struct resp_value *v = NULL;
    struct buf again = {0};
    size_t used = 0, mark = len > 0 && body[0] == '!';
    fuzz_must(resp_value_parse(body + mark, len - mark, &used, &v) == RESP_VALUE_DONE && mark + used == len,
              "a body is one value");
    fuzz_must(mark == 0 || (v->type == RESP_ARRAY && v->n == 2), "a failure has a message and a code");
    body_value(&again, v);
    fuzz_must(bytes_equal(bytes_at(again.text, again.len), bytes_at(body + mark, used)), "a body has only Lua's types");
    buf_release(&again);
    resp_value_free(v);
}

bool __wrap_pipes_send(struct pipes *p, const void *bytes, size_t len)
{
    (void)p;
    fuzz_must(len > 0 && *(const char *)bytes == '\n', "anything but a reply is a heartbeat or the marker of a resync");
    return true;
}

/* A reply has three lines before its body: the body's length, the clock and the status. */
bool __wrap_pipes_send_reply(struct pipes *p, const char *head, struct bytes body)
{
    const char *at = head;
    (void)p;
    for (int line = 0; line < 3; line++, at++) {
        at = strchr(at, '\n');
        fuzz_must(at != NULL, "a reply has a header");
    }
    fuzz_must(*at == '\0' && strtoul(head, NULL, 10) == body.len, "the header has the length of the body");
    check_body((const char *)body.base, body.len);
    return true;
}

int __wrap_mailbox_open(const char *path)
{
    (void)path;
    return -1;
}

/* The input must end. */
void __wrap_pipes_keep_open(struct pipes *p)
{
    (void)p;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    static struct host host;
    char path[32];
    struct pipes *pipes = pipes_open(-1);
    fuzz_must(pipes != NULL && (host.pid != 0 || host_open(&host, getpid())), "the bridge starts");
    if (len > 0 && len <= pipes_capacity(pipes)) {
        snprintf(path, sizeof path, "/proc/self/fd/%d", pipes_request_fd(pipes));
        fuzz_write_file(path, bytes, len);
        worker_run(pipes, &host);
    }
    pipes_close(pipes);
    return 0;
}
