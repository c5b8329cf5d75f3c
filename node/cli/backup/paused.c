#include "node/cli/backup/paused.h"
#include "node/cli/base/namespace.h"

void paused_advise_resume(void)
{
    fflush(stdout);
    fprintf(stderr,
            "The queues and schedules are paused. Cancel the jobs that must not run again, then run:\n"
            "  holdfast resume%s\n",
            namespace_opt_out());
}
