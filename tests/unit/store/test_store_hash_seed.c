/* test_store_hash_seed.c - the seed of Lua's string hashes can be set in the installed Lua. */
#include "store/script/frozen/hash_seed.h"
#include "tests/support/unit.h"
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#define N_KEYS 100

struct seeding {
    unsigned seed, calls;
    void *block;
    size_t size;
    bool is_set;
};

static void *allocate(void *ctx, void *ptr, size_t old_size, size_t size)
{
    (void)old_size;
    struct seeding *s = ctx;
    if (size == 0) {
        free(ptr);
        return NULL;
    }
    if (++s->calls == 1) {
        s->size = size;
        return s->block = calloc(1, size);
    }
    if (s->calls == 2)
        s->is_set = hash_seed_set(s->block, s->size, allocate, s, s->seed);
    return realloc(ptr, size);
}

/* The caller closes the state. Until then, the next one has another address. */
static lua_State *walk_table(struct seeding *s, lua_Integer order[N_KEYS])
{
    lua_State *L = lua_newstate(allocate, s);
    assert_true(s->is_set);
    lua_newtable(L);
    for (int i = 0; i < N_KEYS; i++) {
        lua_pushfstring(L, "key %d", i);
        lua_pushinteger(L, i);
        lua_rawset(L, 1);
    }
    for (lua_pushnil(L); lua_next(L, 1) != 0; lua_pop(L, 1))
        *order++ = lua_tointeger(L, -1);
    return L;
}

TEST(the_seed_alone_decides_the_layout_of_a_table)
{
    struct seeding seedings[] = {{.seed = 7}, {.seed = 7}, {.seed = 8}};
    lua_Integer orders[3][N_KEYS];
    lua_State *states[3];
    for (size_t i = 0; i < 3; i++)
        states[i] = walk_table(&seedings[i], orders[i]);
    assert_memory_equal(orders[0], orders[1], sizeof orders[0]);
    assert_memory_not_equal(orders[0], orders[2], sizeof orders[0]);
    for (size_t i = 0; i < 3; i++)
        lua_close(states[i]);
}

TEST(an_unknown_layout_is_left_alone)
{
    struct block {
        lua_Alloc allocate;
        void *ctx;
        char rest[512];
    } block = {allocate, &block}, before = block;
    assert_false(hash_seed_set(&block, sizeof block, allocate, &block, 7));
    assert_memory_equal(&block, &before, sizeof block);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
