/* merge.h - makes the cluster's first map from those that its members have kept below feature level 7. */
#pragma once
#include "node/settings/cluster/values.h"

struct merge_member {
    uint64_t id;
    struct bytes map;
    bool is_new; /* Nobody relies on its defaults yet, so they do not count. */
};

/* Fills the empty map `ret`. Where members disagree, cluster_value_choose() decides. The members are in the order of
 * their IDs. Returns false if some member cannot enforce a requirement that another one has. */
[[nodiscard]] bool merge_maps(const struct merge_member *members, size_t n, struct buf *ret);
