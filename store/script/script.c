/* script.c - EVAL and SCRIPT. A script runs in a Lua state of its own (state.h), with an undo log that takes back what
 * it did if a limit stops it.
 *
 *     source (or the one kept under its sha) --> state_open --> keep --> run --> answer
 *                                                                         `--> stopped: undo, refusal
 *
 * An error of the script's own leaves what it did before, as in Redis. Time and the random seed come from the entry.
 * The seed of Lua's string hashes is replicated too (hash_seed.h). Other hashes depend on addresses, so nothing in a
 * script's reach may show the order of a table, nor where one with holes ends: order.c walks and measures them. Kept
 * scripts are rows of their own space, by sha: replicated, in snapshots, and the same on all nodes. */
#include "store/script/script.h"
#include "store/script/script_internal.h"
#include "store/text/number.h"
#include "store/ops/cost.h"
#include "store/ops/op_table.h"
#include "store/script/nan.h"
#include "store/script/source.h"
#include "store/script/state.h"
#include <ctype.h>
#include <stdio.h>
#include <string.h>

/* ---- Bounds ---- */

int script_stop(lua_State *L, enum script_stop why)
{
    struct script_run *run = script_of(L);
    if (run->stop == SCRIPT_RUNS)
        run->stop = why;
    return luaL_error(L, "script stopped");
}

void script_charge(lua_State *L, uint64_t cost)
{
    struct script_run *run = script_of(L);
    run->cost += cost;
    work_add(&run->f->work, cost);
    if (run->cost > COST_MAX)
        script_stop(L, SCRIPT_STOP_COST);
    if (work_is_over_limit(&run->f->work))
        script_stop(L, SCRIPT_STOP_WORK);
    if (run->stop != SCRIPT_RUNS)
        script_stop(L, run->stop);
}

uint64_t script_chance(uint64_t *state)
{
    uint64_t z = (*state += 0x9e3779b97f4a7c15u);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

static const char *stop_words(enum script_stop why, unsigned level)
{
    switch (why) {
    case SCRIPT_STOP_COST:
        return "it ran for more than 50000000 instructions";
    case SCRIPT_STOP_WORK:
        return "it exceeded the work limit of about half a second";
    case SCRIPT_STOP_MEMORY:
        return "it took more than 64 MiB of memory";
    case SCRIPT_STOP_UNDO:
        return "it changed more than 128 MiB of values";
    case SCRIPT_STOP_FOOTPRINT:
        return "it changed too much data (limit: a fifth of the smallest node's memory)";
    case SCRIPT_STOP_REPLY:
        return level >= LEVEL_THIRD ? "its reply exceeds 32 MiB or 24 levels of nesting"
                                    : "its reply is too long or nested too deeply";
    default:
        return "this node has no memory";
    }
}

/* ---- One script ---- */

static int on_error(lua_State *L)
{
    lua_Debug ar;
    bool there = lua_getstack(L, 1, &ar) != 0 && lua_getinfo(L, "Sl", &ar) != 0;
    if (there && *ar.what == 'C')
        there = lua_getstack(L, 2, &ar) != 0 && lua_getinfo(L, "Sl", &ar) != 0;
    bool has_err = false;
    if (lua_istable(L, 1)) {
        lua_pushliteral(L, "err");
        lua_rawget(L, 1);
        nan_fix(L, -1);
        has_err = lua_isstring(L, -1);
    }
    if (!has_err) {
        const char *text = lua_type(L, 1) == LUA_TSTRING ? lua_tostring(L, 1) : "unknown error";
        lua_pushfstring(L, "ERR %s", text);
    }
    const char *source = there ? ar.source : "";
    lua_pushfstring(L, "%s script: %s, on %s:%d.", lua_tostring(L, -1), script_of(L)->sha, source,
                    there ? ar.currentline : 0);
    return 1;
}

static int do_answer(lua_State *L)
{
    struct outcome_buf *out = lua_touserdata(L, 1);
    lua_settop(L, 2);
    script_answer(L, out);
    return 0;
}

static void run_init(struct script_run *run, struct family *f, const struct command *c, const char *sha)
{
    uint64_t seed = c->n_nums > 1 ? (uint64_t)c->nums[1] : 0;
    *run = (struct script_run){.f = f, .resp = 2, .wall_ms = c->n_nums > 0 ? c->nums[0] : 0};
    run->chance = seed ^ *f->revision ^ f->clock_ms << 20;
    run->resize_chance = ~run->chance;
    run->hash_seed = (unsigned)script_chance(&run->resize_chance);
    run->collects = (c->flags & CMD_NX) != 0;
    /* Logs from before there were levels tell by that flag alone. */
    run->level = run->collects && f->level < LEVEL_DATABASES ? LEVEL_DATABASES : f->level;
    uint64_t identity = f->identity;
    if (run->level >= LEVEL_THIRD) /* The seed is part of an image, which serves many entries. */
        run->hash_seed = (unsigned)script_chance(&identity);
    run->work_before = f->work.done;
    run->read_only = c->op == OP_EVAL_RO;
    run->lacks_space = f->level >= LEVEL_FOURTH && (c->flags & CMD_NO_SPACE) != 0;
    memcpy(run->sha, sha, sizeof run->sha);
}

static void run_release(struct script_run *run)
{
    run->f->cost += run->cost;
    /* What Lua allocates can depend on addresses and on its version, so the exact point of these stops may differ
     * from node to node. The work meter must not. */
    if (run->stop == SCRIPT_STOP_COST || run->stop == SCRIPT_STOP_MEMORY || run->stop == SCRIPT_STOP_WORK)
        run->f->work.reported = run->f->work.done = run->work_before + COST_MAX;
    state_close(run);
    buf_release(&run->encoded);
    buf_release(&run->scratch);
    command_release(&run->command);
    outcome_buf_release(&run->out);
}

static void refuse(struct family *f, const char *words)
{
    outcome_refusal(f->out, REFUSAL_SCRIPT, words, strlen(words));
}

/* The error at the top, as the answer. */
static void refuse_with_top(struct family *f, lua_State *L)
{
    size_t len = 0;
    const char *text = lua_tolstring(L, -1, &len);
    if (text == NULL)
        refuse(f, f->level >= LEVEL_THIRD ? "ERR the script raised an error that is not a string"
                                          : "ERR the script ended with an error that is no text");
    else
        outcome_refusal(f->out, REFUSAL_SCRIPT, text, len < SCRIPT_ERROR_MAX ? len : SCRIPT_ERROR_MAX);
}

/* The compiled function is at the top. */
static int execute(lua_State *L, struct outcome_buf *out)
{
    lua_pushcfunction(L, on_error);
    lua_insert(L, 1);
    int rc = lua_pcall(L, 0, 1, 1);
    if (rc != LUA_OK || script_of(L)->stop != SCRIPT_RUNS)
        return rc;
    lua_pushcfunction(L, do_answer);
    lua_insert(L, 2);
    lua_pushlightuserdata(L, out);
    lua_insert(L, 3);
    return lua_pcall(L, 2, 0, 1);
}

static void refuse_stopped(struct script_run *run)
{
    char words[SCRIPT_ERROR_MAX];
    if (run->stop == SCRIPT_STOP_RERUN)
        return; /* The second run replies. */
    if (run->stop == SCRIPT_STOP_SPACE) {
        family_refuse(run->f, REFUSAL_SCRIPT_NO_SPACE);
        return;
    }
    snprintf(words, sizeof words, "ERR script stopped: %s; nothing was changed. script: %s, on " SOURCE_CHUNK_NAME ".",
             stop_words(run->stop, run->f->level), run->sha);
    refuse(run->f, words);
}

/* False: the error has been written as the reply. */
static bool run_open(struct script_run *run, const struct state_request *request)
{
    struct state_error error;
    struct outcome_buf *out = run->f->out;
    if (state_open(run, request, &error))
        return true;
    if (run->stop != SCRIPT_RUNS)
        refuse_stopped(run);
    else
        outcome_refusal(out, REFUSAL_SCRIPT, error.text.base,
                        error.text.len < SCRIPT_ERROR_MAX ? error.text.len : SCRIPT_ERROR_MAX);
    out->failed |= run->stop == SCRIPT_STOP_SYSTEM;
    return false;
}

static void run_compiled(struct script_run *run)
{
    struct family *f = run->f;
    struct outcome_buf *out = f->out;
    size_t at = out->len;
    const struct command *command = f->command;
    unsigned depth = f->depth++, database = f->database;
    savepoint_begin(&run->savepoint, f);
    f->all_or_nothing = false;
    int rc = execute(run->L, out);
    f->out = out; /* An error may have leapt out of a command. */
    f->depth = depth;
    f->command = command;
    family_enter(f, database);
    if ((rc == LUA_ERRMEM || run->short_of != 0) && run->stop == SCRIPT_RUNS)
        run->stop = SCRIPT_STOP_MEMORY;
    savepoint_end(&run->savepoint, f, run->stop != SCRIPT_RUNS || (rc != LUA_OK && f->all_or_nothing));
    if (rc == LUA_OK && run->stop == SCRIPT_RUNS)
        return;
    out->len = at;
    if (run->stop != SCRIPT_RUNS)
        refuse_stopped(run);
    else
        refuse_with_top(f, run->L);
    out->failed |= run->stop == SCRIPT_STOP_SYSTEM;
}

/* ---- Kept scripts ---- */

static const struct row *find_kept(struct family *f, const char sha[SCRIPT_SHA_LEN + 1])
{
    return rows_get_in(f->rows, SPACE_SCRIPTS, sha, SCRIPT_SHA_LEN);
}

/* True: it is there now. */
static bool keep(struct family *f, const char sha[SCRIPT_SHA_LEN + 1], struct bytes source, uint64_t max)
{
    if (find_kept(f, sha) != NULL)
        return true;
    if (source.len > SCRIPT_SOURCE_BYTES_MAX || rows_total(f->rows, SPACE_SCRIPTS).count >= max)
        return false;
    ++*f->revision;
    rows_put_in(f->rows, SPACE_SCRIPTS, sha, SCRIPT_SHA_LEN, 0, source.base, source.len, *f->revision, ROW_NO_EXPIRY,
                0);
    return true;
}

static bool sha_from(struct bytes text, char ret[SCRIPT_SHA_LEN + 1])
{
    if (text.len != SCRIPT_SHA_LEN)
        return false;
    for (size_t i = 0; i < SCRIPT_SHA_LEN; i++)
        ret[i] = (char)tolower(text.base[i]);
    ret[SCRIPT_SHA_LEN] = '\0';
    return true;
}

/* Fills in the source of the request, which may point into a borrowed row. False: answered. */
static bool find_source(struct family *f, const struct command *c, struct state_request *ret)
{
    struct script_source *source = &ret->source;
    bool by_sha = c->op != OP_SCRIPT_LOAD && (c->flags & CMD_BY_SHA) != 0, has_images = f->level >= LEVEL_THIRD;
    *source = (struct script_source){.text = c->args[0]};
    if (!by_sha && !script_sha1(source->text.base, source->text.len, source->sha)) {
        f->out->failed = true;
        return false;
    }
    if (!by_sha && has_images)
        work_add(&f->work, source->text.len / WORK_SHA_BYTES_A_UNIT);
    bool all_fit = has_images && script_cache_fits_stored(f->script_cache, f->rows);
    const struct row *row = !by_sha || sha_from(c->args[0], source->sha) ? find_kept(f, source->sha) : NULL;
    if (by_sha && row == NULL) {
        refuse(f, "NOSCRIPT No matching script. Please use EVAL.");
        return false;
    }
    if (by_sha)
        source->text = family_value(row);
    if (by_sha || (row != NULL && bytes_equal(family_value(row), source->text)))
        source->version = row->version;
    ret->is_resident = all_fit && source->version != 0 && source->text.len <= SCRIPT_RESIDENT_SOURCE_BYTES_MAX;
    return true;
}

/* Returns whether the script has been rolled back, and is to be run again with STRINGS_CHARGED. */
static bool eval_once(struct family *f, const struct command *c, uint32_t n_keys, enum script_strings strings)
{
    struct script_run run;
    struct state_request request = {
        .keys = c->args + 2, .n_keys = n_keys, .args = c->args + 2 + n_keys, .n_args = c->n_args - 2 - n_keys};
    if (!find_source(f, c, &request))
        return false;
    run_init(&run, f, c, request.source.sha);
    run.strings = strings;
    if (run_open(&run, &request)) {
        if (c->op == OP_EVAL && request.source.version == 0)
            keep(f, run.sha, c->args[0], SCRIPT_KEPT_BY_EVAL_MAX);
        run_compiled(&run);
    }
    bool reruns = run.stop == SCRIPT_STOP_RERUN && !f->out->failed;
    run_release(&run);
    return reruns;
}

static void script_eval(struct family *f, const struct command *c)
{
    int64_t n_keys;
    if (f->host == NULL || !number_read_int(c->args[1].base, c->args[1].len, &n_keys) || n_keys < 0 ||
        n_keys > (int64_t)c->n_args - 2) {
        family_refuse(f, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    enum script_strings strings = f->work.limit != 0 ? STRINGS_WATCHED : STRINGS_FREE;
    if (eval_once(f, c, (uint32_t)n_keys, strings))
        eval_once(f, c, (uint32_t)n_keys, STRINGS_CHARGED);
}

/* ---- SCRIPT ---- */

static const char *why_not_kept(const struct family *f, struct bytes source)
{
    if (f->level < LEVEL_THIRD)
        return "TOOLARGE a script of more than 1 MiB, or more than 10000 kept scripts: see SCRIPT FLUSH";
    return source.len > SCRIPT_SOURCE_BYTES_MAX
               ? "TOOLARGE the script is too large to store (limit: 1 MiB)"
               : "TOOLARGE too many stored scripts (limit: 10000); remove them with SCRIPT FLUSH";
}

static void script_load_command(struct family *f, const struct command *c)
{
    struct script_run run;
    struct state_request request = {0};
    if (!find_source(f, c, &request))
        return;
    run_init(&run, f, c, request.source.sha);
    if (run_open(&run, &request)) {
        if (keep(f, run.sha, c->args[0], SCRIPT_KEPT_MAX))
            outcome_bulk(f->out, run.sha, SCRIPT_SHA_LEN);
        else
            refuse(f, why_not_kept(f, c->args[0]));
    }
    run_release(&run);
}

static void script_flush(struct family *f, const struct command *c)
{
    (void)c;
    if (rows_total(f->rows, SPACE_SCRIPTS).count > 0) {
        ++*f->revision;
        rows_clear_in(f->rows, SPACE_SCRIPTS);
    }
    script_cache_release(f->script_cache);
    outcome_ok(f->out);
}

static void script_exists(struct family *f, const struct command *c)
{
    char sha[SCRIPT_SHA_LEN + 1];
    outcome_array(f->out, c->n_args);
    for (uint32_t i = 0; i < c->n_args; i++)
        outcome_int(f->out, sha_from(c->args[i], sha) && find_kept(f, sha) != NULL);
}

const struct script_ops script_ops = {
    .eval = script_eval, .load = script_load_command, .flush = script_flush, .exists = script_exists};
