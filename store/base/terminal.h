/* terminal.h - keeps a program's output from controlling the terminal, whichever printf() has produced it.
 * Code that prints a name within a line still uses escape.h, because LF and tab pass here, and a pipe is not guarded. */
#pragma once
#include "store/base/escape.h"

/* Replaces `stderr`, and `stdout` if it is a terminal, by streams that escape their text as ESCAPE_LINES. They have no
 * fileno(). Call it once, before the first output. Child processes are not affected. */
void terminal_guard(void);
/* Passes the escaped text of `stderr` to this function, instead of writing it. */
void terminal_redirect_errors(void (*write)(struct bytes text));
/* Declares that the rest of standard output is JSON, which must stay valid. */
void terminal_expect_json(void);

/* Returns the text that sends ESC and then `rest`, as in "[0m", through a guarded stream. */
#define TERMINAL_CONTROL_BYTES 32
const char *terminal_control(const char *rest, char ret[TERMINAL_CONTROL_BYTES]);
