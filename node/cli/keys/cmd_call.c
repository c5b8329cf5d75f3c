/* cmd_call.c - `holdfast call`: sends any command of the server, and prints its reply. route.h decides how to send it. */
#include "node/cli/base/json.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/operator.h"
#include "node/cli/base/patience.h"
#include "node/cli/base/payload.h"
#include "node/cli/base/show.h"
#include "node/cli/base/text.h"
#include "node/cli/base/view.h"
#include "node/cli/fences/fenced_call.h"
#include "node/cli/keys/route.h"
#include "node/cli/process/stop_request.h"
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* ---- The reply. The client speaks RESP2, so it has only strings, errors, integers, arrays and nil. ---- */

static void print_lines(const struct resp_value *v)
{
    if (v->type == RESP_ARRAY) {
        for (int64_t i = 0; i < v->n; i++)
            print_lines(&v->parts[i]);
        return;
    }
    if (v->type == RESP_INT)
        printf("%" PRId64, v->n);
    else if (v->bytes != NULL)
        show_key(v->bytes, v->len);
    putchar('\n');
}

/* INFO ends its lines with CR LF, and a terminal would show each CR as an escape. */
static void print_string(const struct resp_value *v)
{
    for (size_t i = 0; i < v->len; i++)
        if (v->bytes[i] != '\r' || v->bytes[i + 1] != '\n' || !text_is_for_terminal())
            putchar(v->bytes[i]);
}

static enum ctl_exit print_reply(const struct ctl *ctl, const struct resp_value *reply)
{
    enum ctl_exit status = CTL_OK;
    if (ctl->options->json) {
        status = ctl_print_json(view_json_as(VIEW_RAW, reply));
    } else if (reply->bytes != NULL) {
        print_string(reply);
        if (!option_given(ctl->options, "raw"))
            putchar('\n');
    } else if (reply->type != RESP_NIL) {
        print_lines(reply);
    }
    return status == CTL_OK && reply->type == RESP_NIL ? CTL_NO : status;
}

/* ---- The request ---- */

static enum ctl_exit report_failure(const struct ctl *ctl, enum route_kind kind, int rc)
{
    if (kind == ROUTE_IDEMPOTENT && rc == CLIENT_EUNAVAILABLE)
        return ctl_say(CTL_UNKNOWN, "the outcome is unknown: no node confirmed the request within %u ms",
                       ctl->timeout_ms);
    enum ctl_exit status = ctl_failed(ctl, rc);
    if (kind == ROUTE_UNKNOWN && rc == CLIENT_EUNKNOWN)
        ctl_note("the command was not retried, because this user may not run COMMAND INFO; grant +command|info");
    return status;
}

/* The server rejects only local and administrative commands in this way. The text is fixed. */
static bool cannot_be_guarded(const struct resp_value *reply)
{
    return reply->type == RESP_ERROR && fnmatch("ERR '*' cannot be used inside 'guard'", reply->bytes, 0) == 0;
}

/* A command of an unknown kind may be a write, so it is fenced if the server allows that. */
static int call(struct client *client, enum route_kind kind, unsigned wait_ms, const struct client_request *r,
                struct resp_value **ret)
{
    bool is_write = kind != ROUTE_READ && kind != ROUTE_IDEMPOTENT;
    if (kind != ROUTE_READ && kind != ROUTE_ADMIN) {
        int rc = fenced_call(client, is_write, wait_ms, r, ret);
        if (rc != 0 || kind != ROUTE_UNKNOWN || !cannot_be_guarded(*ret))
            return rc;
        resp_value_free(*ret);
    }
    return client_call_wait(client, is_write, wait_ms, r->argc, r->argv, r->lens, ret);
}

/* A signal closes the session, so that the cluster does not hand an item to a blocked command whose process is gone. */
static enum ctl_exit send_request(const struct ctl *ctl, enum route_kind kind, const struct client_request *r)
{
    unsigned wait_ms = route_wait_ms(r);
    struct resp_value *reply;
    struct patience patience;
    stop_request_interrupts(ctl->client);
    if (kind == ROUTE_WRITE && wait_ms > 0)
        stop_request_watch();
    patience_begin(&patience, ctl, ctl->timeout_ms + wait_ms);
    int rc = call(ctl->client, kind, wait_ms, r, &reply);
    patience_end(&patience);
    stop_request_interrupts(NULL);
    if (rc != 0)
        return stop_request_signal() != 0 ? CTL_UNKNOWN : report_failure(ctl, kind, rc);
    enum ctl_exit status = ctl_reply(&reply);
    if (status != CTL_OK) /* Here an unknown command is the user's mistake, and no sign of a wrong server. */
        return status == CTL_PROTOCOL ? CTL_REFUSED : status;
    status = print_reply(ctl, reply);
    resp_value_free(reply);
    return fflush(stdout) == 0 ? status : CTL_OUTPUT;
}

/* A client with a session wraps each write in ONCE, so a command that ONCE rejects needs a client without a session. */
static enum ctl_exit route_and_send(struct ctl *ctl, const struct client_request *request)
{
    enum route_kind kind = ROUTE_UNKNOWN;
    enum ctl_exit status = route_check(request);
    if (status != CTL_OK || (ctl->client = ctl_open_writer(ctl, &status)) == NULL)
        return status;
    status = route_check_names(ctl, request);
    if (status == CTL_OK)
        status = route_find(ctl, request, &kind);
    if (status == CTL_OK && (kind == ROUTE_ADMIN || kind == ROUTE_UNKNOWN)) {
        client_close(ctl->client);
        if ((ctl->client = ctl_open(ctl, 0, 0, &status)) != NULL)
            operator_sign(ctl->client);
    }
    if (status == CTL_OK)
        status = send_request(ctl, kind, request);
    client_close(ctl->client);
    return status;
}

/* Puts standard input in place of the word that --stdin names, or else after the last argument. */
static enum ctl_exit add_input(const struct ctl *ctl, struct buf *input, const char **argv, size_t *lens, int *argc)
{
    const char *word = option_text(ctl->options, "stdin");
    int at = 1;
    while (at < ctl->argc && (word == NULL || strcmp(ctl->argv[at], word) != 0))
        at++;
    if (word != NULL && at == ctl->argc)
        return ctl_say(CTL_USAGE, "--stdin names the argument '%s', but the command has no such argument", word);
    enum ctl_exit status = payload_read_input(input);
    if (status != CTL_OK)
        return status;
    if (!buf_append(input, "", 1)) /* route.c reads numbers as C strings. */
        return ctl_failed(ctl, CLIENT_ENOMEM);
    argv[at] = input->text;
    lens[at] = input->len - 1;
    *argc += word == NULL;
    return CTL_OK;
}

/* Other commands accept options at the end, so such an argument is probably a mistake. */
static enum ctl_exit reject_late_option(const struct ctl *ctl)
{
    for (int i = 1; i < ctl->argc && ctl->options->n_before != 1; i++) {
        const char *word = ctl->argv[i];
        for (size_t k = 0; strncmp(word, "--", 2) == 0 && k < ctl->options->n_slots; k++)
            if (strlen(ctl->options->slots[k].name) == strcspn(word + 2, "=") &&
                bytes_begin(bytes_of_text(word + 2), ctl->options->slots[k].name))
                return ctl_say(
                    CTL_USAGE,
                    "'--%s' comes after COMMAND; put an option before COMMAND, or put '--' there to send it as an "
                    "argument",
                    ctl->options->slots[k].name);
    }
    return CTL_OK;
}

static enum ctl_exit cmd_call(struct ctl *ctl)
{
    if (reject_late_option(ctl) != CTL_OK)
        return CTL_USAGE;
    int argc = ctl->argc;
    struct buf input = {0};
    const char **argv = calloc((size_t)argc + 1, sizeof *argv);
    size_t *lens = calloc((size_t)argc + 1, sizeof *lens);
    enum ctl_exit status = CTL_OK;
    if (argv == NULL || lens == NULL) {
        status = ctl_failed(ctl, CLIENT_ENOMEM);
    } else {
        for (int i = 0; i < argc; i++) {
            argv[i] = ctl->argv[i];
            lens[i] = strlen(argv[i]);
        }
        if (option_given(ctl->options, "stdin"))
            status = add_input(ctl, &input, argv, lens, &argc);
        if (status == CTL_OK)
            status = route_and_send(ctl, &(struct client_request){argc, argv, lens});
    }
    buf_release(&input);
    free(argv);
    free(lens);
    stop_request_obey();
    return status;
}

static bool has_command_begun(int argc, char **argv)
{
    (void)argv;
    return argc == 2;
}

// clang-format off
const struct ctl_command call_command = {
    .name = "call", .usage = "[OPTION...] COMMAND [ARGUMENT...]", .group = GROUP_KEYS, .run = cmd_call, .args_min = 1,
    .args_max = INT_MAX, .is_local = true, .has_json = true, .ends_options = has_command_begun,
    .options = OPTIONS(
        {"stdin", "[WORD]", .help = "Read the last argument from standard input, byte for byte. With --stdin=WORD, "
                                    "the input replaces the first ARGUMENT that equals WORD."},
        {"raw", .help = "Do not print a newline after a reply that is a string."},
        OPTION_DATABASE,
        {"namespace", "NAME", .is_valid = namespace_is_valid, .expected = "at most 32768 bytes",
         .help = "Reject keys and names that do not start with 'NAME:'; '' accepts all (default: "
                 "HOLDFAST_NAMESPACE)."}),
    .help = {
        .summary = "Send any server command, and print the reply",
        .details = "Options must come before COMMAND. To send an argument that looks like an option, put '--' before "
                   "COMMAND. The arguments are sent unchanged, so give keys and names with their namespace. "
                   "Commands without them, such as 'SCAN' and 'FLUSHDB', see the whole database.\n"
                   "A read is retried on other nodes. A write or a script is retried too, and is applied exactly "
                   "once. An administrative command such as 'CLIENT KILL' runs on one node, which --nodes can select, "
                   "and is never retried once it was sent. The same holds for every command of a user who may not "
                   "run 'COMMAND INFO'. Commands that need a connection to stay open, such as 'MULTI' and "
                   "'SUBSCRIBE', are rejected.\n"
                   "A string or an integer is printed as it is. An array is printed with one line for each element, "
                   "also of nested arrays; control characters appear as \\xNN, and nil is an empty line. The JSON "
                   "output keeps the nesting. A map is an array of alternating names and values.",
        .timeout = "Give up after TIME, plus the wait of a blocking command such as 'BLPOP' (default: 5 s).",
        .examples = "holdfast call HSET host:web1 cores 8 state up\n"
                    "holdfast call --output json HGETALL host:web1\n"
                    "printf s3cret | holdfast call --stdin HSET host:web1 token",
        .exits = "0\tThe reply was printed.\n"
                 "1\tThe reply is nil, as for a missing key, an unmet condition or a script without a result.\n"
                 "3\tThe cluster is unavailable. The command was not executed.\n"
                 "4\tThe outcome is unknown. The command was executed once or not at all.\n"
                 "5\tThe reply is an error, which is printed to standard error."}};
// clang-format on
