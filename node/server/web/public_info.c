/* public_info.c - numbers pass. A text passes only if its field is listed here, so a new INFO field with a path or a
 * name cannot reach the web UI by accident. */
#include "node/server/web/public_info.h"
#include <stdcountof.h>
#include <stdlib.h>

/* The beginnings of lines. The web UI or /readyz already shows these kinds of text. */
static const char *const public_texts[] = {
    "role:",           "holdfast_version:",  "cluster_id:",  "cluster_identity:",
    "state_hash:",     "peer_address:",      "peer_auth:",   "client_tls:",
    "tls_expiring:",   "missing_setting:",   "damage_kept:", "log_damage:",
    "damage_reused:",  "healing_waits_for:", "member_",      "unlinked_",
    "turned_away_",    "other_cluster_",     "readyz:",      "limit_",
    "files_restored:", "unenforced_policy:", "policy_",
};
/* The descriptions of a corruption and of a failed snapshot can contain a path. */
static const char last_lines[] = "damage_why:see the node's log\n"
                                 "snapshot_error:see the node's log\n";

static bool has_number(struct bytes line)
{
    size_t at = line.len;
    while (at > 0 && line.base[at - 1] >= '0' && line.base[at - 1] <= '9')
        at--;
    return at > 0 && at < line.len && memchr(line.base, ':', line.len) == line.base + at - 1;
}

static bool is_public(struct bytes line)
{
    for (size_t i = 0; i < countof(public_texts); i++) {
        size_t len = strlen(public_texts[i]);
        if (line.len >= len && memcmp(line.base, public_texts[i], len) == 0)
            return true;
    }
    return has_number(line);
}

char *public_info(struct bytes info)
{
    char *text = malloc(info.len + 1 + sizeof last_lines), *to = text;
    if (text == NULL)
        return NULL;
    for (size_t from = 0, end = 0; from < info.len; from = ++end) {
        while (end < info.len && info.base[end] != '\r' && info.base[end] != '\n')
            end++;
        if (!is_public(bytes_at(info.base + from, end - from)))
            continue;
        for (size_t i = from; i < end; i++)
            *to++ = (char)(info.base[i] >= ' ' && info.base[i] <= '~' ? info.base[i] : '?');
        *to++ = '\n';
    }
    memcpy(to, last_lines, sizeof last_lines);
    return text;
}
