/* ops.h - the families' functions, one an opcode, for the table in op_table.c. What each answers stands in
 * command.h. Each may rely on the counts of args and nums that its row of the table demands. */
#pragma once
#include "store/context/family.h"

/* strings.c */
void strings_set(struct family *f, const struct command *c);
void strings_mset(struct family *f, const struct command *c);
void strings_append(struct family *f, const struct command *c);
void strings_setrange(struct family *f, const struct command *c);
void strings_getdel(struct family *f, const struct command *c);
void strings_getex(struct family *f, const struct command *c);
void strings_delif(struct family *f, const struct command *c);
void strings_get(struct family *f, const struct command *c);
void strings_mget(struct family *f, const struct command *c);
void strings_strlen(struct family *f, const struct command *c);
void strings_getrange(struct family *f, const struct command *c);
#define STRINGS_LCS_CELLS_MAX ((size_t)16 << 20) /* Of the table of LCS; past that it is refused. */
void strings_lcs(struct family *f, const struct command *c);
/* A copy of `old`, extended with zeros to len >= old.len bytes. The caller frees it. NULL: memory ran out, or a limit
 * would be exceeded and the error has been replied. */
uint8_t *strings_copy_extended(struct family *f, struct bytes old, size_t len);
/* Stores raw bytes and keeps the key's TTL. row: the key's live row, or NULL. */
void strings_update(struct family *f, struct bytes key, const struct row *row, struct bytes value);

/* bitmaps.c */
void bitmaps_get(struct family *f, const struct command *c);
void bitmaps_set(struct family *f, const struct command *c);
void bitmaps_count(struct family *f, const struct command *c);
void bitmaps_position(struct family *f, const struct command *c);
void bitmaps_combine(struct family *f, const struct command *c);
void bitmaps_fields(struct family *f, const struct command *c);

/* hll_ops.c */
void hll_op_add(struct family *f, const struct command *c);
void hll_op_count(struct family *f, const struct command *c);
void hll_op_merge(struct family *f, const struct command *c);

/* counters.c */
void counters_incrby(struct family *f, const struct command *c);
void counters_incrbyfloat(struct family *f, const struct command *c);
void counters_vincr(struct family *f, const struct command *c);

/* keys.c */
void keys_del(struct family *f, const struct command *c);
void keys_rename(struct family *f, const struct command *c);
void keys_copy(struct family *f, const struct command *c);
void keys_move(struct family *f, const struct command *c);
void keys_exists(struct family *f, const struct command *c);
void keys_type(struct family *f, const struct command *c);
void keys_ttl(struct family *f, const struct command *c);
void keys_keys(struct family *f, const struct command *c);
void keys_scan(struct family *f, const struct command *c);
void keys_randomkey(struct family *f, const struct command *c);
void keys_dbsize(struct family *f, const struct command *c);
void keys_object(struct family *f, const struct command *c);
void keys_memory_usage(struct family *f, const struct command *c);
void keys_sort(struct family *f, const struct command *c);

/* sort.c */
void sort_run(struct family *f, const struct command *c);

/* databases.c */
void databases_flush(struct family *f, const struct command *c);
void databases_swap(struct family *f, const struct command *c);
void databases_staged(struct family *f, const struct command *c);

/* set_ops.c */
void set_op_add(struct family *f, const struct command *c);
void set_op_remove(struct family *f, const struct command *c);
void set_op_move(struct family *f, const struct command *c);
const char *set_op_move_event(const struct command *c, struct bytes key);
void set_op_pop(struct family *f, const struct command *c);
void set_op_pop_many(struct family *f, const struct command *c);
void set_op_count(struct family *f, const struct command *c);
void set_op_contains(struct family *f, const struct command *c);
void set_op_members(struct family *f, const struct command *c);
void set_op_scan(struct family *f, const struct command *c);
void set_op_random(struct family *f, const struct command *c);

/* set_algebra.c */
void set_algebra_reply(struct family *f, const struct command *c);
void set_algebra_count(struct family *f, const struct command *c);
void set_algebra_store(struct family *f, const struct command *c);
const char *set_algebra_event(const struct command *c, struct bytes key);

/* list_ops.c */
void list_op_push(struct family *f, const struct command *c);
void list_op_pop(struct family *f, const struct command *c);
void list_op_set(struct family *f, const struct command *c);
void list_op_rem(struct family *f, const struct command *c);
void list_op_trim(struct family *f, const struct command *c);
void list_op_insert(struct family *f, const struct command *c);
void list_op_move(struct family *f, const struct command *c);
void list_op_mpop(struct family *f, const struct command *c);
void list_op_len(struct family *f, const struct command *c);
void list_op_range(struct family *f, const struct command *c);
void list_op_index(struct family *f, const struct command *c);
void list_op_pos(struct family *f, const struct command *c);
void list_op_bpop(struct family *f, const struct command *c);
void list_op_bmove(struct family *f, const struct command *c);

/* hash_ops.c */
void hash_op_set(struct family *f, const struct command *c);
void hash_op_del(struct family *f, const struct command *c);
void hash_op_incrby(struct family *f, const struct command *c);
void hash_op_incrbyfloat(struct family *f, const struct command *c);
void hash_op_get(struct family *f, const struct command *c);
void hash_op_mget(struct family *f, const struct command *c);
void hash_op_getall(struct family *f, const struct command *c);
void hash_op_exists(struct family *f, const struct command *c);
void hash_op_len(struct family *f, const struct command *c);
void hash_op_strlen(struct family *f, const struct command *c);
void hash_op_scan(struct family *f, const struct command *c);
void hash_op_randfield(struct family *f, const struct command *c);

/* limit.c, breaker.c */
void limit_take(struct family *f, const struct command *c);
void breaker_run(struct family *f, const struct command *c);

/* typed.c */
void typed_vset(struct family *f, const struct command *c);
void typed_vset_session(struct family *f, const struct command *c);
void typed_cas(struct family *f, const struct command *c);
void typed_vappend(struct family *f, const struct command *c);
void typed_vget(struct family *f, const struct command *c);
void typed_vmget(struct family *f, const struct command *c);

/* typed_lists.c */
void typed_lists_push(struct family *f, const struct command *c);
void typed_lists_pop(struct family *f, const struct command *c);
void typed_lists_length(struct family *f, const struct command *c);

/* await.c */
void await_look(struct family *f, const struct command *c);

/* Scripts call the other ops, so their room stands above this one and hands its functions down. */
struct script_ops {
    void (*eval)(struct family *f, const struct command *c);
    void (*load)(struct family *f, const struct command *c);
    void (*flush)(struct family *f, const struct command *c);
    void (*exists)(struct family *f, const struct command *c);
};

/* exec.c */
void exec_run(struct family *f, const struct command *c);
void exec_versions(struct family *f, const struct command *c);

/* expiry.c */
void expiry_expire(struct family *f, const struct command *c);
void expiry_persist(struct family *f, const struct command *c);
void expiry_expired(struct family *f, const struct command *c);
void expiry_tick(struct family *f, const struct command *c);
