/* response.h - reads nested replies by position and by field name. A reply of the wrong shape fails the run. */
#pragma once
#include "store/base/bytes.h"
#include "store/codec/outcome.h"

/* One value with its nested parts. It borrows the bytes of the reply. */
struct response {
    struct outcome head;
    struct bytes encoded; /* From the head to the end of the reply. */
    struct bytes parts;   /* The same without the head. */
};

struct response response_of(const uint8_t *outcome, size_t len);
/* The reply of a node's state to a read, which is formatted as words. It lives until the next read of a state. */
[[gnu::format(printf, 2, 3)]] struct response response_of_state(int node, const char *format, ...);
/* The same for words that may contain spaces. */
struct response response_of_state_words(int node, size_t n, const char *const *words);

/* These return r, which must have this tag, or be an array of n values. */
struct response response_expect(struct response r, enum outcome_tag tag);
struct response response_tuple(struct response r, size_t n);

/* Of an array. response_take() returns the first value and removes it from r->parts, but does not change the count. */
struct response response_take(struct response *r);
struct response response_at(struct response r, size_t i);
size_t response_count(struct response r);
/* Of a map. */
struct response response_field(struct response r, const char *name);
bool response_has_field(struct response r, const char *name);
/* An integer, or the first number in a text. Nil counts as 0. */
uint64_t response_number(struct response r);
uint64_t response_field_number(struct response r, const char *name);
/* It must be an integer. */
uint64_t response_int(struct response r);
/* The integer that a string begins with, such as the reply to GET. Nil counts as 0. */
uint64_t response_value(struct response r);
struct bytes response_bytes(struct response r);
/* Truncates the text to fit. */
void response_copy_text(struct response r, char *ret, size_t cap);

bool response_is_nil(struct response r);
bool response_is_text(struct response r, const char *text);
/* Is it an error whose text begins with this code? */
bool response_is_error(struct response r, const char *code);
bool response_is_refusal(struct response r, enum refusal code);
