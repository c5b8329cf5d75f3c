/* survey.h - gathers the INFO of all members over the peer links, and has node/health judge it as `holdfast status`
 * does. A survey runs only because the web UI asked for its result. Loop thread. */
#pragma once
#include "node/health/health.h"

struct server;
struct survey;

/* From now on this node also answers the surveys of its peers. NULL: no memory. */
struct survey *survey_open(struct server *server);
/* Call this before the server closes. NULL is fine. */
void survey_close(struct survey *s);
/* Returns the latest report, or NULL if there is no recent report yet, and starts the next survey. The report lives
 * until the loop continues. */
const struct report *survey_look(struct survey *s);
/* Did the last look return NULL, and is there a report now? */
bool survey_has_news(const struct survey *s);
