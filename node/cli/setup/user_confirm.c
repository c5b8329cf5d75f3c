/* user_confirm.c - a directory counts only if it has the cluster's name, so one that happens to be nearby does not. */
#include "node/cli/setup/user_confirm.h"
#include "store/codec/user.h"
#include "store/codec/user_same.h"
#include <libgen.h>
#include <stdcountof.h>
#include <stdlib.h>

static bool belongs_to(const struct inventory *v, const char *cluster)
{
    char why[TEXT_FILE_WHY_MAX];
    json_t *json = bundle_read_json(inventory_path(v, "cluster.json").text, why);
    const char *name = json_string_value(json_object_get(json, "cluster"));
    bool belongs = name != nullptr && strcmp(name, cluster) == 0;
    json_decref(json);
    return belongs;
}

enum ctl_exit user_record_find(const struct ctl *ctl, json_t **ret)
{
    const char *variable = getenv("HOLDFAST_PROFILE");
    struct path profile = path_format("%s", variable != nullptr ? variable : "");
    const char *const places[] = {dirname(profile.text), ".", "cluster"};
    struct resp_value *name = nullptr;
    *ret = nullptr;
    enum ctl_exit status =
        ctl_ask(ctl, false, 3, (const char *const[]){"CONFIG", "GET", "cluster_name"}, nullptr, &name);
    if (status == CTL_OK && (name->type != RESP_ARRAY || name->n != 2 || name->parts[1].type != RESP_BULK))
        status = ctl_surprised();
    for (size_t i = 0; status == CTL_OK && *ret == nullptr && i < countof(places); i++) {
        const struct inventory v = {.dir = places[i]};
        if (belongs_to(&v, name->parts[1].bytes))
            status = user_record_with_passwords(&v, ret);
    }
    resp_value_free(name);
    return status;
}

bool user_record_confirms(const json_t *entry, struct bytes text)
{
    const char *rules = json_string_value(json_object_get(entry, "rules"));
    const char *password = json_string_value(json_object_get(entry, "password"));
    const struct user u = user_parse(text);
    return rules != nullptr && user_is_same(text, bytes_of_text(rules)) &&
           (password == nullptr || user_has_hash(&u, bytes_of_text(password + (*password == '#'))));
}
