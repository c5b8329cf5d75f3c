/* tx_run.h - the steps of a transaction (tx.h) that its connection takes with the cluster. Loop thread. */
#pragma once
#include "node/server/conn/call.h"

/* WATCH and EXEC. */
void tx_run_watch(struct call *call);
void tx_run_exec(struct call *call);
/* Inside MULTI: queue the request. */
void tx_run_queue(struct call *call);
/* The answer to what a transaction asked with conn_submit(). */
void tx_answered(struct call *call, const uint8_t *outcome, size_t len);
/* That request has failed. The caller writes the error. */
void tx_failed(struct conn *c, struct tx *t);
