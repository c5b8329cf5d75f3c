/* dialog.c - requests wait until a reply is wanted, so that many go as one pipeline. */
#include "node/cli/transfer/dialog.h"
#include "node/client/client.h"
#include <stdarg.h>
#include <stdio.h>

void dialog_add_args(struct dialog *d, const char *words, const struct bytes *args, size_t n_args)
{
    size_t n = 1, n_used = 0;
    for (const char *c = words; *c != '\0'; c++)
        n += *c == ' ';
    resp_array(&d->out, n);
    for (; n > 0; n--) {
        size_t len = strcspn(words, " ");
        struct bytes word = len == 1 && words[0] == '?' ? args[n_used++ % n_args] : bytes_at(words, len);
        resp_bulk(&d->out, word.base, word.len);
        words += len + 1;
    }
}

void dialog_add(struct dialog *d, const char *words, struct bytes arg)
{
    dialog_add_args(d, words, &arg, 1);
}

bool dialog_next(struct dialog *d)
{
    int64_t deadline_ms = channel_now_ms() + d->timeout_ms;
    resp_value_free(d->reply);
    d->reply = NULL;
    if (d->out.failed)
        return job_fail(d->job, JOB_OUTPUT, "out of memory");
    int rc = d->out.len > 0 ? channel_send(&d->channel, d->out.text, d->out.len, deadline_ms) : 0;
    d->out.len = 0;
    if (rc == 0)
        rc = channel_receive(&d->channel, deadline_ms, &d->reply);
    return rc == 0 || job_fail(d->job, d->fault, "%s: %s", d->name, d->channel.why);
}

bool dialog_is(struct dialog *d, enum resp_type type)
{
    bool is_denied = d->fault == JOB_UNAVAILABLE && cause_is_denial(cause_from_reply(d->reply));
    return d->reply->type == type || job_fail(d->job, is_denied ? JOB_REFUSED : d->fault, "%s: %s", d->name,
                                              d->reply->type == RESP_ERROR ? d->reply->bytes : "unexpected reply type");
}

bool dialog_ask(struct dialog *d, enum resp_type type, struct bytes arg, const char *format, ...)
{
    char words[512];
    va_list args;
    va_start(args, format);
    vsnprintf(words, sizeof words, format, args);
    va_end(args);
    dialog_add(d, words, arg);
    return dialog_next(d) && dialog_is(d, type);
}

void dialog_close(struct dialog *d)
{
    channel_close(&d->channel);
    buf_release(&d->out);
    resp_value_free(d->reply);
}
