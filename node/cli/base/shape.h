/* shape.h - decides whether a value without a type is a JSON document, which Lua and Python then receive decoded. */
#pragma once
#include "store/base/bytes.h"

enum shape {
    SHAPE_TEXT,
    SHAPE_JSON,      /* An object or array that every client can read and write. */
    SHAPE_NEAR_JSON, /* It begins like one, as {"a":1 and {a:1} do, but is not. [INFO] and {a} are text. */
};

constexpr size_t SHAPE_WHY_MAX = 200;

/* For SHAPE_NEAR_JSON, `why` gets the fault. It may be NULL. */
enum shape shape_of(struct bytes value, char *why);
