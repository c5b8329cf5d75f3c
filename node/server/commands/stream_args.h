/* stream_args.h - arguments that several stream commands take. These return 0, or -1 with the error set. */
#pragma once
#include "node/server/dispatch/encoding.h"
#include "store/text/stream_id.h"

/* Appends the ID as two numbers. */
void encode_stream_id(struct encoding *e, struct stream_id id);
/* Argument i as an end of a range: an ID, "-" or "+", or "(" and an ID that is excluded. Appends it as two numbers. */
int encode_stream_start(struct encoding *e, size_t i);
int encode_stream_end(struct encoding *e, size_t i);
/* The time for IDs and for reports: never negative. */
int64_t encoding_stream_wall_ms(const struct encoding *e);
