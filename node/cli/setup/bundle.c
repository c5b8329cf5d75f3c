/* bundle.c - converts bundles and rosters to and from JSON. A checksum of the values detects a damaged copy, and still
 * holds after a transfer has changed the line ends. */
#include "node/cli/setup/bundle.h"
#include "node/cli/setup/file.h"
#include "store/base/hex.h"
#include <ctype.h>
#include <errno.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FORMAT_FIELD "holdfast_setup"
#define FORMAT 1
#define FORMAT_USER 2     /* A reader of format 1 would ignore the user, and install its password as that of default. */
#define FORMAT_RECOVERY 3 /* An older reader would ignore the order, and try to join the lost cluster. */
#define FORMAT_HASH 4     /* An older reader would miss the password, and call the bundle corrupt. */
#define CLUSTER_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-"
#define CHECKSUM_BYTES 16

const char *bundle_user(const struct bundle *b)
{
    return b->user != NULL ? b->user : BUNDLE_USER_DEFAULT;
}

bool bundle_is_repair(const struct bundle *b, const struct bundle *previous)
{
    return b->node->predecessors[0] != 0 && (previous == nullptr || previous->node->id != b->node->id);
}

bool bundle_has_password(const struct bundle *b)
{
    return b->password != nullptr && b->password[0] != '\0';
}

/* After a failure, the result is empty, which a node and the cluster reject. */
struct bundle_hash bundle_hash_of(const char *password)
{
    struct bundle_hash hash = {""};
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    if (EVP_Digest(password, strlen(password), digest, &len, EVP_sha256(), nullptr) == 1)
        hex_encode(digest, len, hash.hex);
    return hash;
}

bool bundle_allows_user(const char *name)
{
    for (const char *c = name; *c != '\0'; c++)
        if (!isalnum((unsigned char)*c) && strchr("._-@", *c) == NULL)
            return false;
    return isalnum((unsigned char)name[0]) && strlen(name) <= BUNDLE_USER_BYTES_MAX;
}

struct checksum {
    char hex[2 * CHECKSUM_BYTES + 1];
};

static struct checksum checksum_of(const json_t *json)
{
    struct checksum sum = {""};
    uint8_t digest[EVP_MAX_MD_SIZE];
    char *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
    if (text != NULL && EVP_Digest(text, strlen(text), digest, NULL, EVP_sha256(), NULL) == 1)
        hex_encode(digest, CHECKSUM_BYTES, sum.hex);
    free(text);
    return sum;
}

/* ---- Writing ---- */

json_t *machine_to_json(const struct machine *m)
{
    json_t *replaces = json_array();
    for (size_t i = 0; i < MACHINE_PREDECESSORS_MAX && m->predecessors[i] != 0; i++)
        json_array_append_new(replaces, json_integer(m->predecessors[i]));
    return json_pack("{s:I, s:s, s:i, s:o}", "id", (json_int_t)m->id, "address", machine_address(m, PORT_CLIENT).text,
                     "instance", (int)m->instance, "replaces", replaces);
}

static json_t *roster_to_json(const struct roster *r)
{
    json_t *machines = json_array();
    for (size_t i = 0; i < r->machines.n; i++)
        json_array_append_new(machines, machine_to_json(&r->machines.all[i]));
    return json_pack("{s:i, s:s, s:I, s:o}", FORMAT_FIELD, FORMAT, "cluster", r->cluster, "serial",
                     (json_int_t)r->serial, "machines", machines);
}

enum ctl_exit bundle_write_json(json_t *json, const char *path)
{
    char *text = json != NULL ? json_dumps(json, JSON_INDENT(2)) : NULL, *line = NULL;
    json_decref(json);
    bool is_made = text != NULL && asprintf(&line, "%s\n", text) >= 0;
    free(text);
    if (!is_made)
        return ctl_say(CTL_OUTPUT, "cannot write %s: the password or the CA's certificate is not UTF-8 text", path);
    enum ctl_exit status = file_write(path, line, FILE_PRIVATE);
    free(line);
    return status;
}

enum ctl_exit roster_write(const struct roster *r, const char *path)
{
    return bundle_write_json(roster_to_json(r), path);
}

enum ctl_exit bundle_write(const struct bundle *b, const char *path)
{
    json_t *json = roster_to_json(&b->roster);
    int rc = json_object_update_new(json, json_pack("{s:s*}", "password", b->password));
    if (b->ca != NULL)
        rc |= json_object_set_new(json, "ca", json_string(b->ca));
    if (b->user != NULL)
        rc |= json_object_update_new(json, json_pack("{s:i, s:s}", FORMAT_FIELD, FORMAT_USER, "user", b->user));
    if (b->node != NULL)
        rc |= json_object_update_new(json, json_pack("{s:I, s:b, s:s, s:s, s:s}", "node", (json_int_t)b->node->id,
                                                     "bootstraps", b->bootstraps, "cert", b->cert, "key", b->key,
                                                     "password_hash", b->password_hash.hex));
    rc |= json_object_update_new(
        json, json_pack("{s:O*, s:O*, s:O*}", "users", b->users, "login", b->login, "recovery", b->recovery));
    rc |= json_object_update_new(json, json_pack("{s:s*}", "metrics_token_hash", b->metrics_token_hash));
    int format = b->password == NULL ? FORMAT_HASH : FORMAT_RECOVERY;
    if (b->password == NULL || b->recovery != NULL)
        rc |= json_object_set_new(json, FORMAT_FIELD, json_integer(format));
    if (rc != 0 || json_object_set_new(json, "checksum", json_string(checksum_of(json).hex)) != 0) {
        json_decref(json);
        json = NULL;
    }
    return bundle_write_json(json, path);
}

enum ctl_exit bundle_write_receipt(const struct bundle *b, const char *path)
{
    struct bundle receipt = *b;
    receipt.password = "";
    receipt.login = json_pack("{s:O}", "user", json_object_get(b->login, "user"));
    enum ctl_exit status = bundle_write(&receipt, path);
    json_decref(receipt.login);
    return status;
}

/* ---- Reading ---- */

bool machine_from_json(json_t *json, json_int_t id_min, struct machine *ret)
{
    json_int_t id;
    int instance;
    const char *address;
    json_t *replaces;
    if (json_unpack(json, "{s:I, s:s, s:i, s:o}", "id", &id, "address", &address, "instance", &instance, "replaces",
                    &replaces) != 0 ||
        machine_parse(address, ret) != NULL || id < id_min || id > UINT32_MAX || instance < 0)
        return false;
    ret->id = id;
    ret->instance = (unsigned)instance;
    for (size_t i = 0; i < MACHINE_PREDECESSORS_MAX; i++)
        ret->predecessors[i] = json_integer_value(json_array_get(replaces, i));
    return true;
}

static bool roster_from_json(json_t *json, struct roster *ret)
{
    const char *cluster;
    json_int_t serial;
    json_t *machines;
    if (json_unpack(json, "{s:s, s:I, s:o}", "cluster", &cluster, "serial", &serial, "machines", &machines) != 0 ||
        cluster[0] == '\0' || strlen(cluster) >= sizeof ret->cluster ||
        cluster[strspn(cluster, CLUSTER_CHARACTERS)] != '\0' || json_array_size(machines) == 0 ||
        json_array_size(machines) > MACHINES_MAX || serial == INT64_MAX)
        return false;
    strcpy(ret->cluster, cluster);
    ret->serial = serial;
    json_int_t id_min = json_object_get(json, "user") != NULL ? 0 : 1; /* 0: made without the cluster's directory. */
    for (ret->machines.n = 0; ret->machines.n < json_array_size(machines); ret->machines.n++)
        if (!machine_from_json(json_array_get(machines, ret->machines.n), id_min, &ret->machines.all[ret->machines.n]))
            return false;
    return true;
}

static bool has_valid_checksum(json_t *json)
{
    json_t *stored = json_incref(json_object_get(json, "checksum"));
    json_object_del(json, "checksum");
    bool is_valid = json_is_string(stored) && strcmp(json_string_value(stored), checksum_of(json).hex) == 0;
    json_decref(stored);
    return is_valid;
}

/* Until version 0.6, the bundle of a node had the password itself. */
static bool read_hash(struct bundle *b)
{
    const char *hash = json_string_value(json_object_get(b->json, "password_hash"));
    if (hash != nullptr)
        snprintf(b->password_hash.hex, sizeof b->password_hash.hex, "%s", hash);
    else if (bundle_has_password(b))
        b->password_hash = bundle_hash_of(b->password);
    return b->password_hash.hex[0] != '\0';
}

static bool bundle_from_json(struct bundle *b)
{
    json_int_t id = 0;
    int bootstraps = 0;
    if (!has_valid_checksum(b->json) || !roster_from_json(b->json, &b->roster) ||
        json_unpack(b->json, "{s?s, s?s, s?s, s?I, s?b, s?s, s?s}", "ca", &b->ca, "user", &b->user, "password",
                    &b->password, "node", &id, "bootstraps", &bootstraps, "cert", &b->cert, "key", &b->key) != 0)
        return false;
    if (b->user != NULL)
        return id == 0 && b->password != NULL && bundle_allows_user(b->user);
    b->bootstraps = bootstraps != 0;
    b->metrics_token_hash = json_string_value(json_object_get(b->json, "metrics_token_hash"));
    b->users = json_object_get(b->json, "users");
    b->login = json_object_get(b->json, "login");
    b->recovery = json_object_get(b->json, "recovery");
    for (size_t i = 0; i < b->roster.machines.n; i++)
        if (b->roster.machines.all[i].id == id)
            b->node = &b->roster.machines.all[i];
    return b->ca != NULL &&
           (id == 0 ? b->password != NULL : b->node != NULL && b->cert != NULL && b->key != NULL && read_hash(b));
}

json_t *bundle_read_json(const char *path, char why[TEXT_FILE_WHY_MAX])
{
    why[0] = '\0';
    char *text = text_file_load(path, why);
    json_t *json = text != NULL ? json_loads(text, 0, NULL) : NULL;
    free(text);
    return json;
}

/* Sets *ret to NULL if the file is not JSON. */
static enum ctl_exit read_json(const char *path, const char *name, json_t **ret)
{
    char why[TEXT_FILE_WHY_MAX];
    if ((*ret = bundle_read_json(path, why)) == NULL && why[0] != '\0')
        return ctl_say(CTL_INPUT, "cannot read %s: %s", name, why);
    json_int_t format = json_integer_value(json_object_get(*ret, FORMAT_FIELD));
    if (format > FORMAT_HASH)
        return ctl_say(CTL_INPUT, "%s has format %lld, but this version of holdfast reads format %d; upgrade it", name,
                       format, FORMAT_HASH);
    return CTL_OK;
}

enum ctl_exit bundle_read(struct bundle *b, const char *path)
{
    *b = (struct bundle){0};
    bool is_input = strcmp(path, "-") == 0;
    if (is_input && isatty(STDIN_FILENO))
        return ctl_say(CTL_USAGE, "standard input is a terminal; redirect it from a bundle, or name the bundle's file");
    const char *name = is_input ? "standard input" : path;
    enum ctl_exit status = read_json(is_input ? NULL : path, name, &b->json);
    if (status == CTL_OK && (b->json == NULL || !bundle_from_json(b)))
        return ctl_say(CTL_INPUT,
                       "%s is not a bundle, or it is edited, truncated or corrupt; copy the .bundle file again from "
                       "the directory that 'holdfast setup create' made",
                       name);
    return status;
}

enum ctl_exit bundle_read_node(struct bundle *b, const char *path)
{
    enum ctl_exit status = bundle_read(b, path);
    return status == CTL_OK && b->node == NULL ? ctl_say(CTL_INPUT, "%s is not the bundle of a node", path) : status;
}

bool bundle_peek(struct bundle *b, const char *path)
{
    char why[TEXT_FILE_WHY_MAX];
    *b = (struct bundle){.json = bundle_read_json(path, why)};
    return b->json != NULL && bundle_from_json(b);
}

void bundle_release(struct bundle *b)
{
    json_decref(b->json);
    b->json = NULL;
}

enum ctl_exit roster_read(struct roster *r, const char *path)
{
    json_t *json = NULL;
    enum ctl_exit status = read_json(path, path, &json);
    if (status == CTL_OK && (json == NULL || !roster_from_json(json, r)))
        status = ctl_say(CTL_INPUT, "%s is corrupt; restore it from a backup of the directory", path);
    json_decref(json);
    return status;
}
