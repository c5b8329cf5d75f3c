/* main.c - reads transcripts, runs each case in a child process, and compares or rewrites the expected output. */
#include "store/base/file.h"
#include "tests/sim/disks.h"
#include "tests/sim/world.h"
#include "tests/transcripts/runner/directives.h"
#include "tests/transcripts/runner/pattern.h"
#include "tests/transcripts/runner/step.h"
#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define CASE_MARK "=== "
#define INDENT "  "
#define SEPARATOR " ; "
#define COLUMNS 100
#define FILE_BYTES_MAX ((size_t)1 << 20)
#define CASE_SECONDS_MAX 600

static const char usage[] = "usage: transcript [options] FILE...\n"
                            "  --rewrite    replace the expected output that does not match\n"
                            "  --case TEXT  run only the cases whose title contains TEXT\n"
                            "  --seeds N    run each case with the seeds 1 to N (default: 1); not with --rewrite\n"
                            "  -v           print the steps and the nodes' logs\n";

static struct {
    bool rewrites;
    const char *title;
    uint64_t n_seeds;
} options = {.title = "", .n_seeds = 1};

static struct buf text;
static char **lines;
static size_t n_lines, lines_cap;
static unsigned n_passed, n_failed;

static bool starts_with(const char *line, const char *prefix)
{
    return strncmp(line, prefix, strlen(prefix)) == 0;
}

static bool is_comment(const char *line)
{
    return line[0] == '#' || line[0] == '\0';
}

static void copy_lines(size_t first, size_t end, FILE *to)
{
    for (size_t i = first; i < end; i++)
        fprintf(to, "%s\n", lines[i]);
}

/* ---- One case, in the child ---- */

/* A backslash at the end of a line continues the step on the next line. Returns the line after the step. */
static size_t run_step(size_t at, size_t end)
{
    struct buf joined = {0};
    step.line = (unsigned)at + 1;
    step.output.len = 0;
    for (bool continues = true; continues && at < end; at++) {
        size_t len = strlen(lines[at]);
        continues = len > 0 && lines[at][len - 1] == '\\';
        buf_append(&joined, lines[at], len - continues);
        buf_append(&joined, "\n", 1);
    }
    buf_append(&joined, "", 1);
    say("line %u: %.*s", step.line, (int)joined.len - 2, joined.text);
    directives_run(joined.text);
    buf_release(&joined);
    return at;
}

/* An indented request would otherwise count as output, which --rewrite deletes. */
static void check_indentation(size_t at)
{
    const char *line = lines[at], *prompt = line + strspn(line, " \t");
    size_t len = strspn(prompt, "abcdefghijklmnopqrstuvwxyz0123456789_@");
    bool is_request = len > 0 && (starts_with(prompt + len, "> ") || starts_with(prompt + len, ">> "));
    bool is_output = starts_with(line, INDENT) && !is_request && !is_comment(lines[at - 1]) &&
                     !starts_with(lines[at - 1], CASE_MARK);
    bool continues_step = lines[at - 1][0] != '\0' && lines[at - 1][strlen(lines[at - 1]) - 1] == '\\';
    step.line = (unsigned)at + 1;
    if (prompt != line && !is_output && !continues_step)
        step_fail("this line is indented, but only output is, by two spaces and directly below its step");
}

/* Takes the next of the expected replies, which newlines or separators divide. NULL: there is none left. */
static const char *next_expected(char **rest)
{
    char *reply = *rest, *end = reply + strcspn(reply, "\n"), *separator = strstr(reply, SEPARATOR);
    if (*reply == '\0')
        return NULL;
    bool is_separated = separator != NULL && separator < end;
    *rest = is_separated ? separator + strlen(SEPARATOR) : end + 1;
    *(is_separated ? separator : end) = '\0';
    return reply;
}

/* Writes the output, but keeps each expected reply that matches. Returns whether all do. The replies to a pipeline
 * share a line, as far as they fit. */
static bool compare_output(size_t first, size_t end, FILE *to)
{
    struct buf all = {0};
    for (size_t i = first; i < end; i++) {
        buf_append(&all, lines[i] + strlen(INDENT), strlen(lines[i]) - strlen(INDENT));
        buf_append(&all, "\n", 1);
    }
    buf_append(&all, "", 1);
    char *rest = all.text;
    bool all_match = true, is_pipeline = strstr(lines[step.line - 1], SEPARATOR) != NULL;
    int column = 0;
    for (size_t at = 0, len; at < step.output.len; at += len + 1) {
        char *actual = step.output.text + at;
        len = strcspn(actual, "\n");
        actual[len] = '\0';
        const char *expected = next_expected(&rest);
        bool matches = expected != NULL && line_matches(expected, actual);
        const char *reply = matches ? expected : actual;
        if (is_pipeline && column > 0 && (size_t)column + strlen(SEPARATOR) + strlen(reply) <= COLUMNS)
            column += fprintf(to, SEPARATOR "%s", reply);
        else
            column = fprintf(to, "%s" INDENT "%s", column > 0 ? "\n" : "", reply);
        all_match &= matches;
    }
    fputs(column > 0 ? "\n" : "", to);
    all_match &= *rest == '\0';
    buf_release(&all);
    return all_match;
}

static void check_output(size_t first, size_t end, FILE *rewritten)
{
    char *actual;
    size_t len;
    FILE *memory = must(open_memstream(&actual, &len));
    bool matches = compare_output(first, end, memory);
    fclose(memory);
    if (!matches && !options.rewrites) {
        printf("%s\nexpected:\n", lines[step.line - 1]);
        copy_lines(first, end, stdout);
        printf("actual:\n%s", actual);
        step_fail("the output differs");
    }
    if (!matches && first < end) {
        printf("%s:%u: replacing\n", step.file, step.line);
        copy_lines(first, end, stdout);
        printf("with\n%s", actual);
    }
    fputs(actual, rewritten);
    free(actual);
}

static void run_case(size_t at, size_t end, uint64_t seed, FILE *rewritten)
{
    alarm(CASE_SECONDS_MAX);
    directives_begin(seed);
    for (size_t i = at + 1; i < end; i++)
        check_indentation(i);
    step.line = (unsigned)at + 1;
    copy_lines(at, at + 1, rewritten);
    for (size_t next = ++at; at < end; at = next) {
        next = is_comment(lines[at]) ? at + 1 : run_step(at, end);
        copy_lines(at, next, rewritten);
        size_t first = next;
        if (is_comment(lines[at]))
            continue;
        while (next < end && starts_with(lines[next], INDENT))
            next++;
        check_output(first, next, rewritten);
    }
    directives_end();
}

/* ---- A file ---- */

static bool passes(size_t first, size_t end, uint64_t seed, FILE *rewritten)
{
    int status = -1;
    fflush(NULL);
    pid_t child = fork();
    if (child == 0) {
        run_case(first, end, seed, rewritten);
        exit(0);
    }
    if (child != -1 && waitpid(child, &status, 0) == child && status == 0)
        return true;
    printf("FAIL %s:%zu: %s (seed %" PRIu64 "%s%s)\n", step.file, first + 1, lines[first] + strlen(CASE_MARK), seed,
           WIFSIGNALED(status) ? ", " : "", WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "");
    return false;
}

static void take_case(size_t first, size_t end, FILE *rewritten)
{
    if (strstr(lines[first], options.title) == NULL) {
        copy_lines(first, end, rewritten);
        return;
    }
    uint64_t seed = 1;
    while (seed <= options.n_seeds && passes(first, end, seed, rewritten))
        seed++;
    *(seed > options.n_seeds ? &n_passed : &n_failed) += 1;
}

static void read_lines(const char *path)
{
    FILE *file = fopen(path, "re");
    text.len = n_lines = 0;
    if (file == NULL || !file_read_stream(file, FILE_BYTES_MAX, &text)) {
        printf("FAIL cannot read %s: %s\n", path, strerror(errno));
        exit(2);
    }
    fclose(file);
    if (strlen(text.text) != text.len) {
        printf("FAIL %s contains a NUL byte; write it as \\x00 within double quotes\n", path);
        exit(2);
    }
    char *rest = text.text + (starts_with(text.text, "\xef\xbb\xbf") ? 3 : 0);
    while (rest != NULL && *rest != '\0') {
        must_reserve(&lines, &lines_cap, n_lines + 1);
        char *line = lines[n_lines++] = strsep(&rest, "\n");
        line[strcspn(line, "\r")] = '\0';
    }
}

static void replace_file(const char *path, FILE *rewritten)
{
    struct buf all = {0};
    char target[PATH_MAX];
    rewind(rewritten);
    if (!file_read_stream(rewritten, SIZE_MAX, &all) || realpath(path, target) == NULL ||
        !file_replace(target, buf_bytes(&all), 0644)) {
        printf("FAIL cannot rewrite %s: %s\n", path, strerror(errno));
        exit(2);
    }
    buf_release(&all);
}

static void run_file(const char *path)
{
    FILE *rewritten = must(tmpfile());
    unsigned failed_before = n_failed;
    size_t at = 0;
    step.file = path;
    read_lines(path);
    for (; at < n_lines && !starts_with(lines[at], CASE_MARK); at++) {
        step.line = (unsigned)at + 1;
        if (!is_comment(lines[at]))
            step_fail("expected a comment, or the title of a case after '" CASE_MARK "'");
    }
    copy_lines(0, at, rewritten);
    for (size_t end; at < n_lines; at = end) {
        for (end = at + 1; end < n_lines && !starts_with(lines[end], CASE_MARK);)
            end++;
        take_case(at, end, rewritten);
    }
    if (options.rewrites && n_failed == failed_before)
        replace_file(path, rewritten);
    fclose(rewritten);
}

static bool read_options(int argc, char **argv)
{
    static const struct option all[] = {{"rewrite", no_argument, NULL, 'r'},
                                        {"case", required_argument, NULL, 'c'},
                                        {"seeds", required_argument, NULL, 's'},
                                        {"help", no_argument, NULL, '?'},
                                        {0}};
    for (int option; (option = getopt_long(argc, argv, "v", all, NULL)) != -1;) {
        options.rewrites |= option == 'r';
        options.title = option == 'c' ? optarg : options.title;
        options.n_seeds = option == 's' ? strtoull(optarg, NULL, 10) : options.n_seeds;
        world.verbose |= option == 'v';
        if (option == '?')
            return false;
    }
    return optind < argc && options.n_seeds > 0 && (options.n_seeds == 1 || !options.rewrites);
}

int main(int argc, char **argv)
{
    if (!read_options(argc, argv)) {
        fputs(usage, stderr);
        return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    disks_init();
    for (int i = optind; i < argc; i++)
        run_file(argv[i]);
    if (n_passed + n_failed == 0)
        printf("FAIL no line begins with '" CASE_MARK "' and contains '%s'\n", options.title);
    printf("%u passed, %u failed\n", n_passed, n_failed);
    return n_passed > 0 && n_failed == 0 ? 0 : 1;
}
