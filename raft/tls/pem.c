/* pem.c - finds the faults of a PEM file for which OpenSSL skips a block without an error, or reports no cause.
 * deploy/python/holdfast/_text_file.py has the same rules. */
#include "raft/tls/tls_internal.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* OpenSSL accepts a byte order mark at the start of the file and right after a block, where `cat` leaves one. */
static const char *find_fault(const char *line, size_t len, bool may_have_mark)
{
    if (strlen(line) < len)
        return "has a NUL byte, as in UTF-16";
    if (strstr(line, "\r-----") != nullptr)
        return "ends with a CR alone";
    return !may_have_mark && strstr(line, "\ufeff-----") != nullptr ? "has a byte order mark" : nullptr;
}

int tls_check_pem_file(const char *path, char why[TLS_WHY_MAX])
{
    struct stat status;
    FILE *file = path != nullptr && stat(path, &status) == 0 && S_ISREG(status.st_mode) ? fopen(path, "re") : nullptr;
    if (file == nullptr)
        return 0;
    const char *fault = nullptr;
    char *line = nullptr;
    size_t cap = 0, number = 0;
    bool may_have_mark = true;
    for (ssize_t len; fault == nullptr && (len = getline(&line, &cap, file)) > 0; number++) {
        fault = find_fault(line, (size_t)len, may_have_mark);
        may_have_mark = strstr(line, "-----END ") == line;
        explicit_bzero(line, (size_t)len);
    }
    free(line);
    fclose(file);
    if (fault == nullptr)
        return 0;
    return tls_fail(why, "%.150s: line %zu %s; save the PEM file as ASCII, with LF or CRLF", path, number, fault);
}
