/* workflows.c - WORKFLOW. Its encoder is in queues.c. */
#include "node/server/commands/commands_internal.h"

#define HELD "name token:int "
#define RESULT_OPTIONS "[RESULT result] [TYPE " JOB_TYPES "]"
#define WAIT_OPTION "[WAIT milliseconds:int]"
#define DEADLINE_OPTION " [DEADLINE milliseconds:int]"
#define STEP_OPTIONS "[KEY step-key] " WAIT_OPTION " [SUSPEND]"

const struct command_row workflows_commands[] = {
    {"workflow", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "jobs", "7.2.0", "depends on the subcommand",
     "Run and manage workflows", .level = LEVEL_THIRD},
    {"workflow|start", -4, WRITE | OOM | BLOCK, JOB_COMMAND, "O(log N)", "Start or resume a run, or return its outcome",
     "name session " WAIT_OPTION " [KEEP milliseconds:int] [QUEUE queue ID id TOKEN token:int]" DEADLINE_OPTION
     " [SINCE mark]",
     JOB_OP(OP_WORKFLOW_START)},
    {"workflow|create", -3, WRITE | OOM | FAST, JOB_COMMAND, "O(log N)",
     "Create a run of a defined workflow, with its job",
     "workflow [ID id] [INPUT input] [TYPE " JOB_TYPES
     "] [KEEP milliseconds:int] [DELAY milliseconds:int] [PRIORITY priority:int] [GROUP group]" DEADLINE_OPTION
     " [STRICT]",
     JOB_OP_4(OP_WORKFLOW_CREATE)},
    {"workflow|resume", -5, WRITE | OOM | FAST, JOB_COMMAND, "O(log N)", "Give the run of a job to the job's worker",
     "workflow id token:int [KEEP milliseconds:int]" DEADLINE_OPTION " [SINCE mark] [STRICT]",
     JOB_OP_4(OP_WORKFLOW_RESUME)},
    {"workflow|step", -6, WRITE | OOM | BLOCK, JOB_COMMAND, "O(log N)", "Begin a step, or return its recorded result",
     HELD "position step [ATTEMPTS count:int] [BACKOFF milliseconds:int] [MAXBACKOFF milliseconds:int] [TIMEOUT "
          "milliseconds:int] [IFINTERRUPTED (RETRY | STOP)] " STEP_OPTIONS " [LATE] [DONE " RESULT_OPTIONS "]",
     JOB_OP(OP_WORKFLOW_STEP)},
    {"workflow|checkpoint", -6, WRITE | OOM | FAST, JOB_COMMAND, "O(log N)", "Store how far the running step has come",
     HELD "position:int value [TYPE " JOB_TYPES "]", JOB_OP(OP_WORKFLOW_CHECKPOINT)},
    {"workflow|complete", -5, WRITE | FAST, JOB_COMMAND, "O(log N)", "Record the result of the running step",
     HELD "position:int " RESULT_OPTIONS, JOB_OP(OP_WORKFLOW_COMPLETE)},
    {"workflow|fail", -6, WRITE | FAST, JOB_COMMAND, "O(log N)", "Report that an attempt of a step has failed",
     HELD "position:int reason [DELAY milliseconds:int] [FINAL] [TRACE trace]", JOB_OP(OP_WORKFLOW_FAIL)},
    {"workflow|sleep", -7, WRITE | OOM | BLOCK, JOB_COMMAND, "O(log N)", "Sleep until a recorded deadline",
     HELD "position step duration:int " STEP_OPTIONS, JOB_OP(OP_WORKFLOW_SLEEP)},
    {"workflow|await", -6, WRITE | OOM | BLOCK, JOB_COMMAND, "O(log N)", "Wait for a signal, and record its payload",
     HELD "position signal [TIMEOUT milliseconds:int] " STEP_OPTIONS, JOB_OP(OP_WORKFLOW_AWAIT)},
    {"workflow|map", -7, WRITE | OOM | BLOCK, JOB_COMMAND, "O(log N) for each item",
     "Run a job or a child run for each item of a list",
     HELD "step queue size:int [PARALLEL count:int] [MAXFAILURES count:int] [CHILDREN] [PRIORITY priority:int] "
          "[ATTEMPTS count:int] [TIMEOUT milliseconds:int] " STEP_OPTIONS " [UNDO] [INDEX index:int] [ITEMS (" JOB_TYPES
          " group payload)...]",
     JOB_OP_4(OP_WORKFLOW_MAP)},
    {"workflow|results", -4, READ, JOB_COMMAND, "O(log N) for each item",
     "Return the items of a map with their results", "name position:int [INDEX index:int] [COUNT count:int] [FAILED]",
     JOB_OP_4(OP_WORKFLOW_RESULTS)},
    {"workflow|onundo", -5, WRITE | OOM | FAST, JOB_COMMAND, "O(log N)",
     "Register a step that runs if the run fails or is canceled", HELD "step [KEY step-key]",
     JOB_OP_4(OP_WORKFLOW_ONUNDO)},
    {"workflow|patch", -5, WRITE | OOM | FAST, JOB_COMMAND, "O(log N)",
     "Record that a run follows a change of the code", HELD "patch [KEY step-key]", JOB_OP_4(OP_WORKFLOW_PATCH)},
    {"workflow|lock", -5, WRITE | OOM | BLOCK, JOB_COMMAND, "O(log N)", "Acquire a lock for the run",
     HELD "lock [TIMEOUT milliseconds:int] " STEP_OPTIONS, JOB_OP_5(OP_WORKFLOW_LOCK)},
    {"workflow|unlock", -5, WRITE | FAST, JOB_COMMAND, "O(log N)", "Release a lock of the run",
     HELD "lock [KEY step-key]", JOB_OP_5(OP_WORKFLOW_UNLOCK)},
    {"workflow|signal", -4, WRITE | OOM | FAST, JOB_COMMAND, "O(log N)", "Send a signal to a run",
     "name signal [PAYLOAD payload] [TYPE " JOB_TYPES "] [KEEP milliseconds:int] [ID id]", JOB_OP(OP_WORKFLOW_SIGNAL)},
    {"workflow|finish", -5, WRITE | FAST, JOB_COMMAND, "O(log N)", "End a run with its result",
     HELD "steps:int " RESULT_OPTIONS, JOB_OP(OP_WORKFLOW_FINISH)},
    {"workflow|abort", -5, WRITE | FAST, JOB_COMMAND, "O(log N)", "Stop a run, or fail it",
     HELD "reason [TRACE trace] [BUG] [UNDO] [POSITION position:int]", JOB_OP(OP_WORKFLOW_ABORT)},
    {"workflow|release", -4, WRITE | FAST, JOB_COMMAND, "O(log N)", "Leave an unfinished run to another worker",
     HELD "[REASON reason] [SUSPEND]", JOB_OP(OP_WORKFLOW_RELEASE)},
    {"workflow|get", -3, READ, JOB_COMMAND, "O(N) in the number of steps and signals", "Return a run with its steps",
     "name [BRIEF] [FROMSTEP position:int] [COUNT count:int] [HISTORY]", JOB_OP(OP_WORKFLOW_GET)},
    {"workflow|wait", -4, READ | BLOCK, JOB_COMMAND, "O(log N)", "Wait until a run has an outcome or loses its worker",
     "name milliseconds:int [TOKEN token:int]", JOB_OP(OP_WORKFLOW_WAIT)},
    {"workflow|list", -2, READ, JOB_COMMAND, "O(log N) for each run", "List the runs",
     "[STATE (PENDING | RUNNING | IDLE | STOPPED | DONE | FAILED | CANCELED)] [PREFIX prefix] [FROM name] [COUNT "
     "count:int] [RECENT [CURSOR cursor:int] [SEARCH text] [AWAITING]]",
     .op = OP_WORKFLOW_LIST, .level = LEVEL_THIRD},
    {"workflow|counts", -2, READ | FAST, JOB_COMMAND, "O(log N)", "Count the runs in each state", "[PREFIX prefix]",
     .op = OP_WORKFLOW_COUNTS, .level = LEVEL_THIRD},
    {"workflow|cancel", -3, WRITE | FAST, JOB_COMMAND, "O(log N)", "Cancel a run that has not finished", "name [FORCE]",
     JOB_OP(OP_WORKFLOW_CANCEL)},
    {"workflow|retry", -3, WRITE | FAST, JOB_COMMAND, "O(log N)", "Let a stopped run continue",
     "name [POSITION position:int] [IFBUG]", JOB_OP(OP_WORKFLOW_RETRY)},
    {"workflow|skip", -3, WRITE | FAST, JOB_COMMAND, "O(log N)", "Let a run continue without its current step",
     "name " RESULT_OPTIONS " [POSITION position:int]", JOB_OP(OP_WORKFLOW_SKIP)},
    {"workflow|delete", -3, WRITE | FAST, JOB_COMMAND, "O(log N)", "Delete a run with its steps and signals",
     "name [FORCE]", JOB_OP(OP_WORKFLOW_DELETE)},
    {"workflow|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "jobs", "7.2.0", "O(1)", "List the subcommands",
     .level = LEVEL_THIRD},
    {NULL},
};
