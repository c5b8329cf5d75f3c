/* chance.h - random numbers that a seed replays. */
#pragma once
#include <stdint.h>

/* splitmix64: its finaliser, which also serves as a hash, and the generator. */
static inline uint64_t chance_mix(uint64_t z)
{
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9u;
    z = (z ^ z >> 27) * 0x94d049bb133111ebu;
    return z ^ z >> 31;
}

static inline uint64_t chance_draw(uint64_t *state)
{
    return chance_mix(*state += 0x9e3779b97f4a7c15u);
}
