/* ctl.h - `holdfast`, the command line: what its commands share. */
#pragma once
#include "node/client/client.h"
#include "node/cli/base/options.h"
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
    /* Of `holdfast lock`, which otherwise ends as its command does: */
    CTL_LOCK_TAKEN = 121,  /* Not got in time; the command was not run. */
    CTL_LOCK_LOST = 122,   /* The command was ended, for its lock was lost. */
    CTL_LOCK_FAILED = 123, /* The cluster could not be asked, or refused; the command was not run. */
    CTL_NOT_RUN = 126,     /* The command cannot be run. */
    CTL_NOT_FOUND = 127,   /* There is no such command. */
    CTL_SIGNALLED = 128,   /* And the signal's number: what ended the command. */
};

struct ctl {
    struct client *client; /* NULL for commands that need none. */
    const struct options *options;
    unsigned timeout_ms; /* Of one call: the option's, else the command's. */
    int argc;            /* The command's own arguments. */
    char **argv;
    const struct ctl_command *command;
};

/* A client of one's own, for commands that run without one; 0: no session; 0: the default time. NULL: why was told on
 * stderr. */
struct client *ctl_open(const struct ctl *ctl, unsigned session_ttl_ms, unsigned timeout_ms, enum ctl_exit *ret_status);
/* Tell it on stderr; returns the status. */
enum ctl_exit ctl_say(enum ctl_exit status, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* A client's error as an exit status, told on stderr. */
enum ctl_exit ctl_failed(const struct ctl *ctl, int rc);
/* One request, whose reply may be an error. A failure has been reported on stderr. */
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

#define DRAIN_TIMEOUT_MS 15000 /* More than a node takes to finish what is in flight. */

#define CTL_NOTES_MAX 5
#define CTL_HELP_NODE "NODE is a node ID, such as n1 or 1, or the node's client or peer address as HOST:PORT."

/* The help page of a command or a verb. help.c wraps the text. */
struct ctl_help {
    const char *summary; /* One line without a full stop. */
    const char *details; /* Optional. Each line is a paragraph, or a list entry of the form "term\tdescription". */
    struct {
        uint64_t option;
        const char *text;   /* NULL: omit the option. */
    } notes[CTL_NOTES_MAX]; /* Options whose meaning on this page differs from the standard description. */
    const char *examples;   /* Shell commands of at most 78 columns, one per line. */
    const char *exits;      /* Lines of "status\tmeaning". A verb inherits its command's if this is NULL. */
    bool is_offline;        /* It contacts no node, so --timeout has no effect. */
};

/* One of several verbs under one name, by the first argument. Help calls them subcommands. A table of verbs ends with a
 * NULL name. */
struct ctl_verb {
    const char *name, *usage;
    int args_min, args_max;
    enum ctl_exit (*run)(struct ctl *ctl); /* argv[0] is the verb. */
    uint64_t options;                      /* Beside --output and those of every command. */
    struct ctl_help help;
};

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
    uint64_t options; /* Besides the global options. */
    int args_min, args_max;
    unsigned timeout_ms; /* 0: the client's default */
    bool is_local;       /* It opens its own clients, if it needs any. */
    bool writes_once;    /* Its client has a session, so that writes can be retried during a failover. */
    enum ctl_exit (*run)(struct ctl *ctl);
    const struct ctl_verb *verbs; /* NULL: none. */
    const char *choices;          /* Other words that completion offers as the first argument; NULL: none. */
    struct ctl_help help;
};

/* Returns NULL if there is no such verb. `verbs` may be NULL. */
const struct ctl_verb *find_verb(const struct ctl_verb *verbs, const char *name);
void print_usage(FILE *to, const struct ctl_command *command, const struct ctl_verb *verb);
/* Returns NULL after the last line. */
const char *ctl_next_line(const char *line);
/* Returns --timeout if it was given, or else timeout_ms, or else the client's default. */
unsigned effective_timeout_ms(const struct options *o, unsigned timeout_ms);
int open_client(const struct options *o, unsigned timeout_ms, unsigned session_ttl_ms, struct client **ret);

extern const struct ctl_verb backup_verbs[], cert_verbs[], leader_verbs[], lock_verbs[], member_verbs[], queue_verbs[],
    recover_verbs[], schedule_verbs[], session_verbs[], setup_verbs[], workflow_verbs[];
enum ctl_exit ctl_run_verb(struct ctl *ctl, const char *command, const struct ctl_verb *verbs);
/* These print an error to stderr and return CTL_USAGE. `verb` is NULL for the usage of the whole command. */
enum ctl_exit ctl_usage(const struct ctl_command *command, const struct ctl_verb *verb);
enum ctl_exit ctl_unknown_verb(const char *command, const char *word);

enum ctl_exit cmd_help(struct ctl *ctl);
enum ctl_exit cmd_status(struct ctl *ctl);
enum ctl_exit cmd_check(struct ctl *ctl);
enum ctl_exit cmd_ping(struct ctl *ctl);
enum ctl_exit cmd_slow(struct ctl *ctl);
enum ctl_exit cmd_get(struct ctl *ctl);
enum ctl_exit cmd_set(struct ctl *ctl);
enum ctl_exit cmd_incr(struct ctl *ctl);
enum ctl_exit cmd_del(struct ctl *ctl);
enum ctl_exit cmd_keys(struct ctl *ctl);
enum ctl_exit cmd_member(struct ctl *ctl);
enum ctl_exit cmd_leader(struct ctl *ctl);
enum ctl_exit cmd_drain(struct ctl *ctl);
enum ctl_exit cmd_rolling_restart(struct ctl *ctl);
enum ctl_exit cmd_backup(struct ctl *ctl);
enum ctl_exit cmd_restore(struct ctl *ctl);
enum ctl_exit cmd_export(struct ctl *ctl);
enum ctl_exit cmd_import(struct ctl *ctl);
enum ctl_exit cmd_recover(struct ctl *ctl);
enum ctl_exit cmd_cert(struct ctl *ctl);
enum ctl_exit cmd_setup(struct ctl *ctl);
enum ctl_exit cmd_lock(struct ctl *ctl);
/* Is the last of these words, from the name of the command on, the first of one that is to run under a lock? */
bool cmd_lock_has_begun(int argc, char **argv);
enum ctl_exit cmd_session(struct ctl *ctl);
enum ctl_exit cmd_limit(struct ctl *ctl);
enum ctl_exit cmd_wait(struct ctl *ctl);
enum ctl_exit cmd_watch(struct ctl *ctl);
enum ctl_exit cmd_queue(struct ctl *ctl);
enum ctl_exit cmd_workflow(struct ctl *ctl);
enum ctl_exit cmd_schedule(struct ctl *ctl);
enum ctl_exit cmd_queue_work(struct ctl *ctl);
enum ctl_exit cmd_bridge(struct ctl *ctl);
enum ctl_exit cmd_supervise(struct ctl *ctl);
enum ctl_exit cmd_completion(struct ctl *ctl);
