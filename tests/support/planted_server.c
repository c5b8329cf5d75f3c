/* planted_server.c - enables the bug of tests/harness/workflow_trials/plants.txt that HOLDFAST_PLANT names. */
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#ifdef HOLDFAST_PLANT /* Only the build of planted_holdfastd generates the header. */
#include "planted.h"

enum plant planted = PLANT_NONE;

[[gnu::constructor]] static void enable_plant(void)
{
    static const char *const names[] = PLANT_NAMES;
    const char *name = getenv("HOLDFAST_PLANT");
    for (size_t i = 0; name != NULL && i < countof(names); i++)
        if (strcmp(name, names[i]) == 0)
            planted = (enum plant)i;
}
#endif
