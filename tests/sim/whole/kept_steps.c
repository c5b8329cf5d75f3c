/* kept_steps.c - only a digest of each step is kept. */
#include "tests/sim/whole/kept_steps.h"
#include <stdio.h>
#include <xxhash.h>

static uint64_t add_to_digest(uint64_t digest, const struct resp_value *v)
{
    digest = XXH3_64bits_withSeed(v->bytes, v->len, digest + (uint64_t)v->n + v->type);
    for (int64_t i = 0; v->type == RESP_ARRAY && i < v->n; i++)
        digest = add_to_digest(digest, &v->parts[i]);
    return digest;
}

/* The time that is left changes without notice, and so does the progress of a map that has not finished. */
static uint64_t digest_of(const struct resp_value *step)
{
    uint64_t digest = 0;
    bool is_mapping = value_is(value_field(step, "state"), "mapping");
    for (const struct resp_value *name = step->parts; name < step->parts + step->n; name += 2)
        if (!value_is(name, "due-in") && !(is_mapping && (value_is(name, "map") || value_is(name, "error"))))
            digest = add_to_digest(digest, name + 1);
    return digest;
}

void kept_steps_update(const struct connection *c, struct kept_steps *k, const struct resp_value *started,
                       const struct resp_value *real)
{
    const struct resp_value *mark = value_field(started, "mark"), *sent = value_field(started, "steps");
    int64_t n_known = value_number(value_field(started, "known-steps"));
    if (mark->type == RESP_NIL)
        return;
    connection_check(c, n_known <= k->n && n_known + sent->n == real->n && real->n <= KEPT_STEPS_MAX,
                     "a start reports %lld of %lld kept steps as known, and sends %lld of %lld", (long long)n_known,
                     (long long)k->n, (long long)sent->n, (long long)real->n);
    for (int64_t i = 0; i < real->n; i++) {
        if (i >= n_known)
            k->digests[i] = digest_of(&sent->parts[i - n_known]);
        connection_check(c, k->digests[i] == digest_of(&real->parts[i]), "the kept step %lld differs from the real one",
                         (long long)i + 1);
    }
    tally("workflows: known steps", (uint64_t)n_known);
    k->n = real->n;
    snprintf(k->since, sizeof k->since, " SINCE %s", mark->bytes);
}
