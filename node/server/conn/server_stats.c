/* server_stats.c - counts error replies, and resets the counters for CONFIG RESETSTAT. */
#include "node/server/conn/server_internal.h"
#include "node/server/dispatch/table.h"
#include <string.h>

void server_reset_stats(struct server *s)
{
    memset(&s->stats, 0, sizeof s->stats);
    size_t n;
    const struct command_row *rows = commands_table(&n);
    for (size_t i = 0; i < n; i++)
        *commands_counts(&rows[i]) = (struct command_counts){0};
}

void server_count_error(struct server *s, const char *reply, size_t len)
{
    size_t n = 0;
    s->stats.errors++;
    while (n + 1 < len && n < sizeof s->stats.words[0].word - 1 && reply[n + 1] > ' ')
        n++;
    s->stats.errors_by_code[error_code_of(bytes_at(reply + 1, n))]++;
    for (size_t i = 0; i < s->stats.n_words; i++) {
        if (strlen(s->stats.words[i].word) == n && memcmp(s->stats.words[i].word, reply + 1, n) == 0) {
            s->stats.words[i].n++;
            return;
        }
    }
    if (s->stats.n_words == SERVER_ERROR_WORDS_MAX)
        return;
    struct server_error_word *word = &s->stats.words[s->stats.n_words++];
    memcpy(word->word, reply + 1, n);
    word->word[n] = '\0';
    word->n = 1;
}
