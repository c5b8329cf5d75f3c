/* user_same.c - both are applied to a new user, which puts their words into the stored order. */
#include "store/codec/user_same.h"
#include "store/codec/user.h"

bool user_is_same(struct bytes a, struct bytes b)
{
    struct user_draft x, y;
    return user_change(bytes_of_text(USER_TEXT_NEW), a, &x) == nullptr &&
           user_change(bytes_of_text(USER_TEXT_NEW), b, &y) == nullptr &&
           bytes_equal(bytes_at(x.text, x.len), bytes_at(y.text, y.len));
}
