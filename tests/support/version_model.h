/* version_model.h - the oracle for the requests of version_steps.h. It remembers every state of every key, and shares no
 * code with store/versions/. It checks that:
 *   - a key's versions are its last changes, with their users, clients, events, values and times, except that
 *     from feature level 6 a version may be missing if it repeats the one before;
 *   - VERSIONS GET, DIFF and the reverts find the state that the key really had;
 *   - NOVERSION occurs only without a rule, before the rule, or if a limit or an erase may have removed the version;
 *   - no version remains beyond LAST, or after an erase.
 * Timers may run late, so the model knows which versions must still be kept, and which may be. */
#pragma once
#include "store/store.h"
#include "tests/support/version_steps.h"

/* What the model cannot know by itself about the end of a command. */
struct command_end {
    struct version_moment at;
    unsigned level;
    int64_t clock_ms;
    bool has_row[STEP_DATABASES][STEP_KEYS]; /* An expired key has one until it is removed. */
};
struct command_end command_end_of(struct store *s);

/* There is one model at a time. `fail` reports a wrong reply, and does not return. */
void version_model_begin(void (*fail)(const char *message));
void version_model_end(void);
struct step version_model_draw(uint64_t (*below)(uint64_t n), uint32_t id, bool reverts_by_time);
/* Call this for each command of the log, in order. The step is NULL for the cluster's own commands. */
void version_model_follow(const struct step *step, struct bytes reply, const struct command_end *end);
/* Checks a VERSIONS GET that ran at some time between its drawing and now. */
void version_model_check_read(const struct step *step, struct bytes reply);
/* Compares the versions of all keys in a store that has applied the same commands. Timers may be late_ms late. */
void version_model_check_store(struct store *s, int64_t late_ms);
