/* request_words.h - recognizes the command of a request. Case is ignored. */
#pragma once
#include "node/client/client.h"
#include "store/base/bytes.h"

constexpr int GUARD_WORDS = 3; /* GUARD name token */

struct bytes request_word(const struct client_request *r, int i);
/* Is word i this text? False beyond the last word. */
bool request_has_word(const struct client_request *r, int i, const char *text);
/* `names` is a list with spaces between the names. A subcommand is written as "command|subcommand". */
bool request_is_command(const struct client_request *r, const char *names);
/* The number of words of a leading ONCE, or 0. */
int request_once_words(const struct client_request *r);
/* The command inside ONCE and GUARD. */
struct client_request request_innermost(const struct client_request *r);
