/* audience.h - how many clients of the other nodes listen to what, as those nodes tell: each change at once, and all of
 * it when a link comes up. So PUBLISH and PUBSUB answer for the whole cluster. Loop thread.
 *
 * A frame (PEER_LISTENS): u32 enum audience_flag, u32 0, then for each channel or pattern u32 how many listen to it,
 * 2^31 more for a pattern or 2^30 more for a shard channel, u32 length and bytes of its name. */
#pragma once
#include "node/server/events/pubsub.h"

#define AUDIENCE_NODES_MAX 16

enum audience_flag {
    AUDIENCE_ANEW = 1, /* Nobody listens to anything that is not told from here on. */
    AUDIENCE_ASKS = 2, /* What is it at yours? */
};

struct audience {
    struct audience_node {
        uint64_t id;
        struct hashtable topics;
        struct pattern_index patterns;
    } nodes[AUDIENCE_NODES_MAX];
    size_t n;
    uint8_t *news; /* What has changed here, as a frame has it. */
    size_t news_len, news_cap;
    bool news_overflowed; /* There were too many changes, so the whole list is sent in their place. */
};

typedef void (*audience_send)(void *ctx, const uint8_t *frame, size_t len);

void audience_release(struct audience *a);
/* So many clients of this node listen to it now. */
void audience_note(struct audience *a, enum topic_kind kind, struct bytes name, uint32_t n);
/* Tell what was noted since the last call, if anything was. */
void audience_tell(struct audience *a, const struct pubsub *p, audience_send send, void *ctx);
/* Tell one node all there is; asks: and have it do the same. */
void audience_introduce(const struct pubsub *p, bool asks, audience_send send, void *ctx);
/* Take in a frame. True: it asks. */
bool audience_hear(struct audience *a, uint64_t from, const uint8_t *payload, size_t len);
void audience_forget(struct audience *a, uint64_t node);

bool audience_is_there(const struct audience *a);
uint32_t audience_listeners(const struct audience *a, enum topic_kind kind, struct bytes channel);
/* Adds the subscriptions whose patterns match the channel. */
void audience_count_patterns(const struct audience *a, struct pattern_count *count);
/* Each topic of this kind, once. */
void audience_each(const struct audience *a, enum topic_kind kind, void (*each)(void *ctx, struct bytes name),
                   void *ctx);
