/* users.h - the users of the state (store/codec/user.h), and whether a client's command may still run. */
#pragma once
#include "store/codec/user.h"
#include "store/context/op.h"

/* Borrowed as a row is. False: there is none of that name. */
bool users_find(struct rows *rows, struct bytes name, struct user *ret);
void users_each(struct rows *rows, void (*each)(void *ctx, struct bytes name, const struct user *u), void *ctx);
/* Has the cluster more than one user? The default user does not count while it is disabled. Invalidates borrowed rows. */
bool users_are_several(struct rows *rows);
/* The tag of struct caller. */
uint32_t users_tag(struct bytes name);
/* Stores the text, rotation, created and narrowed of `u`, which may be borrowed from a row. */
void users_put(struct op_context *cx, struct bytes name, const struct user *u);
/* Before a command that came from a node's client side: sets cx->caller. False: the refusal is answered. */
bool users_admit(struct op_context *cx, const struct command *c);
/* Always false below feature level 7, where a machine acts as the default user. */
bool users_stamp_is_of_machine(const struct op_context *cx, struct bytes stamp);
/* Would a command with this stamp, which may be empty, still be admitted? If not, *ret_why is the refusal. */
bool users_stamp_holds(struct op_context *cx, struct bytes stamp, enum refusal *ret_why);
/* user_may_access(), which charges the work meter. */
bool users_rights_allow(struct op_context *cx, struct bytes rights, char access, const struct bytes *name);
/* user_may_access() for the caller. It charges the work meter, as do the three checks of names below. */
bool users_caller_may(struct op_context *cx, char access, const struct bytes *name);
/* May a reply show the caller details of this key or lock? Of every key? Always true below feature level 3. */
bool users_caller_sees(struct op_context *cx, struct bytes name);
bool users_caller_sees_all(struct op_context *cx);
/* May the caller write no key at all? Always false below feature level 5. */
bool users_caller_is_reader(const struct op_context *cx);
/* May KEYS, SCAN and RANDOMKEY return this key to the caller? */
bool users_caller_lists(struct op_context *cx, struct bytes key);
/* The author of what the running command changes. Its texts are valid until the command ends. */
struct author users_author(const struct op_context *cx);
