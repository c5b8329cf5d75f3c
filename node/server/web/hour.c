/* hour.c - differences of counters and histograms that are kept anyway, so requests pay nothing for it. */
#include "node/server/web/hour.h"
#include "node/server/conn/server.h"
#include "node/server/dispatch/table.h"
#include "node/server/member/status/status.h"
#include "node/server/monitor/job_census.h"

#define HOUR_LEAP 500000000 /* Of the revision between two samples: a restore has lifted it. */

static const char *const count_names[HOUR_COUNTS] = {"changes",  "writes",    "reads",      "unserved",
                                                     "jobs_put", "jobs_done", "jobs_failed"};
static const char *const size_names[HOUR_SIZES] = {"keys", "file_bytes", "dirty_bytes", "log_bytes"};
static const char *const phase_names[HOUR_PHASES] = {"commit", "queue", "sync", "replication", "apply", "round"};

static void read_requests(struct server *s, uint64_t counts[HOUR_COUNTS])
{
    size_t n;
    const struct command_row *rows = commands_table(&n);
    for (size_t i = 0; i < n; i++)
        if (rows[i].encode != NULL)
            counts[(rows[i].flags & ROW_READONLY) != 0 ? HOUR_READS : HOUR_WRITES] += commands_counts(&rows[i])->calls;
    for (unsigned i = 0; i < ERROR_CODES_UNSERVED; i++)
        counts[HOUR_UNSERVED] += server_stats(s)->errors_by_code[i];
}

static void read_jobs(struct server *s, struct hour_totals *ret)
{
    const struct job_summary *jobs = job_census_read(server_census(s));
    if (jobs == NULL)
        return;
    ret->jobs_at_ms = jobs->counted_ms;
    ret->counts[HOUR_JOBS_PUT] = jobs->all.counted[JOB_TOTAL_PUT];
    ret->counts[HOUR_JOBS_DONE] = jobs->all.counted[JOB_TOTAL_DONE];
    ret->counts[HOUR_JOBS_FAILED] = jobs->all.counted[JOB_TOTAL_FAILED];
}

static void read_totals(struct server *s, struct hour_totals *ret)
{
    struct node_status status;
    node_status(server_node(s), &status);
    const struct requests_stats *t = status.requests;
    *ret = (struct hour_totals){.at_ms = uv_now(server_loop(s)),
                                .counts[HOUR_CHANGES] = status.revision,
                                .snapshots = status.raft.snapshots_installed,
                                .sizes = {status.keys, status.file_bytes, status.dirty_bytes, status.raft.log_bytes},
                                .caught_up = status.caught_up,
                                .times = {t->commit_times, t->queue_times, *status.sync_times, t->replication_times,
                                          t->apply_times, t->round_times}};
    read_requests(s, ret->counts);
    read_jobs(s, ret);
}

void hour_init(struct hour *h, struct server *s)
{
    h->n = 0;
    read_totals(s, &h->before);
}

/* CONFIG RESETSTAT sets counters back. */
static uint64_t growth(uint64_t before, uint64_t now)
{
    return now >= before ? now - before : now;
}

static int64_t quantile_since(const struct histogram *before, const struct histogram *now, double share)
{
    struct histogram between = {.n = growth(before->n, now->n), .max_us = now->max_us};
    for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++)
        between.counts[i] = growth(before->counts[i], now->counts[i]);
    return between.n > 0 ? (int64_t)histogram_quantile_us(&between, share) : -1;
}

/* The census of many queues has a period of its own. Its counts are scaled to the span of the sample. */
static void scale_jobs(struct hour_sample *sample, uint64_t from_ms, uint64_t to_ms)
{
    int64_t span_ms = from_ms != 0 && to_ms > from_ms ? (int64_t)(to_ms - from_ms) : 0;
    for (unsigned i = HOUR_JOBS_PUT; i <= HOUR_JOBS_FAILED; i++)
        sample->counts[i] = span_ms == 0 ? -1 : (sample->counts[i] * sample->span_ms + span_ms / 2) / span_ms;
}

void hour_add(struct hour *h, const struct hour_totals *now)
{
    struct hour_sample *sample = &h->ring[h->n++ % HOUR_SAMPLES];
    sample->at_ms = (int64_t)now->at_ms;
    sample->span_ms = (int64_t)(now->at_ms - h->before.at_ms);
    for (unsigned i = 0; i < HOUR_COUNTS; i++)
        sample->counts[i] = (int64_t)growth(h->before.counts[i], now->counts[i]);
    if (!h->before.caught_up || now->snapshots != h->before.snapshots || sample->counts[HOUR_CHANGES] >= HOUR_LEAP)
        sample->counts[HOUR_CHANGES] = -1; /* Those were made at another time. */
    for (unsigned i = 0; i < HOUR_SIZES; i++)
        sample->sizes[i] = (int64_t)now->sizes[i];
    scale_jobs(sample, h->before.jobs_at_ms, now->jobs_at_ms);
    for (unsigned i = 0; i < HOUR_PHASES; i++) {
        sample->p50_us[i] = quantile_since(&h->before.times[i], &now->times[i], 0.5);
        sample->p99_us[i] = quantile_since(&h->before.times[i], &now->times[i], 0.99);
    }
    h->before = *now;
}

void hour_note(struct hour *h, struct server *s)
{
    struct hour_totals now;
    read_totals(s, &now);
    hour_add(h, &now);
}

static json_t *columns_json(void)
{
    json_t *names = json_pack("[ss]", "at_ms", "span_ms");
    for (unsigned i = 0; i < HOUR_COUNTS; i++)
        json_array_append_new(names, json_string(count_names[i]));
    for (unsigned i = 0; i < HOUR_PHASES; i++) {
        json_array_append_new(names, json_sprintf("%s_p50_us", phase_names[i]));
        json_array_append_new(names, json_sprintf("%s_p99_us", phase_names[i]));
    }
    for (unsigned i = 0; i < HOUR_SIZES; i++)
        json_array_append_new(names, json_string(size_names[i]));
    return names;
}

static void append(json_t *row, int64_t n)
{
    json_array_append_new(row, n < 0 ? json_null() : json_integer(n));
}

static json_t *sample_json(const struct hour_sample *sample)
{
    json_t *row = json_array();
    append(row, sample->at_ms);
    append(row, sample->span_ms);
    for (unsigned i = 0; i < HOUR_COUNTS; i++)
        append(row, sample->counts[i]);
    for (unsigned i = 0; i < HOUR_PHASES; i++) {
        append(row, sample->p50_us[i]);
        append(row, sample->p99_us[i]);
    }
    for (unsigned i = 0; i < HOUR_SIZES; i++)
        append(row, sample->sizes[i]);
    return row;
}

json_t *hour_json(const struct hour *h, size_t n)
{
    uint64_t first = h->n > n ? h->n - n : 0;
    json_t *rows = json_array();
    for (uint64_t i = first; i < h->n; i++)
        json_array_append_new(rows, sample_json(&h->ring[i % HOUR_SAMPLES]));
    return json_pack("{so so sI}", "columns", columns_json(), "rows", rows, "first", (json_int_t)first);
}
