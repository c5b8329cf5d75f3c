/* ctl.h - `holdfast`, the command line: what its commands share. */
#pragma once
#include "node/client/client.h"
#include "node/cli/base/options.h"
#include <limits.h>
#include <stdio.h>

enum ctl_exit {
    CTL_OK = 0,
    CTL_NO = 1,          /* No such key, the condition was not met, or something is wrong with the cluster. */
    CTL_USAGE = 2,       /* The command line is wrong. */
    CTL_UNAVAILABLE = 3, /* No node would do it in time: nothing was done. */
    CTL_UNKNOWN = 4,     /* It may or may not have been done. */
    CTL_REFUSED = 5,     /* The cluster said no, and why. */
    CTL_PROTOCOL = 6,    /* What answered does not speak RESP, or not as a Holdfast node does. */
    CTL_OUTPUT = 7,      /* Standard output, or a file, could not be written. */
    CTL_INPUT = 8,       /* A file, directory or source that was named cannot be used. */
    CTL_TIMED_OUT = 9,   /* A job, batch or workflow did not finish within --timeout. */
    CTL_CONFLICT = 10,   /* The condition of an --if option was not met. */
    /* Of `holdfast lock` and `holdfast ephemeral`, which otherwise exit as their command does: */
    CTL_LOCK_TAKEN = 121,  /* Not got in time; the command was not run. */
    CTL_LOCK_LOST = 122,   /* The lock was not held until the command ended. Also for a fenced write. */
    CTL_LOCK_FAILED = 123, /* The cluster could not be asked, or refused; the command was not run. */
    CTL_NOT_RUN = 126,     /* The command cannot be run. */
    CTL_NOT_FOUND = 127,   /* There is no such command. */
    CTL_SIGNALLED = 128,   /* And the signal's number: what ended the command. */
};

struct ctl_request;

struct ctl {
    struct client *client; /* NULL for commands that need none. */
    const struct command_line *options;
    unsigned timeout_ms; /* Of one call: the option's, else the command's. */
    int argc;            /* The command's own arguments. */
    char **argv;
    const struct ctl_command *command;
    const struct server_code *server; /* NULL in the client-only program. */
    const struct ctl_verb *verb;      /* NULL until ctl_run_verb() has found one. */
    const struct ctl_action *action;  /* Of the verb, or else of the command. */
    struct buf *value;                /* $VALUE, while the action runs. */
};

/* A client of one's own, for commands that run without one; 0: no session; 0: the default time. NULL: why was told on
 * stderr. */
struct client *ctl_open(const struct ctl *ctl, unsigned session_ttl_ms, unsigned timeout_ms, enum ctl_exit *ret_status);
/* The same for a client that retries its writes, and has each applied exactly once. Its first write opens a session. */
struct client *ctl_open_writer(const struct ctl *ctl, enum ctl_exit *ret_status);
/* Reports a failure on stderr, and returns its status, which is not CTL_OK. */
[[gnu::format(printf, 2, 3)]] enum ctl_exit ctl_say(enum ctl_exit status, const char *format, ...);
/* Prints progress or advice on stderr, and returns CTL_OK. The result must be right and complete for a script that
 * never reads the message. Otherwise use loss.h. */
[[gnu::format(printf, 1, 2)]] enum ctl_exit ctl_note(const char *format, ...);
/* Rejects a pattern in place of a prefix, which would select nothing. Accepts NULL. A failure has been reported. */
enum ctl_exit ctl_check_prefix(const char *prefix);
/* An error of a client or of fenced_call() as an exit status, told on stderr. */
enum ctl_exit ctl_failed(const struct ctl *ctl, int rc);
/* One request, whose reply may be an error. A write is fenced (fenced_call.h). A failure has been reported on stderr. */
enum ctl_exit ctl_call(const struct ctl *ctl, bool is_write, int argc, const char *const *argv, const size_t *lens,
                       struct resp_value **ret);
/* One request whose reply must be no error; anything but CTL_OK has been told on stderr. lens NULL: C strings. */
enum ctl_exit ctl_ask(const struct ctl *ctl, bool is_write, int argc, const char *const *argv, const size_t *lens,
                      struct resp_value **ret);
/* The same for a reply that is there: an error is told on stderr, and freed. */
enum ctl_exit ctl_reply(struct resp_value **reply);
/* The exit status for an error reply. */
enum ctl_exit ctl_error_status(const struct resp_value *error);
/* client_call_node(), and a word on the terminal when it takes long. */
int ctl_call_node(const struct ctl *ctl, int node, int argc, const char *const *argv, struct resp_value **ret);
/* A reply of a type the command cannot have. */
enum ctl_exit ctl_surprised(void);

/* The help page of a command or a verb. help.c wraps the text. */
struct ctl_help {
    const char *summary;  /* One line without a full stop. */
    const char *details;  /* Optional. Each line is a paragraph, or a list entry of the form "term\tdescription". */
    const char *timeout;  /* Optional. Describes --timeout, if it has a special meaning here. */
    const char *examples; /* Shell commands of at most 78 columns, one per line. */
    const char *exits;    /* Lines of "status\tmeaning". A verb inherits its command's if this is NULL. */
    bool is_offline;      /* It contacts no node, so --timeout has no effect. */
    bool omits_output;    /* --output has no effect, although the command has JSON output elsewhere. */
};

/* One of several verbs under one name, by the first argument. Help calls them subcommands. */
struct ctl_verb {
    const char *name, *usage;
    int args_min, args_max;
    enum ctl_exit (*run)(struct ctl *ctl); /* argv[0] is the verb. */
    const struct ctl_action *action;       /* For action_run(); see action.h. */
    const struct option_row *options;      /* Besides --output and the global options. NULL: none. */
    struct ctl_help help;
};
// clang-format off
#define VERBS(...) (const struct ctl_verb *const[]){__VA_ARGS__, NULL}
// clang-format on

/* The sections of `holdfast help`, in their order. */
enum command_group {
    GROUP_KEYS,
    GROUP_COORDINATION,
    GROUP_JOBS,
    GROUP_MONITORING,
    GROUP_ADMINISTRATION,
    GROUP_BACKUP,
    GROUP_OTHER,
    N_GROUPS,
};

struct ctl_command {
    const char *name;
    const char *usage; /* The arguments. Several forms are separated by newlines; NULL: it only has verbs. */
    enum command_group group;
    const struct option_row *options; /* Those of `usage`, besides --output and the global options. NULL: none. */
    int args_min, args_max;
    unsigned timeout_ms; /* 0: the client's default */
    bool has_json;       /* The command and its verbs accept --output. */
    bool is_local;       /* It opens its own clients, if it needs any. */
    bool has_no_session; /* It only reads, or ONCE rejects its writes. See ctl_open_writer(). */
    enum ctl_exit (*run)(struct ctl *ctl);
    const struct ctl_action *action; /* For action_run(); see action.h. */
    /* Optional. Replaces ctl_request_ask() in the actions of the command and its verbs. */
    enum ctl_exit (*send)(const struct ctl_request *request, struct resp_value **ret);
    bool (*ends_options)(int argc, char **argv); /* Optional; see options_parse(). */
    const struct ctl_verb *const *verbs;         /* NULL: none. */
    const char *choices; /* Other words that completion offers as the first argument; NULL: none. */
    struct ctl_help help;
};

/* Returns NULL if there is no such verb. `name` may be NULL. */
const struct ctl_verb *find_verb(const struct ctl_command *command, const char *name);
/* Returns NULL after the last verb. */
const struct ctl_verb *verb_at(const struct ctl_command *command, size_t i);
/* Does the verb accept the option? Without a verb: does the command, or any of its verbs? */
bool ctl_accepts(const struct ctl_command *command, const struct ctl_verb *verb, const char *option);
void print_usage(FILE *to, const struct ctl_command *command, const struct ctl_verb *verb);
/* Returns NULL after the last line. */
const char *ctl_next_line(const char *line);
/* Returns HOLDFAST_TIMEOUT, or else the client's default. */
unsigned default_timeout_ms(const struct command_line *o);
/* Returns --timeout if it was given, or else timeout_ms, or else default_timeout_ms(). */
unsigned effective_timeout_ms(const struct command_line *o, unsigned timeout_ms);
/* Returns --ttl if it was given, or else HOLDFAST_SESSION_TTL, or else 10 s. */
int64_t effective_ttl_ms(const struct command_line *o);
/* For struct client_options: only --timeout and HOLDFAST_TIMEOUT limit the wait for a name lookup. */
unsigned extended_timeout_ms(const struct command_line *o);

/* Runs the verb that ctl->argv[0] names, after checking its options and the number of its arguments. */
enum ctl_exit ctl_run_verb(struct ctl *ctl);
/* These print an error to stderr and return CTL_USAGE. `verb` is NULL for the usage of the whole command. */
enum ctl_exit ctl_usage(const struct ctl_command *command, const struct ctl_verb *verb);
enum ctl_exit ctl_unknown_verb(const char *command, const char *word);
