/* exposure.c - the file only grows, because a rotation can bring an earlier password back. */
#include "node/cli/setup/exposure.h"
#include "node/cli/setup/file.h"
#include <stdlib.h>
#include <string.h>

static struct path list_path(const char *dir)
{
    return path_format("%s/exposed", dir);
}

bool exposure_has(const char *dir, const char *rule)
{
    char *list = file_read(list_path(dir).text);
    bool has = list != nullptr && rule[0] != '\0' && strstr(list, rule) != nullptr;
    free(list);
    return has;
}

static enum ctl_exit add(const char *dir, const char *password)
{
    if (password == nullptr)
        return CTL_OK;
    struct path rule = path_format("#%s\n", bundle_hash_of(password).hex);
    if (exposure_has(dir, rule.text))
        return CTL_OK;
    char *list = file_read(list_path(dir).text);
    struct path longer = path_format("%s%s", rule.text, list != nullptr ? list : "");
    free(list);
    return file_write(list_path(dir).text, longer.text, FILE_PRIVATE);
}

enum ctl_exit exposure_record(const char *dir, const struct machines *list)
{
    enum ctl_exit status = CTL_OK;
    for (const struct machine *m = list->all; status == CTL_OK && m < list->all + list->n; m++) {
        struct bundle b;
        if (bundle_peek(&b, path_format("%s/%s", dir, machine_bundle_name(m).text).text) &&
            (status = add(dir, b.password)) == CTL_OK)
            status = add(dir, json_string_value(json_object_get(b.login, "password")));
        bundle_release(&b);
    }
    return status;
}
