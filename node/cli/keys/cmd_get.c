/* cmd_get.c - `holdfast get`: the value of one key, or the keys of a prefix with their values. */
#include "node/client/leader_conn.h"
#include "node/cli/base/json.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/show.h"
#include "node/cli/import/json_out.h"
#include "node/cli/keys/collection.h"
#include "node/cli/keys/entry.h"
#include "node/cli/keys/version_call.h"
#include <inttypes.h>
#include <string.h>

enum { PAGE_ENTRIES, PAGE_NEXT, PAGE_REVISION, N_PAGE_FIELDS };

/* Takes over `value`. */
static enum ctl_exit print_json(const struct entry *e, json_t *value)
{
    return ctl_print_json(json_pack("{s:o, s:s, s:o, s:I, s:o}", "key", json_out_bytes(namespace_strip(e->key)), "type",
                                    e->type, "value", value, "version", (json_int_t)e->version, "ttl_ms",
                                    e->ttl_ms >= 0 ? json_integer(e->ttl_ms) : json_null()));
}

/* ---- One key ---- */

static enum ctl_exit no_such_key(const char *key)
{
    return ctl_say(CTL_NO, "no such key: '%s'", key);
}

static enum ctl_exit print_bytes(const struct ctl *ctl, struct bytes value)
{
    fwrite(value.base, 1, value.len, stdout);
    if (!option_given(ctl->options, "raw"))
        putchar('\n');
    return CTL_OK;
}

static enum ctl_exit print_string(const struct ctl *ctl, const char *key, const struct resp_value *reply)
{
    struct bytes value = bytes_at(reply->bytes, reply->len);
    if (reply->type != RESP_BULK)
        return ctl_surprised();
    if (!ctl->options->json)
        return print_bytes(ctl, value);
    return ctl_print_json(json_pack("{s:o, s:o}", "key", json_out_bytes(namespace_strip(bytes_of_text(key))), "value",
                                    json_out_bytes(value)));
}

static enum ctl_exit print_versioned(const struct ctl *ctl, const char *key, const struct resp_value *reply)
{
    struct entry e;
    if (!entry_from_vget(key, reply, &e))
        return ctl_surprised();
    if (ctl->options->json)
        return print_json(&e, json_out_bytes(e.value));
    printf("%" PRId64 "\t", e.version);
    return print_bytes(ctl, e.value);
}

static enum ctl_exit get_collection(const struct ctl *ctl, const char *key)
{
    const char *option = option_given(ctl->options, "raw") ? "raw" : "with-version";
    if (option_given(ctl->options, option))
        return ctl_say(CTL_REFUSED, "WRONGTYPE --%s requires a string, but key '%s' has another type: omit --%s",
                       option, key, option);
    enum ctl_exit status = collection_print(ctl, key);
    return status == CTL_NO ? no_such_key(key) : status;
}

static enum ctl_exit get_key(const struct ctl *ctl, const char *key)
{
    bool has_version = option_given(ctl->options, "with-version");
    const char *const argv[] = {has_version ? "VGET" : "GET", key};
    struct resp_value *reply;
    enum ctl_exit status = ctl_call(ctl, false, 2, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    if (leader_conn_reply_is(reply, "WRONGTYPE"))
        status = get_collection(ctl, key);
    else if (reply->type == RESP_NIL)
        status = no_such_key(key);
    else if ((status = ctl_reply(&reply)) == CTL_OK)
        status = has_version ? print_versioned(ctl, key, reply) : print_string(ctl, key, reply);
    resp_value_free(reply);
    return status;
}

static enum ctl_exit print_version(const struct ctl *ctl, const char *key, const struct resp_value *version)
{
    const struct resp_value *value = view_field(version, "value");
    if (view_field(version, "type") == NULL)
        return ctl_say(CTL_NO, "key '%s' did not exist then", key);
    if (value == NULL)
        return ctl_say(CTL_REFUSED, "no value is kept for revision %" PRId64 " of key '%s' (type: %s, event: %s)",
                       view_int(version, "revision"), key, view_text(version, "type"), view_text(version, "event"));
    if (!ctl->options->json)
        return print_bytes(ctl, bytes_at(value->bytes, value->len));
    json_t *json = view_json(version);
    json_object_set_new(json, "key", json_out_bytes(namespace_strip(bytes_of_text(key))));
    return ctl_print_json(json);
}

static enum ctl_exit get_earlier(const struct ctl *ctl, const char *key)
{
    struct ctl_request *get = NEW_READ(ctl, "VERSIONS GET %s", key);
    struct resp_value *version = NULL;
    enum ctl_exit status = version_call_target(get, "at");
    if (status == CTL_OK && (status = version_call_send(get, &version)) == CTL_OK)
        status = print_version(ctl, key, version);
    resp_value_free(version);
    return status;
}

/* ---- A prefix ---- */

/* Prints the columns that precede a value. */
static void print_label(const struct ctl *ctl, const struct entry *e)
{
    struct bytes key = namespace_strip(e->key);
    show_key((const char *)key.base, key.len);
    if (option_given(ctl->options, "with-version"))
        printf("\t%" PRId64, e->version);
}

/* For a string, and for a key without a printable value, such as a rate limit. */
static enum ctl_exit print_listed(const struct ctl *ctl, const struct entry *e)
{
    if (ctl->options->json)
        return print_json(e, e->value.base != NULL ? json_out_bytes(e->value) : json_null());
    print_label(ctl, e);
    if (e->value.base != NULL) {
        putchar('\t');
        show_key((const char *)e->value.base, e->value.len);
    }
    putchar('\n');
    return CTL_OK;
}

static enum ctl_exit print_elements(const struct ctl *ctl, const struct entry *e, const struct record *r)
{
    if (ctl->options->json) {
        json_t *whole = json_out_key(r), *value = json_incref(json_object_get(whole, "value"));
        json_decref(whole);
        return print_json(e, value);
    }
    size_t at = collection_first_line(r);
    if (at == r->pieces.len) /* An empty stream. */
        return print_listed(ctl, e);
    while (at < r->pieces.len) {
        print_label(ctl, e);
        putchar('\t');
        collection_print_line(r, &at);
    }
    return CTL_OK;
}

/* A collection needs a request of its own, and may have been deleted by then. */
static enum ctl_exit print_entry(const struct ctl *ctl, const struct entry *e)
{
    int type = record_type_from_name(e->type);
    if (e->value.base != NULL || !value_has_parts(type))
        return print_listed(ctl, e);
    struct record r = {0};
    enum ctl_exit status = collection_read(ctl, e->key, (enum value_type)type, &r);
    if (status == CTL_OK)
        status = print_elements(ctl, e, &r);
    else if (status == CTL_REFUSED)
        ctl_say(status, "key '%.*s' was left out of the listing", RECORD_SHOWN(e->key));
    buf_release(&r.pieces);
    return status == CTL_NO ? CTL_OK : status;
}

/* One key that cannot be read does not hide the others. */
static enum ctl_exit print_page(const struct ctl *ctl, const struct resp_value *page, bool *is_incomplete)
{
    if (page->type != RESP_ARRAY || page->n != N_PAGE_FIELDS || page->parts[PAGE_ENTRIES].type != RESP_ARRAY)
        return ctl_surprised();
    for (int64_t i = 0; i < page->parts[PAGE_ENTRIES].n; i++) {
        struct entry e;
        bool is_valid = entry_from_vlist(&page->parts[PAGE_ENTRIES].parts[i], &e);
        enum ctl_exit status = is_valid ? print_entry(ctl, &e) : ctl_surprised();
        if (status != CTL_OK && status != CTL_REFUSED)
            return status;
        *is_incomplete |= status == CTL_REFUSED;
    }
    return ferror(stdout) ? CTL_OUTPUT : CTL_OK;
}

static enum ctl_exit get_prefix(const struct ctl *ctl, const char *prefix)
{
    struct resp_value *page = NULL;
    struct bytes from = bytes_of_text(prefix);
    bool is_incomplete = false;
    enum ctl_exit status;
    for (;;) {
        struct resp_value *next = NULL;
        status = ctl_request_ask(NEW_READ(ctl, "VLIST %s FROM %.*s", prefix, (int)from.len, from.base), &next);
        resp_value_free(page);
        page = next;
        if (status == CTL_OK)
            status = print_page(ctl, page, &is_incomplete);
        if (status != CTL_OK || page->parts[PAGE_NEXT].type != RESP_BULK)
            break;
        from = bytes_at(page->parts[PAGE_NEXT].bytes, page->parts[PAGE_NEXT].len);
    }
    resp_value_free(page);
    return status == CTL_OK && is_incomplete ? CTL_REFUSED : status;
}

static enum ctl_exit cmd_get(struct ctl *ctl)
{
    const char *prefix = option_text(ctl->options, "prefix");
    if ((prefix != NULL) == (ctl->argc > 0))
        return ctl_usage(ctl->command, NULL);
    if (prefix != NULL && option_given(ctl->options, "raw"))
        return ctl_say(CTL_USAGE, "--raw cannot be used with --prefix; for exact values, use --output json");
    if (option_given(ctl->options, "at"))
        return prefix == NULL && !option_given(ctl->options, "with-version")
                   ? get_earlier(ctl, namespace_key(ctl->argv[0]))
                   : ctl_say(CTL_USAGE, "--at cannot be used with --prefix or --with-version");
    return prefix != NULL ? get_prefix(ctl, namespace_key(prefix)) : get_key(ctl, namespace_key(ctl->argv[0]));
}

// clang-format off
const struct ctl_command get_command = {
    .name = "get", .usage = "KEY\n--prefix TEXT", .group = GROUP_KEYS, .run = cmd_get, .args_max = 1, .has_json = true,
    .has_no_session = true,
    .options = OPTIONS(
        {"prefix", "TEXT", .help = "Print all keys that start with TEXT, with their values."},
        {"at", "MOMENT",
         .help = "Print the value that KEY had then, if its versions are kept. " MOMENT_HELP},
        {"with-version", .help = "Print the key's version and a tab before the value. Without --prefix, the value "
                                 "must be a string."},
        {"raw", .help = "Do not print a newline after the value, which must be a string."},
        OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Print the value of a key, or the keys and values of a prefix",
        .details = "A file or pipe gets a string byte for byte; a terminal shows its control characters as \\xNN. "
                   "Other types are printed with one line for each element of a list, "
                   "member of a set, field and value of a hash, member and score of a sorted set, or ID, fields and "
                   "values of a stream entry. Tabs separate the strings of a line, and control characters appear as "
                   "\\xNN.\n"
                   "For these types, the JSON output has 'key', 'type' and 'value' as in 'holdfast export'; a "
                   "stream has only its entries. Use 'holdfast export' for a value that is too large for one reply.\n"
                   "With --prefix, the keys are sorted by their bytes, and each line begins with its key and a tab. "
                   "A string takes one line, with its control characters as \\xNN. A rate limit, a circuit breaker "
                   "or an empty stream appears as its key alone. The strings are read atomically in pages of up to "
                   "1000 keys or about 4 MiB, and each value of another type is read separately.\n"
                   "With --prefix or --with-version, the JSON output has one line for each key, with 'key', 'type', "
                   "the exact 'value', 'version' and 'ttl_ms', which is null if the key does not expire.",
        .examples = "holdfast get greeting\n"
                    "holdfast get greeting --with-version\n"
                    "holdfast get flags:checkout --at 'yesterday 14:00'\n"
                    "holdfast get config --raw > config.json\n"
                    "holdfast get --prefix cache:",
        .exits = "0\tThe value was printed. With --prefix, the listing is complete, even if it is empty.\n"
                 "1\tThe key does not exist, or did not exist then. Nothing is printed to standard output.\n"
                 "5\tThe cluster rejected a read, or has not kept the value for --at. With --prefix, the listing is "
                 "incomplete."}};
// clang-format on
