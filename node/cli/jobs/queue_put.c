/* queue_put.c - `holdfast queue put`: one job, or one job for each line of standard input. */
#include "node/values/value_text.h"
#include "node/cli/base/payload.h"
#include "node/cli/jobs/queue.h"
#include "node/cli/base/json.h"
#include "node/cli/base/text.h"
#include "store/base/text_file.h"
#include "store/codec/job_args.h"
#include <stdlib.h>
#include <string.h>

#define CHUNK_BYTES_MAX (4u << 20) /* Of the payloads in one request. */
#define CHUNK_ARGS_MAX (CTL_REQUEST_WORDS_MAX + 2 * QUEUE_PUT_MANY_MAX)

static enum ctl_exit print_id(const struct ctl *ctl, const struct resp_value *id, bool is_new)
{
    if (id->bytes == NULL)
        return ctl_surprised();
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:o, s:b}", "id", ctl_json_bytes(id->bytes, id->len), "created", is_new));
    text_print_value(id->bytes, id->len);
    if (is_new)
        return CTL_OK;
    return ctl_note("job '%s' already exists, so %s", id->bytes,
                    option_given(ctl->options, "replace") ? "its payload was replaced" : "nothing was added");
}

/* ---- One job ---- */

static enum ctl_exit read_payload(const struct ctl *ctl)
{
    return payload_read_at_most(ctl, ctl->argv[2], JOB_PAYLOAD_BYTES_MAX, ctl->value);
}

static enum ctl_exit print_put(const struct ctl *ctl, struct resp_value *reply)
{
    bool is_pair = reply->type == RESP_ARRAY && reply->n == 2;
    return is_pair ? print_id(ctl, &reply->parts[0], reply->parts[1].n != 0) : ctl_surprised();
}

/* ---- One job for each line ---- */

/* Skips empty lines. */
static bool next_line(struct text_lines *lines, struct bytes *ret)
{
    while (text_lines_next(lines, ret))
        if (ret->len > 0)
            return true;
    return false;
}

/* Large input takes several requests, so a bad line must be found before the first. */
static enum ctl_exit check_lines(const struct ctl *ctl, const struct buf *input)
{
    const char *type_name = option_text(ctl->options, "type") != NULL ? option_text(ctl->options, "type") : "raw";
    struct text_lines lines = {buf_bytes(input)};
    int type = value_type_from_name(type_name, strlen(type_name));
    if (type < 0)
        return ctl_say(CTL_USAGE, "invalid value '%s' for --type: expected str, int, float, bool or json", type_name);
    for (struct bytes line; next_line(&lines, &line);) {
        if (line.len > JOB_PAYLOAD_BYTES_MAX)
            return ctl_say(CTL_INPUT, "line %zu has %zu bytes (limit: %d); no job was put", lines.number, line.len,
                           JOB_PAYLOAD_BYTES_MAX);
        if (!value_text_fits(type, &line))
            return ctl_say(CTL_INPUT, "line %zu is not a valid value of type %s; no job was put", lines.number,
                           type_name);
        char what[32];
        snprintf(what, sizeof what, "line %zu", lines.number);
        if (payload_check(ctl, line, what) != CTL_OK)
            return CTL_INPUT;
    }
    if (!next_line(&(struct text_lines){buf_bytes(input)}, &(struct bytes){0}))
        ctl_note("standard input is empty, so no job was put");
    return CTL_OK;
}

/* One QUEUE PUTMANY. */
struct chunk {
    int argc;
    const char *argv[CHUNK_ARGS_MAX];
    size_t lens[CHUNK_ARGS_MAX];
};

/* Returns the number of jobs, which is 0 at the end of the input. */
static int fill_chunk(struct chunk *chunk, const struct ctl_request *head, struct text_lines *lines)
{
    int n = 0;
    size_t bytes = 0;
    chunk->argc = head->argc;
    memcpy(chunk->argv, head->argv, (size_t)head->argc * sizeof *head->argv);
    memcpy(chunk->lens, head->lens, (size_t)head->argc * sizeof *head->lens);
    for (struct bytes line; n < QUEUE_PUT_MANY_MAX && bytes < CHUNK_BYTES_MAX && next_line(lines, &line); n++) {
        const char *type = payload_type(head->ctl, line);
        type = type != nullptr ? type : "raw";
        chunk->argv[chunk->argc] = type;
        chunk->lens[chunk->argc++] = strlen(type);
        chunk->argv[chunk->argc] = (const char *)line.base;
        chunk->lens[chunk->argc++] = line.len;
        bytes += line.len;
    }
    return n;
}

static enum ctl_exit send_chunk(const struct ctl *ctl, const struct chunk *chunk)
{
    struct resp_value *ids;
    enum ctl_exit status = ctl_call(ctl, true, chunk->argc, chunk->argv, chunk->lens, &ids);
    if (status == CTL_OK)
        status = job_call_check(&ids);
    if (status != CTL_OK)
        return status;
    status = ids->type == RESP_ARRAY ? CTL_OK : ctl_surprised();
    for (int64_t i = 0; status == CTL_OK && i < ids->n; i++)
        status = print_id(ctl, &ids->parts[i], true);
    resp_value_free(ids);
    return status;
}

static enum ctl_exit put_lines(const struct ctl *ctl, const struct buf *input)
{
    struct text_lines lines = {buf_bytes(input)};
    enum ctl_exit status = check_lines(ctl, input);
    if (status != CTL_OK)
        return status;
    struct chunk *chunk = malloc(sizeof *chunk);
    if (chunk == NULL)
        return ctl_failed(ctl, CLIENT_ENOMEM);
    const struct ctl_request *head =
        NEW_WRITE(ctl, "QUEUE PUTMANY $1 " WORDS_OF_JOB " [STARTTIMEOUT $start-timeout] JOBS");
    if (option_given(ctl->options, "batch") && !next_line(&(struct text_lines){buf_bytes(input)}, &(struct bytes){0})) {
        struct resp_value *none = NULL; /* This creates an empty batch. */
        status = job_call_send(head, &none);
        resp_value_free(none);
    }
    for (size_t n_put = 0; status == CTL_OK && fill_chunk(chunk, head, &lines) > 0; n_put = lines.number) {
        status = send_chunk(ctl, chunk);
        if (status != CTL_OK && n_put > 0)
            ctl_say(status, "the jobs of lines 1 to %zu were put; the error concerns lines %zu to %zu", n_put,
                    n_put + 1, lines.number);
    }
    free(chunk);
    return status;
}

static enum ctl_exit queue_put(struct ctl *ctl)
{
    bool by_lines = option_given(ctl->options, "lines");
    const char *source = ctl->argc > 2 ? ctl->argv[2] : "-";
    if (!by_lines && ctl->argc == 2)
        return ctl_say(CTL_USAGE, "PAYLOAD is missing; use '-' to read it from standard input");
    if (by_lines && strcmp(source, "-") != 0)
        return ctl_say(CTL_USAGE, "--lines reads the payloads from standard input; omit PAYLOAD");
    if (by_lines && option_given(ctl->options, "id"))
        return ctl_say(CTL_USAGE, "--id names a single job and cannot be used with --lines");
    bool is_unique = option_given(ctl->options, "unique");
    if (is_unique && (by_lines || option_given(ctl->options, "id") || option_given(ctl->options, "batch")))
        return ctl_say(CTL_USAGE, "--unique cannot be used with --lines, --id or --batch");
    if (!is_unique && option_given(ctl->options, "replace"))
        return ctl_say(CTL_USAGE, "--replace needs --unique");
    if (option_given(ctl->options, "max-delay") && !option_given(ctl->options, "replace"))
        return ctl_say(CTL_USAGE, "--max-delay needs --unique and --replace");
    if (!by_lines)
        return action_run(ctl);
    struct buf input = {0};
    enum ctl_exit status = payload_read_lines(&input);
    if (status == CTL_OK)
        status = put_lines(ctl, &input);
    buf_release(&input);
    return status;
}

// clang-format off
const struct ctl_verb queue_put_verb = {
    .name = "put", .usage = "QUEUE PAYLOAD [OPTION...]\nQUEUE --lines [OPTION...]", .args_min = 1, .args_max = 2,
    .run = queue_put,
    .action = ACTION(.prepare = read_payload, .print = print_put,
                     .write = "QUEUE PUT $1 $VALUE [TYPE $TYPE] [ID $id] [UNIQUE $unique] [REPLACE $replace] "
                              "[MAXDELAY $max-delay] [STARTTIMEOUT $start-timeout] " WORDS_OF_JOB),
    .options = OPTIONS(
        OPTION_TYPE_AND_JSON("the payload"),
        {"lines", .help = "Put one job for each nonempty line of standard input, without its line end."},
        {"id", "ID",
         .help = "Set the job's ID. Nothing is added while the queue has a job with this ID (default: auto-N)."},
        {"unique", "KEY",
         .help = "Add nothing while a job with this key is waiting or delayed. KEY is also the default of --group."},
        {"replace", .help = "With --unique, give that job this payload and this delay."},
        {"max-delay", "TIME", OPTION_DURATION_OR_ZERO,
         .help = "With --replace, end the delay at most TIME after the first put."},
        {"start-timeout", "TIME", OPTION_DURATION_OR_ZERO,
         .help = "Make the job dead if no worker takes it within TIME after its delay; 0 is no limit "
                 "(default: the queue's setting)."},
        OPTIONS_OF_JOB("Add the job to a batch, for which 'holdfast queue wait' can wait."),
        OPTION_NAMESPACE),
    .help = {
        .summary = "Add a job to a queue and print its ID",
        .details = "Creates the queue if it does not exist. If PAYLOAD is '-', the payload is read from standard "
                   "input, byte for byte. A payload may have 512 KiB. A Lua or Python worker receives a JSON object or "
                   "array decoded, and reads other text as it reads a key.\n"
                   "With --lines, the input is text in UTF-8, or in UTF-16 or UTF-32 with a byte order mark, and the "
                   "payloads are UTF-8. The entire input is read and validated first. The jobs are then added in order, "
                   "in atomic requests of up to 1000 jobs or about 4 MiB.\n"
                   "A failover does not duplicate a job. Use --id if the command itself may be repeated. --timeout "
                   "limits this command; the time limit of the job is --job-timeout.",
        .examples = "holdfast queue put mail alice@example.com\n"
                    "holdfast queue put mail '{\"to\": \"bob\"}' --priority 5\n"
                    "holdfast queue put reminders call --id r1 --delay 1h\n"
                    "holdfast queue put sync v2 --unique doc:7 --replace --delay 5\n"
                    "printf '%s\\n' a b c | holdfast queue put thumbnails --lines --batch album-7",
        .exits = "0\tThe job was added, or a job with the same --id or --unique exists.\n"
                 "4\tThe outcome is unknown. The job was added once or not at all.\n"
                 "5\tThe cluster rejected the job, for example because the queue is full.\n"
                 "8\tA line of the input is too long, or not valid for its encoding or --type. No job was added."}};
// clang-format on
