#include "tests/sim/workloads/import_probes.h"

constexpr uint64_t JOBS = 64;

enum kind { IMPORT = IMPORT_PROBE_KINDS_FROM, DRAIN, LOOK };

static bool was_added[JOBS];

void import_probes_begin(void)
{
    memset(was_added, 0, sizeof was_added);
}

void import_probes_plan(struct worker *w)
{
    struct call *call = &w->call;
    call->kind = IMPORT + (int)below(CHANCE_CLIENTS, 3);
    call->is_read = call->kind == LOOK;
    call->number = below(CHANCE_CLIENTS, JOBS);
    if (call->kind == IMPORT)
        worker_command(w, "IMPORTJOBS REPLACE PAUSED job 0 3 queue merged id j%u payload x queue 1 1 name merged",
                       (unsigned)call->number);
    else if (call->kind == DRAIN)
        worker_command(w,
                       "EVAL redis.call('QUEUE','CANCELMANY',KEYS[1],'waiting');"
                       "if\tredis.call('QUEUE','JOBS',KEYS[1],'STATE','waiting','COUNT',1,'BRIEF')[2][1]==nil\tthen\t"
                       "redis.call('QUEUE','RESUME',KEYS[1],'RECOVERED')end 1 merged");
    else
        worker_command(w, "QUEUE INFO merged");
}

static void judge_import(uint64_t job, struct response r)
{
    if (response_bytes(response_at(r, 0)).base[0] != 'a')
        return;
    if (was_added[job])
        fail("import: the job j%u was added twice", (unsigned)job);
    was_added[job] = true;
}

void import_probes_judge(const struct call *call, struct response r)
{
    call_expect_success(call, r);
    if (call->kind == IMPORT)
        judge_import(call->number, r);
    else if (call->kind == LOOK && response_field_number(r, "waiting") > 0 && response_field_number(r, "paused") == 0)
        fail("import: a job was added to a queue that is not paused");
}
