/* files.c - see files.h. */
#include "tests/transcripts/runner/files.h"
#include "tests/sim/checks.h"
#include "tests/sim/nodes.h"
#include "tests/sim/world.h"
#include "tests/transcripts/runner/directives.h"
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#define MATCHES_MAX 256
#define NAME_BYTES 128

static struct fakedisk *saved[NODES_MAX];

struct matches {
    const char *pattern;
    char names[MATCHES_MAX][NAME_BYTES];
    size_t n;
};

static void add_if_matching(void *ctx, const char *name)
{
    struct matches *m = ctx;
    if (fnmatch(m->pattern, name, 0) != 0)
        return;
    if (m->n == MATCHES_MAX)
        step_fail("more than %d files match '%s'", MATCHES_MAX, m->pattern);
    snprintf(m->names[m->n++], NAME_BYTES, "%s", name);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(a, b);
}

static struct sim_node *node_of(struct words args, size_t n_args)
{
    if (args.n != n_args)
        step_fail("expected %zu arguments, but found %zu", n_args, args.n);
    return &nodes[directives_find_node(args.at[0].text)];
}

/* The arguments begin with NODE PATTERN. Returns the node, and the matching names in order. */
static struct sim_node *find_files(struct words args, size_t n_args, struct matches *ret)
{
    struct sim_node *n = node_of(args, n_args);
    ret->pattern = args.at[1].text;
    ret->n = 0;
    fakedisk_names(n->disk, add_if_matching, ret);
    qsort(ret->names, ret->n, NAME_BYTES, compare_names);
    return n;
}

void files_list(struct words args)
{
    struct matches m;
    find_files(args, 2, &m);
    for (size_t i = 0; i < m.n; i++)
        step_print("%s\n", m.names[i]);
}

void files_remove(struct words args)
{
    struct matches m;
    struct sim_node *n = find_files(args, 2, &m);
    n->is_tampered = true;
    for (size_t i = 0; i < m.n; i++)
        fakedisk_remove(n->disk, m.names[i]);
}

void files_corrupt(struct words args)
{
    struct matches m;
    struct sim_node *n = find_files(args, 3, &m);
    const struct word *text = &args.at[2];
    n->is_tampered = true;
    for (size_t i = 0, len; i < m.n; i++) {
        uint8_t *bytes = fakedisk_bytes(n->disk, m.names[i], &len);
        uint8_t *found = bytes != NULL ? memmem(bytes, len, text->text, text->len) : NULL;
        if (found != NULL) {
            *found ^= 1;
            step_print("%s\n", m.names[i]);
            return;
        }
    }
    step_fail("no file that matches '%s' contains '%s'", m.pattern, text->text);
}

void files_save_disk(struct words args)
{
    const struct sim_node *n = node_of(args, 1);
    if (saved[n->index] != NULL)
        step_fail("the disk of node %d is saved already", n->index + 1);
    saved[n->index] = fakedisk_clone(n->disk);
}

void files_restore_disk(struct words args)
{
    int i = node_of(args, 1)->index;
    if (saved[i] == NULL)
        step_fail("the disk of node %d has not been saved", i + 1);
    node_change_disk(i, saved[i], "gets an older disk");
    saved[i] = NULL;
    int n_lost = 0;
    for (int k = 0; k < n_nodes; k++)
        n_lost += nodes[k].disk_lost;
    if (n_lost > n_nodes / 2)
        checks_suspend();
}

void files_end(void)
{
    for (int i = 0; i < NODES_MAX; i++)
        if (saved[i] != NULL)
            fakedisk_free(saved[i]);
}
