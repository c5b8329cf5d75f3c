/* workflow_signals.c - the signals in the tree of a run. A value is u8 flags, u8 type, any sender, and the payload. */
#include "store/workflows/workflow.h"
#include "store/workflows/workflow_events.h"
#include <stdlib.h>

#define SIGNAL_HEAD_BYTES 2

enum { SIGNAL_HAS_PAYLOAD = 1, SIGNAL_HAS_SENDER = 2 };

static struct bytes signal_prefix(struct bytes name, struct job_key *ret)
{
    job_key_begin(ret, KEY_SIGNAL);
    job_key_add_counted(ret, name);
    return job_key_bytes(ret);
}

static struct workflow_signal signal_of(struct btree_entry entry)
{
    struct bytes rest = bytes_at(entry.value.base + SIGNAL_HEAD_BYTES, entry.value.len - SIGNAL_HEAD_BYTES);
    struct bytes payload = rest;
    if (entry.value.base[0] & SIGNAL_HAS_SENDER)
        run_event_next(&payload, &(struct run_event){0});
    return (struct workflow_signal){.name = bytes_at(entry.key.base + 2, entry.key.base[1]),
                                    .has_payload = (entry.value.base[0] & SIGNAL_HAS_PAYLOAD) != 0,
                                    .type = (enum value_type)entry.value.base[1],
                                    .sender = bytes_at(rest.base, rest.len - payload.len),
                                    .payload = payload};
}

/* The signals are the last entries of the tree. */
bool workflow_signal_at(struct workflow *w, uint32_t index, struct workflow_signal *ret)
{
    struct btree *t = &w->tree.tree;
    struct btree_entry entry;
    if (index >= w->run.n_signals || !btree_at(t, btree_count(t) - w->run.n_signals + index, &entry))
        return false;
    *ret = signal_of(entry);
    return true;
}

void workflow_add_signal(struct workflow *w, const struct workflow_signal *signal)
{
    struct job_key key;
    size_t len = SIGNAL_HEAD_BYTES + signal->sender.len + signal->payload.len;
    uint8_t *value = op_allocate(w->cx, len);
    if (value == NULL)
        return;
    value[0] = (signal->has_payload ? SIGNAL_HAS_PAYLOAD : 0) | (signal->sender.len > 0 ? SIGNAL_HAS_SENDER : 0);
    value[1] = (uint8_t)signal->type;
    if (signal->sender.len > 0)
        memcpy(value + SIGNAL_HEAD_BYTES, signal->sender.base, signal->sender.len);
    if (signal->payload.len > 0)
        memcpy(value + SIGNAL_HEAD_BYTES + signal->sender.len, signal->payload.base, signal->payload.len);
    signal_prefix(signal->name, &key);
    job_key_add_number(&key, ++*w->cx->revision, 8);
    btree_put(&w->tree.tree, job_key_bytes(&key), bytes_at(value, len), NULL);
    w->run.n_signals++;
    free(value);
}

bool workflow_take_signal(struct workflow *w, struct workflow_step *step)
{
    struct job_key key, sender;
    struct btree_entry entry;
    struct run_event event;
    struct bytes prefix = signal_prefix(job_name_bytes(&step->name), &key);
    if (w->run.n_signals == 0 || !job_tree_seek(&w->tree, prefix, prefix, &entry, NULL))
        return false;
    struct workflow_signal signal = signal_of(entry);
    uint8_t *payload = op_allocate(w->cx, signal.payload.len + 1);
    if (payload == NULL)
        return false;
    memcpy(payload, signal.payload.base, signal.payload.len);
    job_key_set(&sender, signal.sender);
    signal.sender = job_key_bytes(&sender);
    job_key_set(&key, entry.key);
    btree_delete(&w->tree.tree, job_key_bytes(&key));
    w->run.n_signals--;
    step->result_type = signal.type;
    if (signal.has_payload)
        workflow_set_text(w, step->position, WORKFLOW_RESULT, bytes_at(payload, signal.payload.len));
    if (run_event_next(&signal.sender, &event))
        workflow_events_deliver(w, &event, step->position);
    free(payload);
    return true;
}

void workflow_delete_signals(struct workflow *w)
{
    struct btree *t = &w->tree.tree;
    if (w->run.n_signals > 0)
        btree_delete_range(t, btree_count(t) - w->run.n_signals, w->run.n_signals);
    w->run.n_signals = 0;
}

static struct bytes signal_id_key(struct bytes id, struct job_key *ret)
{
    job_key_begin(ret, KEY_SIGNAL_ID);
    job_key_add(ret, id);
    return job_key_bytes(ret);
}

/* The IDs are the first entries of the tree. */
bool workflow_signal_id_at(struct workflow *w, uint32_t index, struct job_name *ret)
{
    struct btree_entry entry;
    if (!btree_at(&w->tree.tree, index, &entry) || entry.key.base[0] != KEY_SIGNAL_ID)
        return false;
    job_name_set(ret, bytes_at(entry.key.base + 1, entry.key.len - 1));
    return true;
}

bool workflow_has_signal_id(struct workflow *w, struct bytes id)
{
    struct job_key key;
    struct btree_entry entry;
    return btree_get(&w->tree.tree, signal_id_key(id, &key), &entry);
}

void workflow_add_signal_id(struct workflow *w, struct bytes id)
{
    struct job_key key;
    btree_put(&w->tree.tree, signal_id_key(id, &key), bytes_of_text(""), NULL);
}
