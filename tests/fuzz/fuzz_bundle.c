/* fuzz_bundle.c - the bundles of `holdfast setup`. An accepted bundle can be written and read back unchanged, and its
 * hosts are safe in file names and settings. Input: a bundle. If it has no checksum, the correct one is added. */
#include "node/cli/setup/bundle.h"
#include "store/base/hex.h"
#include "tests/fuzz/temp_dir.h"
#include <openssl/sha.h>

#define CHECKSUM_BYTES 16

static void add_checksum(const char *path)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    char hex[2 * CHECKSUM_BYTES + 1];
    json_t *json = json_load_file(path, 0, NULL);
    if (json_is_object(json) && json_object_get(json, "checksum") == NULL) {
        char *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
        SHA256((const uint8_t *)text, strlen(text), digest);
        free(text);
        *hex_encode(digest, CHECKSUM_BYTES, hex) = '\0';
        json_object_set_new(json, "checksum", json_string(hex));
        fuzz_must(json_dump_file(json, path, 0) == 0, "a file can be written");
    }
    json_decref(json);
}

static void check_machine(const struct machine *m, const struct machine *back)
{
    struct machine named;
    fuzz_must(machine_same_address(m, back) && m->id == back->id && m->instance == back->instance,
              "a machine is unchanged");
    for (size_t i = 0; i < MACHINE_PREDECESSORS_MAX; i++)
        fuzz_must(machine_succeeds(m, m->predecessors[i]) == machine_succeeds(back, m->predecessors[i]),
                  "its predecessors are unchanged");
    fuzz_must(machine_parse(machine_name(m).text, &named) == NULL && machine_same_address(m, &named),
              "its name is parsed as its address");
    fuzz_must(strpbrk(machine_bundle_name(m).text, "/:,=#\"' \r\n") == NULL, "its host has no special characters");
}

static void check_roster(const struct roster *r, const struct roster *back)
{
    fuzz_must(strcmp(r->cluster, back->cluster) == 0 && r->serial == back->serial && r->machines.n == back->machines.n,
              "the roster is unchanged");
    for (size_t i = 0; i < r->machines.n; i++)
        check_machine(&r->machines.all[i], &back->machines.all[i]);
    fuzz_must(strcmp(machines_members(&r->machines).text, machines_members(&back->machines).text) == 0,
              "the members are unchanged");
}

static void check_round_trip(const struct bundle *b, const char *path)
{
    struct bundle back;
    fuzz_must(bundle_write(b, path) == CTL_OK && bundle_read(&back, path) == CTL_OK, "a written bundle can be read");
    check_roster(&b->roster, &back.roster);
    fuzz_must(fuzz_same_text(b->ca, back.ca) && fuzz_same_text(b->password, back.password),
              "the CA and the password are unchanged");
    fuzz_must((b->node == NULL) == (back.node == NULL), "the kind of bundle is unchanged");
    if (b->node != NULL && back.node != NULL)
        fuzz_must(b->node->id == back.node->id && b->bootstraps == back.bootstraps &&
                      fuzz_same_text(b->cert, back.cert) && fuzz_same_text(b->key, back.key),
                  "the node is unchanged");
    bundle_release(&back);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    struct bundle b;
    const char *path = fuzz_file("node.bundle");
    fuzz_write_file(path, bytes, len);
    add_checksum(path);
    fuzz_accepted = bundle_read(&b, path) == CTL_OK;
    if (fuzz_accepted)
        check_round_trip(&b, path);
    bundle_release(&b);
    return 0;
}
