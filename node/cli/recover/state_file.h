/* state_file.h - does the state file of a data directory hold all writes of that directory? */
#pragma once

/* False, with a message about the file, if the directory has later writes, is in use or cannot be read. */
bool state_file_is_current(const char *dir, char error[256]);
