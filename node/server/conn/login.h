/* login.h - who is at the other end of a connection, and whether they may. A connection keeps a name and the hash of a
 * password, at first "default" and none; it is logged in while those would log it in. With a node's
 * certificate, it begins as that node's machine instead (store/codec/user.h). Loop thread. */
#pragma once
#include "node/server/conn/conn.h"
#include "node/server/dispatch/rights.h"
#include "node/server/events/conn_calls.h"

struct rights_progress;

/* A connection that changes its own user stays logged in. If its password no longer works, it takes on the user's
 * newest one. If nobody can log in as the user any more, it may correct that until the user changes again. */
struct own_change {
    char hash[USER_HASH_CHARS + 1]; /* The connection's, once the change has succeeded. */
    bool locks_out;                 /* The change leaves the user disabled, or without a password. */
    bool is_locked_out;             /* The latest change that has succeeded did so, */
    bool awaits_version;            /* and this node has not yet seen the version that it made. */
    uint64_t spared_below;          /* The versions of the user below this one accept the connection in any case. */
};

struct login {
    char user[USER_NAME_BYTES_MAX + 1];
    uint64_t certified;             /* The node that its certificate names, or 0. */
    uint64_t node;                  /* The same while it is logged in with that certificate, or else 0. */
    char hash[USER_HASH_CHARS + 1]; /* "": none was given. */
    uint64_t version;               /* Of the user, when its last request was admitted. */
    struct own_change own;
    enum { CHANGES_NOBODY, CHANGES_OTHERS, CHANGES_ITSELF } changes; /* Its unanswered request. */
    uint64_t next_try_ms;
    bool has_ended;      /* Its password stopped working once, so only AUTH logs it in again. */
    bool needs_password; /* In protected mode: it comes from another machine, and has shown no certificate. */
};

/* As a new connection is. */
void login_reset(struct conn *c);
/* AUTH. Returns NULL, or the error. After an error, the connection keeps its user, and the reply is delayed. */
const char *login_try(struct conn *c, struct bytes user, struct bytes password);
/* It has given a wrong secret with this command. */
void login_refuse(struct conn *c, struct bytes user, const char *command);
bool login_holds(struct conn *c);
/* False if any password would log its user in. */
bool login_needed_password(struct conn *c);
/* The node whose certificate it is logged in with, or 0. */
uint64_t login_node(struct conn *c);
/* May its user close the connections of others? */
bool login_is_administrator(struct conn *c);
const char *login_user(const struct conn *c);
/* Changes whenever its user loses a permission. */
uint64_t login_narrowed(struct conn *c);
/* Is whoever connects logged in? */
bool login_is_needless(struct server *s);

/* Before a request is run or queued, and again at EXEC. False: the error, and it is noted. If the check has
 * paused in `progress`, the result means nothing yet. */
bool login_admits(struct conn *c, const struct command_row *row, const struct bytes *args, size_t n,
                  struct rights_progress *progress, char error[ENCODING_ERROR_MAX]);
/* The command that was admitted last, as command_stamp() does. */
bool login_stamp(struct conn *c, struct buf *buf, size_t at, bool names_client);
/* Fill in the fields of an encoding that describe the node's password. */
void login_describe_password(struct conn *c, struct encoding *e);
/* That command changes users, and is on its way. */
void login_changes_users(struct conn *c, const struct encoding *e);
/* It has its answer. */
void login_answered(struct conn *c, enum command_op op, bool is_done);
/* Do these rights allow subscribing to this channel, or pattern? */
bool login_rights_hear(struct bytes rights, enum topic_kind kind, struct bytes name);
/* May it still hear this channel, or pattern? */
bool login_hears(struct conn *c, enum topic_kind kind, struct bytes name);
/* Is it still logged in as a user who may run MONITOR? If so, *ret is that user. */
bool login_may_monitor(struct conn *c, struct user *ret);
/* False for a message on a channel, or about a key, that the user may not read. */
bool login_sees_message(struct conn *c, enum topic_kind kind, struct bytes channel, struct bytes message);
bool login_reads_key(struct conn *c, struct bytes key);
bool login_reads_all_keys(struct conn *c);
/* Valid until the users change. A deleted user has no rights, and sees no names. */
struct bytes login_rights(struct conn *c);
/* Close the connection if its user is deleted, or if it waits and its user has lost a permission or its login. Replies
 * that are under way are still sent, so a popped list element is not lost. */
void login_enforce(struct conn *c);
/* Call before a reply is written. True: it ends a read that the user may no longer make, and that the state has
 * not checked again: a blocking read, or any read of a machine. */
bool login_withholds_reply(struct conn *c, const struct request *r);

/* Call in each loop iteration, before waiters are served: login_enforce() for all, if a user, password or member
 * changed. */
struct login_watch {
    uint64_t users_version, members_index;
    char password_hash[USER_HASH_CHARS + 1];
};
void login_watch(struct server *s, struct login_watch *w);
