/* secrets.c - key and name are two HMACs under the secret, so neither tells of the other. */
#include "raft/tls/tls_internal.h"
#include <ctype.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <string.h>

#define MARK "\xef\xbb\xbf"

static bool derive(const char *text, size_t len, const char *purpose, uint8_t ret[32])
{
    return HMAC(EVP_sha256(), text, (int)len, (const uint8_t *)purpose, strlen(purpose), ret, NULL) != NULL;
}

static bool add_form(struct tls_secrets *all, bool has_mark, const char *secret, size_t secret_len)
{
    char text[sizeof MARK + TLS_SECRET_BYTES_MAX];
    uint8_t name[32] = {0};
    size_t len = (size_t)snprintf(text, sizeof text, "%s%.*s", has_mark ? MARK : "", (int)secret_len, secret);
    struct tls_secret *s = &all->list[all->n++];
    bool ok = derive(text, len, "holdfast peer key", s->key) && derive(text, len, "holdfast peer name", name);
    explicit_bzero(text, sizeof text);
    for (size_t i = 0; i < sizeof s->name / 2; i++)
        snprintf(s->name + 2 * i, 3, "%02x", name[i]);
    return ok;
}

static int add_line(struct tls_secrets *all, const char *line, bool adds_marked, const char *path,
                    char why[TLS_WHY_MAX])
{
    line += strspn(line, " \t");
    size_t len = strlen(line);
    while (len > 0 && isspace((unsigned char)line[len - 1]))
        len--;
    if (len == 0 || line[0] == '#')
        return 0;
    if (all->n == (adds_marked ? 2 : 1) * TLS_SECRETS_MAX)
        return tls_fail(why, "%.150s has more than %d secrets", path, TLS_SECRETS_MAX);
    if (len < TLS_SECRET_BYTES_MIN || len > TLS_SECRET_BYTES_MAX)
        return tls_fail(why, "%.150s: a secret must have %d to %d bytes, not %zu", path, TLS_SECRET_BYTES_MIN,
                        TLS_SECRET_BYTES_MAX, len);
    if (!add_form(all, false, line, len) || (adds_marked && !add_form(all, true, line, len)))
        return tls_fail(why, "%.150s: %s", path, tls_reason());
    return 0;
}

int tls_secrets_parse(char *text, bool adds_marked, const char *path, char why[TLS_WHY_MAX], struct tls_secrets *ret)
{
    int rc = 0;
    ret->n = 0;
    while (rc == 0 && text != NULL)
        rc = add_line(ret, strsep(&text, "\n"), adds_marked, path, why);
    return rc == 0 && ret->n == 0 ? tls_fail(why, "%.150s contains no secret", path) : rc;
}

static size_t find(const struct tls_secrets *all, const char *name)
{
    size_t i = 0;
    while (i < all->n && strcmp(all->list[i].name, name) != 0)
        i++;
    return i;
}

bool tls_secrets_have(const struct tls_secrets *all, const struct tls_secret *secret)
{
    return find(all, secret->name) < all->n;
}

static const struct tls_secrets *secrets_of(const SSL *ssl)
{
    const struct tls_context *x = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
    return &x->secrets;
}

static unsigned give_key(const struct tls_secret *s, uint8_t *key, unsigned key_cap)
{
    if (key_cap < sizeof s->key)
        return 0;
    memcpy(key, s->key, sizeof s->key);
    return sizeof s->key;
}

unsigned tls_secret_offer(SSL *ssl, const char *hint, char *name, unsigned name_cap, uint8_t *key, unsigned key_cap)
{
    (void)hint;
    const struct tls_secret *first = &secrets_of(ssl)->list[0];
    snprintf(name, name_cap, "%s", first->name);
    return give_key(first, key, key_cap);
}

unsigned tls_secret_find(SSL *ssl, const char *name, uint8_t *key, unsigned key_cap)
{
    const struct tls_secrets *all = secrets_of(ssl);
    size_t i = find(all, name);
    return i < all->n ? give_key(&all->list[i], key, key_cap) : 0;
}
