/* make_seeds.c - writes the seeds of fuzz_command and fuzz_batch into DIRECTORY/command and DIRECTORY/batch.
 *
 * Each command with an encoder gets an example for each of its options and alternatives. The program fails if the
 * encoder rejects one of them, or if the store returns an error for all examples of a command. */
#include "node/server/commands/commands.h"
#include "node/server/commands/scripts.h"
#include "tests/fuzz/driver.h"
#include "tests/fuzz/examples.h"
#include "tests/fuzz/fuzz_store.h"
#include <glob.h>
#include <sys/stat.h>

#define ENDING "@take\n@wait 2000\n"

/* A seed that is being written, and the state that its requests have created. */
struct seed {
    const struct command_row *row;
    unsigned number;
    FILE *file;
    struct driver driver;
    bool has_succeeded; /* For any seed of the row. */
};

static size_t n_examples;

static FILE *create(const char *target, const char *name, size_t number)
{
    char path[128];
    snprintf(path, sizeof path, "%s/%s-%zu", target, name, number);
    for (char *bar; (bar = strchr(path, '|')) != NULL;)
        *bar = '-';
    FILE *file = fopen(path, "wb");
    fuzz_must(file != NULL, "a seed can be created");
    return file;
}

static void finish(FILE *file)
{
    fuzz_must(fclose(file) == 0, "a seed can be written");
}

static void seed_begin(struct seed *s)
{
    const char *setup = example_setup_of(s->row)->requests;
    s->file = create("command", s->row->name, ++s->number);
    s->driver = (struct driver){.store = fuzz_store_open(1 << 20, &scripts_host)};
    fputs(setup, s->file);
    for (size_t len; *setup != '\0'; setup += len) {
        len = strcspn(setup, "\n") + 1;
        driver_run(&s->driver, bytes_at(setup, len));
        fuzz_must(s->driver.error[0] == '\0', s->driver.error);
    }
}

static void seed_end(struct seed *s)
{
    fputs(ENDING, s->file);
    finish(s->file);
    driver_release(&s->driver);
    store_abandon(s->driver.store);
    fuzz_dir_empty();
}

/* The format is that of fuzz_batch.c: the newest level, the setup, and a batch with one command. */
static void write_batch_seed(const struct seed *s)
{
    const uint8_t head[] = {0, (uint8_t)(example_setup_of(s->row) - example_setups), 0, 0, 0};
    FILE *file = create("batch", s->row->name, 1);
    fwrite(head, 1, sizeof head, file);
    fwrite(s->driver.encoded.base, 1, s->driver.encoded.len, file);
    finish(file);
}

/* False: the encoder rejects the line. */
static bool try_line(struct seed *s, const char *line)
{
    driver_run(&s->driver, bytes_of_text(line));
    if (s->driver.encoded.len == 0)
        return false;
    if (s->driver.error[0] != '\0' && s->has_succeeded) { /* An earlier example may have used up the setup. */
        seed_end(s);
        seed_begin(s);
        driver_run(&s->driver, bytes_of_text(line));
    }
    if (s->driver.error[0] == '\0' && !s->has_succeeded) {
        s->has_succeeded = true;
        write_batch_seed(s);
    }
    fputs(line, s->file);
    n_examples++;
    return true;
}

/* An option may be valid only with other values, or together with a second option. */
static bool add_example(struct seed *s, uint64_t wanted, size_t n_elements)
{
    char line[EXAMPLE_BYTES_MAX];
    for (size_t second = 0; second <= n_elements; second++) {
        for (unsigned candidate = 0; candidate < EXAMPLE_CANDIDATES; candidate++) {
            if (example_write(s->row, wanted | (UINT64_C(1) << second >> 1), candidate, line) && try_line(s, line))
                return true;
        }
    }
    example_write(s->row, wanted, 0, line);
    try_line(s, line);
    fprintf(stderr, "the encoder rejects %s    %s\n", line, s->driver.error);
    return false;
}

static bool write_seeds(const struct command_row *row)
{
    struct seed s = {.row = row};
    struct syntax syntax;
    char lines[SYNTAX_ARGS_MAX + 1][EXAMPLE_BYTES_MAX];
    bool ok = true;
    fuzz_must(syntax_parse(row->syntax, &syntax), "the syntax string is valid");
    seed_begin(&s);
    for (size_t i = 0; i <= syntax.n_used; i++) {
        uint64_t wanted = UINT64_C(1) << i >> 1;
        size_t first = 0;
        example_write(row, wanted, 0, lines[i]);
        while (first < i && strcmp(lines[first], lines[i]) != 0)
            first++;
        if (first == i)
            ok &= add_example(&s, wanted, syntax.n_used);
    }
    if (ok && !s.has_succeeded)
        fprintf(stderr, "the store rejects every example of %s\n    %s\n", row->name, s.driver.error);
    seed_end(&s);
    return ok && s.has_succeeded;
}

/* All commands of one setup at an older level, and then an upgrade. */
static void write_upgrade_seed(size_t setup, unsigned level)
{
    char name[32], line[EXAMPLE_BYTES_MAX];
    size_t n;
    const struct command_row *rows = commands_table(&n);
    snprintf(name, sizeof name, "level-%u", level);
    FILE *file = create("command", name, setup);
    fprintf(file, "@level %u\n%s", level, example_setups[setup].requests);
    for (size_t i = 0; i < n; i++) {
        if (rows[i].encode != NULL && example_setup_of(&rows[i]) == &example_setups[setup]) {
            example_write(&rows[i], 0, 0, line);
            fputs(line, file);
        }
    }
    fprintf(file, "@flush\n@level %d\n" ENDING, LEVEL_NEWEST);
    finish(file);
}

static void enter_directory(const char *path)
{
    glob_t old = {0};
    mkdir(path, 0777);
    fuzz_must(chdir(path) == 0, "the directory for the seeds exists");
    mkdir("command", 0777);
    mkdir("batch", 0777);
    glob("{command,batch}/*-[0-9]*", GLOB_BRACE, NULL, &old);
    for (size_t i = 0; i < old.gl_pathc; i++)
        unlink(old.gl_pathv[i]);
    globfree(&old);
}

int main(int argc, char **argv)
{
    size_t n, n_commands = 0, n_failed = 0;
    if (argc != 2) {
        fputs("usage: make_seeds DIRECTORY\n", stderr);
        return 2;
    }
    enter_directory(argv[1]);
    commands_init();
    const struct command_row *rows = commands_table(&n);
    for (size_t i = 0; i < n; i++) {
        n_commands += rows[i].encode != NULL;
        n_failed += rows[i].encode != NULL && !write_seeds(&rows[i]);
    }
    for (size_t setup = 0; setup < example_n_setups; setup++)
        for (unsigned level = LEVEL_FIRST; level < LEVEL_NEWEST; level++)
            write_upgrade_seed(setup, level);
    printf("%zu examples of %zu commands\n", n_examples, n_commands);
    if (n_failed > 0)
        fputs("Correct the command's syntax string, or add a value or a setup to tests/fuzz/examples.c.\n", stderr);
    return n_failed > 0;
}
