#include "node/cli/backup/paused.h"
#include <ctype.h>
#include <stdio.h>

static bool is_plain(uint8_t c)
{
    return isalnum(c) || (c != '\0' && strchr("-_.:/", c) != NULL);
}

/* Clients choose the names, so other bytes must reach neither the terminal nor the shell. */
void paused_add(struct paused *p, bool is_schedule, struct bytes name)
{
    struct buf *words = is_schedule ? &p->schedules : &p->queues;
    buf_append(words, " ", 1);
    for (size_t i = 0; i < name.len; i++) {
        char text[16];
        int len = snprintf(text, sizeof text, is_plain(name.base[i]) ? "%c" : "$'\\x%02x'", name.base[i]);
        buf_append(words, text, (size_t)len);
    }
}

static void print_command(const char *kind, const struct buf *names)
{
    fprintf(stderr, "  holdfast %s resume --all", kind);
    if (names->len > 0)
        fprintf(stderr, " --except --%.*s", (int)names->len, names->text);
    fputc('\n', stderr);
}

void paused_advise(const struct paused *p)
{
    fflush(stdout);
    fputs("The queues and schedules are paused. Cancel the jobs that must not run again, then run:\n", stderr);
    print_command("queue", &p->queues);
    print_command("schedule", &p->schedules);
}

void paused_release(struct paused *p)
{
    buf_release(&p->queues);
    buf_release(&p->schedules);
}
