/* btree_internal.h - what the files of the B+ tree share: btree.c finds entries, and btree_change.c changes them. */
#pragma once
#include "store/context/btree.h"

/* Loads the root if necessary. */
struct btree_node *btree_root(struct btree *t);
/* Moves the path to that child of the node at `height`, and loads the child. False: the disk has failed. */
bool btree_enter(struct btree *t, unsigned height, unsigned at);
/* Writes the node at that height if it has changed. */
void btree_write_level(struct btree *t, unsigned height);
/* Moves the path to the first entry that is not less than `key`, or to the end of its leaf. False as above. */
bool btree_seek(struct btree *t, struct bytes key, bool *ret_found);
/* The whole key of a cell. It is valid as long as a returned entry. */
struct bytes btree_whole_key(struct btree *t, const struct btree_cell *cell);
