/* hand_edits.c - the directory has no record of what `holdfast setup` wrote. An edit shows in a bundle's checksum, in a
 * difference between a bundle and its sources, or in a difference between an old file and its successor. */
#include "node/cli/setup/hand_edits.h"
#include "node/cli/base/loss.h"
#include "node/cli/setup/client_files.h"
#include "node/cli/setup/inventory_bundles.h"
#include "node/settings/settings_file.h"
#include <inttypes.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

/* ---- Bundles ---- */

enum ctl_exit hand_edits_save_bundle(const struct inventory *v, const char *name)
{
    struct bundle b;
    struct path path = inventory_path(v, name);
    bool is_intact = bundle_peek(&b, path.text);
    bundle_release(&b);
    if (is_intact || !file_exists(path.text))
        return CTL_OK;
    ctl_note("%s was edited or is corrupt, and its changes are not used; bundles are made from the other files "
             "of the directory",
             path.text);
    return file_save_copy(path.text);
}

/* `holdfast user` keeps a new password in FILE.new until it has written the bundle. */
enum ctl_exit hand_edits_save_user_bundle(const struct inventory *v, const char *user)
{
    char password[BUNDLE_PASSWORD_BYTES_MAX + 1], why[SETTINGS_WHY_MAX];
    struct path file = inventory_password_path(v, user), bundle = inventory_bundle_path(v, user);
    struct bundle b;
    bool has_changed = bundle_peek(&b, bundle.text) && !file_exists(path_format("%s.new", file.text).text) &&
                       settings_read_secret(file.text, password, sizeof password, why) && b.password != NULL &&
                       strcmp(password, b.password) != 0;
    bundle_release(&b);
    if (!has_changed)
        return hand_edits_save_bundle(v, path_format(INVENTORY_USERS "/%s.bundle", user).text);
    ctl_note("%s has changed since the user's bundle was made; the new bundle has that password, but editing "
             "the file does not change it in the cluster; check it with 'holdfast user show %s'",
             file.text, user);
    return file_save_copy(bundle.text);
}

static bool differs(const struct inventory *v, const char *name, const char *bundled)
{
    return bundled != NULL && file_differs(inventory_path(v, name).text, bundled);
}

static bool has_other_password(const struct inventory *v, const struct bundle *b)
{
    char password[BUNDLE_PASSWORD_BYTES_MAX + 1], why[SETTINGS_WHY_MAX];
    return settings_read_secret(inventory_path(v, CLIENT_PASSWORD_FILE).text, password, sizeof password, why) &&
           strcmp(bundle_hash_of(password).hex, b->password_hash.hex) != 0;
}

static bool is_stale(const struct inventory *v, const struct machine *m)
{
    struct bundle b;
    bool has_changed = bundle_peek(&b, inventory_path(v, machine_bundle_name(m).text).text) &&
                       (differs(v, CLIENT_CA_FILE, b.ca) || has_other_password(v, &b) ||
                        differs(v, path_format("node-%" PRId64 ".crt", m->id).text, b.cert));
    bundle_release(&b);
    return has_changed;
}

void hand_edits_update_bundles(const struct inventory *v)
{
    bool has_changed = false;
    for (size_t i = 0; i < v->roster.machines.n; i++)
        has_changed |= is_stale(v, &v->roster.machines.all[i]);
    if (has_changed && inventory_refresh_node_bundles(v) == CTL_OK)
        puts("You have changed the CA, the password or a certificate, so all nodes have new bundles. Install them.");
    else if (has_changed)
        loss_report(CTL_INPUT, "some bundles lack your changes in %s; run 'holdfast setup renew'", v->dir);
}

/* ---- Certificates ---- */

static bool has_usual_subject(const X509 *x, const struct machine *m)
{
    char name[32];
    const X509_NAME *subject = X509_get_subject_name(x);
    return X509_NAME_entry_count(subject) == 1 &&
           X509_NAME_get_text_by_NID(subject, NID_commonName, name, sizeof name) > 0 &&
           strcmp(name, path_format("node-%" PRId64, m->id).text) == 0;
}

static bool has_more_extensions(const X509 *old, const X509 *fresh)
{
    for (int i = 0; i < X509_get_ext_count(old); i++)
        if (X509_get_ext_by_OBJ(fresh, X509_EXTENSION_get_object(X509_get_ext(old, i)), -1) < 0)
            return true;
    return false;
}

static bool is_from_directory(const struct inventory *v, const struct certificate *c)
{
    struct certificate authorities = {0};
    bool is_issued = certificate_peek(&authorities, inventory_path(v, CLIENT_CA_FILE).text) &&
                     certificate_is_issued_by(c, &authorities);
    certificate_release(&authorities);
    return is_issued;
}

/* Returns what `old` has and `fresh` lacks, or NULL. Another CA is no loss, and brings its own chain. */
static const char *find_loss(const struct machine *m, const struct certificate *old, const struct certificate *fresh)
{
    struct names names;
    if (!names_from_certificate(old->x509, &names))
        return "too many names, or a name that is neither a host name nor an IP address";
    if (X509_issuer_name_cmp(old->x509, fresh->x509) == 0 && sk_X509_num(old->issuers) > 0 &&
        sk_X509_num(old->issuers) > sk_X509_num(fresh->issuers))
        return "a longer chain, which belongs into " CLIENT_CA_FILE;
    if (!has_usual_subject(old->x509, m))
        return "a subject of its own";
    if (EVP_PKEY_parameters_eq(X509_get0_pubkey(old->x509), fresh->key) != 1)
        return "another type of key";
    return has_more_extensions(old->x509, fresh->x509) ? "further extensions" : NULL;
}

struct path hand_edits_certificate_loss(const struct inventory *v, const struct machine *m,
                                        const struct certificate *fresh)
{
    struct certificate old = {0};
    struct path cert = path_format("%s.crt", node_names_stem(v, m).text);
    bool is_known = node_names_certificate(v, m, &old);
    const char *loss = is_known ? find_loss(m, &old, fresh) : nullptr;
    certificate_release(&old);
    if (!is_known)
        return path_format("%s and the node's bundle are missing or corrupt, so the new certificate gets only the "
                           "names that all nodes share",
                           cert.text);
    return loss != nullptr
               ? path_format("%s has %s, but the new certificate keeps only its host names and IP addresses", cert.text,
                             loss)
               : (struct path){""};
}

enum ctl_exit hand_edits_save_certificate(const struct inventory *v, const struct machine *m,
                                          const struct certificate *fresh)
{
    struct certificate old = {0};
    struct path stem = node_names_stem(v, m), cert = path_format("%s.crt", stem.text);
    struct path key = path_format("%s.key", stem.text);
    bool is_plain =
        certificate_peek(&old, cert.text) && is_from_directory(v, &old) && find_loss(m, &old, fresh) == NULL;
    certificate_release(&old);
    if (is_plain || !file_exists(cert.text))
        return CTL_OK;
    enum ctl_exit status = file_save_copy(cert.text);
    return status == CTL_OK && file_exists(key.text) ? file_save_copy(key.text) : status;
}

/* ---- The list of machines ---- */

/* Also collects the names of the copied fields as the keys of `copied`. */
static void copy_missing_fields(json_t *from, json_t *to, json_t *copied)
{
    for (void *field = json_object_iter(from); field != NULL; field = json_object_iter_next(from, field)) {
        const char *key = json_object_iter_key(field);
        if (json_object_get(to, key) == NULL && json_object_set(to, key, json_object_iter_value(field)) == 0)
            json_object_set_new(copied, key, json_true());
    }
}

/* Finds the entry of the same node, or of the node that it replaces. */
static json_t *find_machine(const json_t *machines, const struct machine *m)
{
    for (size_t i = 0; i < json_array_size(machines); i++) {
        int64_t id = json_integer_value(json_object_get(json_array_get(machines, i), "id"));
        if (id == m->id || machine_succeeds(m, id))
            return json_array_get(machines, i);
    }
    return NULL;
}

enum ctl_exit hand_edits_write_roster(const struct roster *r, const char *path)
{
    char why[TEXT_FILE_WHY_MAX];
    json_t *old = bundle_read_json(path, why), *copied = json_object();
    enum ctl_exit status = roster_write(r, path);
    json_t *fresh = status == CTL_OK ? bundle_read_json(path, why) : NULL;
    copy_missing_fields(old, fresh, copied);
    for (size_t i = 0; i < r->machines.n; i++)
        copy_missing_fields(find_machine(json_object_get(old, "machines"), &r->machines.all[i]),
                            json_array_get(json_object_get(fresh, "machines"), i), copied);
    for (void *field = json_object_iter(copied); field != NULL; field = json_object_iter_next(copied, field))
        ctl_note("the field '%s' in %s is kept, but has no effect", json_object_iter_key(field), path);
    if (json_object_size(copied) > 0)
        status = bundle_write_json(json_incref(fresh), path);
    json_decref(old);
    json_decref(fresh);
    json_decref(copied);
    return status;
}
