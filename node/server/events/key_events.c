/* key_events.c - an event's class follows from the start of its name. */
#include "node/server/events/key_events.h"
#include <stdcountof.h>
#include <string.h>

/* The first row that matches decides. All other events, such as del, expire and rename_to, are generic. */
static const struct {
    const char *prefix;
    char letter;
} classes[] = {
    {"expired", 'x'}, {"set", '$'},       {"append", '$'}, {"incrby", '$'}, {"pfadd", '$'}, {"l", 'l'},
    {"rp", 'l'},      {"sortstore", 'l'}, {"s", 's'},      {"h", 'h'},      {"z", 'z'},     {"x", 't'},
};

static char class_of(const char *event)
{
    for (size_t i = 0; i < countof(classes); i++)
        if (strncmp(event, classes[i].prefix, strlen(classes[i].prefix)) == 0)
            return classes[i].letter;
    return 'g';
}

bool key_events_select(const char *letters, const char *event)
{
    return strchr(letters, 'A') != NULL || strchr(letters, class_of(event)) != NULL;
}
