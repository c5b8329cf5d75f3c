/* paused.h - how to resume what a restore, import or recovery has paused. */
#pragma once

// clang-format off
#define OPTION_PAUSED \
    {"paused", .help = "Has no effect. Queues and schedules always come back paused, until 'holdfast resume'."}
// clang-format on

/* Prints on standard error that queues and schedules are paused, and the command that resumes them. */
void paused_advise_resume(void);
