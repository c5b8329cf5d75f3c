/* site.h - the files of site/, which site/embed.cmake puts into the program. */
#pragma once
#include "node/server/monitor/http.h"

struct site_file {
    const char *path; /* "/" for index.html, else "/page/NAME". */
    struct http_file file;
};

/* The last one is all zero. */
extern const struct site_file site_files[];
