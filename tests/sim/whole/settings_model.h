/* settings_model.h - for the program `settings`: the changes that operators have made, what the log has made of them,
 * and what each node may enforce. It looks into the nodes.
 *   - The log applies a change at most once, and an edit never after a later one of the same node.
 *   - The first values of a new node, a missing line and a line that returns change no value that is set.
 *   - A password that the log has ended never becomes valid again.
 *   - A node never returns to an earlier value while it runs, nor after a restart once it has had time to store the
 *     later one. A new node begins no earlier than the other nodes.
 *   - The rise to feature level 7 keeps the safest value. It may miss a CONFIG SET on a node that had allowed the rise.
 *   - In the end, the last edit of each node has been applied, and all nodes enforce the values of the state. */
#pragma once
#include "store/base/bytes.h"

/* The changes of a setting have the numbers 1, 2 and so on, and each has a safer value than the one before it. The
 * number 0 is the default, or no password. */
enum setting { SETTING_HISTORY, SETTING_ARGS, SETTING_PASSWORD, N_SETTINGS };
constexpr int BY_COMMAND = -1;

struct setting_text {
    char text[24];
};

const char *settings_model_name(enum setting s);
struct setting_text settings_model_value(enum setting s, int number);

/* Call this before the nodes run. The first password, with the number 1, exists from then on. */
void settings_model_begin(void);
/* Call this after each iteration of the node's loop. */
void settings_model_check_node(int node);
void settings_model_finish(void);

/* Returns the number of a new change, which a command or the settings of a node are about to give. */
int settings_model_add(enum setting s, int node);
void settings_model_add_unset(enum setting s);
/* The command has been refused, so the log must not apply it. */
void settings_model_refuse(enum setting s, int number);
/* The node's own settings give this value from its next startup on. 0: the line is missing. */
void settings_model_give(int node, enum setting s, int number);
void settings_model_add_node(int node);

/* Has the state reached feature level 7? Does the node know that? */
bool settings_model_has_risen(void);
bool settings_model_is_shared_at(int node);
/* How many values the setting has had in the state, and whether this one is among them from that position on. */
int settings_model_position(enum setting s);
bool settings_model_was_applied(enum setting s, int number, int since_position);

int settings_model_n_passwords(void);
/* The valid password that the log has applied last. */
int settings_model_password(void);
/* Had the log ended the password before that time? */
bool settings_model_has_ended(int password, uint64_t before_us);
/* Has the log taken the node's password, and ended it? */
bool settings_model_is_outdated(int node);
