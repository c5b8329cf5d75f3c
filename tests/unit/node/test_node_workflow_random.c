/* test_node_workflow_random.c - random commands of workers and operators keep the invariants of runs, maps and jobs.
 * Whatever state they leave can be exported and imported. Correct workers then finish every run, with an operator only
 * where a run shows that it needs one, and no lock stays held. Deleting everything leaves no row behind.
 *
 * The feature level rises in most rounds. At level 6, the runs of the first workflow are strict. From level 7:
 *   - the operator needs FORCE only for a run whose job cannot return, and a skip that an error advises has an effect;
 *   - a final run stays final, and a finished run leaves no dead job;
 *   - the steps that a start reports as known are those that the run had at the start that returned the mark. */
#include "store/dump/dump.h"
#include "tests/support/kept_steps.h"
#include "tests/support/size.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define ROUNDS test_rounds(80)
#define COMMANDS 400
#define HOLDS 3
#define PLAIN_RUNS 3
#define RUNS_MAX 512
#define DRAIN_ROUNDS_MAX 200
#define DEADLOCK_ROUNDS 20 /* After these, runs that wait for each other's locks are canceled. */
#define LOCKS 3
#define SHARED_ROWS_MAX 12 /* The time, the mark of retired IDs, and five empty trees. */

/* The first two are defined workflows. */
static const char *const queues[] = {"d0", "d1", "q0", "q1"};

/* $W: a held run and its token; $J: a held job, with its queue and token; $p: the position of that run's current step;
 * $w: any run; $j: any job, with its queue; $d: a defined workflow; $q: another queue; $Q: either;
 * $n: 1 to 3; $t: ms; $S: the session. */
static const char *const worker_commands[] = {
    "WORKFLOW STEP $W * s$n ATTEMPTS $n BACKOFF $t SUSPEND",
    "WORKFLOW STEP $W * s$n KEY $n TIMEOUT $t",
    "WORKFLOW STEP $W $n s1 IFINTERRUPTED STOP",
    "WORKFLOW STEP $W $n s1",
    "WORKFLOW STEP $W $n u$n ATTEMPTS $n",
    "WORKFLOW COMPLETE $W $p RESULT x",
    "WORKFLOW COMPLETE $W $p",
    "WORKFLOW CHECKPOINT $W $p x",
    "WORKFLOW FAIL $W $p why TRACE here",
    "WORKFLOW SLEEP $W * s$n $t SUSPEND",
    "WORKFLOW AWAIT $W * s$n SUSPEND",
    "WORKFLOW AWAIT $W * s$n TIMEOUT $t",
    "WORKFLOW ONUNDO $W u$n",
    "WORKFLOW ONUNDO $W u$n",
    "WORKFLOW PATCH $W s$n",
    "WORKFLOW MAP $W m$n $Q 3 PARALLEL $n ATTEMPTS $n SUSPEND ITEMS raw g a raw  b raw  c",
    "WORKFLOW MAP $W m$n $q 3 PARALLEL $n MAXFAILURES $n TIMEOUT $t ITEMS raw g a raw g b raw  c",
    "WORKFLOW MAP $W m$n $d 2 PARALLEL $n CHILDREN SUSPEND ITEMS raw  a raw  b",
    "WORKFLOW MAP $W m$n $d 2 MAXFAILURES 1 CHILDREN SUSPEND ITEMS raw  a raw  b",
    "WORKFLOW MAP $W m$n $q $n INDEX $n ITEMS raw  a",
    "WORKFLOW ONUNDO $W m$n",
    "WORKFLOW MAP $W u$n $Q 2 PARALLEL $n UNDO SUSPEND ITEMS raw g a raw  b",
    "WORKFLOW MAP $W m$n $q $n INDEX $n UNDO ITEMS raw  a",
    "WORKFLOW LOCK $W l$n",
    "WORKFLOW LOCK $W l$n SUSPEND",
    "WORKFLOW LOCK $W l1 KEY $n SUSPEND",
    "WORKFLOW LOCK $W l$n KEY $n TIMEOUT $t",
    "WORKFLOW UNLOCK $W l$n",
    "WORKFLOW ONUNDO $W u$n;WORKFLOW LOCK $W l$n SUSPEND",
    "WORKFLOW LOCK $W l2;WORKFLOW ONUNDO $W u$n;WORKFLOW UNLOCK $W l2",
    "WORKFLOW LOCK $W l1;WORKFLOW MAP $W m$n $d 2 CHILDREN SUSPEND ITEMS raw  a raw  b",
    "WORKFLOW ONUNDO $W u$n;WORKFLOW STEP $W * s$n;WORKFLOW COMPLETE $W $p;WORKFLOW LOCK $W l1",
    "WORKFLOW UNLOCK $W l1 KEY $n",
    ("WORKFLOW ONUNDO $W u$n;WORKFLOW STEP $W * s$n;WORKFLOW COMPLETE $W $p;WORKFLOW LOCK $W l1;"
     "WORKFLOW MAP $W m$n $d 1 CHILDREN SUSPEND ITEMS raw  a"),
    "WORKFLOW ABORT $W typo BUG",
    "WORKFLOW FINISH $W $n RESULT x",
    "WORKFLOW ABORT $W why",
    "WORKFLOW ABORT $W why UNDO",
    "WORKFLOW ABORT $W why POSITION $n",
    "WORKFLOW RELEASE $W",
    "WORKFLOW RELEASE $W SUSPEND",
    "WORKFLOW RELEASE $W REASON STEPMISMATCH\tcode;QUEUE RELEASE $J DELAY $t",
    "QUEUE COMPLETE $J RESULT x",
    "QUEUE FAIL $J why",
    "QUEUE FAIL $J why DEAD",
    "QUEUE RELEASE $J DELAY $t"};
static const char *const operator_commands[] = {"WORKFLOW CREATE $d ID $n INPUT x KEEP $t",
                                                "WORKFLOW CREATE $d ID $n DELAY $t",
                                                "WORKFLOW CREATE $d",
                                                "WORKFLOW CREATE $d ID $n DELAY $t DEADLINE $t",
                                                "WORKFLOW CREATE $d DEADLINE $t0",
                                                "WORKFLOW RETRY $w IFBUG",
                                                "LOCK ACQUIRE l$n $S TTL $t",
                                                "LOCK BREAK l$n",
                                                "LOCK BREAK l1;LOCK ACQUIRE l1 $S TTL $t",
                                                "WORKFLOW SIGNAL $w s$n",
                                                "WORKFLOW SIGNAL $w s$n ID $n",
                                                "WORKFLOW CANCEL $w",
                                                "WORKFLOW CANCEL $w",
                                                "WORKFLOW CANCEL $w FORCE",
                                                "WORKFLOW RETRY $w",
                                                "WORKFLOW RETRY $w",
                                                "WORKFLOW RETRY $w FROMSTEP $n",
                                                "WORKFLOW RETRY $w POSITION $n",
                                                "WORKFLOW SKIP $w",
                                                "WORKFLOW SKIP $w POSITION $n",
                                                "WORKFLOW DELETE $w",
                                                "WORKFLOW RESULTS $w $n",
                                                "WORKFLOW GET $w HISTORY",
                                                "QUEUE PUT $Q x ID $n",
                                                "QUEUE PUT $Q x UNIQUE $n",
                                                "QUEUE PUT $q x BATCH b",
                                                "QUEUE CANCEL $j",
                                                "QUEUE RETRY $j",
                                                "QUEUE REMOVE $j",
                                                "QUEUE RETRYMANY $Q"};
static const char *const rare_commands[] = {"QUEUE CANCELMANY $Q waiting",
                                            "QUEUE CANCELMANY $Q delayed",
                                            "QUEUE CANCELMANY $Q active",
                                            "WORKFLOW DELETE $w FORCE",
                                            "QUEUE DELETE $Q FORCE",
                                            "QUEUE DELETE $Q",
                                            "QUEUE CONFIG $Q STARTTIMEOUT $t",
                                            "QUEUE PUTMANY $Q BATCH b JOBS",
                                            "QUEUE CONFIG $Q MAXJOBS $n KEEP 1 KEEPDEAD 1",
                                            "QUEUE CONFIG $Q MAXJOBS 100 FAIR 1 TIMEOUT $t"};

/* The first and the last feature level of a round. */
static const enum feature_level round_levels[][2] = {{LEVEL_SEVENTH, LEVEL_SEVENTH}, {LEVEL_SIXTH, LEVEL_SEVENTH},
                                                     {LEVEL_FIFTH, LEVEL_SIXTH},     {LEVEL_SEVENTH, LEVEL_SEVENTH},
                                                     {LEVEL_SIXTH, LEVEL_SEVENTH},   {LEVEL_FOURTH, LEVEL_FIFTH},
                                                     {LEVEL_SEVENTH, LEVEL_SEVENTH}, {LEVEL_SIXTH, LEVEL_SIXTH},
                                                     {LEVEL_FOURTH, LEVEL_SEVENTH},  {LEVEL_SIXTH, LEVEL_SEVENTH}};

static struct {
    struct coord *f;
    struct chance chance;
    enum feature_level level;
    long long session;
    struct held jobs[HOLDS], runs[HOLDS];
    char names[RUNS_MAX][FIELD_BYTES];
    size_t n_names;
    char unswept[RUNS_MAX][FIELD_BYTES]; /* The runs that had finished at the last rise or import. */
    size_t n_unswept;
} t;

static size_t below(size_t n)
{
    return (size_t)chance_below(&t.chance, n);
}

static void list_runs(void)
{
    char from[FIELD_BYTES] = "!";
    for (t.n_names = 0; from[0] != '\0';) {
        const char *reply = run(t.f, "WORKFLOW LIST FROM %s COUNT 30", from);
        snprintf(from, sizeof from, "%.*s", reply[1] == '\'' ? (int)strcspn(reply + 2, "'") : 0, reply + 2);
        for (const char *at = reply; (at = strstr(at + 1, "{name: ")) != NULL;) {
            assert_true(t.n_names < RUNS_MAX);
            field_of(at, "name", t.names[t.n_names++]);
        }
    }
}

/* An item has a run of its own, because it could otherwise start the run that waits for it. */
static void name_plain_run(struct held job, size_t number, char ret[FIELD_BYTES])
{
    snprintf(ret, FIELD_BYTES, "w%zu%.30s", number, strncmp(job.id, "item-", 5) == 0 ? job.id : "");
}

/* ---- Correct workers ---- */

struct step {
    long long position;
    char name[FIELD_BYTES], kind[FIELD_BYTES], state[FIELD_BYTES], key[FIELD_BYTES];
};

static bool is_any_of(const char *reply, const char *field, const char *values)
{
    char found[FIELD_BYTES];
    return field_of(reply, field, found)[0] != '\0' && strstr(values, found) != NULL;
}

/* The current step if it is under way. Otherwise the last undo step that is due, or the first unfinished step. */
static bool find_next_step(const char *reply, struct step *ret)
{
    bool is_ending = !field_is(reply, "ending", "");
    const char *found = NULL;
    for (const char *at = strstr(reply, "steps: ["); (at = strstr(at + 1, "{position: ")) != NULL;) {
        if (is_any_of(at, "state", "running backoff sleeping waiting mapping locking")) {
            found = at;
            break;
        }
        if (is_ending ? field_is(at, "kind", "undo") && !is_any_of(at, "state", "done skipped")
                      : found == NULL && is_any_of(at, "state", "ready interrupted loading"))
            found = at;
    }
    if (found == NULL)
        return false;
    ret->position = number_after(found, "position: ");
    field_of(found, "name", ret->name);
    field_of(found, "kind", ret->kind);
    field_of(found, "state", ret->state);
    if (strcmp(ret->kind, "lock") == 0)
        field_of(found, "key", ret->key);
    if (strcmp(ret->kind, "undo") == 0 && strstr(found, "map: {") != NULL &&
        strstr(found, "map: {") < strchr(found, '}'))
        strcpy(ret->kind, "undo map");
    return true;
}

static void execute(struct held w, const struct step *step, const char *suspend)
{
    bool may_map = t.level >= LEVEL_FIFTH && strcmp(step->state, "registered") == 0 && below(2) == 0;
    if (strcmp(step->kind, "undo map") == 0 || may_map)
        run(t.f, "WORKFLOW MAP %s %lld %s q0 2 UNDO%s ITEMS raw  a raw  b", w.name, w.token, step->name, suspend);
    else if (strcmp(step->kind, "lock") == 0)
        run(t.f, "WORKFLOW LOCK %s %lld %s%s%s%s", w.name, w.token, step->name, step->key[0] != '\0' ? " KEY " : "",
            step->key, suspend);
    else if (strcmp(step->kind, "map") == 0)
        run(t.f, "WORKFLOW MAP %s %lld %s q0 0%s", w.name, w.token, step->name, suspend);
    else if (strcmp(step->kind, "sleep") == 0)
        run(t.f, "WORKFLOW SLEEP %s %lld %lld %s 0%s", w.name, w.token, step->position, step->name, suspend);
    else if (strcmp(step->kind, "wait") == 0)
        run(t.f, "WORKFLOW AWAIT %s %lld %lld %s%s", w.name, w.token, step->position, step->name, suspend);
    else if (run(t.f, "WORKFLOW STEP %s %lld %lld %s%s", w.name, w.token, step->position, step->name, suspend)[0] ==
             '{')
        run(t.f, "WORKFLOW COMPLETE %s %lld %lld", w.name, w.token, step->position);
}

static bool is_held(struct held w)
{
    return w.token != 0 && run(t.f, "WORKFLOW GET %s BRIEF", w.name)[0] == '{' &&
           number_after(t.f->text, "token: ") == w.token;
}

/* Until the run has an outcome, or must wait. */
static void drive(struct held w)
{
    struct step step;
    while (is_held(w)) {
        if (find_next_step(t.f->text, &step))
            execute(w, &step, w.id[0] != '\0' ? " SUSPEND" : "");
        else
            run(t.f, "WORKFLOW FINISH %s %lld %lld", w.name, w.token, number_after(t.f->text, "step-count: "));
        if (strcmp(t.f->text, "nil") == 0)
            with_run(t.f, w, "RELEASE", "");
        if (t.f->text[0] == '!' && strstr(t.f->text, " lock '") != NULL) /* Random commands have taken it meanwhile. */
            with_run(t.f, w, "ABORT", t.level >= LEVEL_SIXTH ? " why UNDO" : " why");
        if (t.f->text[0] == '!')
            fail_msg("a correct worker of %s was rejected: %s", w.name, t.f->text);
    }
}

/* ---- Random commands ---- */

static int put_some_job(char *at)
{
    static const char *const states[] = {"waiting", "delayed", "active", "dead", "dead", "canceled"};
    const char *queue = queues[below(countof(queues))];
    char id[FIELD_BYTES] = "1";
    if (strstr(run(t.f, "QUEUE JOBS %s STATE %s COUNT 1", queue, states[below(countof(states))]), "id: ") != NULL)
        field_of(t.f->text, "id", id);
    return sprintf(at, "%s %s", queue, id);
}

static int put_blank(char *at, char what, size_t hold)
{
    const struct held *w = &t.runs[hold], *job = &t.jobs[hold];
    switch (what) {
    case 'W':
        return sprintf(at, "%s %lld", w->name, w->token);
    case 'J':
        return sprintf(at, "%s %s %lld", job->name, job->id, job->token);
    case 'p':
        run(t.f, "WORKFLOW GET %s BRIEF COUNT 1", w->name);
        return sprintf(at, "%lld", strstr(t.f->text, "position: ") != NULL ? number_after(t.f->text, "position: ") : 1);
    case 'w':
        list_runs();
        return sprintf(at, "%s", t.n_names > 0 && below(20) > 0 ? t.names[below(t.n_names)] : "d0:1");
    case 'S':
        return sprintf(at, "%lld", t.session);
    case 'j':
        return put_some_job(at);
    case 'd':
    case 'q':
        return sprintf(at, "%c%zu", what, below(2));
    case 'Q':
        return sprintf(at, "%s", queues[below(countof(queues))]);
    default:
        return sprintf(at, "%zu", 1 + below(what == 'n' ? 3 : 3000));
    }
}

/* A node would not propose such a command. */
static bool needs_higher_level(const char *command)
{
    static const struct {
        const char *words;
        enum feature_level level;
    } needs[] = {{"WORKFLOW LOCK", LEVEL_FIFTH}, {"UNLOCK", LEVEL_FIFTH},
                 {" UNDO", LEVEL_FIFTH},         {"BUG", LEVEL_FIFTH},
                 {"DEADLINE", LEVEL_FIFTH},      {"ABORT $W why ", LEVEL_SIXTH},
                 {"POSITION", LEVEL_SIXTH},      {"RETRY $w POSITION", LEVEL_SEVENTH}};
    for (size_t i = 0; i < countof(needs); i++)
        if (t.level < needs[i].level && strstr(command, needs[i].words) != NULL)
            return true;
    return false;
}

static struct held resume(struct held job)
{
    char name[2 * FIELD_BYTES];
    const char *strict = t.level >= LEVEL_SIXTH && job.name[1] == '0' ? " STRICT" : "";
    snprintf(name, sizeof name, "%s:%s", job.name, job.id);
    run(t.f, "WORKFLOW RESUME %s %s %lld%s%s", job.name, job.id, job.token, strict, kept_steps_option(name));
    return kept_steps_check(t.f, name);
}

static struct held start(const char *name, struct held job)
{
    run(t.f, "WORKFLOW START %s %lld QUEUE %s ID %s TOKEN %lld%s", name, t.session, job.name, job.id, job.token,
        kept_steps_option(name));
    return kept_steps_check(t.f, name);
}

/* Semicolons separate several commands. */
static void send_template(const char *from, size_t hold)
{
    if (needs_higher_level(from))
        return;
    do {
        char line[512], *to = line;
        for (; *from != '\0' && *from != ';'; from++)
            to += *from == '$' ? put_blank(to, *++from, hold) : sprintf(to, "%c", *from);
        run(t.f, "%s", line);
        if (getenv("HOLDFAST_VERBOSE") != NULL)
            print_message("%s -> %.200s\n", line, t.f->text);
    } while (*from++ == ';');
}

/* A run that is not defined may be nested in a defined one, or have no job. */
static void get_work(size_t hold)
{
    char name[FIELD_BYTES];
    size_t queue = below(countof(queues));
    struct held job = below(5) == 0 ? t.jobs[below(HOLDS)] : take(t.f, queues[queue], t.session);
    name_plain_run(job, below(PLAIN_RUNS), name);
    if (job.token == 0 && below(10) == 0)
        t.runs[hold] = held_run(run(t.f, "WORKFLOW START %s %lld KEEP 1%s", name, t.session,
                                    t.level >= LEVEL_FIFTH && below(4) == 0 ? " DEADLINE 2000" : ""));
    if (job.token == 0)
        return;
    t.jobs[hold] = job;
    t.runs[hold] = job.name[0] == 'd' && below(8) > 0 ? resume(job) : start(name, job);
    if (job.name[0] == 'q' && below(2) == 0)
        send_template(below(2) == 0 ? "QUEUE COMPLETE $J RESULT x" : "QUEUE FAIL $J why DEAD", hold);
}

static void replace_session(void)
{
    run(t.f, "SESSION CLOSE %lld", t.session);
    t.session = open_session(t.f);
}

static void note_unswept_runs(void)
{
    list_runs();
    t.n_unswept = 0;
    for (size_t i = 0; i < t.n_names; i++)
        if (is_any_of(run(t.f, "WORKFLOW GET %s BRIEF", t.names[i]), "state", "done failed canceled"))
            strcpy(t.unswept[t.n_unswept++], t.names[i]);
}

static void raise_level(struct coord *f, enum feature_level to)
{
    while (store_level(f->store) < to)
        coord_raise_level(f, store_level(f->store) + 1);
}

static void set_level(enum feature_level level)
{
    raise_level(t.f, level);
    t.level = level;
    note_unswept_runs();
}

static void do_something(void)
{
    struct step step;
    size_t hold = below(HOLDS), at = below(100);
    if (at < 1)
        send_template(rare_commands[below(countof(rare_commands))], hold);
    else if (at < 3)
        replace_session();
    else if (at < 13)
        coord_pass(t.f, below(20) == 0 ? 61000 : below(1500));
    else if (at < 33)
        send_template(operator_commands[below(countof(operator_commands))], hold);
    else if (!is_held(t.runs[hold]))
        get_work(hold);
    else if (at < 55 && find_next_step(t.f->text, &step))
        execute(t.runs[hold], &step, " SUSPEND");
    else if (at < 38)
        drive(t.runs[hold]);
    else
        send_template(worker_commands[below(countof(worker_commands))], hold);
}

/* ---- Export and import ---- */

struct copy {
    struct coord *to;
    struct buf head; /* IMPORTJOBS wants it after its parts. */
    struct job_item head_item;
    int64_t n_parts;
    bool wants_queues; /* As in `holdfast import`, they come after the runs. */
};

static void import_item(struct coord *to, const struct job_item *item, int64_t n_earlier)
{
    struct bytes args[ITEM_FRAME_ARGS + 2 * ITEM_FIELDS] = {text(job_item_kind_name(item->kind))};
    char numbers[countof(args)][24];
    uint32_t n = ITEM_FRAME_ARGS;
    struct buf b = {0};
    for (const struct field_row *row = job_item_fields(item->kind); row->name != NULL; row++) {
        if (!item->has[row->field])
            continue;
        snprintf(numbers[n], sizeof *numbers, "%" PRId64, item->number[row->field]);
        args[n] = text(row->name);
        args[n + 1] = row->type == FIELD_IS_TEXT     ? item->text[row->field]
                      : row->type == FIELD_IS_CHOICE ? text(row->choices[item->number[row->field]])
                                                     : text(numbers[n]);
        n += 2;
    }
    snprintf(numbers[1], sizeof *numbers, "%" PRId64, n_earlier);
    snprintf(numbers[2], sizeof *numbers, "%u", (n - ITEM_FRAME_ARGS) / 2);
    args[1] = text(numbers[1]);
    args[2] = text(numbers[2]);
    assert_true(command_add(&b, OP_JOBS_IMPORT, 0, (const int64_t[]){WALL_MS, 0}, JOB_NUMS, args, n) >= 0);
    coord_apply(to, &b, 1);
    buf_release(&b);
    if (coord_text(to)[0] == '!')
        fail_msg("an exported item was rejected: %s", to->text);
}

static void import_head(struct copy *c)
{
    if (c->head.len == 0)
        return;
    size_t at = 0;
    for (size_t i = 0; i < ITEM_FIELDS; at += c->head_item.text[i++].len)
        c->head_item.text[i].base = c->head.base + at;
    import_item(c->to, &c->head_item, c->n_parts);
    c->head.len = 0;
    c->n_parts = 0;
}

static bool copy_item(void *ctx, const struct job_item *item)
{
    struct copy *c = ctx;
    if (c->wants_queues != (job_item_head(item->kind) == ITEM_QUEUE))
        return true;
    if (job_item_head(item->kind) != item->kind) {
        import_item(c->to, item, c->n_parts++);
        return true;
    }
    import_head(c);
    c->head_item = *item;
    for (size_t i = 0; i < ITEM_FIELDS; i++)
        buf_append(&c->head, item->text[i].base, item->text[i].len);
    return true;
}

static bool wants_all(void *ctx, struct bytes name)
{
    (void)ctx;
    (void)name;
    return true;
}

static int count_in(const char *text, const char *part)
{
    int n = 0;
    for (; (text = strstr(text, part)) != nullptr; text++)
        n++;
    return n;
}

/* For each listed run: whether it is an older run, and how many of its undo steps are held back. */
static void describe_rules(int ret[RUNS_MAX][2])
{
    for (size_t i = 0; i < t.n_names; i++) {
        const char *reply = run(t.f, "WORKFLOW GET %s BRIEF", t.names[i]);
        ret[i][0] = strstr(reply, "strict: 1") == nullptr;
        ret[i][1] = count_in(reply, "kind: 'undo', state: 'failed', attempt: 0");
    }
}

static void move_to_new_store(void)
{
    struct copy c = {0};
    int before[RUNS_MAX][2], after[RUNS_MAX][2];
    char error[256], path[FIXTURE_PATH];
    workflow_words_setup((void **)&c.to);
    raise_level(c.to, t.level);
    note_unswept_runs();
    describe_rules(before);
    c.to->clock_ms = t.f->clock_ms;
    snprintf(path, sizeof path, "%s", t.f->store->path);
    assert_int_equal(store_flush_now(t.f->store), 0);
    store_close(t.f->store);
    t.f->store = NULL;
    for (int pass = 0; pass < 2; pass++) {
        c.wants_queues = pass == 1;
        if (dump_file(path, &(struct dump_calls){&c, .job_name = wants_all, .job_item = copy_item}, error) != 0)
            fail_msg("%s", error);
        import_head(&c);
    }
    buf_release(&c.head);
    coord_teardown((void **)&t.f);
    t.f = c.to;
    describe_rules(after);
    assert_memory_equal(before, after, t.n_names * sizeof *before);
    t.session = open_session(t.f);
    memset(t.runs, 0, sizeof t.runs);
    memset(t.jobs, 0, sizeof t.jobs);
}

/* ---- Finishing all runs ---- */

/* WORKFLOW RESUME rejects a job whose ID is the name of another run. */
static void work_on(struct held job)
{
    struct held w = job.name[0] == 'd' ? resume(job) : (struct held){0};
    if (job.name[0] == 'd' && t.f->text[0] == '!') {
        assert_contains(t.f->text, "; use another ID");
        with_job(t.f, job, "FAIL", " why DEAD");
    }
    drive(w);
    for (size_t i = 0; job.name[0] == 'q' && i < PLAIN_RUNS; i++) {
        char name[FIELD_BYTES];
        name_plain_run(job, i, name);
        if (run(t.f, "WORKFLOW GET %s BRIEF", name)[0] == '{' && field_is(t.f->text, "queue", job.name) &&
            field_is(t.f->text, "job", job.id))
            drive(start(name, job));
    }
    if (job.name[0] == 'q')
        with_job(t.f, job, "COMPLETE", "");
}

/* The drain has closed all sessions, so only another run can be in the way. */
static void attend_waiter(const char *name, const char *lock, int round)
{
    char owner[FIELD_BYTES];
    if (round < DEADLOCK_ROUNDS)
        return;
    field_of(run(t.f, "LOCK INFO %s", lock), "owner", owner);
    if (strcmp(owner, name) == 0)
        return;
    assert_false(is_any_of(run(t.f, "WORKFLOW GET %s BRIEF", owner), "state", "done failed canceled"));
    if (t.level < LEVEL_SEVENTH || run(t.f, "WORKFLOW CANCEL %s", name)[0] == '!')
        run(t.f, "WORKFLOW CANCEL %s FORCE", name);
}

/* No worker can come for the undo steps of such a run. */
static bool needs_force(const char *refusal)
{
    return strstr(refusal, "cannot retry the job") != nullptr;
}

/* Does what the error of a stopped run advises. A skip is refused while the jobs of a map are running. */
static void decide(const char *name, const char *reply)
{
    char error[512];
    const char *at = strstr(reply, " error: ");
    snprintf(error, sizeof error, "%.*s", (int)(strstr(at, ", result") - at), at);
    const char *consent = strstr(error, "or retry step ");
    if (consent != nullptr && below(2) == 0) {
        assert_contains(run(t.f, "WORKFLOW RETRY %s", name), "REFUSED");
        run(t.f, "WORKFLOW RETRY %s POSITION %lld", name, number_after(consent, "step "));
    } else if (strstr(error, "skip that step") != nullptr) {
        if (strcmp(run(t.f, "WORKFLOW SKIP %s", name), "0") == 0)
            fail_msg("a run cannot be skipped, although its error advises it: %s",
                     run(t.f, "WORKFLOW GET %s BRIEF", name));
    } else if (run(t.f, "WORKFLOW RETRY %s", name)[0] == '!' && !needs_force(t.f->text)) {
        bool advises_skip = strstr(t.f->text, "skip ") != nullptr;
        run(t.f, "WORKFLOW %s %s", advises_skip ? "SKIP" : "CANCEL", name);
    }
    if (needs_force(t.f->text))
        run(t.f, "WORKFLOW CANCEL %s FORCE", name);
}

/* Gives a run what it visibly lacks: a signal, a decision, or a job. Returns whether it has finished. */
static bool attend(const char *name, int round)
{
    struct step step;
    char lock[FIELD_BYTES];
    coord_pass(t.f, 1); /* A map learns through its timer that its last item has ended. */
    const char *reply = run(t.f, "WORKFLOW GET %s BRIEF", name);
    if (reply[0] != '{' || is_any_of(reply, "state", "pending done failed canceled"))
        return true;
    bool is_defined = number_after(reply, "defined: ") != 0;
    bool has_job = is_any_of(reply, "job-state", "waiting delayed active");
    if (field_is(reply, "state", "stopped") || (is_defined && field_is(reply, "job-state", ""))) {
        if (t.level >= LEVEL_SEVENTH)
            decide(name, reply);
        else if (run(t.f, "WORKFLOW RETRY %s", name)[0] == '!')
            run(t.f, "WORKFLOW CANCEL %s FORCE", name);
    } else if (t.level >= LEVEL_FIFTH && field_of(reply, "awaited-lock", lock)[0] != '\0') {
        attend_waiter(name, lock, round);
    } else if (find_next_step(reply, &step) && strcmp(step.state, "waiting") == 0) {
        run(t.f, "WORKFLOW SIGNAL %s %s", name, step.name);
    } else if (strstr(reply, "state: 'mapping'") != NULL) {
        char queue[FIELD_BYTES];
        if (run(t.f, "QUEUE INFO %s", field_of(strstr(reply, "map: {"), "queue", queue))[0] != '{')
            run(t.f, "QUEUE CONFIG %s", queue); /* An imported map waits for its queue. */
    } else if (!is_defined && !has_job) {
        drive(held_run(run(t.f, "WORKFLOW START %s %lld", name, t.session)));
    }
    return false;
}

static void fail_as_stuck(const char *name)
{
    fprintf(stderr, "%s\n", run(t.f, "WORKFLOW LIST STATE idle"));
    for (size_t i = 0; i < countof(queues); i++)
        fprintf(stderr, "%s: %s\n", queues[i], run(t.f, "QUEUE JOBS %s STATE delayed", queues[i]));
    fprintf(stderr, "%s\n", run(t.f, "WORKFLOW LIST STATE stopped"));
    fprintf(stderr, "%s\n", run(t.f, "WORKFLOW GET %s BRIEF", name));
    fprintf(stderr, "%s\n", run(t.f, "WORKFLOW RETRY %s", name));
    fail_msg("the run %s is stuck", name);
}

static void drain(void)
{
    const char *unfinished = "";
    for (size_t i = 0; i < countof(queues); i++)
        if (run(t.f, "QUEUE INFO %s", queues[i])[0] == '{')
            run(t.f, "QUEUE CONFIG %s MAXJOBS 1000%s", queues[i], t.level >= LEVEL_FIFTH ? " STARTTIMEOUT 0" : "");
    for (int round = 0; unfinished != NULL; round++) {
        if (round == DRAIN_ROUNDS_MAX)
            fail_as_stuck(unfinished);
        replace_session();
        coord_pass(t.f, 10000);
        for (size_t i = 0; i < countof(queues); i++)
            for (struct held job; (job = take(t.f, queues[i], t.session)).token != 0;)
                work_on(job);
        list_runs();
        unfinished = NULL;
        for (size_t i = 0; i < t.n_names; i++)
            unfinished = attend(t.names[i], round) ? unfinished : t.names[i];
        assert_invariants(t.f);
    }
}

/* ---- Finished runs, from feature level 7 ---- */

static void check_final(const char *name)
{
    const char *reply = run(t.f, "WORKFLOW GET %s BRIEF", name);
    if (!is_any_of(reply, "state", "failed canceled"))
        return;
    if (number_after(reply, "defined: ") != 0 && strstr(name, "item-") == nullptr && strstr(name, "run-") == nullptr)
        assert_contains(run(t.f, "WORKFLOW CREATE %.2s ID %s", name, name + strlen("d0:")), "which is final");
    assert_contains(run(t.f, "WORKFLOW RETRY %s", name), "which is final");
    assert_contains(run(t.f, "WORKFLOW SKIP %s", name), "which is final");
}

static void check_no_dead_item(const char *name, long long position)
{
    char queue[FIELD_BYTES], id[FIELD_BYTES];
    const char *map = strstr(run(t.f, "WORKFLOW GET %s BRIEF FROMSTEP %lld COUNT 1", name, position), "map: {");
    if (map == nullptr)
        return;
    field_of(map, "queue", queue);
    for (int index = 1; run(t.f, "WORKFLOW RESULTS %s %lld INDEX %d COUNT 1", name, position, index)[1] == '{'; index++)
        if (field_of(t.f->text, "job", id)[0] != '\0' && run(t.f, "QUEUE GET %s %s", queue, id)[0] == '{' &&
            field_is(t.f->text, "state", "dead"))
            fail_msg("the finished run %s has left the dead job %s", name, t.f->text);
}

static void check_no_dead_job(const char *name)
{
    for (size_t i = 0; i < t.n_unswept; i++)
        if (strcmp(t.unswept[i], name) == 0)
            return;
    const char *reply = run(t.f, "WORKFLOW GET %s BRIEF", name);
    if (!is_any_of(reply, "state", "done failed canceled"))
        return;
    if (number_after(reply, "defined: ") != 0 && field_is(reply, "job-state", "dead"))
        fail_msg("a finished run has a dead job: %s", reply);
    for (long long position = number_after(reply, "step-count: "); position > 0; position--)
        check_no_dead_item(name, position);
}

static void check_finished_runs(void)
{
    coord_pass(t.f, 1);
    list_runs();
    for (size_t i = 0; i < t.n_names; i++) {
        check_final(t.names[i]);
        check_no_dead_job(t.names[i]);
    }
}

static void delete_everything(void)
{
    for (int i = 1; i <= LOCKS; i++)
        assert_string_equal(run(t.f, "LOCK INFO l%d", i), "nil");
    list_runs();
    for (size_t i = 0; i < t.n_names; i++)
        assert_string_equal(run(t.f, "WORKFLOW DELETE %s", t.names[i]), "1");
    run(t.f, "SESSION CLOSE %lld", t.session); /* A queue that has workers keeps its settings. */
    for (size_t i = 0; i < countof(queues); i++)
        run(t.f, "QUEUE DELETE %s FORCE", queues[i]);
    coord_pass(t.f, HOUR_MS);
    assert_in_range(job_rows(t.f), 0, SHARED_ROWS_MAX);
}

TEST(every_run_can_finish_after_any_commands)
{
    t.chance.state = fixture_seed();
    for (int round = 0; round < ROUNDS; round++) {
        memset(t.runs, 0, sizeof t.runs);
        memset(t.jobs, 0, sizeof t.jobs);
        workflow_words_setup((void **)&t.f);
        const enum feature_level *levels = round_levels[(size_t)round % countof(round_levels)];
        kept_steps_forget();
        set_level(levels[0]);
        t.session = open_session(t.f);
        for (size_t i = 0, n = COMMANDS / 4 + below(COMMANDS), rise = n / 2 + below(n / 2); i < n; i++) {
            if (i == rise && t.level < levels[1])
                set_level(levels[1]);
            do_something();
            if (below(COMMANDS) == 0)
                move_to_new_store();
            assert_invariants(t.f);
        }
        drain();
        if (t.level >= LEVEL_SEVENTH)
            check_finished_runs();
        delete_everything();
        coord_teardown((void **)&t.f);
    }
}

int main(void)
{
    return unit_run(NULL, NULL);
}
