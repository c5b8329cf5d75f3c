/* btree_parts.h - freeing and copying the parts of B+ trees. Their numbers are not dense, so both follow the links. */
#pragma once
#include "store/context/btree_node.h"
#include "store/context/op.h"

/* Frees all trees of the value with this id: a few parts now, and the rest incrementally. */
void btree_parts_discard(struct op_context *cx, uint64_t id);
/* The same for everything that n cells of a node refer to. */
void btree_parts_discard_cells(struct op_context *cx, uint64_t id, const struct btree_node *node, unsigned at,
                               unsigned n);
/* Is this value of a row in SPACE_TRASH one of a tree? */
bool btree_parts_is_trash(struct bytes value);
/* Frees some more parts of that row, and deletes the row after the last one. */
void btree_parts_collect(struct op_context *cx, struct bytes key, struct bytes value);
/* parts_visit(), parts_visit_trash() and parts_blank() for trees. */
struct parts_visitor;
void btree_parts_visit(struct op_context *cx, uint64_t id, const struct parts_visitor *v);
void btree_parts_visit_trash(struct op_context *cx, struct bytes value, const struct parts_visitor *v);
void btree_parts_blank(uint8_t *part, size_t len);
/* Copies all trees of the value `id` to the value `to`, with the same part numbers. */
void btree_parts_copy(struct op_context *cx, uint64_t id, uint64_t to);
