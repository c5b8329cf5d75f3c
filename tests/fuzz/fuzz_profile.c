/* fuzz_profile.c - client profiles. The values are read back unchanged after quoting. No client is opened, so the
 * nodes and files that a profile names are never used. Input: the file. */
#include "node/client/profile.h"
#include "tests/fuzz/temp_dir.h"
#include <stdcountof.h>

static const char *const names[] = {"nodes", "ca", "cert", "key", "user", "password_file"};
static_assert(countof(names) == PROFILE_FIELDS, "each field has a name");

static bool load(struct profile *p, const char *path)
{
    char why[PROFILE_WHY_MAX] = "";
    int rc = profile_load(p, &(struct client_options){.profile = path}, NULL, why);
    fuzz_must(rc == 0 || (rc == CLIENT_EINVAL && why[0] != '\0'), "an error has a message");
    return rc == 0;
}

/* The syntax has no escapes. A value with both kinds of quotes was not quoted in the input either. */
static const char *quote_for(const char *value)
{
    return strchr(value, '"') == NULL ? "\"" : strchr(value, '\'') == NULL ? "'" : "";
}

static void check_round_trip(const struct profile *p, const char *path)
{
    struct profile back;
    FILE *file = fopen(path, "w");
    fuzz_must(file != NULL, "a file can be created");
    for (int i = 0; i < PROFILE_FIELDS; i++) {
        const char *value = p->values[i];
        if (value == NULL)
            continue;
        fuzz_must(i == PROFILE_NODES || i == PROFILE_USER || value[0] == '/', "paths are absolute");
        fprintf(file, "%s = %s%s%s\n", names[i], quote_for(value), value, quote_for(value));
    }
    fuzz_must(fclose(file) == 0 && load(&back, path), "the quoted profile is valid");
    for (int i = 0; i < PROFILE_FIELDS; i++)
        fuzz_must(fuzz_same_text(p->values[i], back.values[i]), "the values are unchanged");
    profile_release(&back);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    struct profile p;
    const char *path = fuzz_file("client.conf");
    fuzz_write_file(path, bytes, len);
    fuzz_accepted = load(&p, path);
    if (fuzz_accepted)
        check_round_trip(&p, path);
    profile_release(&p);
    return 0;
}
