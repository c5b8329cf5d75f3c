/* user.h - a user as the state keeps one: two lines in the words of Redis's ACL SETUSER, passwords as their SHA-256.
 *
 *     on #5e884898...
 *     ~jobs:* %R~flags:* &news -@all +@read +set
 *
 * What the second line allows says node/server/dispatch/rights.h, which knows the commands. Any thread. */
#pragma once
#include "store/base/buf.h"
#include "store/text/glob.h"

#define USERS_MAX 10000
#define USER_NAME_BYTES_MAX 128
#define USER_BYTES_MAX 16384
#define USER_TOO_LONG "the user's rules are too long (limit: 16384 bytes)"
#define USER_HOST_BYTES_MAX 1024
#define USER_ROTATION_BYTES_MAX (128 << 10)
#define USER_HASH_CHARS 64
#define USER_DEFAULT "default" /* Who has not logged in. */
#define USER_ALL_RIGHTS "~* &* +@all"
#define USER_TEXT_DEFAULT "on nopass\n" USER_ALL_RIGHTS
#define USER_TEXT_NEW "off\n-@all"
/* From feature level 4: listings omit the names that the user may not read, and the rule that undoes this. */
#define USER_HIDE_NAMES "hide-names"
#define USER_SHOW_NAMES "show-names"
/* From feature level 6: followed by a number of bytes, it is the last word of the first line. 0 removes it. */
#define USER_QUOTA "quota:"
#define USER_QUOTA_MAX INT64_MAX

struct user {
    struct bytes text, rights; /* Both lines; the second. */
    bool on, nopass;
    uint64_t version;      /* Of its row; 0: the default user of a cluster that never had another. */
    uint64_t narrowed;     /* The version that made it, or last took a right away. */
    uint64_t created;      /* The version that created it; 0 for the default user, and for users from before level 3. */
    struct bytes rotation; /* The hosts and the pending password change (store/coordination/rotation.h), or empty. */
};

/* In the order in which they stand. */
enum user_word {
    WORD_SWITCH,
    WORD_NOPASS,
    WORD_HASH,
    WORD_QUOTA,
    WORD_KEYS,
    WORD_CHANNELS,
    WORD_COMMANDS,
    WORD_HIDE,
    WORD_OTHER
};

enum user_access { ACCESS_READ = 1, ACCESS_WRITE = 2, ACCESS_KEYS = ACCESS_READ | ACCESS_WRITE, ACCESS_CHANNELS = 4 };

/* A rule for keys or channels. It borrows from the rule's text. */
struct user_pattern {
    enum user_access access;
    const char *sign; /* As it is stored: "~", "%R~", "%W~" or "&". */
    struct bytes glob;
};

/* Also accepts the spellings that are never stored, such as "%rw~". False: the rule, which must not be empty, is no
 * valid pattern. */
[[nodiscard]] bool user_parse_pattern(struct bytes rule, struct user_pattern *ret);
/* Takes the next pattern that grants any of `access` off a text whose patterns are in the stored order: keys before
 * channels, and both before commands. False: there is none. */
bool user_next_pattern(struct bytes *text, enum user_access access, struct user_pattern *ret);
/* Does a pattern that grants any of `access` begin with the prefix? */
bool user_has_pattern_under(struct bytes rights, enum user_access access, struct bytes prefix);

[[nodiscard]] struct user user_parse(struct bytes text);
/* A row's value is the text, after "@CREATED " unless that is 0, and after "=LENGTH ROTATION" unless that is empty. */
struct user user_from_value(struct bytes value);
void user_to_value(const struct user *u, struct buf *ret);
/* Take the first word off a text. False: there is none. */
bool user_next_word(struct bytes *text, struct bytes *ret);
enum user_word user_word_kind(struct bytes word);
/* Has it a password whose hash begins so? The time this takes does not tell how much of it was right. */
bool user_has_hash(const struct user *u, struct bytes hex);
/* The hash of the password that was added last. Empty: the user has none. */
struct bytes user_newest_hash(const struct user *u);
/* Is it disabled, or without any password that would log it in? */
bool user_is_locked_out(const struct user *u);
bool user_may_all(const struct user *u);
/* Do these rights allow reading the key or lock of this name? Reading all keys? */
bool user_may_read(struct bytes rights, struct bytes name);
bool user_may_read_all(struct bytes rights);
bool user_may_write(struct bytes rights, struct bytes name);
/* The general form of these three. access: 'R' or 'W'. name NULL: every name. The meter may be NULL. It is charged for
 * the rules and the matching, and must never end a match. */
bool user_may_access(struct bytes rights, char access, const struct bytes *name, const struct glob_meter *meter);
/* Do these rights allow writing no key at all? */
bool user_is_reader(struct bytes rights);
bool user_hides_names(struct bytes rights);
/* The quota among these words, or 0. */
uint64_t user_quota(struct bytes text);
/* The literal beginnings of the key patterns that the user may write, or for a reader, read. Returns their number, which
 * is 0 if a pattern begins with a wildcard. They point into `rights`. ret may be NULL. */
size_t user_prefixes(struct bytes rights, struct bytes *ret);

/* Do the rights `now` allow everything that `before` allows? False if the patterns or commands are hard to compare. */
bool user_rights_cover(struct bytes now, struct bytes before, const struct glob_meter *meter);

struct user_draft {
    size_t len;
    bool narrows; /* It may allow less than before. */
    uint8_t text[USER_BYTES_MAX];
};

/* From feature level 3, the rule "?#hash" adds the hash only to a user that has nopass. */
#define USER_RULE_IF_NOPASS '?'

/* Apply rules: the words that a user consists of, and !hash, resetpass, resetkeys, resetchannels, reset. NULL, or why
 * not. */
const char *user_change(struct bytes text, struct bytes rules, struct user_draft *ret);
const char *user_change_metered(struct bytes text, struct bytes rules, const struct glob_meter *meter,
                                struct user_draft *ret);

/* A node judges a client's command by the users as it knows them, and stamps it. The state runs the command only if
 * that judgement still holds: so what is taken away is gone at once, at a node that is behind, too.
 *
 *     u64 version of the user    the first USER_PROOF_CHARS of the hash of the client's password    the name
 *
 * From feature level 5, the stamp of a write whose author is recorded continues with a zero byte, the client's address,
 * another zero byte, and the client's name. */
#define USER_PROOF_CHARS 8
#define USER_PROOF_SELF "********" /* The client has locked its own user out. From level 7, only for that version. */
#define USER_STAMP_HEAD (8 + USER_PROOF_CHARS)

/* A machine logs in with its node's certificate, under this name and the node ID. Its stamp has USER_PROOF_SELF, and the
 * ID plus USER_STAMP_NODE in place of a version, so no change of a user affects it. The state does not know the members:
 * the leader rejects the stamp of a former one. Below feature level 7, the stamp names the default user, whose rights
 * apply. From level 7, it names the machine, which has all rights. What a machine creates belongs to the default user. */
#define USER_NODE_PREFIX "node:"
#define USER_STAMP_NODE (UINT64_C(1) << 62)

#define AUTHOR_TEXT_BYTES_MAX 128 /* Each of the three. */

/* The author of a change. All three are empty if the cluster has made it by itself, as in an expiry. */
struct author {
    struct bytes user;    /* Verified by the server. */
    struct bytes address; /* Of the connection, as its node saw it. May be empty. */
    struct bytes client;  /* The name that the connection gave itself. May be empty. */
};

/* The stamp must not be shorter than USER_STAMP_HEAD. */
struct bytes user_stamp_name(struct bytes stamp);
/* The node ID in the stamp of a machine. 0 for any other stamp, also an empty one. */
uint64_t user_stamp_node(struct bytes stamp);
/* The author in a stamp. An empty stamp is that of the default user. */
struct author user_stamp_author(struct bytes stamp);
