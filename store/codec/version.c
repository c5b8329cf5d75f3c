/* version.c - the arguments of VERSIONS LOAD. The log holds them as written, so these checks are replicated behavior. */
#include "store/codec/version.h"
#include "store/text/calendar.h"
#include "store/text/number.h"

enum { ARG_REVISION, ARG_TIME, ARG_USER, ARG_ADDRESS, ARG_CLIENT, ARG_EVENT, ARG_TYPE, ARG_VALUE, ARG_TTL, ARG_FLAGS };

static bool read_number(struct bytes text, int64_t max, int64_t *ret)
{
    return number_read_int(text.base, text.len, ret) && *ret >= 0 && *ret <= max;
}

static bool read_type(struct bytes name, enum value_type *ret)
{
    for (*ret = VALUE_RAW; *ret <= VALUE_STREAM; ++*ret)
        if (bytes_is_word(name, *ret == VALUE_NIL ? "nil" : version_type_name(*ret)))
            return true;
    return false;
}

const char *version_args_read(const struct bytes *args, struct version *ret)
{
    int64_t revision, flags;
    *ret = (struct version){.author = {args[ARG_USER], args[ARG_ADDRESS], args[ARG_CLIENT]},
                            .event = args[ARG_EVENT],
                            .value = args[ARG_VALUE]};
    if (!read_number(args[ARG_REVISION], INT64_MAX, &revision) ||
        !read_number(args[ARG_TIME], CALENDAR_END_S * 1000 - 1, &ret->at.time_ms) ||
        !read_number(args[ARG_TTL], INT64_MAX, &ret->ttl_ms) || !read_number(args[ARG_FLAGS], VERSION_FLAGS, &flags))
        return "a revision, time, ttl or flags is not an integer or out of range";
    ret->at.revision = (uint64_t)revision;
    ret->flags = (unsigned)flags;
    for (size_t i = ARG_USER; i <= ARG_CLIENT; i++)
        if (args[i].len > AUTHOR_TEXT_BYTES_MAX)
            return "a user, address or client is too long (limit: 128 bytes)";
    if (ret->event.len == 0 || ret->event.len > VERSION_EVENT_BYTES_MAX)
        return "an event is empty or too long (limit: 32 bytes)";
    if (!read_type(args[ARG_TYPE], &ret->type))
        return "a type is unknown";
    bool is_string = ret->type != VALUE_NIL && value_kind(ret->type) == KIND_STRING;
    if ((ret->flags & VERSION_HAS_VALUE) != 0 ? !is_string : ret->value.len > 0)
        return "a value needs the flag 1 and the type of a string";
    return NULL;
}

const char *version_args_check(const struct bytes *args, size_t n, struct version *ret)
{
    struct version_moment previous = {0};
    if (n == 0)
        return "no version is given";
    if (n % VERSION_LOAD_ARGS != 0)
        return "each version needs 10 arguments";
    for (size_t at = 0; at < n; at += VERSION_LOAD_ARGS, previous = ret->at) {
        const char *why = version_args_read(args + at, ret);
        if (why != NULL)
            return why;
        if (at > 0 && (ret->at.revision <= previous.revision || ret->at.time_ms < previous.time_ms))
            return "the revisions and times are not in ascending order";
    }
    return NULL;
}
