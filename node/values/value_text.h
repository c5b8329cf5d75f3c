/* value_text.h - is this text what VSET and CAS say that it is? Nodes keep bytes and a type beside them, and clients
 * read the one by the other: what does not fit would be refused by all who read it. */
#pragma once
#include "node/resp/resp.h"

#define VALUE_TEXT_JSON_MAX ((size_t)1 << 20) /* Longer JSON is not looked at: that would hold up everybody else. */

/* type: enum value_type. */
bool value_text_fits(int type, const struct bytes *text);
