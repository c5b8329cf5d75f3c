/* hand_edits.h - keeps or reports what an operator has changed by hand in a cluster's directory. A function that fails
 * has reported why on standard error. */
#pragma once
#include "node/cli/setup/certificate.h"
#include "node/cli/setup/node_names.h"

/* Call this before a bundle is overwritten or deleted. If it was edited, this says so and saves a copy. */
[[nodiscard]] enum ctl_exit hand_edits_save_bundle(const struct inventory *v, const char *name);
/* The same for the bundle of a user, and also if the user's password file was edited. */
[[nodiscard]] enum ctl_exit hand_edits_save_user_bundle(const struct inventory *v, const char *user);
/* Describes what is lost if `fresh` succeeds the certificate of `m`, or returns "". */
struct path hand_edits_certificate_loss(const struct inventory *v, const struct machine *m,
                                        const struct certificate *fresh);
/* Call this before `fresh` is stored. It saves a copy of a certificate and key that the directory cannot make again. */
[[nodiscard]] enum ctl_exit hand_edits_save_certificate(const struct inventory *v, const struct machine *m,
                                                        const struct certificate *fresh);
/* Writes the nodes' bundles again if a file that they were made from has changed. */
void hand_edits_update_bundles(const struct inventory *v);
/* Writes the list of machines, with the fields that the operator has added to it. */
enum ctl_exit hand_edits_write_roster(const struct roster *r, const char *path);
