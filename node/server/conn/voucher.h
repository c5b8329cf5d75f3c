/* voucher.h - the end of a join token, which ties the token to the login that made it. The digest of a token covers
 * its voucher, so a client cannot change it. Loop thread. */
#pragma once
#include "node/server/conn/conn.h"
#include "store/codec/user.h"

constexpr size_t VOUCHER_TAG_CHARS = 8;
constexpr size_t VOUCHER_CHARS = USER_PROOF_CHARS + VOUCHER_TAG_CHARS;

/* For a connection that is logged in. */
void voucher_make(struct conn *c, char ret[VOUCHER_CHARS + 1]);
/* Could the same user still log in with the same password, and make a token? */
[[nodiscard]] bool voucher_holds(struct node *n, struct bytes voucher);
