/* journal.c - the file is a JSON array, oldest first. An entry is written after the change, so it never describes a
 * change that did not happen. */
#include "node/cli/setup/journal.h"
#include "node/cli/setup/certificate.h"
#include <inttypes.h>
#include <string.h>

#define JOURNAL_FILE "changes.json"

/* A missing file has no entries. Returns NULL if the file is not an array, or cannot be read, which is reported. */
static json_t *load(const struct inventory *v)
{
    struct path path = inventory_path(v, JOURNAL_FILE);
    char why[TEXT_FILE_WHY_MAX] = "";
    json_t *entries = file_exists(path.text) ? bundle_read_json(path.text, why) : json_array();
    if (why[0] != '\0')
        ctl_say(CTL_INPUT, "cannot read %s: %s", path.text, why);
    if (json_is_array(entries))
        return entries;
    json_decref(entries);
    return NULL;
}

enum ctl_exit journal_open(struct inventory *v, const char *dir)
{
    enum ctl_exit status = inventory_open(v, dir);
    json_t *entries = status == CTL_OK ? load(v) : NULL;
    if (status == CTL_OK && entries == NULL)
        status = ctl_say(CTL_INPUT,
                         "%s is unreadable or corrupt, and nothing was changed; restore it from a backup, or delete "
                         "it, which only prevents 'holdfast setup undo' of earlier changes",
                         inventory_path(v, JOURNAL_FILE).text);
    json_decref(entries);
    return status;
}

static struct change change_from_json(json_t *entry)
{
    const char *command = json_string_value(json_object_get(entry, "command"));
    struct change c = {.bootstrapped = json_is_true(json_object_get(entry, "bootstrapped")),
                       .is_recovery = command != NULL && strcmp(command, "recover") == 0};
    machine_from_json(json_object_get(entry, "before"), 1, &c.before);
    machine_from_json(json_object_get(entry, "after"), 1, &c.after);
    return c;
}

struct path journal_options(const struct ctl *ctl)
{
    const char *names = option_text(ctl->options, "names"), *dropped = option_text(ctl->options, "drop-names");
    return path_format("--days %" PRId64 "%s%s%s%s", option_number(ctl->options, "days", CERTIFICATE_DAYS),
                       names != NULL ? " --names " : "", names != NULL ? names : "",
                       dropped != NULL ? " --drop-names " : "", dropped != NULL ? dropped : "");
}

enum ctl_exit journal_append(const struct ctl *ctl, const struct inventory *v, const struct change *c)
{
    json_t *entries = load(v);
    json_t *entry = json_pack("{s:s, s:s, s:s}", "command", ctl->argv[0], "options", journal_options(ctl).text, "nodes",
                              machines_client_addresses(&v->roster.machines).text);
    if (c != NULL)
        json_object_update_new(entry, json_pack("{s:o*, s:o*, s:b}", "before",
                                                c->before.id != 0 ? machine_to_json(&c->before) : NULL, "after",
                                                c->after.id != 0 ? machine_to_json(&c->after) : NULL, "bootstrapped",
                                                c->bootstrapped));
    json_array_append_new(entries, entry);
    return bundle_write_json(entries, inventory_path(v, JOURNAL_FILE).text);
}

static bool is_named(const struct machine *m, const struct machine *wanted)
{
    return m->id != 0 &&
           (wanted == NULL || (strcmp(m->host, wanted->host) == 0 && (!wanted->has_port || m->port == wanted->port)));
}

int journal_find(const struct inventory *v, const struct machine *wanted, struct change *ret)
{
    json_t *entries = load(v);
    int i = (int)json_array_size(entries);
    while (--i >= 0) {
        *ret = change_from_json(json_array_get(entries, (size_t)i));
        if (is_named(&ret->before, wanted) || is_named(&ret->after, wanted))
            break;
    }
    json_decref(entries);
    return i;
}

enum ctl_exit journal_drop(const struct inventory *v, int position)
{
    json_t *entries = load(v);
    json_array_remove(entries, (size_t)position);
    return bundle_write_json(entries, inventory_path(v, JOURNAL_FILE).text);
}

json_t *journal_origin(const struct inventory *v, const struct machine *added)
{
    json_t *entries = load(v), *found = NULL;
    for (size_t i = 0; i < json_array_size(entries); i++) {
        struct change c = change_from_json(json_array_get(entries, i));
        if (c.before.id == 0 && (added != NULL ? machine_same_address(&c.after, added) : c.after.id == 0))
            found = json_array_get(entries, i);
    }
    json_incref(found);
    json_decref(entries);
    return found;
}
