/* settings_operator.h - for the program `settings`: while there are faults, edits the nodes' flags and restarts them,
 * deletes states, and adds nodes. The flags stand for a configuration file. */
#pragma once

/* In some runs only files change the password, so the user default never gets one of its own. */
bool settings_operator_owns_password(void);

/* Call this before the nodes run. */
void settings_operator_begin(void);
