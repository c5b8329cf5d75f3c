/* https.h - what makes libmicrohttpd speak TLS, with the node's certificate of the moment. */
#pragma once
#include <microhttpd.h>

/* For MHD_OPTION_ARRAY, beside the flag MHD_USE_TLS. */
extern const struct MHD_OptionItem https_options[];
/* Call before each MHD_run(). Once a run has taken 200 ms, its other handshakes fail rather than stall the loop. */
void https_begin_run(void);
/* True if the client has presented a certificate that tls_client_certs accepts. False on plain HTTP. */
bool https_has_client_certificate(struct MHD_Connection *c);
