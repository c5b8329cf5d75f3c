/* member_list.h - a list of members as the log and the state hold it: in libraft's encoding. */
#pragma once
#include "raft/replica.h"

/* Errors: REPLICA_ENOMEM, REPLICA_EINVAL, with a sentence. */
int member_list_encode(const struct replica_member *members, size_t n, char error[256], struct blob **ret);
/* How many there are; 0: it is no such list. */
[[nodiscard]] size_t member_list_decode(const uint8_t *bytes, size_t len,
                                        struct replica_member ret[REPLICA_MEMBERS_MAX]);
