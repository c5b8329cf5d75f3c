/* word_distance.c - compares a typed word with the name of a command, a subcommand or an option. */
#include "node/cli/suggest.h"
#include "node/settings/spelling.h"
#include <stdcountof.h>
#include <string.h>
#include <strings.h>

#define ABBREVIATION_MIN 3

/* Each line has names of ours, a colon, and the words that other tools use for them. Plurals are implied. */
static const char *const synonyms[] = {
    /* Verbs */
    "list keys : list ls ps scan",
    "del delete remove : del delete remove rm unlink erase drop destroy purge revoke",
    "show info : show info describe inspect get view status",
    "set put : set put write",
    "add create set : add create new init",
    "get : read cat",
    "put : push enqueue submit send add",
    "work : worker consume take",
    "start run : start run trigger",
    "retry : requeue rerun redo",
    "cancel close : abort cancel stop kill terminate",
    "close : destroy revoke delete remove rm",
    "break : unlock release",
    "signal : approve",
    "pause : suspend",
    "resume : unpause continue",
    "errors : log failure",
    "rotate renew : rotate renew passwd password",
    "verify check : verify check validate",
    "keep : rule retain",
    /* Commands */
    "incr : increment incrby decr decrby decrement",
    "versions : history blame revision",
    "revert : undo rollback undelete",
    "lock : mutex semaphore elect",
    "session : lease",
    "watch : monitor subscribe tail",
    "queue : job task",
    "workflow : run",
    "schedule : cron cronjob",
    "status : health healthcheck info stat top cluster cluster-info endpoint alarm",
    "check : fsck doctor scrub hashkv",
    "slow : slowlog latency",
    "member : node peer membership",
    "drain : shutdown cordon",
    "rolling-restart : restart rollout upgrade",
    "setup : init bootstrap join",
    "cert : certificate tls ca",
    "user : acl auth role login account",
    "backup : snapshot save bgsave dump",
    "export : dump",
    "import : load migrate",
    /* Options */
    "nodes : endpoint host port server address addr url uri http-addr p",
    "database : db",
    "user : username",
    "ttl : ex px expire lease",
    "timeout : dial-timeout command-timeout request-timeout",
    "output : format write-out w",
    "prefix : recurse recursive r",
    "match : pattern glob",
    "watch : follow w f",
    "force yes : force yes f",
    "raw : print-value-only",
    "from : rev revision",
    "state : status dead",
    "into : dir directory data-dir",
    "parallel : concurrency",
};

static bool is_form_of(const char *typed, const char *word, size_t len)
{
    return strncasecmp(typed, word, len) == 0 && (typed[len] == '\0' || (len > 1 && strcasecmp(typed + len, "s") == 0));
}

/* `words` ends at a colon, or at the end of the string. */
static bool has_word(const char *words, const char *typed)
{
    for (const char *word = words; *word != '\0' && *word != ':'; word += strspn(word, " ")) {
        size_t len = strcspn(word, " ");
        if (is_form_of(typed, word, len))
            return true;
        word += len;
    }
    return false;
}

static bool are_synonyms(const char *typed, const char *name)
{
    for (size_t i = 0; i < countof(synonyms); i++)
        if (has_word(synonyms[i], name) && has_word(strchr(synonyms[i], ':') + 2, typed))
            return true;
    return false;
}

/* Do the words differ only in the order of two adjacent letters? */
static bool is_transposition(const char *a, const char *b)
{
    for (; *a != '\0' && *a == *b; a++)
        b++;
    return a[0] != '\0' && a[1] != '\0' && a[1] == b[0] && a[0] == b[1] && strcmp(a + 2, b + 2) == 0;
}

unsigned word_distance(const char *typed, const char *name)
{
    size_t len = strlen(typed);
    if (strcasecmp(typed, name) == 0)
        return 0;
    if (is_form_of(typed, name, strlen(name)) || is_form_of(name, typed, len) || are_synonyms(typed, name))
        return 1;
    if (len >= ABBREVIATION_MIN && strncasecmp(typed, name, len) == 0)
        return 3;
    unsigned edits = is_transposition(typed, name) ? 1 : spelling_distance(typed, name);
    return edits <= (len >= 6 ? 2 : len >= 3 ? 1 : 0) ? 2 + edits : WORD_UNRELATED;
}
