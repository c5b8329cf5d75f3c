/* driver.h - the one load generator for all sides of a comparison. Each client has a connection, and asks anew when it
 * has its answers. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define VALUE_BYTES 128
#define KEY_BYTES 16
#define PIPELINE_MAX 256
#define REQUEST_BYTES_MAX 256

enum work { WORK_SET, WORK_FILL, WORK_TTL, WORK_INCR, WORK_LOCK, WORK_GET, WORK_N };

struct client {
    int fd, id;
    enum work work;
    unsigned pipeline;
    unsigned awaited; /* Answers. */
    uint64_t turn, began_ns;
    void *own; /* The dialect's. */
};

struct dialect {
    const char *name;
    void (*ask)(struct client *c); /* Sets awaited. */
    void (*hear)(struct client *c, const char *bytes, size_t len);
};
extern const struct dialect dialect_resp, dialect_waitaof, dialect_etcd, dialect_template, dialect_jobs;
extern char driver_value[VALUE_BYTES + 1];

void driver_key(const struct client *c, char ret[KEY_BYTES + 1]);
/* A random number below the number of keys. */
uint64_t driver_number(void);
/* The commands of dialect_template. The text is changed, and must stay valid. */
void driver_set_template(char *text);
/* Seconds: spread over an hour. */
unsigned driver_ttl(void);
void driver_send(const struct client *c, const void *bytes, size_t len);
/* An operation was refused: it does not count. */
void driver_refused(const char *why, size_t len);
