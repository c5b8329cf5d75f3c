/* connections.h - the named client connections of a transcript, and the steps that use them. */
#pragma once
#include "tests/transcripts/runner/step.h"

/* NAME[@NODE]> COMMAND [; COMMAND]... [| FIELD...] [&]   and   NAME[@NODE]>> BYTES... */
void connections_request(struct words words);
/* Each of these takes the name of a connection. */
void connections_await(struct words args);
void connections_close(struct words args);
void connections_half_close(struct words args);
void connections_stop_reading(struct words args);
void connections_resume_reading(struct words args);

/* At the end of a step: prints what has arrived on any connection. */
void connections_show_arrivals(void);
