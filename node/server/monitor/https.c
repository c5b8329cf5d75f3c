/* https.c - the library's TLS is GnuTLS. Each handshake gets a copy of certificate and key, which GnuTLS frees: so they
 * can be replaced at any time. */
#include "node/server/monitor/https.h"
#include "node/server/tls/trust.h"
#include <gnutls/abstract.h>
#include <uv.h>

#define CHAIN_MAX 16
#define RUN_NS_MAX 200000000u /* Well below the election timeout. A handshake takes up to a few milliseconds. */

static uint64_t run_began_ns;

void https_begin_run(void)
{
    run_began_ns = uv_hrtime();
}

static int give_certificate(gnutls_session_t session, const struct gnutls_cert_retr_st *wishes,
                            gnutls_pcert_st **ret_chain, unsigned *ret_n, gnutls_ocsp_data_st **ret_ocsp,
                            unsigned *ret_n_ocsp, gnutls_privkey_t *ret_key, unsigned *ret_flags)
{
    (void)wishes;
    if (uv_hrtime() - run_began_ns > RUN_NS_MAX)
        return -1;
    if (tls_context_asks_clients(trust_for_clients())) /* Optional here: only the web UI's login needs it. */
        gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUEST);
    size_t len = 0;
    const char *text = tls_context_pem(trust_for_clients(), &len);
    const gnutls_datum_t pem = {.data = (uint8_t *)(uintptr_t)text, .size = (unsigned)len};
    gnutls_pcert_st *chain = gnutls_calloc(CHAIN_MAX, sizeof *chain);
    gnutls_privkey_t key = NULL;
    unsigned n = CHAIN_MAX;
    if (text == NULL || chain == NULL || gnutls_privkey_init(&key) < 0 ||
        gnutls_privkey_import_x509_raw(key, &pem, GNUTLS_X509_FMT_PEM, NULL, 0) < 0 ||
        gnutls_pcert_list_import_x509_raw(chain, &n, &pem, GNUTLS_X509_FMT_PEM, 0) < 0) {
        gnutls_privkey_deinit(key);
        gnutls_free(chain);
        return -1;
    }
    *ret_chain = chain;
    *ret_n = n;
    *ret_ocsp = NULL;
    *ret_n_ocsp = 0;
    *ret_key = key;
    *ret_flags = GNUTLS_CERT_RETR_DEINIT_ALL;
    return 0;
}

/* GnuTLS has checked that the client has the key. The chain is verified as on the client port. */
bool https_has_client_certificate(struct MHD_Connection *c)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(c, MHD_CONNECTION_INFO_GNUTLS_SESSION);
    struct tls_der chain[CHAIN_MAX];
    unsigned n = 0;
    const gnutls_datum_t *certs = info != NULL ? gnutls_certificate_get_peers(info->tls_session, &n) : NULL;
    if (certs == NULL || n > CHAIN_MAX)
        return false;
    for (unsigned i = 0; i < n; i++)
        chain[i] = (struct tls_der){certs[i].data, certs[i].size};
    return tls_context_accepts_client(trust_for_clients(), chain, n);
}

const struct MHD_OptionItem https_options[] = {
    {MHD_OPTION_HTTPS_CERT_CALLBACK2, 0, (void *)give_certificate},
    {MHD_OPTION_HTTPS_PRIORITIES, 0, "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1"},
    {MHD_OPTION_END, 0, NULL},
};
