/* codes.h - the error codes of the Lua client, such as "unavailable" and "wrong_type". Both of its transports use this
 * mapping. The results are string constants. */
#pragma once

/* rc is an enum client_err other than CLIENT_ENOMEM. */
const char *code_from_client(int rc);
/* text is an error reply of a node. An error that has no code of its own is "protocol". */
const char *code_from_error(const char *text);
/* The message for the caller. The code SCRIPTERROR only marks the rest of the text as the result of a script. */
const char *message_from_error(const char *text);
