/* commands.h - all commands that there are. */
#pragma once

/* Fill the table (node/dispatch/table.h), before a server is opened. A second call does nothing. */
void commands_init(void);
