/* protection.c - see protection.h. The file is one line: the flags in decimal, then the hash if there is one. */
#include "node/server/joining/protection.h"
#include "store/base/file.h"
#include "store/base/hex.h"
#include "store/store.h"
#include "store/base/text_file.h"
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- Rules ---- */

static struct protection_peer *find_peer(struct protection *p, uint64_t id)
{
    for (size_t i = 0; i < REPLICA_MEMBERS_MAX; i++)
        if (p->peers[i].id == id)
            return &p->peers[i];
    return NULL;
}

/* An inherited password stays while a peer has it in its settings, and then follows the peers to their new one. */
static void follow_password(struct protection *p)
{
    const char *next = NULL;
    if ((p->self.required & ~p->self.own & PROTECT_PASSWORD) == 0)
        return;
    for (size_t i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        const struct protection_level *peer = &p->peers[i].level;
        bool is_own = (peer->own & PROTECT_PASSWORD) != 0;
        if (is_own && strcmp(peer->hash, p->self.hash) == 0)
            return;
        if (is_own || (next == NULL && p->self.hash[0] == '\0' && peer->hash[0] != '\0'))
            next = peer->hash;
    }
    if (next != NULL)
        memcpy(p->self.hash, next, sizeof p->self.hash);
}

void protection_set_own(struct protection *p, unsigned flags, const char *hash)
{
    p->self.own = flags;
    p->self.required |= flags;
    if ((flags & PROTECT_PASSWORD) != 0)
        snprintf(p->self.hash, sizeof p->self.hash, "%s", hash);
}

bool protection_hear(struct protection *p, uint64_t peer, const struct protection_level *level, unsigned may_inherit)
{
    struct protection_peer *slot = find_peer(p, peer);
    bool is_new = slot == NULL && (slot = find_peer(p, 0)) != NULL;
    if (slot != NULL)
        *slot = (struct protection_peer){peer, *level};
    if (p->self.hash[0] == '\0') /* A joining node has only guessed at a password (join_ask.c); the peer knows. */
        p->self.required &= level->required | p->self.own | ~(unsigned)PROTECT_PASSWORD;
    p->self.required |= level->required & may_inherit;
    follow_password(p);
    return is_new;
}

void protection_forget(struct protection *p, uint64_t peer)
{
    struct protection_peer *slot = find_peer(p, peer);
    if (slot != NULL)
        *slot = (struct protection_peer){0};
}

void protection_relax(struct protection *p, const uint64_t *voters, size_t n)
{
    unsigned wanted = p->self.own, common = p->self.required;
    for (size_t i = 0; i < n; i++) {
        if (find_peer(p, voters[i]) == NULL)
            return;
        common &= find_peer(p, voters[i])->level.required;
    }
    for (size_t i = 0; i < REPLICA_MEMBERS_MAX; i++)
        wanted |= p->peers[i].level.own;
    if ((common & PROTECT_HEIR) != 0 || (wanted & PROTECT_CLIENT_CERTS) != 0)
        wanted |= PROTECT_CLIENT_CERTS | PROTECT_HEIR;
    p->self.required &= wanted;
    if ((p->self.required & PROTECT_PASSWORD) == 0)
        memset(p->self.hash, 0, sizeof p->self.hash);
}

/* ---- The file ---- */

static bool parse(const char *text, struct protection_level *ret)
{
    char *end;
    unsigned long flags = strtoul(text, &end, 10);
    if (end == text || *end != ' ' || flags > UINT_MAX)
        return false;
    size_t len = strspn(end + 1, HEX_DIGITS);
    if ((len != 0 && len != USER_HASH_CHARS) || end[1 + len] != '\n')
        return false;
    *ret = (struct protection_level){.required = flags & (PROTECT_ALL | PROTECT_HEIR)};
    memcpy(ret->hash, end + 1, len);
    return true;
}

int protection_load(const char *data_dir, struct protection_level *ret)
{
    char path[PATH_MAX], text[128] = "";
    snprintf(path, sizeof path, "%s/" PROTECTION_FILE, data_dir);
    if (!text_file_read_state(path, text, sizeof text) && errno != EILSEQ)
        return errno == ENOENT ? 0 : -1;
    if (parse(text, ret))
        return 0;
    errno = EINVAL;
    return -1;
}

int protection_store(const char *data_dir, const struct protection_level *level)
{
    char path[PATH_MAX], text[128];
    snprintf(path, sizeof path, "%s/" PROTECTION_FILE, data_dir);
    snprintf(text, sizeof text, "%u %s\n", level->required, level->hash);
    return file_replace(path, bytes_of_text(text), 0600) ? 0 : -1;
}
