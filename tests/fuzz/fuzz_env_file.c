/* fuzz_env_file.c - environment files. The variables are read back unchanged after quoting. Input: the file. */
#include "node/settings/env_file.h"
#include "tests/fuzz/temp_dir.h"
#include <errno.h>

/* Returns the size of the file. */
static long write_quoted(const struct env_file *env, const char *path)
{
    FILE *file = fopen(path, "w");
    fuzz_must(file != NULL, "a file can be created");
    for (char *const *variable = env->variables; *variable != NULL; variable++) {
        const char *sign = strchr(*variable, '=');
        fuzz_must(sign != NULL, "a variable has a value");
        fprintf(file, "%.*s=\"", (int)(sign - *variable), *variable);
        for (const char *c = sign + 1; *c != '\0'; c++)
            fprintf(file, "%s%c", strchr("\"\\`$", *c) != NULL ? "\\" : "", *c);
        fputs("\"\n", file);
    }
    long size = ftell(file);
    fuzz_must(fclose(file) == 0, "a file can be written");
    return size;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    static struct env_file env, back;
    const char *path = fuzz_file("holdfast.env");
    fuzz_write_file(path, bytes, len);
    fuzz_accepted = env_file_read(&env, path);
    fuzz_must(fuzz_accepted || errno == EFBIG || errno == EILSEQ, "only a limit or a NUL byte is an error");
    if (!fuzz_accepted || write_quoted(&env, path) > ENV_FILE_BYTES_MAX)
        return 0;
    fuzz_must(env_file_read(&back, path) && back.ignored_line == 0, "the quoted file is valid");
    for (size_t i = 0; i <= ENV_FILE_VARIABLES_MAX; i++)
        fuzz_must(fuzz_same_text(env.variables[i], back.variables[i]), "the variables are unchanged");
    return 0;
}
