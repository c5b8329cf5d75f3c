/* fences.c - parses and extends HOLDFAST_FENCES. */
#include "node/cli/fences/fences.h"
#include "store/base/hex.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr size_t TOKEN_DIGITS_MAX = 18;

static struct fence all[FENCES_MAX];
static size_t n_all;

static const char *inherited(void)
{
    const char *text = getenv(FENCES_VARIABLE);
    return text != nullptr ? text : "";
}

static bool is_same_hold(const struct fence *a, const struct fence *b)
{
    return cluster_may_be_same(a->cluster, b->cluster) && strcmp(a->token, b->token) == 0 &&
           a->name_len == b->name_len && memcmp(a->name, b->name, a->name_len) == 0;
}

/* An owner that enters its own lock has the same hold twice. Only the inner entry is kept. */
static int append(const struct fence *fence)
{
    size_t n_kept = 0;
    for (size_t i = 0; i < n_all; i++)
        if (!is_same_hold(&all[i], fence))
            all[n_kept++] = all[i];
    if (n_kept == FENCES_MAX)
        return FENCES_ETOOMANY;
    all[n_kept] = *fence;
    n_all = n_kept + 1;
    return 0;
}

/* Copies at most len_max of these characters, and skips the colon that must follow them. */
static bool read_field(const char **at, const char *characters, size_t len_max, char *ret)
{
    size_t len = strspn(*at, characters);
    if (len > len_max || (*at)[len] != ':')
        return false;
    memcpy(ret, *at, len);
    *at += len + 1;
    return true;
}

static bool read_name(const char **at, struct fence *ret)
{
    size_t n_digits = strspn(*at, HEX_DIGITS);
    if (n_digits == 0 || n_digits % 2 != 0 || n_digits / 2 > FENCE_NAME_BYTES_MAX)
        return false;
    for (; ret->name_len < n_digits / 2; *at += 2)
        ret->name[ret->name_len++] = (char)hex_number(*at, 2);
    return **at == ' ' || **at == '\0';
}

int fences_inherit(void)
{
    int rc = 0;
    for (const char *at = inherited(); rc == 0 && *(at += strspn(at, " ")) != '\0';) {
        struct fence fence = {};
        bool is_valid = read_field(&at, HEX_DIGITS, CLUSTER_TEXT_MAX - 1, fence.cluster) &&
                        read_field(&at, "0123456789", TOKEN_DIGITS_MAX, fence.token) && fence.token[0] > '0' &&
                        read_name(&at, &fence);
        rc = is_valid ? append(&fence) : FENCES_EMALFORMED;
    }
    return rc;
}

int fences_add(const char *name, int64_t token)
{
    struct fence fence = {.name_len = strlen(name), .is_explicit = true};
    if (fence.name_len > FENCE_NAME_BYTES_MAX)
        return FENCES_EMALFORMED;
    memcpy(fence.name, name, fence.name_len);
    snprintf(fence.token, sizeof fence.token, "%" PRId64, token);
    return append(&fence);
}

const struct fence *fences_all(size_t *ret_n)
{
    *ret_n = n_all;
    return all;
}

char *fences_variable_with(const char *cluster, int64_t token, const char *name)
{
    char digits[2 * FENCE_NAME_BYTES_MAX + 1] = "", *variable;
    const char *outer = inherited();
    hex_encode(name, strnlen(name, FENCE_NAME_BYTES_MAX), digits);
    int len = asprintf(&variable, FENCES_VARIABLE "=%s%s%s:%" PRId64 ":%s", outer, outer[0] != '\0' ? " " : "", cluster,
                       token, digits);
    return len >= 0 ? variable : nullptr;
}
