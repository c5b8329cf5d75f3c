/* cmd_keys.c - get, set, incr, del, keys, ping: one request each, and what of its reply goes where.
 * Results go to stdout, everything said to people to stderr, so that a script can use one and show the other. */
#include "node/client/leader_conn.h"
#include "node/cli/cluster/ask.h"
#include "node/cli/keys/collection.h"
#include "node/cli/base/json.h"
#include "node/cli/base/payload.h"
#include "node/cli/keys/scan.h"
#include "node/cli/base/show.h"
#include "node/resp/resp.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- Output ---- */

static enum ctl_exit no(const char *why, const char *key)
{
    fprintf(stderr, "holdfast: %s: '%s'\n", why, key);
    return CTL_NO;
}

static void print_raw(const char *bytes, size_t len)
{
    fwrite(bytes, 1, len, stdout);
}

/* name: what the number is, for programs. */
static enum ctl_exit print_int_reply(const struct ctl *ctl, const char *name, struct resp_value *reply, int64_t *ret)
{
    bool is_int = reply->type == RESP_INT;
    int64_t n = reply->n;
    resp_value_free(reply);
    if (!is_int)
        return ctl_surprised();
    *ret = n;
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:I}", name, (json_int_t)n));
    printf("%" PRId64 "\n", n);
    return CTL_OK;
}

/* ---- get ---- */

static enum ctl_exit print_value(const struct ctl *ctl, const struct resp_value *value)
{
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:o, s:o}", "key", ctl_json_bytes(ctl->argv[0], strlen(ctl->argv[0])),
                                        "value", ctl_json_bytes(value->bytes, value->len)));
    print_raw(value->bytes, value->len);
    if ((ctl->options->given & OPTION_RAW) == 0)
        putchar('\n');
    return CTL_OK;
}

enum ctl_exit cmd_get(struct ctl *ctl)
{
    const char *const argv[] = {"GET", ctl->argv[0]};
    struct resp_value *reply;
    enum ctl_exit status = ctl_call(ctl, false, 2, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    if (leader_conn_reply_is(reply, "WRONGTYPE")) {
        resp_value_free(reply);
        if (ctl->options->given & OPTION_RAW)
            return ctl_say(CTL_REFUSED, "WRONGTYPE --raw requires a string, but key '%s' has another type: omit --raw",
                           ctl->argv[0]);
        status = collection_print(ctl, ctl->argv[0]);
        return status == CTL_NO ? no("no such key", ctl->argv[0]) : status;
    }
    if ((status = ctl_reply(&reply)) != CTL_OK)
        return status;
    if (reply->type == RESP_NIL)
        status = no("no such key", ctl->argv[0]);
    else if (reply->type == RESP_BULK)
        status = print_value(ctl, reply);
    else
        status = ctl_surprised();
    resp_value_free(reply);
    return status;
}

/* ---- set ---- */

static enum ctl_exit judge_set(const struct ctl *ctl, const struct resp_value *reply)
{
    bool done = reply->type == RESP_SIMPLE || reply->type == RESP_INT; /* VSET answers the version. */
    if (done && ctl->options->json)
        return ctl_print_json(json_pack("{s:b}", "set", 1));
    if (done) {
        puts("OK");
        return CTL_OK;
    }
    if (reply->type != RESP_NIL)
        return ctl_surprised();
    return no((ctl->options->given & OPTION_NX) != 0 ? "not set because the key already exists"
                                                     : "not set because the key does not exist",
              ctl->argv[0]);
}

static enum ctl_exit set_value(const struct ctl *ctl, const char *value, size_t len)
{
    uint64_t given = ctl->options->given;
    char ttl_ms[24];
    const char *argv[8] = {ctl->options->type != NULL ? "VSET" : "SET", ctl->argv[0], value};
    int argc = 3;
    if (ctl->options->type != NULL) {
        argv[argc++] = "TYPE";
        argv[argc++] = ctl->options->type;
    }
    snprintf(ttl_ms, sizeof ttl_ms, "%" PRId64, ctl->options->ttl_ms);
    if ((given & OPTION_TTL) != 0) {
        argv[argc++] = "PX";
        argv[argc++] = ttl_ms;
    }
    if ((given & (OPTION_NX | OPTION_XX)) != 0)
        argv[argc++] = (given & OPTION_NX) != 0 ? "NX" : "XX";
    size_t lens[8];
    for (int i = 0; i < argc; i++)
        lens[i] = i == 2 ? len : strlen(argv[i]);
    struct resp_value *reply;
    enum ctl_exit status = ctl_ask(ctl, true, argc, argv, lens, &reply);
    if (status != CTL_OK)
        return status;
    status = judge_set(ctl, reply);
    resp_value_free(reply);
    return status;
}

enum ctl_exit cmd_set(struct ctl *ctl)
{
    if ((ctl->options->given & OPTION_NX) != 0 && (ctl->options->given & OPTION_XX) != 0) {
        fputs("holdfast: --nx and --xx cannot be used together\n", stderr);
        return CTL_USAGE;
    }
    struct resp_buf input = {0};
    enum ctl_exit status = payload_read(ctl->argv[1], &input);
    if (status == CTL_OK)
        status = set_value(ctl, input.base, input.len);
    resp_buf_release(&input);
    return status;
}

/* ---- incr, del ---- */

enum ctl_exit cmd_incr(struct ctl *ctl)
{
    const char *by = ctl->argc > 1 ? ctl->argv[1] : "1";
    const char *const argv[] = {"INCRBY", ctl->argv[0], by};
    struct resp_value *reply;
    int64_t n;
    enum ctl_exit status = ctl_ask(ctl, true, 3, argv, NULL, &reply);
    return status == CTL_OK ? print_int_reply(ctl, "value", reply, &n) : status;
}

enum ctl_exit cmd_del(struct ctl *ctl)
{
    uint64_t given = ctl->options->given;
    if (ctl->argc == 0 && (given & (OPTION_PREFIX | OPTION_MATCH)) != 0)
        return scan_delete(ctl);
    if (ctl->argc == 0 || (given & (OPTION_PREFIX | OPTION_MATCH | OPTION_DRY_RUN)) != 0)
        return ctl_usage(ctl->command, NULL);
    const char **argv = malloc(((size_t)ctl->argc + 1) * sizeof *argv);
    struct resp_value *reply;
    int64_t n = 0;
    if (argv == NULL)
        return ctl_failed(ctl, CLIENT_ENOMEM);
    argv[0] = "DEL";
    for (int i = 0; i < ctl->argc; i++)
        argv[i + 1] = ctl->argv[i];
    enum ctl_exit status = ctl_ask(ctl, true, ctl->argc + 1, argv, NULL, &reply);
    free(argv);
    if (status == CTL_OK)
        status = print_int_reply(ctl, "deleted", reply, &n);
    return status == CTL_OK && n == 0 ? no("no such key", ctl->argv[0]) : status;
}

/* ---- keys ---- */

static enum ctl_exit print_key(const struct ctl *ctl, void *ctx, const struct resp_value *key)
{
    (void)ctx;
    if (ctl->options->json)
        return ctl_print_json(ctl_json_bytes(key->bytes, key->len));
    if ((ctl->options->given & OPTION_RAW) == 0) {
        show_key(key->bytes, key->len);
        putchar('\n');
        return CTL_OK;
    }
    print_raw(key->bytes, key->len);
    putchar('\n');
    return CTL_OK;
}

enum ctl_exit cmd_keys(struct ctl *ctl)
{
    return scan_keys(ctl, ctl->argc > 0 ? ctl->argv[0] : "*", print_key, NULL);
}

/* ---- ping ---- */

static enum ctl_exit print_ping(const struct ctl *ctl, const struct ask *ask)
{
    const char *says = ask->reply == NULL ? NULL : ask->reply->bytes != NULL ? ask->reply->bytes : "an unexpected type";
    bool answered = says != NULL && strcmp(says, "PONG") == 0;
    double took_ms = (double)(ask->came_us - ask->sent_us) / 1e3;
    enum ctl_exit status = answered ? CTL_OK : cause_is_denial(ask->cause) ? CTL_REFUSED : CTL_UNAVAILABLE;
    if (says == NULL)
        ctl_say(status, "%s: %s", ask->address, ask->why);
    if (ctl->options->json) {
        json_t *json =
            json_pack("{s:s, s:b, s:f}", "node", ask->address, "answers", (int)answered, "milliseconds", took_ms);
        return ctl_print_json(json) == CTL_OK ? status : CTL_OUTPUT;
    }
    if (answered)
        printf("%s  responds in %.1f ms\n", ask->address, took_ms);
    else if (says != NULL || ask_got_error(ask))
        printf("%s  replies %s\n", ask->address, says != NULL ? says : ask->why);
    else
        printf("%s  %s\n", ask->address, ask_failure(ask));
    return status;
}

enum ctl_exit cmd_ping(struct ctl *ctl)
{
    static const char *const argv[] = {"PING"};
    struct ask asks[CLIENT_NODES_MAX];
    size_t n;
    int rc = ask_listed(ctl, 1, argv, asks, &n);
    enum ctl_exit worst = rc == 0 ? CTL_OK : ctl_failed(ctl, rc);
    for (size_t i = 0; rc == 0 && i < n; i++) {
        enum ctl_exit status = print_ping(ctl, &asks[i]);
        if (status != CTL_OK)
            worst = status;
    }
    ask_release(asks, n);
    return worst;
}
