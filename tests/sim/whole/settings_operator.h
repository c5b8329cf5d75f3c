/* settings_operator.h - for the program `settings`: while there are faults, edits the nodes' flags and restarts them,
 * deletes states, and adds nodes. The flags stand for a configuration file. */
#pragma once

/* Call this before the nodes run. */
void settings_operator_begin(void);
