/* member_list.c - libraft's decoder believes what it is given, so the bytes are checked first. */
#include "raft/member_list.h"
#include "raft/link/frames.h"
#include <stdio.h>

int member_list_encode(const struct replica_member *members, size_t n, char error[256], struct blob **ret)
{
    struct raft_configuration conf;
    struct raft_buffer buf;
    raft_configuration_init(&conf);
    int rv = 0;
    for (size_t i = 0; i < n && rv == 0; i++)
        rv = raft_configuration_add(&conf, members[i].id, members[i].address,
                                    members[i].voter ? RAFT_VOTER : RAFT_STANDBY);
    if (rv == 0)
        rv = raft_configuration_encode(&conf, &buf);
    raft_configuration_close(&conf);
    if (rv == 0) {
        *ret = blob_copy(buf.base, buf.len);
        raft_free(buf.base);
        rv = *ret != NULL ? 0 : RAFT_NOMEM;
    }
    if (rv != 0)
        snprintf(error, 256, "invalid member list: %s", raft_strerror(rv));
    return rv == 0 ? 0 : rv == RAFT_NOMEM ? REPLICA_ENOMEM : REPLICA_EINVAL;
}

size_t member_list_decode(const uint8_t *bytes, size_t len, struct replica_member ret[REPLICA_MEMBERS_MAX])
{
    const struct raft_buffer buf = {(void *)bytes, len};
    struct raft_configuration conf;
    size_t n = 0;
    if (len == 0 || configuration_check(bytes, len) != 0 || raft_configuration_decode(&buf, &conf) != 0)
        return 0;
    for (; n < conf.n && n < REPLICA_MEMBERS_MAX; n++) {
        ret[n] = (struct replica_member){.id = conf.servers[n].id, .voter = conf.servers[n].role == RAFT_VOTER};
        snprintf(ret[n].address, sizeof ret[n].address, "%s", conf.servers[n].address);
    }
    raft_configuration_close(&conf);
    return n;
}
