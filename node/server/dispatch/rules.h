/* rules.h - the rules of ACL SETUSER as people write them, checked and put into the words of the log. A password never
 * gets there, only its hash. */
#pragma once
#include "node/server/dispatch/encoding.h"
#include "store/codec/user.h"

/* SHA-256 in hexadecimal, as Redis keeps them. False: no memory. */
bool password_hash(struct bytes password, char ret[USER_HASH_CHARS + 1]);
/* As an encoder ends: OP_USER_SET, good until the next call. */
int encode_user(struct encoding *e, struct bytes name, const struct bytes *rules, size_t n);
