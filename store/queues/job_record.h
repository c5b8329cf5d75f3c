/* job_record.h - the stored form of a job and of a batch. */
#pragma once
#include "store/queues/job_queue.h"

/* The ID is not part of the record. */
struct bytes job_record_encode(const struct job *job, struct job_key *ret);
void job_record_decode(struct bytes value, struct job *ret);
struct bytes job_record_encode_batch(const struct job_batch *batch, struct job_key *ret);
void job_record_decode_batch(struct bytes value, struct job_batch *ret);
