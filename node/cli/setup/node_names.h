/* node_names.h - decides which names the new certificates of a cluster's nodes get. A function that returns an exit
 * status has reported its failure on standard error. */
#pragma once
#include "node/cli/setup/certificate.h"
#include "node/cli/setup/inventory.h"
#include "node/cli/setup/names.h"

/* The machines that get new certificates. */
struct node_batch {
    const struct machine *machines; /* Elements of the inventory. */
    size_t n;
    const struct machine *former; /* The only machine as it was before a replacement or a move, or NULL. */
    bool is_new;                  /* The machines succeed no node. */
    bool bootstraps;
    bool is_routine; /* The command repairs no failure, so a loss needs --accept-loss. */
};

/* The path of the node's certificate and key, without the ending. */
struct path node_names_stem(const struct inventory *v, const struct machine *m);
/* Reads the node's certificate from its file, or else from its bundle. Returns false if neither has it. */
bool node_names_certificate(const struct inventory *v, const struct machine *m, struct certificate *ret);
/* Returns the machine's host, and the names of its certificate if the directory has one. */
void node_names_read(const struct inventory *v, const struct machine *m, struct names *ret);
/* Applies --names and --drop-names to the names that the machines have. Fills one set for each machine of the batch,
 * with the host as its first name. Changes no file. */
enum ctl_exit node_names_plan(const struct ctl *ctl, const struct inventory *v, const struct node_batch *batch,
                              struct names *ret);

// clang-format off
#define OPTION_NAMES(text) {"names", "LIST", .only_one = "--names, with commas between the names", .help = (text)}
#define OPTION_DROP_NAMES \
    {"drop-names", "LIST", .only_one = "--drop-names, with commas between the names", \
     .help = "Remove these further names. LIST is as for --names."}
// clang-format on
