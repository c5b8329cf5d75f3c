/* process_title.c - Linux shows the memory of main()'s arguments, which are adjacent. uv_set_process_title() does the
 * same, but the client-only program does not link libuv. */
#include "node/cli/base/process_title.h"
#include <stdlib.h>
#include <string.h>

char **process_title_copy(int argc, char **argv)
{
    static char **copy; /* Static, so that leak checkers see it in use. */
    size_t table_bytes = ((size_t)argc + 1) * sizeof *copy, text_bytes = 0;
    for (int i = 0; i < argc; i++)
        text_bytes += strlen(argv[i]) + 1;
    if ((copy = calloc(1, table_bytes + text_bytes)) == nullptr)
        return nullptr;
    char *text = (char *)copy + table_bytes;
    for (int i = 0; i < argc; i++)
        text = stpcpy(copy[i] = text, argv[i]) + 1;
    return copy;
}

void process_title_set(int argc, char **argv, char *const *words, size_t n)
{
    for (int i = 1; i < argc; i++)
        explicit_bzero(argv[i], strlen(argv[i]));
    char *text = argv[argc > 0];
    for (size_t i = 0; i < n && words[i] != nullptr && strpbrk(words[i], "@ \t\n") == nullptr; i++)
        text = stpcpy(text, words[i]) + 1;
}
