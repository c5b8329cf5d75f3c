/* damaged_states.h - the state files of all nodes are damaged at once, each in another place. */
#pragma once

/* Damages copies of the files, which are at different indexes, and salvages one of them from the others. The result must
 * have no wrong row and lack no row without saying so, and must not give up a row that a later file has. */
void damaged_states_check(void);
