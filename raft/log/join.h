/* join.h - builds one log from the intact records in several data directories of a cluster. For offline recovery. */
#pragma once
#include "raft/log/log.h"

struct log_join_source {
    struct io *io;
    /* The last entry that the node is known to have had. A later one in a file "damaged-log-*" is not its own. */
    struct log_id end;
};

/* Returns the most up-to-date log that provably continues the committed entry `base`. The log is read-only, is all in
 * memory, and may be empty. Uses every record that is intact, also after damage and in the files that a repair has moved
 * aside. Errors, with a message: LOG_EIO, LOG_ENOMEM, LOG_EVERSION. */
int log_join(const struct log_join_source *sources, size_t n, const uint8_t cluster_id[LOG_CLUSTER_ID_BYTES],
             struct log_id base, char error[256], struct log **ret);
