/* trust.c - all files are read into new contexts, which replace the old ones together or not at all. Changes are found
 * by stat(), which also sees a symbolic link that was turned; they are noted before reading, so that one made meanwhile
 * is found next time. */
#include "node/server/tls/trust.h"
#include "node/server/logging/log.h"
#include "raft/tls/secrets.h"
#include "store/base/file.h"
#include "store/base/text_file.h"
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SECRETS_BYTES_MAX 16384
#define RETRY_TICKS 60 /* Bad files may become good unchanged: a certificate's time begins. */

enum { FILE_CA, FILE_CERT, FILE_KEY, FILE_SECRET, FILES_N };

struct stamp {
    int64_t inode, bytes, changed_s, changed_ns;
};

struct contexts {
    struct tls_context *clients, *peers;
};

static struct {
    char paths[FILES_N][PATH_MAX];
    struct stamp stamps[FILES_N];
    enum config_step peer_tls, peer_secret;
    bool asks_clients;
    unsigned retry_ticks; /* 0: the last reading was good. */
    struct contexts now;
} trust;

static const char *path_of(int file)
{
    return trust.paths[file][0] != '\0' ? trust.paths[file] : NULL;
}

static struct tls_files own_files(const char *ca)
{
    return (struct tls_files){.ca = ca, .cert = path_of(FILE_CERT), .key = path_of(FILE_KEY)};
}

/* ---- Reading ---- */

static bool note_changes(void)
{
    struct stamp stamps[FILES_N] = {0};
    struct stat s;
    for (int i = 0; i < FILES_N; i++)
        if (trust.paths[i][0] != '\0' && stat(trust.paths[i], &s) == 0)
            stamps[i] = (struct stamp){(int64_t)s.st_ino, s.st_size, s.st_ctim.tv_sec, s.st_ctim.tv_nsec};
    bool changed = memcmp(stamps, trust.stamps, sizeof stamps) != 0;
    memcpy(trust.stamps, stamps, sizeof stamps);
    return changed;
}

static int check_node(uint64_t named, uint64_t id, char why[TLS_WHY_MAX])
{
    if (named == 0 || id == 0 || named == id)
        return 0;
    snprintf(why, TLS_WHY_MAX,
             "the certificate %.110s was issued for node %llu, but this is node %llu: check tls_cert_file, node_id and "
             "data_dir",
             trust.paths[FILE_CERT], (unsigned long long)named, (unsigned long long)id);
    return -1;
}

static int parse_as_text(struct bytes file, const char *path, char why[TLS_WHY_MAX], struct tls_secrets *ret)
{
    struct buf text = {0};
    char reason[TEXT_FILE_WHY_MAX] = "out of memory";
    int rc = -1;
    if (buf_append(&text, file.base, file.len) && text_file_normalize(&text, reason))
        rc = tls_secrets_parse(text.text, true, path, why, ret);
    else
        snprintf(why, TLS_WHY_MAX, "peer_secret_file %.80s: %.155s", path, reason);
    if (text.base != NULL)
        explicit_bzero(text.base, text.cap);
    buf_release(&text);
    return rc;
}

/* A node of 0.6 also reads the file byte for byte, and offers its first line unless the two readings share the first
 * secret. This node would reject that key during an upgrade. Overwrites the file's line ends. */
static bool is_read_alike(char *file, const char *path, const struct tls_secrets *secrets)
{
    char ignored[TLS_WHY_MAX];
    struct tls_secrets raw;
    bool is_alike = tls_secrets_parse(file, false, path, ignored, &raw) != 0 ||
                    tls_secrets_have(&raw, &secrets->list[0]) || tls_secrets_have(secrets, &raw.list[0]);
    explicit_bzero(&raw, sizeof raw);
    return is_alike;
}

static int load_secrets(const char *path, char why[TLS_WHY_MAX], struct tls_secrets *ret)
{
    char file[SECRETS_BYTES_MAX + 2];
    ssize_t len = file_read_text(path, file, sizeof file);
    int rc = -1;
    if (len < 0)
        snprintf(why, TLS_WHY_MAX, "%.150s: %s", path, strerror(errno));
    else if (len > SECRETS_BYTES_MAX)
        snprintf(why, TLS_WHY_MAX, "%.150s is too large (limit: %d bytes)", path, SECRETS_BYTES_MAX);
    else
        rc = parse_as_text(bytes_at(file, (size_t)len), path, why, ret);
    if (rc == 0 && (ssize_t)strlen(file) == len && !is_read_alike(file, path, ret)) {
        snprintf(why, TLS_WHY_MAX,
                 "%.100s has binary data or unusual line ends; change the peer secret on all nodes to a line from "
                 "'openssl rand -hex 32'",
                 path);
        rc = -1;
    }
    explicit_bzero(file, sizeof file);
    return rc;
}

static int open_for_peers(char why[TLS_WHY_MAX], struct tls_context **ret)
{
    struct tls_files files = trust.peer_tls != STEP_NO ? own_files(path_of(FILE_CA)) : (struct tls_files){0};
    struct tls_secrets secrets = {.n = 0};
    int rc = trust.peer_secret != STEP_NO ? load_secrets(path_of(FILE_SECRET), why, &secrets) : 0;
    if (rc == 0)
        rc = tls_context_open(TLS_PEER, &files, &secrets, why, ret);
    explicit_bzero(&secrets, sizeof secrets);
    return rc == 0 ? check_node(tls_context_node(*ret), trust_node(), why) : rc;
}

static int read_all(char why[TLS_WHY_MAX])
{
    struct tls_files files = own_files(trust.asks_clients ? path_of(FILE_CA) : NULL);
    struct contexts fresh = {0};
    note_changes();
    int rc = tls_check_pem_file(path_of(FILE_CA), why); /* Its expiry is reported even if no context trusts it. */
    if (rc == 0 && files.cert != NULL)
        rc = tls_context_open(TLS_SERVER, &files, NULL, why, &fresh.clients);
    if (fresh.clients != NULL) /* Peers get the same certificate. */
        tls_context_find_expiry(fresh.clients, path_of(FILE_CA));
    if (rc == 0 && (trust.peer_tls != STEP_NO || trust.peer_secret != STEP_NO))
        rc = open_for_peers(why, &fresh.peers);
    if (rc == 0 && trust.peer_tls == STEP_REQUIRE && fresh.clients != nullptr && !trust.asks_clients)
        tls_context_invite_nodes(fresh.clients, fresh.peers);
    struct contexts unused = rc == 0 ? trust.now : fresh;
    if (rc == 0)
        trust.now = fresh;
    tls_context_close(unused.clients);
    tls_context_close(unused.peers);
    return rc;
}

static void find_secret(const struct config *config)
{
    const char *folder = getenv("CREDENTIALS_DIRECTORY");
    char *path = trust.paths[FILE_SECRET];
    snprintf(path, PATH_MAX, "%s", config->peer_secret_file);
    if (path[0] != '\0' || folder == NULL)
        return;
    if (snprintf(path, PATH_MAX, "%s/peer_secret", folder) >= PATH_MAX || lstat(path, &(struct stat){0}) != 0)
        path[0] = '\0';
}

int trust_check_node(uint64_t id, char why[TLS_WHY_MAX])
{
    return check_node(trust_node(), id, why);
}

int trust_begin(const struct config *config, char why[TLS_WHY_MAX])
{
    snprintf(trust.paths[FILE_CA], PATH_MAX, "%s", config->tls_ca_file);
    snprintf(trust.paths[FILE_CERT], PATH_MAX, "%s", config->tls_cert_file);
    snprintf(trust.paths[FILE_KEY], PATH_MAX, "%s", config->tls_key_file);
    find_secret(config);
    bool has_secret = path_of(FILE_SECRET) != NULL, is_said = config->peer_secret_use[0] != '\0';
    trust.asks_clients = config->tls_client_certs;
    trust.peer_tls = config_step_named(config->peer_tls);
    trust.peer_secret = is_said ? config_step_named(config->peer_secret_use) : has_secret ? STEP_REQUIRE : STEP_NO;
    if (trust.peer_tls == STEP_REQUIRE)
        trust.peer_secret = STEP_NO;
    if (trust.peer_secret == STEP_NO || has_secret)
        return read_all(why);
    snprintf(why, TLS_WHY_MAX,
             "peer_secret_use requires a secret: set peer_secret_file, or provide the systemd credential peer_secret");
    return -1;
}

void trust_reread(void)
{
    char why[TLS_WHY_MAX];
    if (trust.now.clients == NULL && trust.now.peers == NULL)
        return;
    trust.retry_ticks = read_all(why) == 0 ? 0 : RETRY_TICKS;
    if (trust.retry_ticks == 0)
        log_info("reloaded certificates and secrets");
    else
        log_warning("cannot reload certificates and secrets; the previous ones stay in use: %s", why);
}

bool trust_can_ask_clients(void)
{
    return path_of(FILE_CA) != nullptr && path_of(FILE_CERT) != nullptr;
}

void trust_ask_clients(bool asks)
{
    if (asks == trust.asks_clients || !trust_can_ask_clients())
        return;
    trust.asks_clients = asks;
    trust_reread();
}

void trust_tick(void)
{
    if (note_changes() || (trust.retry_ticks > 0 && --trust.retry_ticks == 0))
        trust_reread();
}

/* ---- Asking ---- */

struct tls_context *trust_for_clients(void)
{
    return trust.now.clients;
}

struct tls_context *trust_for_peers(void)
{
    return trust.now.peers;
}

struct tls_files trust_as_client(void)
{
    const char *ca = getenv("HOLDFAST_CA");
    return own_files(ca != NULL ? ca : path_of(FILE_CA));
}

enum config_step trust_peer_tls(void)
{
    return trust.peer_tls;
}

enum config_step trust_peer_secret(void)
{
    return trust.peer_secret;
}

const char *trust_peer_auth(void)
{
    if (trust.now.peers == NULL)
        return "none";
    return trust.peer_tls == STEP_REQUIRE ? "tls" : trust.peer_secret == STEP_REQUIRE ? "secret" : "optional";
}

uint64_t trust_node(void)
{
    return trust.now.peers != NULL ? tls_context_node(trust.now.peers) : 0;
}

const struct tls_expiry *trust_expiry(void)
{
    static const struct tls_expiry none;
    return trust.now.clients != NULL ? tls_context_expiry(trust.now.clients) : &none;
}

const char *trust_expiring(void)
{
    static const char *const names[] = {[TLS_KIND_NONE] = "none",
                                        [TLS_KIND_OWN] = "node",
                                        [TLS_KIND_INTERMEDIATE] = "intermediate",
                                        [TLS_KIND_CA] = "ca",
                                        [TLS_KIND_CLIENT_CA] = "client_ca"};
    return names[trust_expiry()->kind];
}
