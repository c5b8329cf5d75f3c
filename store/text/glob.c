/* glob.c - matching by going back to the last star only.
 * When what follows a star has matched once, giving an earlier star more text can find nothing that giving it to the
 * last one does not: so there is one point of return, no recursion, and no blow-up. Spellings that leave something out
 * mean what they mean in Redis: a class that is never closed ends with the pattern, "[]" matches nothing and "[^]"
 * anything, a backslash at the very end is itself, a range may be the wrong way round. */
#include "store/text/glob.h"
#include "store/base/minmax.h"

#define GLOB_CHARGE_STEPS 4096 /* The meter is charged after this many. */
#define GLOB_CALL_STEPS 8

/* Does c fit the class whose text begins at *at, behind the bracket? Moves *at behind the class. */
static bool glob_class(const uint8_t **at, const uint8_t *end, uint8_t c)
{
    const uint8_t *p = *at;
    bool negated = p < end && *p == '^';
    p += negated;
    bool found = false;
    for (; p < end && *p != ']'; p++) {
        uint8_t low = *p;
        uint8_t high = *p;
        if (*p == '\\' && end - p >= 2) {
            low = high = *++p;
        } else if (end - p >= 3 && p[1] == '-') {
            low = p[0] < p[2] ? p[0] : p[2];
            high = p[0] < p[2] ? p[2] : p[0];
            p += 2;
        }
        found = found || (low <= c && c <= high);
    }
    *at = p < end ? p + 1 : p;
    return found != negated;
}

/* Does c fit the one element at *at (anything but a star)? Moves *at behind it. */
static bool glob_one(const uint8_t **at, const uint8_t *end, uint8_t c)
{
    const uint8_t *p = (*at)++;
    switch (*p) {
    case '?':
        return true;
    case '[':
        return glob_class(at, end, c);
    case '\\':
        if (*at < end)
            return *(*at)++ == c;
        return c == '\\';
    default:
        return *p == c;
    }
}

static thread_local struct slice *slice;

void glob_use_slice(struct slice *s)
{
    slice = s;
}

bool glob_is_stopped(void)
{
    return slice != NULL && slice->is_over;
}

static bool charge(const struct glob_meter *meter, uint64_t *steps)
{
    bool may_continue = (meter == NULL || meter->charge(meter->ctx, *steps)) &&
                        (slice == NULL || slice_step(slice, GLOB_CALL_STEPS + *steps));
    *steps = 0;
    return may_continue;
}

/* How many of the first `max` bytes of the pattern are each a whole element that fits its byte of the text. */
static size_t fitting_bytes(const uint8_t *pattern, const uint8_t *text, size_t max)
{
    static const bool is_special[256] = {['*'] = true, ['['] = true, ['\\'] = true};
    size_t n = 0;
    while (n < max && (pattern[n] == text[n] ? !is_special[pattern[n]] : pattern[n] == '?'))
        n++;
    return n;
}

bool glob_match_metered(struct bytes pattern, struct bytes text, const struct glob_meter *meter)
{
    const uint8_t *p = pattern.base, *p_end = pattern.base + pattern.len;
    const uint8_t *t = text.base, *t_end = text.base + text.len;
    const uint8_t *after_star = NULL; /* Where to go on in the pattern ... */
    const uint8_t *star_text = NULL;  /* ... once the last star has swallowed up to here. */
    uint64_t steps = 0;
    if (glob_is_stopped())
        return false;
    while (t < t_end) {
        const uint8_t *element = p;
        bool is_star = p < p_end && *p == '*', fits = !is_star && p < p_end && glob_one(&p, p_end, *t);
        steps += p > element ? (uint64_t)(p - element) : 1; /* A class takes as long as its text is. */
        if (is_star && p + 1 == p_end) {
            t = t_end; /* It matches the rest, however long that is. */
        } else if (is_star) {
            after_star = ++p;
            star_text = t;
        } else if (fits) {
            /* Take the simple steps that follow in a tight loop, until the next charge is due. */
            size_t room = steps < GLOB_CHARGE_STEPS ? GLOB_CHARGE_STEPS - steps : 0;
            size_t n = fitting_bytes(p, t + 1, MIN(MIN((size_t)(p_end - p), (size_t)(t_end - t) - 1), room));
            p += n;
            t += n + 1;
            steps += n;
        } else if (after_star != NULL) {
            p = after_star;
            t = ++star_text;
        } else {
            break;
        }
        if (steps >= GLOB_CHARGE_STEPS && !charge(meter, &steps))
            return false;
    }
    for (; t == t_end && p < p_end && *p == '*'; p++)
        steps++;
    return charge(meter, &steps) && t == t_end && p == p_end;
}

bool glob_match(const uint8_t *pattern, size_t pattern_len, const uint8_t *text, size_t text_len)
{
    return glob_match_metered(bytes_at(pattern, pattern_len), bytes_at(text, text_len), NULL);
}

static bool is_wildcard(uint8_t c)
{
    return c == '*' || c == '?' || c == '[';
}

bool glob_has_prefix(struct bytes pattern)
{
    return pattern.len > 0 && !is_wildcard(pattern.base[0]);
}

bool glob_may_begin(struct bytes pattern, struct bytes prefix)
{
    const uint8_t *p = pattern.base, *end = pattern.base + pattern.len;
    bool fits = true;
    for (size_t i = 0; fits && i < prefix.len && (p == end || *p != '*'); i++)
        fits = p < end && glob_one(&p, end, prefix.base[i]);
    return fits;
}

struct bytes glob_plain_head(struct bytes pattern)
{
    size_t len = 0;
    while (len < pattern.len && !is_wildcard(pattern.base[len]) && pattern.base[len] != '\\')
        len++;
    return bytes_at(pattern.base, len);
}

bool glob_may_overlap(struct bytes a, struct bytes b)
{
    return glob_may_begin(a, glob_plain_head(b)) && glob_may_begin(b, glob_plain_head(a));
}

size_t glob_prefix(struct bytes pattern, uint8_t *ret)
{
    size_t len = 0;
    for (size_t i = 0; i < pattern.len && !is_wildcard(pattern.base[i]); i++) {
        i += pattern.base[i] == '\\' && i + 1 < pattern.len;
        ret[len++] = pattern.base[i];
    }
    return len;
}
