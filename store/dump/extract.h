/* extract.h - an extract is a file with those calls of dump_file() that are in one user's scope. It never has users or
 * scripts. A node writes it for EXPORT, and dump_file() reads it as it reads a state file. Any thread. */
#pragma once
#include "store/dump/scope.h"
#include "store/files/snapshot.h"

/* Writes the extract of the state file at `path` to fd. Errors: enum store_err, with a sentence. */
int extract_write(const char *path, const struct scope *scope, const struct snapshot_pace *pace, int fd,
                  char error[256]);
/* Does the file begin as an extract does? */
bool extract_is(const char *path);
/* Errors: the same. */
int extract_read(const char *path, const struct dump_calls *calls, char error[256]);
