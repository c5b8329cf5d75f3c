/* namespace.h - the option --namespace, which puts "NAME:" before keys and names as the Lua and Python clients do.
 *
 * The default is HOLDFAST_NAMESPACE. Commands without the option, such as `export`, ignore the variable.
 *
 * A command that has OPTION_NAMESPACE converts its arguments to full names first, and uses those in requests, messages
 * and the variables of its child processes. It strips the namespace only from the results that it prints. Without a
 * namespace, the functions change no name.
 *
 * A process has one namespace. The functions that return full names are for arguments, on the main thread: their
 * results live until the process exits, and they exit if a name is ambiguous or memory runs out. */
#pragma once
#include "node/cli/base/ctl.h"
#include "store/base/bytes.h"

// clang-format off
#define OPTION_NAMESPACE {"namespace", "NAME", .is_valid = namespace_is_valid, .expected = "at most 32768 bytes", \
    .help = "Put 'NAME:' before keys and names; '' selects no namespace (default: HOLDFAST_NAMESPACE)."}
// clang-format on

bool namespace_is_valid(const char *name);
/* For the dispatcher, before a command with OPTION_NAMESPACE runs. A failure has been reported. */
enum ctl_exit namespace_select(const struct command_line *o);

/* Returns "NAME:", or "" without a namespace. */
const char *namespace_prefix(void);
/* Returns the full form of a key, or of a prefix of keys or names. */
char *namespace_key(const char *key);
/* The same for the name of a lock, queue, workflow or schedule. An empty name stays empty, and therefore invalid. */
char *namespace_name(const char *name);
/* The same for the name of a run, or for a prefix of such names. */
char *namespace_run(const char *name);
/* Returns a glob pattern that matches the namespace and `text` literally, and then `glob`. */
char *namespace_pattern(const char *text, const char *glob);

/* For a command that the user can paste, and that has full names: " --namespace=" if HOLDFAST_NAMESPACE would change
 * their meaning, or else "". */
const char *namespace_opt_out(void);
/* Prints a space and the option, if any, that makes namespace_strip_text(full) mean `full` in such a command. */
void namespace_print_option(FILE *to, const char *full);

/* Returns a full name without the namespace. A name outside the namespace is returned whole. */
struct bytes namespace_strip(struct bytes full);
const char *namespace_strip_text(const char *full);
/* Does that in place for a field of a map, if the map has the field. */
void namespace_strip_field(struct resp_value *map, const char *field);
