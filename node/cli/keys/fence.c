/* fence.c - checks the use of --fenced. HOLDFAST_LOCK is a full name, so --namespace does not apply to it. */
#include "node/cli/keys/fence.h"
#include "node/cli/base/namespace.h"
#include "node/cli/fences/fences.h"
#include "store/base/bytes.h"
#include <stdlib.h>
#include <string.h>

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
    int64_t number;
    if (!option_given(ctl->options, "fenced"))
        return CTL_OK;
    if (option_given(ctl->options, "unfenced"))
        return ctl_say(CTL_USAGE, "--fenced and --unfenced cannot be used together");
    if (lock == NULL || lock[0] == '\0' || token == NULL)
        return ctl_say(CTL_USAGE, "--fenced needs HOLDFAST_LOCK and HOLDFAST_TOKEN; run the command under 'holdfast "
                                  "lock NAME -- COMMAND'");
    if (!options_integer(token, 1, INT64_MAX, &number))
        return ctl_say(CTL_USAGE, "invalid value '%s' for HOLDFAST_TOKEN: expected a positive integer", token);
    int rc = fences_add(lock, number);
    if (rc == FENCES_ETOOMANY)
        return ctl_say(CTL_USAGE, "--fenced adds one lock too many to " FENCES_VARIABLE " (limit: %zu)", FENCES_MAX);
    if (rc != 0)
        return ctl_say(CTL_USAGE, "HOLDFAST_LOCK has %zu bytes (limit: %zu)", strlen(lock), FENCE_NAME_BYTES_MAX);
    return check_namespace(ctl, lock, key);
}
