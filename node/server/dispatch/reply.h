/* reply.h - what clients are told: outcomes as RESP, and the texts of errors.
 *
 * The word an error begins with decides what client libraries do with it: some re-send a command that got CLUSTERDOWN,
 * TRYAGAIN, LOADING, READONLY or MASTERDOWN, so those are sent only when the command was certainly not executed; nobody
 * re-sends UNKNOWN. Redis's own sentences are Redis 7.0's bytes. Those with % are formats for resp_errorf(). */
#pragma once
#include "node/server/requests/request.h"
#include "node/server/requests/requests.h"
#include "node/resp/resp.h"

/* The texts of the errors that ops return. Some encoders return them too. */
#define REFUSAL(name, code, text) static const char REPLY_##name[] = text;
#include "store/codec/refusals.h"
#undef REFUSAL

/* Redis's words. */
#define REPLY_SYNTAX "ERR syntax error"
#define REPLY_DECR_OVERFLOW "ERR decrement would overflow"
#define REPLY_NUMKEYS "ERR numkeys should be greater than 0"
#define REPLY_COUNT "ERR count should be greater than 0"
#define REPLY_LPOS_RANK                                                                                                \
    "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start "     \
    "from the end of the list"
#define REPLY_LONG_RANGE "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"
#define REPLY_INT_RANGE "ERR value is out of range, value must between -2147483648 and 2147483647"
#define REPLY_LPOS_COUNT "ERR COUNT can't be negative"
#define REPLY_LIMIT_NEGATIVE "ERR LIMIT can't be negative"
#define REPLY_LPOS_MAXLEN "ERR MAXLEN can't be negative"
#define REPLY_TIMEOUT_NOT_FLOAT "ERR timeout is not a float or out of range"
#define REPLY_TIMEOUT_RANGE "ERR timeout is out of range"
#define REPLY_VALUE_RANGE "ERR value is out of range"
#define REPLY_ZADD_NX_XX "ERR XX and NX options at the same time are not compatible"
#define REPLY_ZADD_GT_LT_NX "ERR GT, LT, and/or NX options at the same time are not compatible"
#define REPLY_ZADD_INCR "ERR INCR option supports a single increment-element pair"
#define REPLY_SCORE_RANGE "ERR min or max is not a float"
#define REPLY_LEX_RANGE "ERR min or max not valid string range item"
#define REPLY_ZRANGE_LIMIT "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX"
#define REPLY_ZRANGE_LEX_SCORES "ERR syntax error, WITHSCORES not supported in combination with BYLEX"
#define REPLY_WEIGHT "ERR weight value is not a float"
#define REPLY_NO_INPUT_KEY "ERR at least 1 input key is needed for '%s' command"
#define REPLY_STRING_TOO_LONG "ERR string exceeds maximum allowed size (proto-max-bulk-len)"
#define REPLY_BIT_OFFSET "ERR bit offset is not an integer or out of range"
#define REPLY_BIT_VALUE "ERR bit is not an integer or out of range"
#define REPLY_BITPOS_BIT "ERR The bit argument must be 1 or 0."
#define REPLY_BITOP_NOT "ERR BITOP NOT must be called with a single source key."
#define REPLY_BITFIELD_OVERFLOW "ERR Invalid OVERFLOW type specified"
#define REPLY_BITFIELD_TYPE                                                                                            \
    "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."
#define REPLY_BITFIELD_RO "ERR BITFIELD_RO only supports the GET subcommand"
#define REPLY_SORT_BY_DENIED "ERR BY option of SORT denied due to insufficient ACL permissions."
#define REPLY_SORT_GET_DENIED "ERR GET option of SORT denied due to insufficient ACL permissions."
#define REPLY_OFFSET "ERR offset is out of range"
#define REPLY_INVALID_EXPIRE "ERR invalid expire time in '%s' command"
#define REPLY_EXPIRE_NX "ERR NX and XX, GT or LT options at the same time are not compatible"
#define REPLY_EXPIRE_GT_LT "ERR GT and LT options at the same time are not compatible"
#define REPLY_EXPIRE_OPTION "ERR Unsupported option %.*s"
#define REPLY_SAME_OBJECT "ERR source and destination objects are the same"
#define REPLY_DB_INDEX "ERR DB index is out of range"
#define REPLY_DB_FIRST "ERR invalid first DB index"
#define REPLY_DB_SECOND "ERR invalid second DB index"
#define REPLY_DB_CLUSTER "ERR SELECT is not allowed in cluster mode"
#define REPLY_SAVE_BUSY "ERR Background save already in progress"
#define REPLY_SAVE_GOES_ON "ERR the save did not finish in time and continues in the background; check LASTSAVE"
#define REPLY_BACKUP_BUSY "INPROGRESS this node is already making a backup; retry when that one has finished"
#define REPLY_BACKUP_FAILED "ERR the backup failed: %s"
#define REPLY_BACKUP_GONE "ERR no such backup: it was ended, or expired after %d s without a request"
#define REPLY_BACKUP_OFFSET "ERR the backup is not ready or the offset is out of range; check BACKUP SIZE"
#define REPLY_EXPORT_BUSY "INPROGRESS this node is making a backup or another export; retry when it has finished"
#define REPLY_EXPORT_FAILED "ERR the export failed: the node may lack a leader or disk space; its log has the reason"
#define REPLY_EXPORT_GONE "ERR no such export of this user: it was ended, or expired after %d s without a request"
#define REPLY_EXPORT_OFFSET "ERR the export is not ready or the offset is out of range; check EXPORT SIZE"
#define REPLY_LEVEL_HELD                                                                                               \
    "ERR %s needs feature level %u, and the cluster stays at %u until node %llu is up, runs this version "             \
    "and is not held back by feature_level_max"
#define REPLY_LEVEL_BLOCKED                                                                                            \
    "ERR %s needs feature level %u, and the cluster stays at %u until node %llu can enforce %s; see holdfast status"
#define REPLY_LEVEL_UNKNOWN "LOADING %s needs feature level %u, which this node has not reached yet; nothing was done"
#define REPLY_LCS_BOTH "ERR If you want both the length and indexes, please just use IDX."
#define REPLY_ARITY "ERR wrong number of arguments for '%s' command"
#define REPLY_UNKNOWN_SUBCOMMAND "ERR unknown subcommand '%.128s'. Try %s HELP."
#define REPLY_NOT_IN_RANGE "ERR value is out of range, must be positive"
#define REPLY_WAITAOF_LOCAL "ERR value is out of range, value must between 0 and 1"
#define REPLY_TIMEOUT_NEGATIVE "ERR timeout is negative"
#define REPLY_TIMEOUT_NOT_INTEGER "ERR timeout is not an integer or out of range"
#define REPLY_NOPROTO "NOPROTO unsupported protocol version"
#define REPLY_PROTO_NOT_INTEGER "ERR Protocol version is not an integer or out of range"
#define REPLY_HELLO_OPTION "ERR Syntax error in HELLO option '%.*s'"
#define REPLY_CLIENT_NAME "ERR Client names cannot contain spaces, newlines or special characters."
#define REPLY_CLIENT_INFO_FIELD "ERR %s cannot contain spaces, newlines or special characters."
#define REPLY_NO_SUCH_CLIENT "ERR No such client"
#define REPLY_CLIENT_ID "ERR client-id should be greater than 0"
#define REPLY_CLIENT_INVALID_ID "ERR Invalid client ID"
#define REPLY_CLIENT_TYPE "ERR Unknown client type '%.*s'"
#define REPLY_CLIENT_USER "ERR No such user '%.*s'"
#define REPLY_MONITORS_FULL "ERR too many MONITOR connections on this node (limit: %d): close one first"
#define REPLY_CLIENT_SETINFO "ERR Unrecognized option '%.*s'"
#define REPLY_UNBLOCK_REASON "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"
#define REPLY_PAUSE_MODE "ERR CLIENT PAUSE mode must be WRITE or ALL"
#define REPLY_CACHING                                                                                                  \
    "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"
#define REPLY_CACHING_MODE "ERR CLIENT CACHING %s is only valid when tracking is enabled in %s mode."
#define REPLY_REDIRECT_TWICE "ERR A client can only redirect to a single other client"
#define REPLY_PREFIX_NEEDS_BCAST "ERR PREFIX option requires BCAST mode to be enabled"
#define REPLY_PREFIX_OVERLAPS                                                                                          \
    "ERR Prefix '%.*s' overlaps with %s prefix '%.*s'. Prefixes for a single client must not overlap."
#define REPLY_TRACKING_SWITCH_BCAST                                                                                    \
    "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with "  \
    "a different mode."
#define REPLY_TRACKING_SWITCH_OPT                                                                                      \
    "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with "  \
    "a different mode."
#define REPLY_TRACKING_OPT_BCAST "ERR OPTIN and OPTOUT are not compatible with BCAST"
#define REPLY_TRACKING_OPT_BOTH "ERR You can't specify both OPTIN mode and OPTOUT mode"
#define REPLY_NO_PASSWORD                                                                                              \
    "ERR AUTH <password> called without any password configured for the default user. Are you sure your "              \
    "configuration is correct?"
#define REPLY_WRONGPASS "WRONGPASS invalid username-password pair or user is disabled."
#define REPLY_MAXCLIENTS "ERR max number of clients reached"
#define REPLY_NO_CLUSTER "ERR This instance has cluster support disabled"
#define REPLY_NO_NODE "ERR Unknown node %.*s"
#define REPLY_NOT_A_MASTER "ERR The specified node is not a master"
#define REPLY_NO_MASTER "ERR No such master with that name"
#define REPLY_NO_SENTINELS                                                                                             \
    "NOQUORUM %zu usable Sentinels. Not enough available Sentinels to reach the majority and authorize a failover"
#define REPLY_DEBUG                                                                                                    \
    "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", you can run it from a "    \
    "local connection, otherwise you need to set this option in the configuration file, and then restart the server."
#define REPLY_GETKEYS_COMMAND "ERR Invalid command specified"
#define REPLY_GETKEYS_NONE "ERR The command has no key arguments"
#define REPLY_GETKEYS_ARGS "ERR Invalid arguments specified for command"
#define REPLY_GETKEYS_ARITY "ERR Invalid number of arguments specified for command"
#define REPLY_CONFIG_UNKNOWN "ERR Unknown option or number of arguments for CONFIG SET - '%.*s'"
#define REPLY_CONFIG_SET "ERR CONFIG SET failed (possibly related to argument '%.*s') - %s"
#define REPLY_CONFIG_NO_FILE "ERR The server is running without a config file"
#define REPLY_FUNCTION_FLUSH "ERR FUNCTION FLUSH only supports SYNC|ASYNC option"
#define REPLY_SLOWLOG_COUNT "ERR count should be greater than or equal to -1"
#define REPLY_KEYS_MORE_THAN_ARGS "ERR Number of keys can't be greater than number of args"
#define REPLY_KEYS_NEGATIVE "ERR Number of keys can't be negative"
#define REPLY_SCRIPT_FLUSH "ERR SCRIPT FLUSH only support SYNC|ASYNC option"
#define REPLY_NOTBUSY "NOTBUSY No scripts in execution right now."
#define REPLY_MULTI_NESTED "ERR MULTI calls can not be nested"
#define REPLY_WATCH_IN_MULTI "ERR WATCH inside MULTI is not allowed"
#define REPLY_EXEC_WITHOUT_MULTI "ERR EXEC without MULTI"
#define REPLY_DISCARD_WITHOUT_MULTI "ERR DISCARD without MULTI"
#define REPLY_EXECABORT "EXECABORT Transaction discarded because of previous errors."
#define REPLY_EXECABORT_BY "EXECABORT Transaction discarded because of: %s"
#define REPLY_ONLY_LISTENS                                                                                             \
    "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
#define REPLY_NOT_IN_MULTI "ERR Command not allowed inside a transaction"

/* Holdfast's own messages. Scripts can store the ones that they see, so rewording one of those needs an entry in
 * old_wording.c. */
#define REPLY_COMPACTED                                                                                                \
    "COMPACTED %llu is the oldest revision in this node's history; read the keys again, and watch from the present"
#define REPLY_FUTURE_REVISION                                                                                          \
    "FUTUREREV revision %llu is ahead of this cluster, which is at revision %llu. It may be from another cluster: "    \
    "read the keys again, and watch from 0"
#define REPLY_VLIST_COUNT "ERR invalid COUNT %lld: expected 1 to %d"
#define REPLY_HISTORY_OFF "ERR history is disabled; set history_bytes to enable it"
#define REPLY_HISTORY_FROM "ERR FROM must be a revision, or 0 to start at the present"
#define REPLY_HISTORY_OPTION                                                                                           \
    "ERR the options of HISTORY are COUNT (1 to 10000), BLOCK (0 or more milliseconds) and WITHVALUES"
#define REPLY_KEY_TOO_LARGE "TOOLARGE key of %zu bytes; the limit is %zu (max_key_bytes)"
#define REPLY_VALUE_TOO_LARGE "TOOLARGE value of %zu bytes; the limit is %zu (max_value_bytes)"
#define REPLY_REQUEST_TOO_LARGE "TOOLARGE %s"
#define REPLY_COMMAND_TOO_LARGE "TOOLARGE the command is larger than a log entry (limit: 63 MiB); split it up"
#define REPLY_OVERLOADED                                                                                               \
    "OVERLOADED this node has more requests than it can serve within request_timeout_ms; nothing was done, try again " \
    "later"
#define REPLY_QUEUE_BYTES                                                                                              \
    "OVERLOADED this node's request queue is full (max_queue_bytes); nothing was done, try again later"
#define REPLY_FLOODED "OVERLOADED the disk cannot keep up with the writes; nothing was done, try again later"
#define REPLY_BUFFERS_FULL                                                                                             \
    "OVERLOADED this node's client buffers are full (limit: %zu bytes); nothing was done, try again later"
#define REPLY_LOCAL_TOO_SLOW                                                                                           \
    "TOOLARGE the command takes too long on this node (limit: 500 ms); send fewer or simpler patterns or commands"
#define REPLY_NO_MEMORY "OVERLOADED this node is out of memory; nothing was done, try again later"
#define REPLY_NO_SPACE                                                                                                 \
    "MISCONF no space: free disk space is below the reserve; writes are rejected until space is freed, but reads and " \
    "deletes still work"
#define REPLY_DIVERGED "CLUSTERDOWN the states of the nodes differ; run 'holdfast status'; nothing was done"
#define REPLY_HEALING "CLUSTERDOWN this node is fetching its state from another node; nothing was done"
#define REPLY_NO_MEMBERS "CLUSTERDOWN this node has not received the member list yet; use another node"
#define REPLY_ISOLATED "CLUSTERDOWN this node cannot catch up with the cluster; nothing was done, use another node"
#define REPLY_NO_LEADER "CLUSTERDOWN no leader within the deadline; nothing was done"
#define REPLY_NO_QUORUM                                                                                                \
    "CLUSTERDOWN no quorum: no leader could confirm its leadership within the deadline; nothing was done"
#define REPLY_NO_LINK "TRYAGAIN this node has no connection to the leader; nothing was done"
#define REPLY_OUTCOME_UNKNOWN "UNKNOWN outcome not known: the command was proposed and may or may not have been applied"
#define REPLY_STOPPING "CLUSTERDOWN this node is shutting down; nothing was done, use another node"
#define REPLY_UNREADABLE_OUTCOME "UNKNOWN outcome not known: the command was applied, but its reply could not be read"
#define REPLY_TX_TOO_LARGE "TOOLARGE the transaction is too large (limit: %zu bytes, max_request_bytes)"
#define REPLY_TX_TOO_MANY "TOOLARGE the transaction has too many commands (limit: %u)"
#define REPLY_TYPE_NAME "ERR unknown value type '%.32s'"
#define REPLY_NOT_OF_TYPE "ERR the value is not a valid %s"
#define REPLY_UNBLOCKED_BY_CLIENT "UNBLOCKED client unblocked via CLIENT UNBLOCK"
#define REPLY_TRACKING_NEEDS_RESP3 "ERR CLIENT TRACKING needs RESP3: send HELLO 3 first, or use REDIRECT"
#define REPLY_REDIRECT_UNKNOWN "ERR The client ID you want redirect to does not exist on this node"
#define REPLY_REDIRECT_USER "ERR the connection in REDIRECT must be logged in as the same user as this connection"
#define REPLY_PREFIX_TOO_LONG "TOOLARGE the prefix is %zu bytes long (limit: %d)"
#define REPLY_PREFIXES_TOO_MANY "TOOLARGE the connection tracks too many prefixes (limit: %d)"
#define REPLY_PREFIXES_FULL "OVERLOADED the clients of this node track too many prefixes (limit: %u bytes)"
#define REPLY_LCS_IDX "ERR LCS with IDX is not supported"
#define REPLY_SORT_STORE "ERR SORT with STORE is not supported"
#define REPLY_DEADLINE_RANGE "ERR the deadline must be from 1 to %u milliseconds, or 0 for request_timeout_ms"
#define REPLY_NAME_TOO_LONG "ERR %s is %zu bytes long (limit: %d)"
#define REPLY_OPTION_RANGE "ERR %s must be an integer from %lld to %lld"
#define REPLY_LIMIT_ALGO_WORD "ERR expected ALGO gcra or ALGO window after the key"
#define REPLY_LIMIT_RATE "ERR RATE and PER are required"
#define REPLY_LIMIT_WINDOW "ERR ALGO window requires RATE and PER, and does not accept BURST"
#define REPLY_LIMIT_COST "ERR COST %lld could never be allowed; the limit is %lld (BURST, or RATE without it)"
#define REPLY_LIMIT_BURST "ERR BURST is too large: refilling it at this rate would take more than 10 years"
#define REPLY_BREAKER_VERB "ERR expected ALLOW, SUCCESS, FAILURE, STATE or RESET after the name"
#define REPLY_NAMED_QUEUE_FULL "OVERLOADED the wait queue of '%.*s' is full (limit: 20000 waiters); nothing was done"
#define REPLY_LOCK_NAME "ERR a lock name must be 1 to %d bytes long, not %zu"
#define REPLY_LOCK_TIME "ERR invalid expire time in '%s' command: %s must be from %lld to %lld milliseconds"
#define REPLY_LOCK_OWNER "ERR the name of a lock's owner must be 1 to %d bytes long, not %zu"
#define REPLY_LOCK_OWNER_OPTIONS "ERR OWNER needs TTL, and excludes REENTRANT and MAXHOLD; HELD and ENTRY need OWNER"
#define REPLY_LOCK_FIRST_LEASE "ERR FIRSTLEASE needs OWNER"
#define REPLY_LOCK_GRACE "ERR the grace period must be from 1 to %d milliseconds, or 0 for the default"
#define REPLY_LOCK_ENTRY "ERR the ID of an entry must be a positive integer"
#define REPLY_LOCK_WATCHES "OVERLOADED the connection watches too many lock requests (limit: %d); nothing was done"
#define REPLY_TOKEN "ERR the fencing token must be a positive integer"
#define REPLY_PERMITS "ERR PERMITS n OF m requires 1 <= n <= m <= %d"
#define REPLY_REASON "ERR REASON is too long (limit: %d bytes)"
#define REPLY_CHANGE_BUSY "INPROGRESS %s"
#define REPLY_TOO_MANY_CHANGES                                                                                         \
    "OVERLOADED too many membership requests are in progress on this node (limit: %d); nothing was done"
#define REPLY_JOIN_ALIVE "INPROGRESS node %llu is still running at that address; stop it first"
#define REPLY_CHANGE_REFUSED "REFUSED %s"
#define REPLY_CHANGE_UNKNOWN "UNKNOWN %s"
#define REPLY_MEMBER_ID "ERR a node id must be an integer from 1 to 4294967295"
#define REPLY_MEMBER_ADDRESS "ERR the address must be host:port of the node's peer listener"
#define REPLY_JOIN_TOKEN                                                                                               \
    "NOPERM the join token is unknown to this node or has expired; create one with 'holdfast member token'"
#define REPLY_TOKEN_TTL "ERR the lifetime of a join token must be from 1 to %d seconds"
#define REPLY_CLOCK_IS_REAL "ERR this node runs on the real clock; start a single node with the setting manual_clock"
#define REPLY_CLOCK_IS_STOPPED                                                                                         \
    "ERR SKIP and LIVE need a running clock; start the node with the setting manual_clock_runs"
#define REPLY_CLOCK_OPTION "ERR MAX must be a whole number of milliseconds, and WORKERS a number from 0 to %d"
#define REPLY_CLOCK_RANGE "ERR the clock can advance by a whole number of milliseconds from 0 to %lld"
#define REPLY_CLOCK_UNBLOCKED "UNBLOCKED the clock is still advancing"
#define REPLY_CLOCK_ALONE "REFUSED a node with manual_clock cannot have other members; restart it without the setting"
#define REPLY_NO_CHANCE "ERR the system's random number generator failed"
/* Begins like the reply of version 0.6, by which clients know that they must send fewer locks. */
#define REPLY_ONE_GUARD "ERR 'guard' cannot be used inside 'guard' below feature level 7"
#define REPLY_GUARDS "ERR a command is guarded by too many locks (limit: %d)"
#define REPLY_NOT_NESTED "ERR '%s' cannot be used inside '%s'"
#define REPLY_ONCE_NEEDS_WRITE "ERR ONCE requires a write command; reads and SESSION commands cannot be used inside it"
#define REPLY_SESSION_ID "ERR the session id must be a positive integer"
#define REPLY_SERIAL "ERR the sequence number must be a positive integer, and ACK must be from 0 to one less than it"
#define REPLY_SESSION_TTL "ERR the session TTL must be from %d to %d milliseconds"
#define REPLY_SESSION_NAME "ERR the session name is too long (limit: %d bytes)"
#define REPLY_SHUTDOWN_ABORT "ERR No shutdown in progress."

/* Append the RESP form of one outcome value. A malformed one answers REPLY_UNREADABLE_OUTCOME. */
void reply_outcome(struct buf *b, int proto, const uint8_t *outcome, size_t len);
/* For CLIENT CAPA script-errors. If the outcome is a script's own error, with a code by which clients decide whether a
 * request has run, replies with SCRIPTERROR and that error, and returns true. */
bool reply_script_error(struct buf *b, const uint8_t *outcome, size_t len);
/* A refusal alone, in the wording of a feature level. Clients always get LEVEL_NEWEST. */
struct outcome;
void reply_refusal(struct buf *b, const struct outcome *o, unsigned level);
/* Why a request has no outcome. */
void reply_failure(struct buf *b, const struct requests *q, enum request_failure why);
/* "unknown command 'NAME', with args beginning with: ...", as Redis words it, into text. */
void reply_unknown_command(char *text, size_t cap, const struct bytes *args, size_t n);

/* ---- Streams ---- */

/* Redis's words. */
#define REPLY_STREAM_ID_ZERO "ERR The ID specified in XADD must be greater than 0-0"
#define REPLY_STREAM_INTERVAL "ERR invalid %s ID for the interval"
#define REPLY_STREAM_NEGATIVE "ERR The %s argument must be >= 0."
#define REPLY_STREAM_TWO_STRATEGIES "ERR syntax error, MAXLEN and MINID options at the same time are not compatible"
#define REPLY_STREAM_NO_STRATEGY "ERR syntax error, XTRIM must be called with a trimming strategy"
#define REPLY_STREAM_LIMIT_ALONE "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"
#define REPLY_STREAM_LIMIT_EXACT "ERR syntax error, LIMIT cannot be used without the special ~ option"
#define REPLY_STREAM_ADDED_NEGATIVE "ERR entries_added must be positive"
#define REPLY_STREAM_SETID_BELOW_GIVEN                                                                                 \
    "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id"
#define REPLY_STREAM_GROUP_OPTION "ERR The %s option is only supported by XREADGROUP. You called XREAD instead."
#define REPLY_STREAM_UNBALANCED                                                                                        \
    "ERR Unbalanced '%s' list of streams: for each stream key an ID or '%c' must be specified."
#define REPLY_STREAM_MISSING_GROUP "ERR Missing GROUP option for XREADGROUP"
#define REPLY_STREAM_SUBCOMMAND "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP."
#define REPLY_STREAM_ENTRIES_READ "ERR value for ENTRIESREAD must be positive or -1"
#define REPLY_STREAM_AUTOCLAIM_IDLE "ERR Invalid min-idle-time argument for XAUTOCLAIM"
#define REPLY_STREAM_AUTOCLAIM_COUNT "ERR COUNT must be > 0"
/* ---- Users ---- */

#define REPLY_NOAUTH_HELLO                                                                                             \
    "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> "       \
    "option can be used to authenticate the client and select the RESP protocol version at the same time"
#define REPLY_NOPERM_COMMAND "NOPERM this user has no permissions to run the '%.*s' command"
#define REPLY_NOPERM_KEY "NOPERM this user has no permissions to access one of the keys used as arguments"
#define REPLY_NOPERM_CHANNEL "NOPERM this user has no permissions to access one of the channels used as arguments"
#define REPLY_NOPERM_ALL_KEYS "NOPERM this command requires permission to access all keys"
#define REPLY_SCRIPT_MAY_NOT "ERR The user executing the script can't "
#define REPLY_USERS_UNKNOWN "LOADING this node has not received the cluster's users yet; nothing was done"
#define REPLY_PASSWORD_EDITED                                                                                          \
    "LOADING the cluster has not applied the password in this node's settings yet; nothing was done"
#define REPLY_USER_MODIFIER "ERR Error in ACL SETUSER modifier '%.*s': %s"
#define REPLY_USER_NAME "ERR Usernames can't contain spaces or null characters"
#define REPLY_USER_NAME_LENGTH "ERR a user name must be 1 to %d bytes long"

static inline bool reply_is_loading(const char *error)
{
    return strncmp(error, "LOADING ", 8) == 0;
}
