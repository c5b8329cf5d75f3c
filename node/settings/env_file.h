/* env_file.h - a file of environment variables, such as holdfast.env, in the syntax of systemd's EnvironmentFile. */
#pragma once

#define ENV_FILE_BYTES_MAX 65536
#define ENV_FILE_VARIABLES_MAX 256

struct env_file {
    char *variables[ENV_FILE_VARIABLES_MAX + 1]; /* NAME=VALUE, each name once, and then NULL. */
    unsigned ignored_line; /* The first line that is neither a comment nor a valid assignment, or 0. */
    char text[ENV_FILE_BYTES_MAX + 1];
};

/* Returns false and sets errno on failure: EFBIG at a limit, and EILSEQ for a NUL byte, as in UTF-16. */
bool env_file_read(struct env_file *f, const char *path);
