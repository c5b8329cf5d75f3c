/* condition.c - the cluster checks most conditions within the write. A typed value is read and compared here, and the
 * write then depends on the version that was read. */
#include "node/cli/keys/condition.h"
#include "node/cli/base/json.h"
#include "node/cli/keys/entry.h"
#include "node/cli/fences/fenced_call.h"
#include "node/client/channel.h"
#include "node/values/value_text.h"
#include "store/codec/command.h"
#include <inttypes.h>
#include <string.h>

static const struct kind {
    const char *option, *word;
    enum ctl_exit status; /* If the condition is not met. */
    const char *failure;
} kinds[] = {
    {"nx", "NX", CTL_NO, "not set because the key already exists"},
    {"xx", "XX", CTL_NO, "not set because the key does not exist"},
    {"if-absent", "NX", CTL_CONFLICT, "not changed because the key already exists"},
    {"if-present", "XX", CTL_CONFLICT, "not changed because the key does not exist"},
    {"if-value", "IFEQ", CTL_CONFLICT, "not changed because the key does not have the value of --if-value"},
    {"if-version", "IFVER", CTL_CONFLICT, "not changed because the key does not have the version of --if-version"},
    {NULL},
};

/* Returns the first condition from `kind` on that the command line has, or else the end of the table. */
static const struct kind *find_given(const struct ctl *ctl, const struct kind *kind)
{
    while (kind->option != NULL && !option_given(ctl->options, kind->option))
        kind++;
    return kind;
}

/* Returns the name of the type that --if-value is compared as. */
static const char *compared_type(const struct command_line *o)
{
    const char *name = option_text(o, option_given(o, "if-type") ? "if-type" : "type");
    return name != NULL && option_given(o, "if-value") ? name : "raw";
}

static int type_named(const char *name)
{
    return value_type_from_name(name, strlen(name));
}

bool condition_is_given(const struct ctl *ctl)
{
    return find_given(ctl, kinds)->status == CTL_CONFLICT;
}

enum ctl_exit condition_check(const struct ctl *ctl)
{
    const struct kind *first = find_given(ctl, kinds), *second = first->option ? find_given(ctl, first + 1) : first;
    const char *old = option_text(ctl->options, "if-value"), *type = compared_type(ctl->options);
    if (second->option != NULL)
        return ctl_say(CTL_USAGE, "--%s and --%s cannot be used together", first->option, second->option);
    if (old == NULL)
        return option_given(ctl->options, "if-type") ? ctl_say(CTL_USAGE, "--if-type needs --if-value") : CTL_OK;
    if (type_named(type) < 0)
        return ctl_say(CTL_USAGE, "invalid type '%s': expected raw, str, int, float, bool or json", type);
    struct bytes text = bytes_of_text(old);
    if (!value_text_fits(type_named(type), &text))
        return ctl_say(CTL_USAGE, "invalid value '%s' for --if-value: expected the type %s; --if-type selects another",
                       old, type);
    return CTL_OK;
}

/* ---- Typed values ---- */

/* Numbers and documents have several spellings, such as 2.50 and 2.5, or fields in another order. */
static bool is_same_json(struct bytes a, struct bytes b, size_t flags)
{
    json_t *left = json_loadb((const char *)a.base, a.len, flags | JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    json_t *right = json_loadb((const char *)b.base, b.len, flags | JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    bool is_same = json_equal(left, right);
    json_decref(left);
    json_decref(right);
    return is_same;
}

/* As in Lua, a value without a type matches any type, if the text is the same. */
static bool has_value(const struct entry *stored, int type, struct bytes wanted)
{
    int stored_type = type_named(stored->type);
    if (bytes_equal(stored->value, wanted))
        return stored_type == type || stored_type == VALUE_RAW || type == VALUE_RAW;
    return stored_type == type && (type == VALUE_JSON || type == VALUE_FLOAT) &&
           is_same_json(stored->value, wanted, type == VALUE_FLOAT ? JSON_DECODE_INT_AS_REAL : 0);
}

/* Returns the key's version if the key exists, and has the value of any --if-value. The read is part of a write,
 * so it is fenced too: a lost lock must not look like a conflict. */
static enum ctl_exit compare(const struct ctl *ctl, int64_t *ret_version)
{
    const char *type = compared_type(ctl->options), *key = ctl->argv[0], *old = option_text(ctl->options, "if-value");
    struct resp_value *reply;
    struct entry stored;
    int rc =
        fenced_call(ctl->client, false, 0, &(struct client_request){2, (const char *const[]){"VGET", key}}, &reply);
    enum ctl_exit status = rc == 0 ? ctl_reply(&reply) : ctl_failed(ctl, rc);
    if (status != CTL_OK)
        return status;
    if (reply->type == RESP_NIL)
        status = ctl_say(CTL_CONFLICT, "not changed because the key does not exist: '%s'", key);
    else if (!entry_from_vget(key, reply, &stored))
        status = ctl_surprised();
    else if (old != NULL && !has_value(&stored, type_named(type), bytes_of_text(old)))
        status = ctl_say(CTL_CONFLICT, "not changed because the key's %s value is not the %s of --if-value: '%s'",
                         stored.type, type, key);
    else
        *ret_version = stored.version;
    resp_value_free(reply);
    return status;
}

/* A new version need not be a new value, so the comparison is repeated. */
static enum ctl_exit compare_and_write(const struct ctl *ctl, condition_write_fn *write, void *context)
{
    int64_t deadline_ms = channel_now_ms() + ctl->timeout_ms, version = 0;
    do {
        char text[24];
        enum ctl_exit status = compare(ctl, &version);
        snprintf(text, sizeof text, "%" PRId64, version);
        if (status != CTL_OK || (status = write(ctl, (struct condition){"IFVER", text}, context)) != CTL_NO)
            return status;
    } while (channel_now_ms() < deadline_ms);
    return ctl_say(CTL_UNAVAILABLE, "not changed because other clients kept writing the key until --timeout: '%s'",
                   ctl->argv[0]);
}

enum ctl_exit condition_write(const struct ctl *ctl, condition_write_fn *write, void *context)
{
    const struct kind *kind = find_given(ctl, kinds);
    if (kind->option == NULL)
        return write(ctl, (struct condition){0}, context);
    if (type_named(compared_type(ctl->options)) != VALUE_RAW)
        return compare_and_write(ctl, write, context);
    enum ctl_exit status = write(ctl, (struct condition){kind->word, option_text(ctl->options, kind->option)}, context);
    return status == CTL_NO ? ctl_say(kind->status, "%s: '%s'", kind->failure, ctl->argv[0]) : status;
}

enum ctl_exit condition_write_by_version(const struct ctl *ctl, condition_write_fn *write, void *context)
{
    if (option_given(ctl->options, "if-value") || option_given(ctl->options, "if-present"))
        return compare_and_write(ctl, write, context);
    return condition_write(ctl, write, context);
}
