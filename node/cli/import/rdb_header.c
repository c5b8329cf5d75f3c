/* rdb_header.c - reads the beginning of an RDB file: the auxiliary fields, which name the program that wrote it, and
 * the slot sizes that a cluster node writes before its first key since Redis 7.4 and Valkey 8. Only a server validates
 * the file, so anything unexpected just ends the reading. */
#include "node/cli/import/redis.h"

#define MAGIC_BYTES 9 /* "REDIS0011" or "VALKEY080" */
#define OPCODE_SLOT_INFO 0xf4
#define OPCODE_FUNCTION 0xf5
#define OPCODE_AUX 0xfa
#define OPCODE_RESIZE_DB 0xfb
#define OPCODE_SELECT_DB 0xfe
#define ENCODING_LZF 3
#define TEXT_BYTES 32

static bool has_ended(FILE *file)
{
    return feof(file) || ferror(file);
}

/* After the end it returns 0xff, which is also the opcode that ends a file. */
static unsigned read_byte(FILE *file)
{
    return (uint8_t)(has_ended(file) ? EOF : fgetc(file));
}

static uint64_t read_big_endian(FILE *file, uint64_t high, int n_bytes)
{
    for (; n_bytes > 0; n_bytes--)
        high = high << 8 | read_byte(file);
    return high;
}

/* The two high bits of the first byte give the form. If both are set, the rest is the encoding of a string. */
static uint64_t read_length(FILE *file, bool *ret_is_encoding)
{
    unsigned first = read_byte(file), form = first >> 6;
    *ret_is_encoding = form == 3;
    if (form == 2)
        return read_big_endian(file, 0, first == 0x80 ? 4 : 8);
    return read_big_endian(file, first & 0x3f, form == 1 ? 1 : 0);
}

/* `ret` stays empty unless the string is short and stored as it is. */
static bool read_string(FILE *file, char ret[TEXT_BYTES])
{
    bool is_encoding;
    uint64_t len = read_length(file, &is_encoding);
    memset(ret, 0, TEXT_BYTES);
    if (has_ended(file))
        return false;
    if (!is_encoding && len < TEXT_BYTES)
        return fread(ret, 1, len, file) == len;
    if (is_encoding && len == ENCODING_LZF) {
        len = read_length(file, &is_encoding);
        read_length(file, &is_encoding); /* The uncompressed length. */
    } else if (is_encoding) {
        len = 1u << (len & 3); /* An integer of 1, 2 or 4 bytes. */
    }
    return len <= INT32_MAX && fseek(file, (long)len, SEEK_CUR) == 0;
}

static bool read_aux(FILE *file, struct redis_copy *c)
{
    char name[TEXT_BYTES], value[TEXT_BYTES];
    if (!read_string(file, name) || !read_string(file, value))
        return false;
    if (strcmp(name, "valkey-ver") == 0 || (strcmp(name, "redis-ver") == 0 && !c->is_valkey)) {
        c->is_valkey = name[0] == 'v';
        snprintf(c->writer, sizeof c->writer, "%s %s", c->is_valkey ? "Valkey" : "Redis", value);
    }
    c->has_slot_info |= strcmp(name, "slot-info") == 0;
    return true;
}

static bool read_next(FILE *file, struct redis_copy *c)
{
    unsigned opcode = read_byte(file);
    c->has_slot_info |= opcode == OPCODE_SLOT_INFO;
    if (opcode == OPCODE_AUX)
        return read_aux(file, c);
    if (opcode == OPCODE_FUNCTION)
        return read_string(file, (char[TEXT_BYTES]){0});
    int n_lengths = opcode == OPCODE_RESIZE_DB ? 2 : opcode == OPCODE_SELECT_DB ? 1 : 0;
    for (int i = 0; i < n_lengths; i++)
        read_length(file, &(bool){false});
    return n_lengths > 0;
}

void rdb_header_read(const char *path, struct redis_copy *c)
{
    char magic[MAGIC_BYTES];
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return;
    bool goes_on = fread(magic, sizeof magic, 1, file) == 1,
         is_valkey = goes_on && memcmp(magic, "VALKEY", strlen("VALKEY")) == 0;
    c->has_valkey_format |= is_valkey;
    goes_on = is_valkey || (goes_on && memcmp(magic, "REDIS", strlen("REDIS")) == 0);
    while (goes_on)
        goes_on = read_next(file, c);
    fclose(file);
}
