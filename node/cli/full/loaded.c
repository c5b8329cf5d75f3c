/* loaded.c - a node loads its certificate, key and CA together or not at all, and an installation writes the
 * certificate last. A node that presents the new certificate has therefore loaded all three. */
#include "node/cli/full/loaded.h"
#include "node/cli/full/overrides.h"
#include "node/cli/setup/served.h"
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#define PROBE_MS 2000
#define POLL_MS 100
#define CERTIFICATE_PROBES_MAX 25 /* Without a signal, a node notices a new file within a second. */

enum ctl_exit loaded_check_certificate(const struct service *s, const struct machine *m)
{
    struct path path = overrides_effective(s->layout, "tls_cert_file");
    if (!file_exists(path.text)) /* overrides_check() has warned about this. */
        return CTL_OK;
    enum served served = SERVED_UNKNOWN;
    for (unsigned i = 0; i < CERTIFICATE_PROBES_MAX; i++, poll(NULL, 0, POLL_MS))
        if ((served = served_compare(m, path.text, PROBE_MS)) == SERVED_SAME)
            return CTL_OK;
    ctl_say(CTL_REFUSED, "node %" PRId64 " has not loaded %s: it presents %s certificate", m->id, path.text,
            served == SERVED_OTHER ? "another" : "no");
    fprintf(stderr,
            "Run '%s' to see whether the node has rejected a file. If it was started with other files, or with systemd "
            "credentials, restart it.\n",
            service_log_command(s).text);
    return CTL_REFUSED;
}
