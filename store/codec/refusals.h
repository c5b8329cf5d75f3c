/* refusals.h - the errors that an op can return, one row for each.
 *
 * REFUSAL(NAME, code, text) defines the enum value REFUSAL_NAME (outcome.h) and the string REPLY_NAME
 * (node/server/dispatch/reply.h). The only conversion that a text may have is one %.*s, for the outcome's detail.
 *
 * The first word of a text decides whether ONCE repeats the error or runs the command anew (session.c).
 *
 * Codes are stored and sent to peers, so never change one. Scripts can store the texts: before you change one, read
 * "Rewording an error" in docs/internals/contributing.md. */
REFUSAL(WRONGTYPE, 1, "WRONGTYPE Operation against a key holding the wrong kind of value")
REFUSAL(NOT_INTEGER, 2, "ERR value is not an integer or out of range")
REFUSAL(NOT_FLOAT, 3, "ERR value is not a valid float")
REFUSAL(OVERFLOW, 4, "ERR increment or decrement would overflow")
REFUSAL(NAN_OR_INFINITY, 5, "ERR increment would produce NaN or Infinity")
REFUSAL(NO_SUCH_KEY, 6, "ERR no such key")
REFUSAL(VALUE_TOO_LONG, 7,
        "ERR string exceeds maximum allowed size (proto-max-bulk-len): the limit is %.*s bytes (max_value_bytes)")
REFUSAL(INVALID_CURSOR, 8, "ERR invalid cursor")
REFUSAL(UNKNOWN_COMMAND, 9, "ERR this node's version does not support the command; nothing was done")
REFUSAL(SESSION_EXPIRED, 10, "SESSIONEXPIRED the session has expired, was closed or never existed; nothing was done")
/* Detail: the highest sequence number that was acknowledged or forgotten. */
REFUSAL(SERIAL_PAST, 11,
        "SERIALPAST this session's replies up to sequence number %.*s were acknowledged or discarded; the command was "
        "not run again")
REFUSAL(ANSWER_NOT_KEPT, 12,
        "ANSWERNOTKEPT the command was applied earlier, but its reply was too large to keep (limit: 1 MiB)")
REFUSAL(TOO_MANY_SESSIONS, 13, "OVERLOADED the cluster has too many sessions (limit: 200000); nothing was done")
/* Detail: the lock's name, and the last holder's token or 0. */
REFUSAL(STALE_TOKEN, 14, "STALETOKEN %.*s")
/* The clients recognize this error by its text. */
REFUSAL(LOCK_PERMITS, 15, "ERR the lock is in use with another number of permits: %.*s")
REFUSAL(TOO_MANY_LOCKS, 16, "ERR the session holds or waits for too many locks (limit: 1024)")
/* From feature level 3, the detail is the name, and the text is REPLY_NAMED_QUEUE_FULL. */
REFUSAL(QUEUE_FULL, 17,
        "OVERLOADED the wait queue is full (limit: 20000 waiters), or the command has too many keys (limit: 1024); "
        "nothing was done")
REFUSAL(REPLY_TOO_LARGE, 18, "TOOLARGE the reply would be too large (limit: %.*s bytes); request less at a time")
REFUSAL(BATCH_TOO_LARGE, 19,
        "OVERLOADED the replies to earlier commands in the same log entry are too large (limit: 64 MiB); nothing was "
        "done, try again later")
REFUSAL(ANSWER_TOO_LARGE, 50,
        "ERR the command was applied, but the transaction's replies are too large (limit: 32 MiB)")
/* The result of a script. Clients do not retry it, so a temporary error of the server needs TEXT. */
REFUSAL(SCRIPT, 51, "%.*s")
REFUSAL(INDEX, 60, "ERR index out of range")
REFUSAL(HASH_NOT_INTEGER, 61, "ERR hash value is not an integer")
REFUSAL(HASH_NOT_FLOAT, 62, "ERR hash value is not a float")
REFUSAL(VALUE_NAN_OR_INFINITY, 63, "ERR value is NaN or Infinity")
REFUSAL(NOT_STRINGS, 64, "ERR The specified keys must contain string values")
REFUSAL(UNBLOCKED, 65, "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)")
REFUSAL(LIMIT_ALGO, 90, "ERR the key holds a rate limit with a different ALGO; delete the key to change the algorithm")
REFUSAL(GROWN_TOO_LARGE, 91,
        "TOOLARGE earlier commands have created too much data in this transaction or script (limit: %.*s bytes); this "
        "command was not run")
REFUSAL(NO_SORT, 92, "ERR SORT needs feature level 3; retry when all nodes have reached it")
REFUSAL(TOO_COSTLY, 93,
        "TOOLARGE the transaction has reached the work limit of about half a second; this command was not run")
/* The user was deleted or disabled, or no longer has that password. */
REFUSAL(LOGGED_OUT, 94, "NOAUTH Authentication required.")
REFUSAL(RIGHTS_CHANGED, 95, "TRYAGAIN this user's permissions have just changed; nothing was done")
REFUSAL(FOREIGN_SESSION, 96, "NOPERM another user has opened that session")
REFUSAL(USER_RULE, 97, "ERR Error in ACL SETUSER: %.*s")
REFUSAL(ROTATION, 98, "ERR %.*s")
REFUSAL(ROTATION_PENDING, 99, "INPROGRESS the previous rotation of this user's password is still waiting for hosts")
REFUSAL(TOO_MANY_HOSTS, 119, "TOOLARGE the user has too many hosts (limit: 128 KiB of names); a rotation frees space")
REFUSAL(WORK_LIMIT, 120,
        "TOOLARGE the command exceeds the work limit of about half a second; use SCAN, a smaller range or a simpler "
        "pattern")
/* For the origin, never for a client. It follows the last outcome. Detail: u64, that command's work or 0. */
REFUSAL(BATCH_CUT, 121, "TOOLARGE the command exceeds the work limit")
/* For the origin too, which must run this read itself. Detail: u64, the index to apply first. */
REFUSAL(LONG_READ, 122, "TOOLARGE the command exceeds the work limit")
REFUSAL(TOO_MANY_WAIT_KEYS, 123, "OVERLOADED cannot wait for %.*s keys in one command (limit: 1024); nothing was done")
REFUSAL(TOO_MANY_DRAWS, 124, "TOOLARGE the negative count of HRANDFIELD is too large (limit: %.*s fields)")
REFUSAL(LCS_TOO_LARGE, 125, "ERR the strings are too long for LCS (limit: (length1 + 1) * (length2 + 1) <= %.*s)")
REFUSAL(CHANGE_TOO_LARGE, 129,
        "TOOLARGE too much data would change at once (limit: %.*s bytes); this command changed nothing, split the work "
        "or give the smallest node more memory")
REFUSAL(NOT_JSON_ITEM, 140,
        "ERR an item of a JSON array must be UTF-8 text, a finite number, a boolean, or JSON nested at most %.*s deep")
REFUSAL(ITEM_TOO_LARGE, 141,
        "TOOLARGE the item is too large for a session to repeat the reply (limit: %.*s bytes); nothing was done, use "
        "VGET and VSET with IFVER")
REFUSAL(TOO_MANY_SESSION_KEYS, 142,
        "ERR the session owns too many keys (limit: %.*s); delete some, or use another session")
REFUSAL(TOO_MANY_MEMBERS_DRAWN, 160, "TOOLARGE the negative count is too large (limit: %.*s members)")
REFUSAL(RESULT_TOO_LARGE, 161, "TOOLARGE the result is too large to store in one command (limit: %.*s bytes)")
REFUSAL(NOT_HLL, 162, "WRONGTYPE Key is not a valid HyperLogLog string value.")
REFUSAL(CORRUPT_HLL, 163, "INVALIDOBJ Corrupted HLL object detected")
REFUSAL(SORT_NOT_NUMBERS, 164, "ERR One or more scores can't be converted into double")
REFUSAL(SORT_TOO_LARGE, 165, "TOOLARGE the elements and weights are too large for SORT (limit: %.*s bytes)")
REFUSAL(SCORE_NAN, 170, "ERR resulting score is not a number (NaN)")
REFUSAL(STREAM_INVALID_ID, 300, "ERR Invalid stream ID specified as stream command argument")
REFUSAL(STREAM_ID_TOO_SMALL, 301, "ERR The ID specified in XADD is equal or smaller than the target stream top item")
REFUSAL(STREAM_EXHAUSTED, 302, "ERR The stream has exhausted the last possible ID, unable to add more items")
REFUSAL(STREAM_SETID_BELOW_DELETED, 303, "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")
REFUSAL(STREAM_SETID_BELOW_TOP, 304, "ERR The ID specified in XSETID is smaller than the target stream top item")
REFUSAL(STREAM_SETID_FEW_ADDED, 305,
        "ERR The entries_added specified in XSETID is smaller than the target stream length")
REFUSAL(STREAM_ID_NEEDS_GROUP, 306,
        "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
REFUSAL(STREAM_ID_NOT_FOR_GROUP, 307,
        "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by "
        "specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.")
REFUSAL(STREAM_KEY_REQUIRED, 308,
        "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM "
        "option to create an empty stream automatically.")
REFUSAL(STREAM_NO_GROUP, 309, "NOGROUP %.*s")
REFUSAL(STREAM_BUSY_GROUP, 310, "BUSYGROUP Consumer Group name already exists")
REFUSAL(STREAM_CLAIM_ARGUMENT, 311, "ERR Invalid %.*s argument for XCLAIM")
REFUSAL(STREAM_CLAIM_OPTION, 312, "ERR Unrecognized XCLAIM option '%.*s'")
REFUSAL(STREAM_ENTRY_TOO_LARGE, 313,
        "TOOLARGE the fields and values of the stream entry are too large together (limit: %.*s bytes)")
REFUSAL(STREAM_NAME_TOO_LONG, 314, "TOOLARGE the name of the group or consumer is too long (limit: %.*s bytes)")
REFUSAL(STREAM_TOO_MANY_IDS, 315, "TOOLARGE the command has too many stream IDs (limit: %.*s); split it up")
REFUSAL(STREAM_TOO_MANY_KEYS, 316, "TOOLARGE XREADGROUP has too many streams (limit: %.*s); split it up")
REFUSAL(
    STREAM_TOO_MANY_PENDING, 317,
    "TOOLARGE the consumer has too many pending entries to be deleted (limit: %.*s); acknowledge or claim some first")
/* Any error of the server, from feature level 4. The detail is its text, so every version can reply with it. */
REFUSAL(TEXT, 330, "%.*s")
/* A script with CMD_NO_SPACE. Sessions do not store this reply, so the request can be retried. */
REFUSAL(SCRIPT_NO_SPACE, 360, "MISCONF no space: the script would add data; nothing was done")
/* For the origin, which must send this read to the log. Detail: u8, an enum trial. */
REFUSAL(NEEDS_LOG, 363, "TRYAGAIN the script must run on the leader; nothing was done")
/* In place of a reply that is not in the log. The detail pads it to the length of that reply. */
REFUSAL(REPLY_OMITTED, 364, "ANSWERNOTKEPT the script was applied, but this node could not reproduce its large reply")
REFUSAL(SCRIPT_MISMATCH, 361,
        "TRYAGAIN the script's writes did not fit the state, which is a fault of the cluster; nothing was changed")
REFUSAL(
    SCRIPT_BLOCKED, 362,
    "TRYAGAIN the script %.*s is blocked for 30 s, because a node failed while it ran this script; nothing was done")
/* Of LOCK REQUEST. Feature level 5. */
REFUSAL(LOCK_BUSY, 370, "LOCKBUSY the lock is not free, and the request does not wait")
REFUSAL(LOCK_TIMEOUT, 371, "LOCKTIMEOUT the lock was not granted within WAIT")
REFUSAL(LOCK_CANCELED, 372, "LOCKCANCELED the request has left the queue, or its grant has ended; send a new request")
REFUSAL(LOCK_OTHER_PERMITS, 373,
        "LOCKPERMITS the lock is in use with another number of permits: %.*s (a plain lock has 0)")
REFUSAL(LOCK_OTHER_MODE, 374, "LOCKMODE the owner holds the lock '%.*s' with another SHARED or PERMITS option")
REFUSAL(LOCK_LIMIT, 375, "LOCKLIMIT the session holds or waits for too many locks (limit: 1024)")
REFUSAL(LOCK_NOT_HELD, 376, "NOTHELD the owner does not hold the lock '%.*s'")
