/* terminal.c - the program's own control sequences have a random number after their ESC, which no other text can know.
 * A stream removes that number, and escapes every other ESC. stdio may split its output anywhere, so a stream keeps
 * the start of a character or of such a sequence until the rest arrives. */
#include "store/base/terminal.h"
#include "store/base/buf.h"
#include "store/base/entropy.h"
#include "store/base/utf8.h"
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

struct guarded {
    int fd;
    enum escape_style style;
    struct buf pending;
};

static struct guarded output = {STDOUT_FILENO, ESCAPE_LINES}, errors = {STDERR_FILENO, ESCAPE_LINES};
static char own_escape[sizeof "\033ffffffff"] = "\033";
static void (*write_errors)(struct bytes text);

static bool write_all(int fd, const char *bytes, size_t len)
{
    if (fd == STDERR_FILENO && write_errors != NULL) {
        write_errors(bytes_at(bytes, len));
        return true;
    }
    for (size_t at = 0; at < len;) {
        ssize_t n = write(fd, bytes + at, len - at);
        if (n < 0 && errno != EINTR)
            return false;
        at += n > 0 ? (size_t)n : 0;
    }
    return true;
}

/* A control sequence is sent in one write, so that no signal or other process can separate its ESC from its rest. */
static bool write_escaped(const struct guarded *g, struct bytes text, bool follows_own_escape)
{
    char part[BUFSIZ];
    part[0] = '\033';
    for (size_t at = follows_own_escape ? 1 : 0; text.len > 0; at = 0)
        if (!write_all(g->fd, part, at + escape_some(&text, g->style, part + at, sizeof part - at)))
            return false;
    return true;
}

static bool is_unfinished_control(struct bytes text)
{
    size_t marked = strlen(own_escape);
    for (size_t i = 0; i < text.len; i++)
        if (i < marked ? text.base[i] != own_escape[i] : !strchr("[?;0123456789", text.base[i]))
            return false;
    return true;
}

/* The length of the end of `text` that more bytes could complete. */
static size_t incomplete_len(struct bytes text)
{
    for (size_t len = 1; len <= text.len && len < TERMINAL_CONTROL_BYTES; len++) {
        struct bytes end = bytes_at(text.base + text.len - len, len);
        if (end.base[0] >= 0xc0)
            return len < UTF8_BYTES_MAX && end.base[len - 1] >= 0x80 && !utf8_is_valid(end) ? len : 0;
        if (is_unfinished_control(end))
            return len;
    }
    return 0;
}

static ssize_t on_write(void *cookie, const char *bytes, size_t len)
{
    struct guarded *g = cookie;
    if (len == 0 || !buf_append(&g->pending, bytes, len))
        return 0;
    size_t kept = incomplete_len(buf_bytes(&g->pending));
    const char *at = g->pending.text, *end = at + g->pending.len - kept;
    bool ok = true, follows_own_escape = false;
    for (const char *own; ok && (own = memmem(at, (size_t)(end - at), own_escape, strlen(own_escape))) != NULL;) {
        ok = write_escaped(g, bytes_at(at, (size_t)(own - at)), follows_own_escape);
        at = own + strlen(own_escape);
        follows_own_escape = true;
    }
    ok = ok && write_escaped(g, bytes_at(at, (size_t)(end - at)), follows_own_escape);
    memmove(g->pending.text, end, kept);
    g->pending.len = kept;
    return ok ? (ssize_t)len : 0;
}

static void write_pending(void)
{
    fflush(stdout);
    write_escaped(&output, buf_bytes(&output.pending), false);
}

static void guard(FILE **stream, struct guarded *g, int buffering)
{
    FILE *guarded = fopencookie(g, "w", (cookie_io_functions_t){.write = on_write});
    if (guarded == NULL)
        return;
    setvbuf(guarded, NULL, buffering, BUFSIZ);
    *stream = guarded;
}

void terminal_guard(void)
{
    snprintf(own_escape + 1, sizeof own_escape - 1, "%08x", entropy_u32());
    guard(&stderr, &errors, _IONBF);
    if (isatty(STDOUT_FILENO)) {
        guard(&stdout, &output, _IOLBF);
        atexit(write_pending);
    }
}

void terminal_redirect_errors(void (*write)(struct bytes text))
{
    write_errors = write;
}

void terminal_expect_json(void)
{
    fflush(stdout);
    output.style = ESCAPE_JSON;
}

const char *terminal_control(const char *rest, char ret[TERMINAL_CONTROL_BYTES])
{
    snprintf(ret, TERMINAL_CONTROL_BYTES, "%s%s", own_escape, rest);
    return ret;
}
