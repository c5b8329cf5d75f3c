/* body.h - the body of a reply to Lua: one RESP3 value, or "!" and then an array of a message and a code. */
#pragma once
#include "node/resp/resp.h"
#include "node/resp/value.h"

/* Uses only the types that Lua distinguishes. An error inside an array becomes a string, as in the C module. */
void body_value(struct buf *body, const struct resp_value *v);
void body_failure(struct buf *body, const char *message, const char *code);
