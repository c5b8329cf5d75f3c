/* errors.c - the text of a failure. */
#include "raft/tls/tls_internal.h"
#include <openssl/err.h>
#include <stdarg.h>
#include <string.h>

int tls_fail(char why[TLS_WHY_MAX], const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(why, TLS_WHY_MAX, format, args);
    va_end(args);
    return -1;
}

const char *tls_reason(void)
{
    unsigned long error = ERR_peek_error();
    const char *text =
        ERR_SYSTEM_ERROR(error) ? strerrordesc_np(ERR_GET_REASON(error)) : ERR_reason_error_string(error);
    ERR_clear_error();
    return text != NULL ? text : "out of memory";
}
