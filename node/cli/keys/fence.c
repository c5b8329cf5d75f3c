/* fence.c - wraps a request in GUARD. HOLDFAST_LOCK is a full name, so --namespace does not apply to it. */
#include "node/cli/keys/fence.h"
#include "node/client/leader_conn.h"
#include "node/cli/base/namespace.h"
#include "store/base/bytes.h"
#include <stdlib.h>
#include <string.h>

#define GUARD_ARGC 3

/* A child does not inherit --namespace, nor the option of a client library. The prefix may be left from an outer lock. */
static enum ctl_exit check_namespace(const struct ctl *ctl, const char *lock, const char *key)
{
    const char *prefix = getenv("HOLDFAST_LOCK_PREFIX");
    if (key == nullptr || prefix == nullptr || option_given(ctl->options, "namespace") ||
        !bytes_begin(bytes_of_text(lock), prefix) || bytes_begin(bytes_of_text(namespace_key(key)), prefix))
        return CTL_OK;
    return ctl_say(CTL_USAGE,
                   "'%s' is outside the namespace of lock '%s'; add --namespace '%.*s' to use that namespace, or "
                   "--namespace '' to use none",
                   namespace_key(key), lock, (int)strlen(prefix) - 1, prefix);
}

enum ctl_exit fence_check(const struct ctl *ctl, const char *key)
{
    const char *lock = getenv("HOLDFAST_LOCK"), *token = getenv("HOLDFAST_TOKEN");
    if (!option_given(ctl->options, "fenced"))
        return CTL_OK;
    if (lock == NULL || lock[0] == '\0' || token == NULL)
        return ctl_say(CTL_USAGE, "--fenced needs HOLDFAST_LOCK and HOLDFAST_TOKEN; run the command under 'holdfast "
                                  "lock NAME -- COMMAND'");
    if (!options_integer(token, 1, INT64_MAX, &(int64_t){0}))
        return ctl_say(CTL_USAGE, "invalid value '%s' for HOLDFAST_TOKEN: expected a positive integer", token);
    return check_namespace(ctl, lock, key);
}

static enum ctl_exit call_guarded(const struct ctl *ctl, bool is_write, const struct client_request *inner,
                                  struct resp_value **ret)
{
    const char *const guard[GUARD_ARGC] = {"GUARD", getenv("HOLDFAST_LOCK"), getenv("HOLDFAST_TOKEN")};
    int argc = GUARD_ARGC + inner->argc;
    const char **argv = calloc((size_t)argc, sizeof *argv);
    size_t *lens = calloc((size_t)argc, sizeof *lens);
    bool has_memory = argv != NULL && lens != NULL;
    for (int i = 0; has_memory && i < argc; i++) {
        argv[i] = i < GUARD_ARGC ? guard[i] : inner->argv[i - GUARD_ARGC];
        lens[i] = i < GUARD_ARGC || inner->lens == NULL ? strlen(argv[i]) : inner->lens[i - GUARD_ARGC];
    }
    enum ctl_exit status = has_memory ? ctl_call(ctl, is_write, argc, argv, lens, ret) : ctl_failed(ctl, CLIENT_ENOMEM);
    free(argv);
    free(lens);
    return status;
}

enum ctl_exit fence_call(const struct ctl *ctl, bool is_write, int argc, const char *const *argv, const size_t *lens,
                         struct resp_value **ret)
{
    if (!option_given(ctl->options, "fenced"))
        return ctl_call(ctl, is_write, argc, argv, lens, ret);
    enum ctl_exit status = call_guarded(ctl, is_write, &(struct client_request){argc, argv, lens}, ret);
    if (status != CTL_OK || !leader_conn_reply_is(*ret, "STALETOKEN"))
        return status;
    resp_value_free(*ret);
    *ret = NULL;
    return ctl_say(CTL_LOCK_LOST, "lock '%s' is no longer held with token %s, so the write was rejected",
                   getenv("HOLDFAST_LOCK"), getenv("HOLDFAST_TOKEN"));
}

enum ctl_exit fence_ask(const struct ctl *ctl, bool is_write, int argc, const char *const *argv, const size_t *lens,
                        struct resp_value **ret)
{
    enum ctl_exit status = fence_call(ctl, is_write, argc, argv, lens, ret);
    return status == CTL_OK ? ctl_reply(ret) : status;
}
