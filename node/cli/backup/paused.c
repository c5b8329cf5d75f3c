#include "node/cli/backup/paused.h"
#include "node/cli/base/namespace.h"
#include "store/base/escape.h"
#include <stdlib.h>

/* Clients choose the names, so other bytes must reach neither the terminal nor the shell. */
void paused_add(struct paused *p, bool is_schedule, struct bytes name)
{
    struct buf *words = is_schedule ? &p->schedules : &p->queues;
    char *text = strndup((const char *)name.base, name.len), *word = NULL;
    size_t len = 0;
    FILE *to = text != NULL ? open_memstream(&word, &len) : NULL;
    if (to != NULL) {
        fputc(' ', to);
        escape_print_shell_word(to, text);
        fclose(to);
    }
    buf_append(words, word, len);
    free(word);
    free(text);
}

static void print_command(const char *kind, const struct buf *names)
{
    fprintf(stderr, "  holdfast %s resume --all%s", kind, namespace_opt_out());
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

void paused_advise_resume(void)
{
    fflush(stdout);
    fprintf(stderr,
            "The queues and schedules are paused. Cancel the jobs that must not run again, then run:\n"
            "  holdfast resume%s\n",
            namespace_opt_out());
}

void paused_release(struct paused *p)
{
    buf_release(&p->queues);
    buf_release(&p->schedules);
}
