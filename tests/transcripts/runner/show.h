/* show.h - replies as lines of a transcript. */
#pragma once
#include "node/resp/value.h"
#include "tests/transcripts/runner/step.h"

/* Prints a reply, with the prefix before each of its lines. Fields, if there are any, select parts of it: the pairs of
 * a map or of a flat array, the lines NAME:VALUE of a text, or with NAME= the words NAME=VALUE of each line. */
void show_reply(const char *prefix, const struct resp_value *reply, struct words fields);
