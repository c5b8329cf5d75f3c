/* set_options.h - the options that SET shares with GETEX, VSET and CAS.
 *
 * Time. The log knows only "left": milliseconds from now on the replicated clock. An absolute time is turned into what
 * is left of it by this node's wall clock, now; a relative one gets the wall clock time it amounts to, which is kept
 * only to be told back (EXPIRETIME). */
#pragma once
#include "node/server/dispatch/encoding.h"

#define SET_CONDITIONS (CMD_NX | CMD_XX | CMD_IFEQ | CMD_IFNE) /* They exclude each other. */

enum time_unit { IN_SECONDS, IN_MS };
enum time_base { FROM_NOW, FROM_EPOCH };

/* What the options of SET, GETEX and VSET say; the time is judged when all of them are read. */
struct set_options {
    const struct bytes *expiry; /* The option's argument, or NULL. */
    enum time_unit unit;
    enum time_base base;
    const struct bytes *expected; /* Of IFEQ or IFNE. */
    const struct bytes *type, *ifver, *session;
};

/* SET, GETEX and their kin: a time must be positive. Puts left and wall. */
int set_options_encode_time(struct encoding *e, const struct bytes *arg, enum time_unit unit, enum time_base base);
/* EX PX EXAT PXAT as options: false when the word is none of them. */
bool set_options_is_expiry(const struct bytes *arg, enum time_unit *ret_unit, enum time_base *ret_base);
/* The same with the time of the options, if they have one. */
int set_options_encode_expiry(struct encoding *e, const struct set_options *o);
/* A flag-like option of SET. False when it is none, or excluded by one before it. */
bool set_options_take_flag(struct encoding *e, const struct bytes *arg, const struct set_options *o);
/* EX, PX, EXAT or PXAT with its argument, at i. A repeated option overrides the first; another of them is excluded. */
bool set_options_take_expiry(struct encoding *e, size_t i, struct set_options *o);
/* An option of SET with an argument, at i. False when it is none, or excluded. */
bool set_options_take(struct encoding *e, size_t i, struct set_options *o);
