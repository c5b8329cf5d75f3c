/* screen.c - the alternate screen of the terminal holds the picture, so that what was there before comes back in the
 * end. It keeps nothing that has scrolled away, so a picture is drawn into memory first, and cut where the screen ends:
 * what matters most is at the top. A signal ends the process at once, because a picture may wait for a silent node. */
#include "node/cli/base/screen.h"
#include "node/cli/base/moment.h"
#include "store/base/clock.h"
#include "store/base/terminal.h"
#include <poll.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

static volatile sig_atomic_t last_status = -1, is_on_alternate_screen;
static bool repeating, is_first;

static bool is_terminal(void)
{
    const char *term = getenv("TERM");
    return isatty(STDOUT_FILENO) && term != NULL && strcmp(term, "dumb") != 0;
}

static void send_controls(const char *first, const char *second)
{
    char texts[2][TERMINAL_CONTROL_BYTES];
    printf("%s%s", terminal_control(first, texts[0]), terminal_control(second, texts[1]));
}

const char *screen_color(enum screen_color color)
{
    static const char *const codes[] = {"[0m", "[32m", "[33m", "[1;31m", "[2m"};
    static char texts[countof(codes)][TERMINAL_CONTROL_BYTES];
    const char *no_color = getenv("NO_COLOR");
    return is_terminal() && (no_color == NULL || no_color[0] == '\0') ? terminal_control(codes[color], texts[color])
                                                                      : "";
}

static void on_signal(int signum)
{
    static const char restore[] = "\033[?25h\033[?1049l";
    if (is_on_alternate_screen)
        (void)!write(STDOUT_FILENO, restore, sizeof restore - 1);
    _exit(last_status >= 0 ? last_status : CTL_SIGNALLED + signum);
}

static void watch_signals(void)
{
    struct sigaction action = {.sa_handler = on_signal};
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
}

void screen_picture(void)
{
    if (!repeating)
        return;
    struct time_text when = moment_show(clock_wall_ms());
    if (is_terminal()) {
        send_controls("[H", "[2J"); /* Clear the screen. */
        printf("%s%s, press Ctrl-C to stop%s\n", screen_color(SCREEN_FAINT), when.text, screen_color(SCREEN_PLAIN));
    } else {
        printf("%s%s\n", is_first ? "" : "\n", when.text);
    }
    is_first = false;
}

/* ---- What fits ---- */

/* The lines of the screen that this line takes, by what is seen of it: no colours, and one column a character. */
static size_t height_of(const char *line, size_t len, size_t columns)
{
    size_t width = 0;
    for (size_t i = 0; i < len; i++) {
        if (line[i] == '\033')
            i += strcspn(line + i, "mHJ"); /* The last byte of all that we write. */
        else
            width += ((unsigned char)line[i] & 0xc0) != 0x80;
    }
    return width == 0 ? 1 : (width + columns - 1) / columns;
}

/* Without the end of the last line, which would push out the first. */
static size_t length_that_fits(const char *text, size_t rows, size_t columns)
{
    size_t at = 0, end = 0;
    while (text[at] != '\0') {
        size_t len = strcspn(text + at, "\n"), height = height_of(text + at, len, columns);
        if (height > rows)
            break;
        rows -= height;
        end = at + len;
        at = end + (text[end] == '\n');
    }
    return end;
}

static void put_picture(const char *text, size_t len)
{
    struct winsize size;
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 && size.ws_col > 0)
        len = length_that_fits(text, size.ws_row, size.ws_col);
    fwrite(text, 1, len, stdout);
}

static enum ctl_exit draw_to_fit(struct ctl *ctl, enum ctl_exit (*draw)(struct ctl *ctl))
{
    FILE *terminal = stdout;
    char *text = NULL;
    size_t len = 0;
    FILE *picture = open_memstream(&text, &len);
    if (picture == NULL)
        return draw(ctl);
    stdout = picture; /* glibc's is a variable for this purpose. */
    enum ctl_exit status = draw(ctl);
    stdout = terminal;
    last_status = status; /* A signal may answer the picture's first line. */
    if (fclose(picture) == 0)
        put_picture(text, len);
    free(text);
    return status;
}

/* ---- Again and again ---- */

enum ctl_exit screen_repeat(struct ctl *ctl, int64_t every_ms, enum ctl_exit (*draw)(struct ctl *ctl))
{
    repeating = !ctl->options->json; /* JSON has a line for each. */
    is_on_alternate_screen = is_terminal() && repeating;
    is_first = true;
    watch_signals();
    if (is_on_alternate_screen)
        send_controls("[?1049h", "[?25l"); /* The alternate screen, without a cursor. */
    for (;; poll(NULL, 0, (int)every_ms)) {
        last_status = is_on_alternate_screen ? draw_to_fit(ctl, draw) : draw(ctl);
        if (fflush(stdout) != 0)
            return (enum ctl_exit)last_status; /* Nobody reads any more. */
    }
}
