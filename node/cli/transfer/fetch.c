/* fetch.c - the client's side of BACKUP and EXPORT (node/server/commands/backup.c). */
#include "node/cli/transfer/fetch.h"
#include "node/client/leader_conn.h"
#include "node/cli/transfer/dialog.h"
#include <inttypes.h>
#include <poll.h>
#include <unistd.h>

#define FETCH_POLL_MS 50

static bool start_backup(struct dialog *d, bool may_be_stale)
{
    dialog_add(d, may_be_stale ? "BACKUP START STALE" : "BACKUP START", DIALOG_NO_ARG);
    if (!dialog_next(d))
        return false;
    if (leader_conn_reply_is(d->reply, "INPROGRESS"))
        return job_fail(d->job, JOB_BUSY, "%s is busy with another backup", d->name);
    return dialog_is(d, RESP_INT);
}

/* The node chooses, because a denied BACKUP would be recorded in the ACL log. */
static bool start(struct dialog *d, struct fetch *f)
{
    char refusal[400] = "";
    if (f->into->is_temporary) {
        dialog_add(d, "EXPORT START IFLIMITED IFREADABLE ?", bytes_of_text(f->pattern));
        if (!dialog_next(d))
            return false;
        f->is_export = d->reply->type == RESP_INT || leader_conn_reply_is(d->reply, "INPROGRESS");
        if (f->is_export)
            return dialog_is(d, RESP_INT);
        if (d->reply->type == RESP_ERROR)
            snprintf(refusal, sizeof refusal, "%s", d->reply->bytes);
    }
    if (start_backup(d, f->may_be_stale))
        return true;
    bool is_denied = d->reply != NULL && leader_conn_reply_is(d->reply, "NOPERM");
    if (is_denied && refusal[0] != '\0') /* BACKUP was only the fallback. */
        snprintf(d->job->why, sizeof d->job->why, "%s: %s", d->name, refusal);
    return false;
}

static bool await_size(struct dialog *d, const char *command, int64_t id)
{
    while (dialog_ask(d, RESP_INT, DIALOG_NO_ARG, "%s SIZE %" PRId64, command, id)) {
        if (d->reply->n > 0)
            return true;
        job_tell(d->job, "%s is copying and verifying its state", d->name);
        poll(NULL, 0, FETCH_POLL_MS);
    }
    return false;
}

static bool read_all(struct dialog *d, const char *command, int64_t id, struct draft *into)
{
    const int64_t bytes = d->reply->n;
    rewind(into->file);
    for (int64_t at = 0; at < bytes; at += (int64_t)d->reply->len) {
        job_tell(d->job, "from %s: %" PRId64 " of %" PRId64 " MiB", d->name, at >> 20, bytes >> 20);
        if (!dialog_ask(d, RESP_BULK, DIALOG_NO_ARG, "%s READ %" PRId64 " %" PRId64, command, id, at))
            return false;
        if (d->reply->len == 0)
            return job_fail(d->job, d->fault, "%s: the backup is truncated", d->name);
        if (fwrite(d->reply->bytes, d->reply->len, 1, into->file) != 1)
            return draft_fail(d->job, into);
    }
    return (fflush(into->file) == 0 && ftruncate(fileno(into->file), bytes) == 0) || draft_fail(d->job, into);
}

static bool receive(struct dialog *d, struct fetch *f)
{
    if (!start(d, f))
        return false;
    const char *command = f->is_export ? "EXPORT" : "BACKUP";
    int64_t id = d->reply->n;
    bool ok = await_size(d, command, id) && read_all(d, command, id, f->into);
    return d->reply != NULL && dialog_ask(d, RESP_SIMPLE, DIALOG_NO_ARG, "%s END %" PRId64, command, id) && ok;
}

bool fetch_backup(struct job *j, struct fetch *f)
{
    char error[256];
    struct dialog d = {
        .job = j, .name = client_node_name(f->client, f->node), .fault = JOB_UNAVAILABLE, .timeout_ms = f->timeout_ms};
    if (client_dial(f->client, f->node, &d.channel) != 0)
        return job_fail(j, JOB_UNAVAILABLE, "%s", client_message(f->client));
    bool ok = receive(&d, f);
    if (!ok && d.reply != NULL && leader_conn_reply_is(d.reply, "INPROGRESS"))
        j->fault = JOB_BUSY;
    dialog_close(&d);
    if (!ok || f->is_export)
        return ok;
    j->progress(j->ctx, "verifying the backup");
    return copy_look(f->into->path, true, error, &f->info) == 0 ||
           job_fail(j, JOB_UNAVAILABLE, "the backup from %s failed verification: %s", d.name, error);
}
