/* request.c - the node's own command table says which commands write or block. */
#include "node/cli/test/request.h"
#include <fnmatch.h>
#include <stdcountof.h>
#include <stdio.h>

#define IN_TRANSACTION "committed a transaction in which it "
#define SHOWN_ARGS_MAX 4
#define SHOWN_BYTES_MAX 100
/* For "%.*s". */
#define SHOWN(arg) (int)((arg).len < SHOWN_BYTES_MAX ? (arg).len : SHOWN_BYTES_MAX), (const char *)(arg).base

enum { ROW_NAME = 0, ROW_FLAGS = 2, ROW_SUBCOMMANDS = 9 }; /* The parts of an entry of COMMAND. */

/* Patterns of names. How often a worker sends a routine write depends on timing, and not on its work. */
#define ROUTINE "@(session-*|lock-extend|queue-config|clock-*)"
#define UNFLAGGED_WRITES "@(eval|evalsha|publish|spublish)"
#define TAKES "@(queue-take*|*pop*|lmove|blmove|xreadgroup)"

/* args[2] of these commands names a queue or a run. */
static const struct phrase {
    const char *command, *subcommand, *action;
    enum { OF_NOTHING, OF_JOB, OF_STEP } object;
} phrases[] = {
    {"queue", "take", "took a job from queue"},
    {"queue", "complete", "completed job", OF_JOB},
    {"queue", "fail", "reported the failure of job", OF_JOB},
    {"workflow", "step", "began step", OF_STEP},
    {"workflow", "checkpoint", "saved a checkpoint of step", OF_STEP},
    {"workflow", "complete", "recorded the result of step", OF_STEP},
    {"workflow", "fail", "recorded the failure of step", OF_STEP},
    {"workflow", "resume", "resumed a run of workflow"},
    {"workflow", "sleep", "began a sleep in run"},
    {"workflow", "await", "began a wait in run"},
    {"workflow", "map", "began a map in run"},
    {"workflow", "finish", "finished run"},
    {"workflow", "abort", "recorded the failure of run"},
};

bool request_is(const struct request *q, const char *name)
{
    return fnmatch(name, q->name, FNM_EXTMATCH) == 0;
}

/* The name of a subcommand's entry is "container|word". */
static const struct resp_value *find_row(const struct resp_value *rows, struct bytes word)
{
    for (const struct resp_value *row = rows->parts; row < rows->parts + rows->n; row++) {
        const char *name = row->parts[ROW_NAME].bytes, *bar = strchr(name, '|');
        if (bytes_is_word(word, bar != NULL ? bar + 1 : name))
            return row;
    }
    return NULL;
}

static bool has_flag(const struct resp_value *row, const char *flag)
{
    for (int64_t i = 0; i < row->parts[ROW_FLAGS].n; i++)
        if (strcmp(row->parts[ROW_FLAGS].parts[i].bytes, flag) == 0)
            return true;
    return false;
}

static void classify(const struct resp_value *commands, const struct bytes *args, size_t n, struct request *q)
{
    const struct resp_value *row = find_row(commands, args[0]);
    if (row != NULL && row->parts[ROW_SUBCOMMANDS].n > 0 && n > 1)
        row = find_row(&row->parts[ROW_SUBCOMMANDS], args[1]);
    if (row == NULL)
        return;
    snprintf(q->name, sizeof q->name, "%s", row->parts[ROW_NAME].bytes);
    if (strchr(q->name, '|') != NULL)
        *strchr(q->name, '|') = '-';
    q->is_write = (has_flag(row, "write") || request_is(q, UNFLAGGED_WRITES)) && !request_is(q, ROUTINE);
    q->is_take = request_is(q, TAKES);
    q->may_block = has_flag(row, "blocking");
}

static void append(struct request *q, const char *separator, struct bytes word)
{
    size_t len = strlen(q->text);
    snprintf(q->text + len, sizeof q->text - len, "%s%.*s", separator, SHOWN(word));
}

/* Returns false if the command has no phrase. */
static bool append_phrase(const struct last_step *step, const struct bytes *args, size_t n, struct request *q)
{
    char *end = q->text + strlen(q->text);
    size_t size = sizeof q->text - strlen(q->text);
    for (const struct phrase *p = phrases; n > 3 && p < phrases + countof(phrases); p++) {
        if (!bytes_is_word(args[0], p->command) || !bytes_is_word(args[1], p->subcommand))
            continue;
        if (p->object == OF_NOTHING)
            return snprintf(end, size, "%s '%.*s'", p->action, SHOWN(args[2])) > 0;
        if (p->object == OF_JOB)
            return snprintf(end, size, "%s '%.*s' of queue '%.*s'", p->action, SHOWN(args[3]), SHOWN(args[2])) > 0;
        if (bytes_equal(args[2], bytes_of_text(step->run)))
            return snprintf(end, size, "%s '%s' of run '%.*s'", p->action, step->name, SHOWN(args[2])) > 0;
    }
    return false;
}

/* The Lua client sends a transaction as a script whose arguments contain the commands. */
static void describe_script(const struct last_step *step, const struct bytes *args, size_t n, struct request *q)
{
    snprintf(q->text, sizeof q->text, IN_TRANSACTION);
    for (size_t i = 3; i < n; i++)
        if (append_phrase(step, args + i, n - i, q))
            return;
    snprintf(q->text, sizeof q->text, "ran a script or a transaction");
    if (n > 3 && !bytes_is_word(args[2], "0"))
        append(q, " on the key ", args[3]);
}

static void describe(struct last_step *step, const struct bytes *args, size_t n, struct request *q)
{
    if (request_is(q, "workflow-step") && n > 5) {
        snprintf(step->run, sizeof step->run, "%.*s", (int)args[2].len, (const char *)args[2].base);
        snprintf(step->name, sizeof step->name, "%.*s", SHOWN(args[5]));
    }
    if (request_is(q, "eval*"))
        describe_script(step, args, n, q);
    else if (request_is(q, "queue-takeany"))
        snprintf(q->text, sizeof q->text, "took a job");
    else if (!append_phrase(step, args, n, q))
        for (size_t i = 0; i < n && i < SHOWN_ARGS_MAX; i++)
            append(q, i == 0 ? "sent " : " ", args[i]);
}

/* Returns how many arguments come before the command that ONCE or GUARD wraps, or 0. */
static size_t wrapper_len(const struct bytes *args, size_t n)
{
    if (n > 5 && bytes_is_word(args[0], "once") && bytes_is_word(args[3], "ack"))
        return 5;
    return n > 3 && (bytes_is_word(args[0], "once") || bytes_is_word(args[0], "guard")) ? 3 : 0;
}

/* The writes of a transaction become one write, its EXEC. */
static void follow_transaction(struct request_reader *r, struct request *q)
{
    struct request *all = &r->transaction;
    if (!r->is_in_multi) {
        r->is_in_multi = request_is(q, "multi");
        *all = (struct request){"exec"};
    } else if (request_is(q, "@(exec|discard|reset)")) {
        r->is_in_multi = false;
        if (request_is(q, "exec"))
            *q = *all;
    } else if (q->is_write) {
        append(all, all->is_write ? ", and " : IN_TRANSACTION, bytes_of_text(q->text));
        all->is_write = true;
        q->is_write = false;
    }
}

void request_read(struct request_reader *r, const struct bytes *args, size_t n, struct request *ret)
{
    *ret = (struct request){0};
    for (size_t len; (len = wrapper_len(args, n)) > 0; n -= len)
        args += len;
    classify(r->commands, args, n, ret);
    if (ret->is_write)
        describe(r->last_step, args, n, ret);
    follow_transaction(r, ret);
}

bool request_had_effect(const struct request *q, const struct resp_value *reply)
{
    bool is_list = reply->type == RESP_ARRAY || reply->type == RESP_SET;
    if (q->is_take && (reply->type == RESP_SIMPLE || (is_list && reply->n == 0)))
        return false;
    if (reply->type == RESP_NIL)
        return !q->is_take && !q->may_block && !request_is(q, "exec");
    return reply->type != RESP_ERROR;
}
