/* metrics_token.c - a new token is shorter than a hash, so a node rejects a token that stands in place of its hash. */
#include "node/cli/setup/metrics_token.h"
#include "node/cli/setup/file.h"
#include "node/settings/settings_file.h"
#include "store/base/entropy.h"
#include "store/base/hex.h"
#include <openssl/sha.h>
#include <string.h>

constexpr size_t TOKEN_BYTES = 24;

static enum ctl_exit create(const char *path)
{
    uint8_t random[TOKEN_BYTES];
    char text[2 * TOKEN_BYTES + 2];
    entropy_fill(random, sizeof random);
    strcpy(hex_encode(random, sizeof random, text), "\n");
    return file_write(path, text, FILE_PRIVATE);
}

enum ctl_exit metrics_token_load(const char *dir, struct metrics_token *ret)
{
    struct path path = path_format("%s/" METRICS_TOKEN_FILE, dir);
    char why[SETTINGS_WHY_MAX];
    uint8_t digest[SHA256_DIGEST_LENGTH];
    enum ctl_exit status = file_exists(path.text) ? CTL_OK : create(path.text);
    if (status != CTL_OK)
        return status;
    if (!settings_read_secret(path.text, ret->text, sizeof ret->text, why))
        return ctl_say(CTL_INPUT, "cannot use %s: %s; delete it to get a new token", path.text, why);
    SHA256((const uint8_t *)ret->text, strlen(ret->text), digest);
    *hex_encode(digest, sizeof digest, ret->hash) = '\0';
    return CTL_OK;
}
