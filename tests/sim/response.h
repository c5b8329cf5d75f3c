/* response.h - reads nested replies by position and by field name. A reply of the wrong shape fails the run. */
#pragma once
#include "store/codec/outcome.h"

/* One value with its nested parts. It borrows the bytes of the reply. */
struct response {
    struct outcome head;
    const uint8_t *parts;
    size_t len; /* From `parts` to the end of the reply. */
};

struct response response_of(const uint8_t *outcome, size_t len);
/* The reply of a node's state to a read, which is formatted as words. It lives until the next read of a state. */
struct response response_of_state(int node, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Of an array. */
struct response response_at(struct response r, size_t i);
size_t response_count(struct response r);
/* Of a map. */
struct response response_field(struct response r, const char *name);
bool response_has_field(struct response r, const char *name);
/* An integer, or the first number in a text. Nil counts as 0. */
uint64_t response_number(struct response r);
uint64_t response_field_number(struct response r, const char *name);

bool response_is_nil(struct response r);
bool response_is_text(struct response r, const char *text);
/* Is it an error whose text begins with this code? */
bool response_is_error(struct response r, const char *code);
bool response_is_refusal(struct response r, enum refusal code);
