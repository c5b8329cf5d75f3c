/* process_title.h - keeps arguments out of the process list, where every user of the machine could read them. Any
 * argument may be a secret: a URL, a value, or a part of a Redis command. */
#pragma once
#include <stddef.h>

/* Returns a copy of main()'s arguments that lasts until the process exits, or nullptr if memory runs out. */
[[nodiscard]] char **process_title_copy(int argc, char **argv);
/* Erases main()'s arguments after the program's name. The process list shows up to n of the copied `words` in their
 * place, so that an operator can recognize the process. It shows only plain names. */
void process_title_set(int argc, char **argv, char *const *words, size_t n);
