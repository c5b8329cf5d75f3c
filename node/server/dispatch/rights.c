/* rights.c - of the words about commands the last that fits decides; of those about keys and channels any. */
#include "node/server/dispatch/rights.h"
#include "node/server/dispatch/reply.h"
#include "node/server/dispatch/server_channels.h"
#include "store/base/escape.h"
#include "store/codec/bitfield.h"
#include "store/text/glob.h"
#include "store/codec/job_args.h"
#include "store/codec/sort_options.h"
#include <stdcountof.h>
#include <stdio.h>

/* ---- Categories ---- */

/* Redis's, in its order, and then our own. Some have no commands here. */
static const struct {
    const char *name;
    uint64_t flag, unless; /* Without the first: all but those. */
    const char *group;     /* Instead of flags: the commands of this group. */
} categories[] = {
    {"@keyspace", ROW_KEYSPACE},
    {"@read", ROW_READONLY, ROW_SCRIPTING},
    {"@write", ROW_WRITE},
    {"@set", ROW_SET},
    {"@sortedset", ROW_SORTEDSET},
    {"@list", ROW_LIST},
    {"@hash", ROW_HASH},
    {"@string", ROW_STRING},
    {"@bitmap", ROW_BITMAP},
    {"@hyperloglog", ROW_HYPERLOGLOG},
    {"@geo", 0},
    {"@stream", ROW_STREAM},
    {"@pubsub", ROW_PUBSUB},
    {"@admin", ROW_ADMIN},
    {"@fast", ROW_FAST},
    {"@slow", 0, ROW_FAST},
    {"@blocking", ROW_BLOCKING},
    {"@dangerous", ROW_DANGEROUS},
    {"@connection", ROW_CONNECTION},
    {"@transaction", ROW_TRANSACTION},
    {"@scripting", ROW_SCRIPTING},
    {"@jobs", .group = "jobs"},
};

const char *category_name(size_t category)
{
    return category < countof(categories) ? categories[category].name : NULL;
}

bool category_find(struct bytes name, size_t *ret)
{
    for (*ret = 0; category_name(*ret) != NULL; ++*ret)
        if (arg_is(&name, category_name(*ret) + 1))
            return true;
    return false;
}

bool category_has(size_t category, const struct command_row *row)
{
    if (categories[category].group != NULL)
        return strcmp(row->group, categories[category].group) == 0;
    uint64_t flag = categories[category].flag, unless = categories[category].unless;
    return (flag != 0 ? (row->flags & flag) != 0 : unless != 0) && (row->flags & unless) == 0;
}

/* ---- Denials ---- */

const char *denial_reason_name(enum denial_reason reason)
{
    static const char *const names[DENIED_N] = {"", "auth", "command", "key", "channel"};
    return names[reason];
}

#define SHOWN_BYTES_MAX 160
#define PATTERNS_BYTES_MAX 240

/* Lists the user's patterns of keys or of channels, such as "a:*, b:* (read only)". */
static void list_patterns(struct bytes rights, enum user_access access, char ret[PATTERNS_BYTES_MAX])
{
    size_t len = 0;
    char shown[SHOWN_BYTES_MAX];
    strcpy(ret, "none");
    for (struct user_pattern p; len < PATTERNS_BYTES_MAX && user_next_pattern(&rights, access, &p);) {
        const char *limit = p.access == access ? "" : p.access == ACCESS_READ ? " (read only)" : " (write only)";
        len += (size_t)snprintf(ret + len, PATTERNS_BYTES_MAX - len, "%s%s%s", len > 0 ? ", " : "",
                                escape_line(p.glob, shown, sizeof shown), limit);
    }
    if (len >= PATTERNS_BYTES_MAX)
        strcpy(ret + PATTERNS_BYTES_MAX - sizeof "...", "...");
}

static void explain(const struct denial *d, const char *user, struct bytes rights, char error[ENCODING_ERROR_MAX])
{
    char object[SHOWN_BYTES_MAX], patterns[PATTERNS_BYTES_MAX];
    bool is_channel = d->reason == DENIED_CHANNEL;
    escape_line(d->object, object, sizeof object);
    list_patterns(rights, is_channel ? ACCESS_CHANNELS : ACCESS_KEYS, patterns);
    if (d->reason == DENIED_COMMAND)
        snprintf(error, ENCODING_ERROR_MAX, "NOPERM the user %s may not run the '%s' command", user, object);
    else
        snprintf(error, ENCODING_ERROR_MAX, "NOPERM the user %s lacks a permission for %s'%s'; allowed %s: %s", user,
                 is_channel ? "the channel " : "", object, is_channel ? "channels" : "names", patterns);
}

void denial_reply(const struct denial *d, const char *user, struct bytes rights, char error[ENCODING_ERROR_MAX])
{
    if (user_hides_names(rights) && d->error == NULL)
        explain(d, user, rights, error);
    else if (d->reason == DENIED_COMMAND)
        snprintf(error, ENCODING_ERROR_MAX, REPLY_NOPERM_COMMAND, (int)d->object.len, (const char *)d->object.base);
    else if (d->reason == DENIED_CHANNEL)
        snprintf(error, ENCODING_ERROR_MAX, REPLY_NOPERM_CHANNEL);
    else
        snprintf(error, ENCODING_ERROR_MAX, "%s", d->error != NULL ? d->error : REPLY_NOPERM_KEY);
}

/* ---- Commands ---- */

/* A command that works on both lists and strings is not granted by the category of only one of them. */
static bool exceeds_category(size_t category, const struct command_row *row)
{
    const uint32_t both = ROW_LIST | ROW_STRING;
    return (row->flags & both) == both && (categories[category].flag & both) != 0;
}

/* Running the cluster is a right of its own, which does not come with +@slow or +@write. */
static bool names_row(struct bytes word, const struct command_row *row)
{
    size_t category, len = word.len - 1;
    if (word.base[1] != '@')
        return strncmp(row->name, (const char *)word.base + 1, len) == 0 &&
               (row->name[len] == '\0' || row->name[len] == '|');
    struct bytes name = bytes_at(word.base + 2, word.len - 2);
    if (arg_is(&name, "all"))
        return true;
    if (word.base[0] == '+' && (row->flags & ROW_ADMIN) != 0)
        return arg_is(&name, "admin");
    if (!category_find(name, &category) || !category_has(category, row))
        return false;
    return word.base[0] == '-' || !exceeds_category(category, row);
}

static const struct command_row *permitted_as(const struct command_row *row)
{
    return row->permitted_as != NULL ? commands_find(row->permitted_as, strlen(row->permitted_as)) : row;
}

static bool rules_allow_command(struct bytes rights, const struct command_row *row)
{
    const struct command_row *older = permitted_as(row);
    bool allowed = false;
    for (struct bytes word; user_next_word(&rights, &word);)
        if (word.base[0] == (allowed ? '-' : '+') &&
            (names_row(word, older) || (older != row && word.base[1] != '@' && names_row(word, row))))
            allowed = !allowed;
    return allowed;
}

static bool allows_command(struct bytes rights, const struct command_row *row)
{
    return rules_allow_command(rights, row) || (row->flags & (ROW_NO_AUTH | ROW_ANY_USER)) != 0;
}

/* Redis has ROLE in @admin, but its Sentinel clients need it. Every role of `holdfast user` has one of these two rules,
 * and no user who was made for Redis has. */
static bool implies_role(struct bytes rights, const struct command_row *row)
{
    bool allowed = false;
    if (strcmp(row->name, "role") != 0)
        return false;
    for (struct bytes word; user_next_word(&rights, &word);)
        if (allowed ? word.base[0] == '-' && names_row(word, row)
                    : arg_is(&word, "+member|list") || arg_is(&word, "+session|list"))
            allowed = !allowed;
    return allowed;
}

bool rights_allow_any(struct bytes rights, const char *commands)
{
    for (struct bytes rest = bytes_of_text(commands), name; user_next_word(&rest, &name);) {
        const struct command_row *row = commands_find(name.base, name.len);
        if (row != NULL && allows_command(rights, row))
            return true;
    }
    return false;
}

/* ---- Keys ---- */

/* OF_PREFIX: for all keys that begin so. */
enum { MAY_READ = ACCESS_READ, MAY_WRITE = ACCESS_WRITE, MAY_SEE = 4, OF_PREFIX = 8 };

static bool is_open_ended(struct bytes pattern)
{
    return pattern.len > 0 && pattern.base[pattern.len - 1] == '*' && memchr(pattern.base, '\\', pattern.len) == NULL &&
           memchr(pattern.base, '[', pattern.len) == NULL;
}

static thread_local struct rights_progress *progress; /* During rights_judge_in_slice(). */

/* Has this name passed in an earlier slice, or must it wait for a later one? The first denial ends all checks. */
static bool skips_name(struct bytes rights, struct bytes name)
{
    if (progress == NULL)
        return false;
    if (progress->n_seen++ < progress->n_passed)
        return true;
    progress->is_paused = progress->slice.is_over;
    progress->n_passed += !progress->is_paused;
    slice_step(&progress->slice, rights.len * (1 + name.len / 8));
    return progress->is_paused;
}

static struct denial judge_key(struct bytes rights, struct bytes key, unsigned needs)
{
    unsigned has = OF_PREFIX;
    if (skips_name(rights, key))
        return (struct denial){DENIED_NOTHING};
    for (struct user_pattern p; user_next_pattern(&rights, ACCESS_KEYS, &p);) {
        if ((needs & OF_PREFIX) != 0 && !is_open_ended(p.glob))
            continue;
        if (bytes_equal(p.glob, bytes_of_text("*")) || glob_match_metered(p.glob, key, NULL))
            has |= MAY_SEE | p.access;
        if ((needs & ~has) == 0)
            return (struct denial){DENIED_NOTHING};
    }
    bool of_all = (needs & OF_PREFIX) != 0 && key.len == 0;
    return (struct denial){DENIED_KEY, of_all ? bytes_of_text("*") : key, of_all ? REPLY_NOPERM_ALL_KEYS : NULL};
}

static unsigned needs_of_bitfield(const struct bytes *args, size_t n)
{
    struct bitfield_summary summary;
    bool only_reads = bitfield_check(args + 2, n - 2, &summary) == BITFIELD_END && summary.written_len == 0;
    return only_reads ? MAY_READ : MAY_READ | MAY_WRITE;
}

static unsigned needs_of(const struct command_row *row, const struct bytes *args, size_t n)
{
    switch (row->key_use) {
    case KEYS_RO:
        return MAY_SEE;
    case KEYS_RO_ACCESS:
        return MAY_READ;
    case KEYS_RW_ACCESS_UPDATE:
    case KEYS_RW_ACCESS_DELETE:
    case KEYS_RW_ACCESS_INSERT:
        return MAY_READ | MAY_WRITE;
    case KEYS_RW_VARIABLE:
        if ((row->flags & ROW_BITMAP) != 0)
            return needs_of_bitfield(args, n);
        for (size_t i = 3; i < n; i++)
            if (arg_is(&args[i], "get") || arg_is(&args[i], "ifeq") || arg_is(&args[i], "ifne"))
                return MAY_READ | MAY_WRITE;
        return MAY_WRITE;
    default:
        return MAY_WRITE;
    }
}

static unsigned needs_of_later_keys(const struct command_row *row, unsigned needs_of_first)
{
    return row->reach == REACH_TARGET ? MAY_WRITE : row->reach == REACH_STORE ? MAY_READ : needs_of_first;
}

/* The encoder rejects an invalid count of keys. */
static struct denial judge_keys(struct bytes rights, const struct command_row *row, const struct bytes *args, size_t n)
{
    struct denial d = {DENIED_NOTHING};
    size_t first = (size_t)row->first_key, last = command_row_last_key(row, n), count_at = (size_t)row->key_count_at;
    unsigned needs = needs_of(row, args, n), later = needs_of_later_keys(row, needs);
    int64_t count;
    for (size_t i = first; i > 0 && i <= last && i < n && d.reason == DENIED_NOTHING; i += (size_t)row->key_step)
        d = judge_key(rights, args[i], i > first ? later : needs);
    if (count_at == 0 || !arg_int(&args[count_at], &count) || count <= 0)
        return d;
    for (size_t i = count_at + 1; i <= count_at + (size_t)count && i < n && d.reason == DENIED_NOTHING; i++)
        d = judge_key(rights, args[i], later);
    return d;
}

/* XREADGROUP changes the group, so it needs the permission to write, although its key specification is read-only. */
static struct denial judge_stream_keys(struct bytes rights, const struct command_row *row, const struct bytes *args,
                                       size_t n)
{
    struct denial d = {DENIED_NOTHING};
    size_t first, count = command_stream_keys(args, n, &first);
    for (size_t i = 0; i < count && d.reason == DENIED_NOTHING; i++)
        d = judge_key(rights, args[first + i], (row->flags & ROW_WRITE) != 0 ? MAY_READ | MAY_WRITE : MAY_READ);
    return d;
}

/* ---- Queues, workflows and schedules ---- */

/* Only a command that adds something works without the permission to read. Other writes return or compare stored data,
 * and a producer must not be able to complete or cancel the jobs of others. */
static unsigned needs_of_job_command(const struct command_row *row)
{
    if ((row->flags & ROW_WRITE) == 0)
        return MAY_READ;
    bool only_adds = row->op == OP_QUEUE_PUT || row->op == OP_QUEUE_PUTMANY || row->op == OP_WORKFLOW_SIGNAL ||
                     row->op == OP_WORKFLOW_CREATE;
    return only_adds ? MAY_WRITE : MAY_READ | MAY_WRITE;
}

/* The options begin at args[i], and the names follow QUEUES. Of the values before it, only a result can be any word. */
static struct denial judge_queue_list(struct bytes rights, const struct bytes *args, size_t i, size_t n)
{
    struct denial d = {DENIED_NOTHING};
    while (i < n && !arg_is(&args[i], "queues"))
        i += arg_is(&args[i], "result") ? 2 : 1;
    while (++i < n && d.reason == DENIED_NOTHING)
        d = judge_key(rights, args[i], MAY_READ | MAY_WRITE);
    return d;
}

/* The run of a defined workflow is named WORKFLOW:ID. The command rejects a name that is too long. */
static struct denial judge_defined_run(struct bytes rights, struct bytes workflow, struct bytes id, unsigned needs)
{
    uint8_t name[JOB_NAME_BYTES_MAX];
    if (workflow.len + 1 + id.len > sizeof name)
        return (struct denial){DENIED_NOTHING};
    memcpy(name, workflow.base, workflow.len);
    name[workflow.len] = ':';
    memcpy(name + workflow.len + 1, id.base, id.len);
    bool is_denied = judge_key(rights, bytes_at(name, workflow.len + 1 + id.len), needs).reason != DENIED_NOTHING;
    return is_denied ? (struct denial){DENIED_KEY, workflow} : (struct denial){DENIED_NOTHING};
}

/* A schedule puts jobs on behalf of the user who sets it. A run can release and retry the job that it is tied to. Each
 * option of WORKFLOW START and CREATE has one value. */
static struct denial judge_job_command(struct bytes rights, const struct command_row *row, const struct bytes *args,
                                       size_t n)
{
    if (row->op == OP_QUEUE_TAKEANY)
        return judge_queue_list(rights, args, 3, n);
    struct denial d = judge_key(rights, args[2], needs_of_job_command(row));
    if (row->op == OP_QUEUE_COMPLETE && d.reason == DENIED_NOTHING)
        return judge_queue_list(rights, args, 5, n);
    if (row->op == OP_SCHEDULE_SET && n > 4 && d.reason == DENIED_NOTHING)
        return judge_key(rights, args[4], MAY_WRITE);
    if (row->op == OP_WORKFLOW_MAP && n > 5 && d.reason == DENIED_NOTHING)
        return judge_key(rights, args[5], MAY_READ | MAY_WRITE);
    if (row->op == OP_WORKFLOW_LOCK && n > 4 && d.reason == DENIED_NOTHING)
        return judge_key(rights, args[4], MAY_WRITE);
    if (row->op == OP_WORKFLOW_RESUME && n > 3 && d.reason == DENIED_NOTHING)
        return judge_defined_run(rights, args[2], args[3], MAY_READ | MAY_WRITE);
    for (size_t i = 3; row->op == OP_WORKFLOW_CREATE && i + 1 < n && d.reason == DENIED_NOTHING; i += 2)
        if (arg_is(&args[i], "id"))
            d = judge_defined_run(rights, args[2], args[i + 1], MAY_WRITE);
    for (size_t i = 4; row->op == OP_WORKFLOW_START && i + 1 < n && d.reason == DENIED_NOTHING; i += 2)
        if (arg_is(&args[i], "queue"))
            d = judge_key(rights, args[i + 1], MAY_READ | MAY_WRITE);
    return d;
}

/* ---- Channels ---- */

/* Redis allows only the user's own patterns. With hide-names, PREFIX* also allows the patterns that begin with PREFIX. */
static bool covers_pattern(struct bytes rights, struct bytes own, struct bytes pattern)
{
    return bytes_equal(own, pattern) ||
           (user_hides_names(rights) && is_open_ended(own) && memchr(own.base, '?', own.len) == NULL &&
            bytes_have_prefix(pattern, bytes_at(own.base, own.len - 1)));
}

static bool rights_allow_channel(struct bytes rights, struct bytes channel, bool is_pattern)
{
    for (struct user_pattern p; user_next_pattern(&rights, ACCESS_CHANNELS, &p);)
        if (arg_is(&p.glob, "*") ||
            (is_pattern ? covers_pattern(rights, p.glob, channel) : glob_match_metered(p.glob, channel, NULL)))
            return true;
    return false;
}

bool rights_allow_subscription(struct bytes rights, struct bytes name, bool is_pattern)
{
    return rights_allow_channel(rights, name, is_pattern) ||
           (user_hides_names(rights) && server_channels_allow(rights, name, is_pattern));
}

static struct denial judge_subscriptions(struct bytes rights, const struct bytes *names, size_t n, bool are_patterns)
{
    for (size_t i = 0; i < n; i++)
        if (!skips_name(rights, names[i]) && !rights_allow_subscription(rights, names[i], are_patterns))
            return (struct denial){DENIED_CHANNEL, names[i]};
    return (struct denial){DENIED_NOTHING};
}

/* ---- Listings ---- */

static bool allows_some(struct bytes rights, enum user_access access, struct bytes selection, bool is_pattern)
{
    for (struct user_pattern p; user_next_pattern(&rights, access, &p);)
        if ((is_pattern ? glob_may_overlap : glob_may_begin)(p.glob, selection))
            return true;
    return selection.len == 0 || (is_pattern && arg_is(&selection, "*"));
}

bool rights_read_some(struct bytes rights, struct bytes selection, bool is_pattern)
{
    return allows_some(rights, ACCESS_READ, selection, is_pattern);
}

/* The commands that filter their results by the user's names. */
static const struct selector {
    const char *command;
    const char *option; /* Precedes the selection. NULL: the selection is the last argument. */
    bool is_pattern;
    bool is_of_redis; /* Keeps Redis's behavior, unless the user has hide-names. */
} selectors[] = {
    {"keys", NULL, true, true},
    {"scan", "match", true, true},
    {"pubsub|channels", NULL, true, true},
    {"pubsub|shardchannels", NULL, true, true},
    {"client|tracking", "prefix", false, true},
    {"lock|list", "match", true},
    {"export|start", "ifreadable", true},
    {"queue|list", "prefix"},
    {"workflow|list", "prefix"},
    {"schedule|list", "prefix"},
    {"versions|rules", "prefix"},
};

/* The value of another option may be any word, so it is skipped. */
static bool has_value(const struct bytes *option)
{
    static const char *const options[] = {"prefix", "match", "from", "search", "type"};
    for (size_t i = 0; i < countof(options); i++)
        if (arg_is(option, options[i]))
            return true;
    return false;
}

static struct denial judge_selector(struct bytes rights, const struct command_row *row, const struct selector *s,
                                    const struct bytes *args, size_t n)
{
    bool of_channels = strcmp(row->group, "pubsub") == 0;
    for (size_t i = command_row_is_sub(row) ? 2 : 1; i < n; i += 1 + has_value(&args[i])) {
        if (s->option != NULL && (i + 1 == n || !arg_is(&args[i], s->option)))
            continue;
        struct bytes selection = args[i + (s->option != NULL)];
        if (!allows_some(rights, of_channels ? ACCESS_CHANNELS : ACCESS_READ, selection, s->is_pattern) &&
            !(of_channels && server_channels_allow(rights, selection, true)))
            return (struct denial){of_channels ? DENIED_CHANNEL : DENIED_KEY, selection};
    }
    return (struct denial){DENIED_NOTHING};
}

/* A listing that could only be empty is denied, because an empty result would claim that there are no such names. */
static struct denial judge_selection(struct bytes rights, const struct command_row *row, const struct bytes *args,
                                     size_t n)
{
    for (size_t i = 0; row->first_key == 0 && i < countof(selectors); i++)
        if (strcmp(row->name, selectors[i].command) == 0 && (!selectors[i].is_of_redis || user_hides_names(rights)))
            return judge_selector(rights, row, &selectors[i], args, n);
    return (struct denial){DENIED_NOTHING};
}

/* ---- Requests ---- */

static struct denial judge_reach(struct bytes rights, const struct command_row *row, const struct bytes *args, size_t n)
{
    unsigned needs = (permitted_as(row)->flags & ROW_WRITE) != 0 ? MAY_WRITE : MAY_READ;
    if (row->op == OP_WORKFLOW_COUNTS && n > 3)
        return judge_key(rights, args[3], MAY_READ | OF_PREFIX);
    switch (row->reach) {
    case REACH_ALL_KEYS:
        return judge_key(rights, bytes_of_text(""), needs | OF_PREFIX);
    case REACH_PREFIX:
        needs |= row->op == OP_VERSIONS_REVERTPREFIX ? MAY_READ : 0;
        return judge_key(rights, args[command_row_is_sub(row) ? 2 : 1], needs | OF_PREFIX);
    case REACH_LOCK:
        return judge_key(rights, args[2], needs);
    case REACH_JOB:
        return judge_job_command(rights, row, args, n);
    case REACH_CHANNEL:
        return (struct denial){rights_allow_channel(rights, args[1], false) ? DENIED_NOTHING : DENIED_CHANNEL, args[1]};
    case REACH_CHANNELS:
    case REACH_PATTERNS:
        return judge_subscriptions(rights, args + 1, n - 1, row->reach == REACH_PATTERNS);
    default:
        return row->streams_from > 0 ? judge_stream_keys(rights, row, args, n) : judge_keys(rights, row, args, n);
    }
}

/* With INCR, ZADD returns the score, as ZINCRBY does. The options end at the first score. */
static bool is_zadd_incr(const struct command_row *row, const struct bytes *args, size_t n)
{
    if (strcmp(row->name, "zadd") != 0)
        return false;
    size_t i = 2;
    while (i < n && (arg_is(&args[i], "nx") || arg_is(&args[i], "xx") || arg_is(&args[i], "gt") ||
                     arg_is(&args[i], "lt") || arg_is(&args[i], "ch")))
        i++;
    return i < n && arg_is(&args[i], "incr");
}

/* These writes compare or report a stored value, so they need the permission to read, like SET with IFEQ. */
static struct denial judge_value_test(struct bytes rights, const struct command_row *row, const struct bytes *args,
                                      size_t n)
{
    static const char *const names[] = {"delifeq", "lrem", "linsert", "xclaim", "xautoclaim", "limit", "breaker"};
    bool tests_value = (n > 2 && strcmp(row->name, "delex") == 0) || is_zadd_incr(row, args, n);
    for (size_t i = 0; i < countof(names); i++)
        tests_value |= strcmp(row->name, names[i]) == 0;
    return tests_value && n > 1 ? judge_key(rights, args[1], MAY_READ) : (struct denial){DENIED_NOTHING};
}

/* As in Redis, a pattern needs the permission to read all keys, because the elements decide which keys it names. */
static struct denial judge_sort_options(struct bytes rights, const struct bytes *args, size_t n)
{
    struct sort_options o;
    struct denial d = {DENIED_NOTHING};
    if (sort_options_parse(args + 2, n - 2, &o) != SORT_OPTIONS_OK)
        return d; /* The encoder rejects it. */
    if (o.store != NULL)
        d = judge_key(rights, *o.store, MAY_WRITE);
    if (d.reason != DENIED_NOTHING || (!o.by_reads_keys && o.n_gets == 0))
        return d;
    d = judge_key(rights, bytes_of_text(""), MAY_READ | OF_PREFIX);
    d.error = o.by_reads_keys ? REPLY_SORT_BY_DENIED : REPLY_SORT_GET_DENIED;
    return d;
}

/* A user who may follow changes, but may not run VGET, must not get values from HISTORY either. */
static struct denial judge_history_values(struct bytes rights, const struct bytes *args, size_t n)
{
    for (size_t i = 4; i < n; i++)
        if (arg_is(&args[i], "withvalues") && !allows_command(rights, commands_find("vget", 4)))
            return (struct denial){DENIED_COMMAND, bytes_of_text("vget")};
    return (struct denial){DENIED_NOTHING};
}

/* VLIST must not show names to a user who may not run SCAN, nor values to one who may not run VGET. */
static struct denial judge_listing(struct bytes rights, const struct bytes *args, size_t n)
{
    bool keys_only = false;
    for (size_t i = 2; i < n && !keys_only; i += 2) /* The other options have a value. */
        keys_only = arg_is(&args[i], "keysonly");
    if (!allows_command(rights, commands_find("scan", 4)))
        return (struct denial){DENIED_COMMAND, bytes_of_text("scan")};
    if (!keys_only && !allows_command(rights, commands_find("vget", 4)))
        return (struct denial){DENIED_COMMAND, bytes_of_text("vget")};
    return (struct denial){DENIED_NOTHING};
}

/* The result of GUARD reveals whether a token is current, so it needs some permission on its lock. */
static struct denial judge_guard(struct bytes rights, const struct command_row *row, const struct bytes *args)
{
    return strcmp(row->name, "guard") == 0 ? judge_key(rights, args[1], MAY_SEE) : (struct denial){DENIED_NOTHING};
}

/* It only reads. The other options have numbers as values. */
static bool is_dry_run_of_revert(const struct command_row *row, const struct bytes *args, size_t n)
{
    for (size_t i = 3; row->op == OP_VERSIONS_REVERT && i < n; i++)
        if (arg_is(&args[i], "dryrun"))
            return true;
    return false;
}

static bool allows_command_at(struct bytes rights, const struct command_row *row, unsigned level)
{
    if (level < LEVEL_FOURTH && strcmp(row->name, "client|capa") == 0)
        return rules_allow_command(rights, row);                   /* It needed a permission. */
    if (level >= LEVEL_SEVENTH && strcmp(row->name, "guard") == 0) /* Clients fence the writes of every holder. */
        return rights_allow_any(rights, "guard lock|acquire workflow|lock");
    return allows_command(rights, row) || (level >= LEVEL_FIFTH && implies_role(rights, row));
}

/* Scripts in the log must replay as before, so they run without the changes of later levels. */
static struct denial judge(struct bytes rights, const struct command_row *row, const struct bytes *args, size_t n,
                           unsigned level)
{
    const bool has_level_3_checks = level >= LEVEL_THIRD;
    for (; row != NULL; row = commands_match(args, n)) {
        if (is_dry_run_of_revert(row, args, n))
            row = commands_find("versions|get", strlen("versions|get"));
        if (!allows_command_at(rights, row, level))
            return (struct denial){DENIED_COMMAND, bytes_of_text(row->name)};
        if ((row->flags & ROW_FRAMED) == 0) {
            struct denial d = judge_reach(rights, row, args, n);
            if (d.reason == DENIED_NOTHING && level >= LEVEL_FIFTH)
                d = judge_selection(rights, row, args, n);
            if (d.reason == DENIED_NOTHING && strcmp(row->name, "history") == 0)
                return judge_history_values(rights, args, n);
            if (d.reason == DENIED_NOTHING && strcmp(row->name, "vlist") == 0)
                return judge_listing(rights, args, n);
            if (d.reason == DENIED_NOTHING && (row->op == OP_VERSIONS_KEYS || row->op == OP_VERSIONS_DIFF) &&
                !allows_command(rights, commands_find("scan", 4))) /* As for VLIST. */
                return (struct denial){DENIED_COMMAND, bytes_of_text("scan")};
            if (!has_level_3_checks || d.reason != DENIED_NOTHING)
                return d;
            return row->reach == REACH_SORT ? judge_sort_options(rights, args, n)
                                            : judge_value_test(rights, row, args, n);
        }
        struct denial d = judge_guard(rights, row, args);
        if (has_level_3_checks && d.reason != DENIED_NOTHING)
            return d;
        size_t words = command_row_frame_words(row, args, n);
        args += words;
        n -= words;
    }
    return (struct denial){DENIED_NOTHING}; /* A frame around what is no command: its encoder says so. */
}

struct denial rights_judge(struct bytes rights, const struct command_row *row, const struct bytes *args, size_t n)
{
    return judge(rights, row, args, n, LEVEL_NEWEST);
}

struct denial rights_judge_in_slice(struct bytes rights, const struct command_row *row, const struct bytes *args,
                                    size_t n, struct rights_progress *p)
{
    p->n_seen = 0;
    progress = p;
    struct denial d = rights_judge(rights, row, args, n);
    progress = NULL;
    if (d.reason != DENIED_NOTHING) { /* The last name has not passed, and the request may be judged again. */
        p->n_passed = 0;
        p->is_paused = false;
    }
    return d;
}

struct denial rights_judge_script(struct bytes rights, const struct command_row *row, const struct bytes *args,
                                  size_t n, unsigned level)
{
    return judge(rights, row, args, n, level);
}

/* The request is judged as if the user could run every command, and write exactly the keys that the user may read. */
bool rights_may_observe(struct bytes rights, const struct command_row *row, const struct bytes *args, size_t n)
{
    static const char all_commands[] = "+@all";
    uint8_t derived[USER_BYTES_MAX + sizeof all_commands];
    size_t len = 0;
    for (struct user_pattern p; user_next_pattern(&rights, ACCESS_READ | ACCESS_CHANNELS, &p);) {
        derived[len++] = p.access == ACCESS_CHANNELS ? '&' : '~';
        memcpy(derived + len, p.glob.base, p.glob.len);
        len += p.glob.len;
        derived[len++] = ' ';
    }
    memcpy(derived + len, all_commands, sizeof all_commands);
    /* That level does not judge the selection of a listing, which MONITOR omits anyway. */
    return judge(bytes_at(derived, len + strlen(all_commands)), row, args, n, LEVEL_FOURTH).reason == DENIED_NOTHING;
}
