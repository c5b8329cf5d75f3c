/* redis_shard.h - recognizes the files of one node of a Redis Cluster, which have only a part of the data. */
#pragma once
#include "node/values/key_slot.h"

/* The hash slots in which a server has keys. Zero-initialize it. */
struct redis_slots {
    bool is_used[KEY_SLOTS];
    bool has_neighbor[KEY_SLOTS]; /* Some key would be in this slot if its last digit were the next one. */
    bool has_other_databases;     /* Than database 0. */
};

void redis_slots_add(struct redis_slots *slots, struct bytes key);
/* Is it very unlikely that a single server has keys in just these slots? */
bool redis_slots_are_shard(const struct redis_slots *slots);
/* Does the directory have the cluster-config-file of a node that lacks some slots? Stores the name of that file. */
bool redis_directory_is_shard(const char *directory, char ret_name[256]);
