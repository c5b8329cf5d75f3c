/* old_wording.h - the error messages that scripts saw at earlier feature levels.
 * A script can catch an error and store its text. Every node must store the same bytes, whichever version it runs and
 * whenever it replays the entry, so a reworded message reaches scripts only at a new feature level. */
#pragma once

/* Return the text that a format of reply.h had at `level`, or `format` itself if it has not changed since. The
 * returned format takes the same arguments as `format`, or a prefix of them. */
[[gnu::format_arg(1)]] const char *old_wording(const char *format, unsigned level);
