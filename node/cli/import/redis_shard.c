/* redis_shard.c - an AOF does not say that a cluster node has written it, so the slots of its keys must show that.
 *
 * The keys of a single server are spread over all slots, but not independently: CRC-16 is linear, so the slots of
 * numbered names follow from those of a few. The evidence of a small set of keys is therefore its rank over GF(2), not
 * its size. With these thresholds, up to 0.1% of simulated servers with 10 to 60 keys look like a shard. */
#include "node/cli/import/redis_shard.h"
#include <ctype.h>
#include <dirent.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <sys/stat.h>

constexpr int SLOT_BITS = 14;
static_assert(KEY_SLOTS == 1 << SLOT_BITS);

/* For keys that all lie in one master's share of an evenly divided cluster: */
constexpr int SLOTS_FOR_SHARE = 7;      /* Fewer used slots prove nothing. */
constexpr int SLOTS_FOR_THIRD = 25;     /* So many suffice at any rank, if the share is a third or less. */
constexpr int ODDS = 20000;             /* Against chance. */
constexpr int ODDS_WITH_NEIGHBORS = 27; /* These suffice if the server also lacks keys of its numbered series, */
constexpr int NEIGHBORS_MIN = 3;        /* so many of which belong to other masters. */

/* For any division: so many used slots, of at least this rank, leave no gap of this size by chance. */
static const struct {
    int n_used, rank, percent;
} gaps[] = {{40, 0, 60}, {100, 11, 20}, {1000, 0, 10}};

constexpr size_t NEIGHBOR_BYTES_MAX = 256;
constexpr off_t CONFIG_BYTES_MAX = 1 << 20;

/* ---- Slots ---- */

void redis_slots_add(struct redis_slots *slots, struct bytes key)
{
    uint8_t neighbor[NEIGHBOR_BYTES_MAX];
    size_t end = key.len;
    slots->is_used[key_slot(key)] = true;
    while (end > 0 && !isdigit(key.base[end - 1]))
        end--;
    if (end == 0 || key.len > sizeof neighbor)
        return;
    memcpy(neighbor, key.base, key.len);
    neighbor[end - 1] = key.base[end - 1] == '9' ? '0' : key.base[end - 1] + 1;
    slots->has_neighbor[key_slot(bytes_at(neighbor, key.len))] = true;
}

struct spread {
    int n_used, first, last;
    int rank; /* Of the differences from the first slot. */
    int gap;  /* The longest. Slots form a ring, because the unused ones can lie on both sides of a node's range. */
};

/* Gaussian elimination. basis[i] has i as its highest bit, or is 0. Returns true if the rank has grown. */
static bool extend_basis(unsigned basis[SLOT_BITS], unsigned vector)
{
    for (int i = SLOT_BITS - 1; i >= 0; i--) {
        if ((vector >> i & 1) == 0)
            continue;
        if (basis[i] == 0) {
            basis[i] = vector;
            return true;
        }
        vector ^= basis[i];
    }
    return false;
}

static struct spread spread_of(const struct redis_slots *slots)
{
    struct spread s = {};
    unsigned basis[SLOT_BITS] = {};
    for (int i = 0; i < KEY_SLOTS; i++) {
        if (!slots->is_used[i])
            continue;
        s.first = s.n_used++ == 0 ? i : s.first;
        s.last = i;
        s.rank += extend_basis(basis, (unsigned)(i ^ s.first));
    }
    for (int i = 0, gap = 0; i < 2 * KEY_SLOTS; i++) {
        gap = slots->is_used[i % KEY_SLOTS] ? 0 : gap + 1;
        s.gap = gap > s.gap ? gap : s.gap;
    }
    return s;
}

/* Rounds as `redis-cli --cluster create` does. */
static int master_of(int slot, int n_masters)
{
    return (slot * n_masters + n_masters / 2) / KEY_SLOTS;
}

static bool is_even_share(const struct redis_slots *slots, const struct spread *s, int n_masters)
{
    int master = master_of(s->first, n_masters), odds = 1, n_neighbors = 0;
    if (master != master_of(s->last, n_masters))
        return false;
    for (int i = 0; i < s->rank && odds < ODDS; i++)
        odds *= n_masters;
    for (int i = 0; i < KEY_SLOTS; i++)
        n_neighbors += slots->has_neighbor[i] && master_of(i, n_masters) != master;
    return odds >= (n_neighbors >= NEIGHBORS_MIN ? ODDS_WITH_NEIGHBORS : ODDS) ||
           (n_masters >= 3 && s->n_used >= SLOTS_FOR_THIRD);
}

bool redis_slots_are_shard(const struct redis_slots *slots)
{
    const struct spread s = spread_of(slots);
    if (slots->has_other_databases || s.n_used < SLOTS_FOR_SHARE)
        return false;
    for (int n_masters = 2; n_masters * (s.last - s.first) < KEY_SLOTS; n_masters++)
        if (is_even_share(slots, &s, n_masters))
            return true;
    for (size_t i = 0; i < countof(gaps); i++)
        if (s.n_used >= gaps[i].n_used && s.rank >= gaps[i].rank && s.gap >= KEY_SLOTS * gaps[i].percent / 100)
            return true;
    return false;
}

/* ---- The directory ---- */

/* The node's own line is "ID ADDRESS myself,ROLE MASTER PING PONG EPOCH LINK SLOTS...". */
static bool is_shard_config(const char *path)
{
    struct stat st;
    char line[1024];
    bool is_shard = false;
    if (stat(path, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size > CONFIG_BYTES_MAX)
        return false;
    FILE *file = fopen(path, "re");
    if (file == nullptr)
        return false;
    while (!is_shard && fgets(line, sizeof line, file) != nullptr)
        is_shard = line[0] != '#' && strstr(line, " myself,") != nullptr && strstr(line, " 0-16383") == nullptr;
    fclose(file);
    return is_shard;
}

/* The file can have any name, such as nodes-6379.conf. */
bool redis_directory_is_shard(const char *directory, char ret_name[256])
{
    char path[PATH_MAX + NAME_MAX + 2];
    bool is_shard = false;
    DIR *dir = opendir(directory);
    if (dir == nullptr)
        return false;
    for (const struct dirent *entry; !is_shard && (entry = readdir(dir)) != nullptr;) {
        snprintf(path, sizeof path, "%s/%s", directory, entry->d_name);
        is_shard = strstr(entry->d_name, ".conf") != nullptr && is_shard_config(path);
        if (is_shard)
            snprintf(ret_name, 256, "%s", entry->d_name);
    }
    closedir(dir);
    return is_shard;
}
