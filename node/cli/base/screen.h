/* screen.h - a terminal, if there is one: colours, and a picture that is drawn again and again. Where the output goes
 * into a file or a pipe there are no colours, and pictures follow one another. */
#pragma once
#include "node/cli/base/ctl.h"

enum screen_color { SCREEN_PLAIN, SCREEN_GOOD, SCREEN_WARN, SCREEN_BAD, SCREEN_FAINT };

/* What to print before a text of that color; SCREEN_PLAIN ends it. "" without a terminal, or with NO_COLOR set. */
const char *screen_color(enum screen_color color);
/* Call draw() every so often until SIGINT or SIGTERM; its last status. draw() looks first, then calls
 * screen_picture(), then prints. */
enum ctl_exit screen_repeat(struct ctl *ctl, int64_t every_ms, enum ctl_exit (*draw)(struct ctl *ctl));
/* A new picture begins: nothing outside of screen_repeat(). */
void screen_picture(void);
