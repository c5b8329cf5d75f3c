/* page.h - the page for browsers: its files (site/), and what they ask for, as JSON. Nothing here needs a leader.
 * No key, value, payload or result may get into these documents. audience.h decides who gets their names and errors.
 * Everything that needs a login goes through api.h. Loop thread. */
#pragma once
#include "node/server/monitor/http.h"

struct page;

/* Begins to answer the pages of other members and, if this node's is shown, to note the last hour. NULL: no memory. */
struct page *page_open(struct server *server, bool shown);
/* For http_serve(); of NULL one that has nothing. */
struct http_site page_site(struct page *p);
/* Just before http_close(), and before the server closes: leave the loop. NULL is fine. */
void page_stop(struct page *p);
/* When the loop has ended. NULL is fine. */
void page_close(struct page *p);
