/* cause.c - classifies error replies by their leading code. This is the only place where the client library or the CLI
 * reads the text after a node's code. */
#include "node/client/cause.h"
#include <stdcountof.h>

#include "node/client/leader_conn.h"

#include <string.h>

/* These errors have no code of their own, so their phrases must stay on the wire. A node rejects plaintext with
 * the generic NOAUTH. The other two texts are also Redis's. */
#define PHRASE_TLS_REQUIRED "TLS only"
#define PREFIX_NO_PASSWORD_SET "ERR AUTH"
#define PREFIX_UNKNOWN_COMMAND "ERR unknown command"

enum cause cause_from_reply(const struct resp_value *reply)
{
    static const struct {
        const char *prefix;
        enum cause cause;
    } known[] = {
        {"NOAUTH", CAUSE_DENIED},
        {"NOPERM", CAUSE_NO_PERMISSION},
        {"WRONGPASS", CAUSE_WRONG_PASSWORD},
        {"LOADING", CAUSE_LOADING},
        {PREFIX_NO_PASSWORD_SET, CAUSE_NO_PASSWORD_SET},
        {CAUSE_MAX_CLIENTS_REPLY, CAUSE_MAX_CLIENTS},
        {PREFIX_UNKNOWN_COMMAND, CAUSE_UNKNOWN_COMMAND},
    };
    if (leader_conn_reply_is(reply, "NOAUTH") && strstr(reply->bytes, PHRASE_TLS_REQUIRED) != NULL)
        return CAUSE_TLS_REQUIRED;
    for (size_t i = 0; i < countof(known); i++)
        if (leader_conn_reply_is(reply, known[i].prefix))
            return known[i].cause;
    return CAUSE_OTHER;
}

bool cause_is_denial(enum cause cause)
{
    return cause == CAUSE_TLS_REQUIRED || cause == CAUSE_DENIED || cause == CAUSE_NO_PERMISSION ||
           cause == CAUSE_WRONG_PASSWORD || cause == CAUSE_NO_PASSWORD_SET;
}

bool cause_is_tls_failure(enum cause cause)
{
    return cause == CAUSE_TLS_UNTRUSTED || cause == CAUSE_TLS_WRONG_HOST || cause == CAUSE_TLS_EXPIRED ||
           cause == CAUSE_TLS_CLIENT_CERT || cause == CAUSE_TLS_FAILED;
}
