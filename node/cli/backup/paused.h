/* paused.h - the option --paused of restore, import and recover: how to resume what it has paused. */
#pragma once
#include "store/base/buf.h"
#include "store/base/bytes.h"

// clang-format off
#define OPTION_PAUSED \
    {"paused", .help = "Has no effect. Queues and schedules always come back paused, until 'holdfast resume'."}
// clang-format on

/* The names that were paused in the source already, as words for a shell. Zero-initialize it. */
struct paused {
    struct buf queues, schedules;
};

void paused_add(struct paused *p, bool is_schedule, struct bytes name);
/* Prints the commands that resume all others, on standard error. */
void paused_advise(const struct paused *p);
/* Prints on standard error that queues and schedules are paused, and the command that resumes them. */
void paused_advise_resume(void);
void paused_release(struct paused *p);
