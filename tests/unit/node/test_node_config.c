/* test_node_config.c - where values come from, what is refused and with which words. */
#include "node/settings/config.h"
#include "node/settings/memory.h"
#include "tests/support/unit.h"
#include "store/base/duration.h"
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ARGS_MAX 16

/* The result of the last load(). */
static struct {
    struct config config;
    enum config_action action;
    char error[CONFIG_ERROR_MAX];
    int rc;
} l;

static void write_file(char path[64], const char *text)
{
    strcpy(path, "/tmp/holdfast_conf_XXXXXX");
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    close(fd);
}

/* flags: NULL-terminated, without the program's name. */
static void load(const char *file_text, char *const *environment, const char *const *flags)
{
    char path[64], *argv[ARGS_MAX] = {"holdfastd"};
    int argc = 1;
    memset(&l, 0, sizeof l);
    if (file_text != NULL) {
        write_file(path, file_text);
        argv[argc++] = "--config";
        argv[argc++] = path;
    }
    for (; flags != NULL && *flags != NULL; flags++)
        argv[argc++] = (char *)*flags;
    l.rc = config_load(argc, argv, environment, &l.config, &l.action, l.error);
    if (file_text == NULL)
        return;
    unlink(path);
    char *at = strstr(l.error, path);
    if (at != NULL) { /* So that the words can be compared. */
        memcpy(at, "F", 1);
        memmove(at + 1, at + strlen(path), strlen(at + strlen(path)) + 1);
    }
}

#define FLAGS(...)                                                                                                     \
    (const char *const[])                                                                                              \
    {                                                                                                                  \
        __VA_ARGS__, NULL                                                                                              \
    }

TEST(defaults_are_whole)
{
    load(NULL, NULL, NULL);
    assert_int_equal(l.rc, 0);
    assert_int_equal(l.action, CONFIG_RUN);
    assert_int_equal(l.config.node_id, 1);
    assert_string_equal(l.config.file, "");
    assert_string_equal(l.config.listen, "127.0.0.1:7401");
    assert_string_equal(l.config.advertise, "127.0.0.1:7401");
    assert_string_equal(l.config.peer_listen, "127.0.0.1:7501");
    assert_int_equal(l.config.n_members, 1);
    assert_int_equal(l.config.max_value_bytes, 8 << 20);
    assert_int_equal(l.config.request_timeout_ms, 1500);
    assert_int_equal(l.config.log_keep_entries, 100000);
}

TEST(flag_beats_environment_beats_file)
{
    char *const environment[] = {"HOLDFAST_MAX_CLIENTS=20", "HOLDFAST_REQUEST_TIMEOUT_MS=2s", "HOLDFAST_NODES=x",
                                 "PATH=/", NULL};
    load("# a comment\nmax_clients = 10\nrequest-timeout-ms = 1s\nMax-Key-Bytes = 1k ; inline\n\ncluster_name = blue\n",
         environment, FLAGS("--max-clients=30"));
    assert_int_equal(l.rc, 0);
    assert_int_equal(l.config.max_clients, 30);
    assert_int_equal(l.config.request_timeout_ms, 2000);
    assert_int_equal(l.config.max_key_bytes, 1024);
    assert_string_equal(l.config.cluster_name, "blue");
}

TEST(durations_are_rounded_up_to_the_unit_of_their_setting)
{
    load("request_timeout_ms = 1m30s\nscrub_interval_s = 1 week\nclient_idle_s = 1500ms\ndisk_timeout_ms = 40000\n",
         NULL, NULL);
    assert_int_equal(l.rc, 0);
    assert_int_equal(l.config.request_timeout_ms, 90000);
    assert_int_equal(l.config.scrub_interval_s, 604800);
    assert_int_equal(l.config.client_idle_s, 2);
    assert_int_equal(l.config.disk_timeout_ms, 40000);
}

TEST(members_come_from_several_lines)
{
    load("node_id = 2\nmembers = 1=a:7501,\n          2=b:7501\nmembers = 3=[::1]:7501\n", NULL, NULL);
    assert_string_equal(l.error, "");
    assert_int_equal(l.config.n_members, 3);
    assert_int_equal(l.config.members[2].id, 3);
    assert_string_equal(l.config.members[2].address, "[::1]:7501");
    assert_int_equal(l.config.file[0], '/');
    assert_string_equal(l.config.peer_listen, "b:7501");
    load("members = 1=a:1\n", NULL, FLAGS("--members", "1=x:1,2=y:2"));
    assert_int_equal(l.config.n_members, 2);
    assert_string_equal(l.config.members[0].address, "x:1");
}

TEST(a_node_finds_itself_among_the_members)
{
    load("peer_listen = b:7501\nmembers = 1=a:7501,2=b:7501\n", NULL, NULL);
    assert_int_equal(l.config.node_id, 2);
    assert_false(l.config.node_id_is_guessed);
    load("members = 5=a:7501\n", NULL, NULL);
    assert_int_equal(l.config.node_id, 5);
    load("members = 1=a:7501,2=b:7501\n", NULL, NULL);
    assert_true(l.config.node_id_is_guessed);
}

TEST(only_loopback_addresses_allow_a_bootstrap_by_default)
{
    static const struct {
        const char *text;
        bool allows;
    } rows[] = {
        {"", true},
        {"members = 1=127.0.0.2:1,2=localhost:2,3=[::1]:3,4=[::ffff:127.0.0.1]:4\n", true},
        {"members = 1=127.0.0.1:1,2=n2:2\n", false},
        {"members = 1=127.example.com:1\n", false},
        {"peer_listen = 10.0.0.1:1\n", false},
        {"listen = 0.0.0.0:1\nadvertise = localhost:1\n", false},
        {"listen = [::]:1\n", false},
        {"advertise = n1:1\n", false},
        {"tls_cert_file = c\ntls_listen = n1:1\n", false},
        {"metrics_listen = 0.0.0.0:1\n", true},
        {"cluster_name = holdfast-6f8db106\n", false},
        {"cluster_name = holdfast-dev\n", true},
        {"allow_bootstrap = no\n", false},
        {"allow_bootstrap = yes\nlisten = n1:1\n", true},
    };
    for (size_t i = 0; i < countof(rows); i++) {
        load(rows[i].text, nullptr, nullptr);
        assert_int_equal(l.rc, 0);
        if (l.config.allow_bootstrap != rows[i].allows)
            fail_msg("allow_bootstrap is wrong for: %s", rows[i].text);
    }
}

TEST(mistakes_are_told_with_their_place)
{
    static const struct {
        const char *text, *want;
    } rows[] = {
        {"node_id = 1\nfoo = 2\n", "F:2: unknown setting 'foo': see holdfastd --help"},
        {"\n\nmax_clients = many\n", "F:3: max_clients: invalid value 'many': expected a whole number"},
        {"max_clients = 0\n", "F:1: max_clients: 0 is out of range: expected 1 to 1000000"},
        {"max_key_bytes = 2m\n", "F:1: max_key_bytes: 2m is out of range: expected 1 to 1m"},
        {"heartbeat_ms = 1\n", "F:1: heartbeat_ms: 1 is out of range: expected 5ms to 10s"},
        {"client_idle_s = 99999999\n", "F:1: client_idle_s: 99999999 is out of range: expected 0 to 31536000s"},
        {"max_key_bytes = 1x\n", "F:1: max_key_bytes: invalid value '1x': expected a size such as 64k, 8m or 1g"},
        {"max_key_bytes = 99999999999999999999g\n",
         "F:1: max_key_bytes: invalid value '99999999999999999999g': expected a size such as 64k, 8m or 1g"},
        {"request_timeout_ms = 1 hour\n", "F:1: request_timeout_ms: 1 hour is out of range: expected 10ms to 600s"},
        {"scrub_interval_s = 1M\n", "F:1: scrub_interval_s: invalid value '1M': expected " DURATION_FORMS},
        {"max_clients = 1s\n", "F:1: max_clients: invalid value '1s': expected a whole number"},
        {"listen = here\n", "F:1: listen: invalid address 'here': expected host:port, or [host]:port for IPv6"},
        {"listen = ::1:7401\n", "F:1: listen: invalid address '::1:7401': expected host:port, or [host]:port for IPv6"},
        {"log_level = loud\n", "F:1: log_level: invalid value 'loud': expected error, warning, info or debug"},
        {"cluster_name =\n", "F:1: cluster_name: the value is empty: set a value, or remove the setting"},
        {"members = 1\n", "F:1: members: invalid entry '1': expected id=host:port with an id of 1 or more"},
        {"members = 1=a:1,1=b:1\n", "F:1: members: node 1 is listed twice: give each node its own id"},
        {"members = 1=a:1,2=a:1\n", "F:1: members: address a:1 is listed twice: give each node its own address"},
        {"[limits]\nmax_clients = 5\n", "F:1: sections are not supported: remove the line [limits]"},
        {"max_clients\n", "F:1: invalid line: expected name = value"},
        {"node_id = 4\nmembers = 1=a:1\n", "node_id 4 is not in members: correct node_id, or add this node to members"},
        {"members = 2=a:1,3=b:1\n", "node_id is missing: members names 2 nodes; set node_id to the id of this node"},
        {"heartbeat_ms = 200\nelection_timeout_ms = 600\n",
         "heartbeat_ms (200) must be at most a fifth of election_timeout_ms (600): lower "
         "heartbeat_ms or raise election_timeout_ms"},
        {"audit_file = ", "F:1: the file ends after 'audit_file =': if the empty value is meant, write \"\""},
        {"listen = 127.0.0.1:7501\n", "listen and peer_listen are both 127.0.0.1:7501: use different ports"},
        {"max_value_bytes = 16m\nmax_request_bytes = 16m\n",
         "max_request_bytes (16777216) must be at least max_value_bytes (16777216) plus max_key_bytes (65536)"},
    };
    for (size_t i = 0; i < countof(rows); i++) {
        load(rows[i].text, NULL, NULL);
        assert_int_equal(l.rc, -1);
        assert_string_equal(l.error, rows[i].want);
    }
}

/* By hand, by other systems and editors. What means the same is read so; what does not is told with its line. */
TEST(files_are_read_as_people_write_them)
{
    static const char *const same[] = {
        "data_dir = /var/lib/x\nmax_clients = 77\n",
        "data_dir = \"/var/lib/x\"\r\nmax_clients = '77'\r\n",
        "\xef\xbb\xbf"
        "data_dir: /var/lib/x   # where it all is\rmax_clients:77 ; many\r",
        "   data_dir=/var/lib/x\n\tmax_clients = 77",
        "; a comment that is much longer than any line that a reader of small files keeps would ever have been allowed "
        "to "
        "be, with some words more about why this is here, and who has asked for it to be as it is\n"
        "data_dir = /var/lib/x\nmax_clients = 77\n",
    };
    static const struct {
        const char *text, *error;
    } wrong[] = {
        {"data_dir = \"/var/lib/x\n", "F:1: the value starts with a quote (\") but does not end with one"},
        {"node_id = 1\ndata_dir = ~somebody/x\n",
         "F:2: data_dir: cannot expand the ~ in '~somebody/x': use an absolute path"},
    };
    for (size_t i = 0; i < countof(same); i++) {
        load(same[i], NULL, NULL);
        assert_string_equal(l.error, "");
        assert_string_equal(l.config.data_dir, "/var/lib/x");
        assert_int_equal(l.config.max_clients, 77);
    }
    for (size_t i = 0; i < countof(wrong); i++) {
        load(wrong[i].text, NULL, NULL);
        assert_string_equal(l.error, wrong[i].error);
    }
    load("log_level = INFO\nlearner = Off\n", NULL, NULL);
    assert_string_equal(l.error, "");
    assert_string_equal(l.config.log_level, "info");
    setenv("HOME", "/home/me", 1);
    load("data_dir = ~/x\n", NULL, NULL);
    assert_string_equal(l.config.data_dir, "/home/me/x");
}

TEST(an_empty_secret_is_refused_from_every_source)
{
    static const char *const names[] = {"requirepass", "requirepass_file", "peer_secret_file"};
    static const char *const lines[] = {" =\n", " = \"\"\n", " = ' '\n", " = # later\n"};
    char text[80];
    for (size_t i = 0; i < countof(names); i++) {
        for (size_t k = 0; k < countof(lines); k++) {
            snprintf(text, sizeof text, "%s%s", names[i], lines[k]);
            load(text, NULL, NULL);
            assert_non_null(strstr(l.error, "is empty"));
        }
        snprintf(text, sizeof text, "HOLDFAST_%s=", names[i]);
        load(NULL, (char *const[]){text, NULL}, FLAGS("--check"));
        assert_non_null(strstr(l.error, "is empty"));
        snprintf(text, sizeof text, "--%s", names[i]);
        load(NULL, NULL, FLAGS(text, ""));
        assert_non_null(strstr(l.error, "is empty"));
        load(NULL, NULL, FLAGS(text, "--log-json"));
        assert_non_null(strstr(l.error, "needs a value"));
    }
}

TEST(an_empty_join_token_counts_as_not_set)
{
    static const char *const files[] = {"join_token =\n", "join_token = ' '\n", "join_token_file = \"\"\n",
                                        "join_token = # later\n"};
    for (size_t i = 0; i < countof(files); i++) {
        load(files[i], NULL, NULL);
        assert_string_equal(l.error, "");
        assert_string_equal(l.config.join_token, "");
    }
    load(NULL, (char *const[]){"HOLDFAST_JOIN_TOKEN=", NULL}, FLAGS("--join-token-file", ""));
    assert_string_equal(l.error, "");
    load(NULL, NULL, FLAGS("--join-token-file", "/dev/null/missing"));
    assert_non_null(strstr(l.error, "cannot use"));
    load(NULL, NULL, FLAGS("--join-token-file", "/dev/null"));
    assert_string_equal(l.error, "");
}

TEST(a_secret_is_not_cut_at_a_comment_sign)
{
    static const struct {
        const char *line, *password; /* NULL: refused. */
    } rows[] = {
        {"requirepass = #k3y9\n"},
        {"requirepass = ;k3y9\n"},
        {"requirepass = abc #k3y9\n"},
        {"requirepass = abc#k3y9\n", "abc#k3y9"},
        {"requirepass = \"#k3y9 ;x\" #comment\n", "#k3y9 ;x"},
        {"requirepass = k3y9 # a comment\n", "k3y9"},
    };
    for (size_t i = 0; i < countof(rows); i++) {
        load(rows[i].line, NULL, NULL);
        assert_int_equal(l.rc, rows[i].password != NULL ? 0 : -1);
        assert_null(strstr(l.error, "k3y9"));
        if (l.rc == 0)
            assert_string_equal(l.config.requirepass, rows[i].password);
    }
}

TEST(a_credential_that_leads_nowhere_is_refused)
{
    char dir[] = "/tmp/holdfast_credentials_XXXXXX", path[80], variable[80];
    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof path, "%s/requirepass", dir);
    snprintf(variable, sizeof variable, "CREDENTIALS_DIRECTORY=%s", dir);
    assert_int_equal(symlink("missing", path), 0);
    load(NULL, (char *const[]){variable, NULL}, NULL);
    unlink(path);
    rmdir(dir);
    assert_non_null(strstr(l.error, "No such file"));
}

TEST(bad_flags_and_variables_are_told)
{
    char *const environment[] = {"HOLDFAST_NODE_ID=x", NULL};
    load(NULL, environment, NULL);
    assert_string_equal(l.error, "HOLDFAST_NODE_ID: node_id: invalid value 'x': expected a whole number");
    load(NULL, NULL, FLAGS("--node-id=x"));
    assert_string_equal(l.error, "--node-id: node_id: invalid value 'x': expected a whole number");
    load(NULL, NULL, FLAGS("--node-id"));
    assert_string_equal(l.error, "--node-id needs a value");
    load(NULL, NULL, FLAGS("--foo=1"));
    assert_string_equal(l.error, "unknown flag --foo: see holdfastd --help");
    load(NULL, NULL, FLAGS("foo"));
    assert_string_equal(l.error, "unexpected argument 'foo': see holdfastd --help");
    load(NULL, NULL, FLAGS("--config", "/nonexistent"));
    assert_string_equal(l.error, "cannot read config file /nonexistent: No such file or directory");
    load(NULL, NULL, FLAGS("--config", "/tmp"));
    assert_int_equal(l.rc, -1);
}

TEST(a_repeated_line_is_refused)
{
    load("max_clients = 5\n\nmax_clients = 6\n", NULL, NULL);
    assert_int_equal(l.rc, -1);
    assert_string_equal(l.error, "F:3: max_clients is already set on line 1: remove one of the two lines");
    load("members = 1=127.0.0.1:7501\nmembers = 2=127.0.0.1:7502\n", NULL, NULL);
    assert_int_equal(l.rc, 0);
    assert_int_equal(l.config.n_members, 2);
}

TEST(a_misspelt_variable_is_refused)
{
    static const struct {
        const char *entry, *error;
    } cases[] = {
        {"HOLDFAST_DATADIR=/x", "HOLDFAST_DATADIR: unknown setting: did you mean data_dir?"},
        {"HOLDFAST_max_cleints=/x", "HOLDFAST_max_cleints: unknown setting: did you mean max_clients?"},
        {"HOLDFAST_LISTN", "HOLDFAST_LISTN: unknown setting: did you mean listen?"},
        {"HOLDFAST_NODES=127.0.0.1:7401", ""}, /* The client's. */
        {"HOLDFAST_PASSWORD=x", ""},
        {"HOLDFAST_PORT_7401_TCP=tcp://10.0.0.1:7401", ""}, /* A container's. */
        {"HOLDFAST_=", ""},
        {"HOLDFAST_MAX_CLIENTS=7", ""},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        char *const environment[] = {(char *)cases[i].entry, NULL};
        load(NULL, environment, NULL);
        assert_string_equal(l.error, cases[i].error);
        assert_int_equal(l.rc, *cases[i].error != '\0' ? -1 : 0);
    }
}

TEST(actions_are_seen)
{
    load(NULL, NULL, FLAGS("--check"));
    assert_int_equal(l.action, CONFIG_CHECK);
    load(NULL, NULL, FLAGS("--help"));
    assert_int_equal(l.action, CONFIG_HELP);
    load(NULL, NULL, FLAGS("-h"));
    assert_int_equal(l.action, CONFIG_HELP);
    load(NULL, NULL, FLAGS("--cluster-name", "-h"));
    assert_string_equal(l.config.cluster_name, "-h");
    load(NULL, NULL, FLAGS("--version"));
    assert_int_equal(l.action, CONFIG_VERSION);
}

/* What a setting shows is what it takes. */
TEST(every_setting_reads_back)
{
    const struct config_setting *setting;
    load(NULL, NULL, NULL);
    for (size_t i = 0; (setting = config_setting_at(i)) != NULL; i++) {
        char text[4096], again[4096], error[CONFIG_ERROR_MAX] = "";
        struct config copy = l.config;
        copy.n_members = 0;
        config_format(&l.config, setting, text, sizeof text);
        if (config_set(&copy, setting, text, error) != 0)
            assert_true(*text == '\0');
        config_format(&copy, setting, again, sizeof again);
        assert_string_equal(text, again);
        assert_ptr_equal(config_setting_find(config_setting_name(setting), strlen(config_setting_name(setting))),
                         setting);
    }
}

TEST(the_shipped_file_is_good)
{
    load(NULL, NULL, FLAGS("--config", CONFIG_FILE));
    assert_string_equal(l.error, "");
    assert_int_equal(l.rc, 0);
}

TEST(the_cache_is_sized_by_the_memory_unless_it_is_set)
{
    load(NULL, NULL, NULL);
    assert_int_equal(l.config.cache_bytes >> 20, memory_available() / 4 >> 20);
    load(NULL, NULL, FLAGS("--cache-bytes", "8m"));
    assert_int_equal(l.config.cache_bytes, 8 << 20);
}

TEST(the_log_is_kept_on_demand_unless_its_size_is_set)
{
    load(NULL, NULL, NULL);
    assert_true(l.config.log_keeps_on_demand && l.config.log_keep_bytes == 256 << 20);
    load(NULL, NULL, FLAGS("--log-keep-bytes", "0"));
    assert_true(!l.config.log_keeps_on_demand && l.config.log_keep_bytes == 0);
}

TEST(addresses_are_split)
{
    char host[32], port[16];
    assert_true(config_split_address("h:1", host, sizeof host, port, sizeof port));
    assert_string_equal(host, "h");
    assert_string_equal(port, "1");
    assert_true(config_split_address("[::1]:65535", host, sizeof host, port, sizeof port));
    assert_string_equal(host, "::1");
    assert_true(config_split_address(":7", host, sizeof host, port, sizeof port));
    assert_string_equal(host, "");
    assert_false(config_split_address("h", host, sizeof host, port, sizeof port));
    assert_false(config_split_address("h:", host, sizeof host, port, sizeof port));
    assert_false(config_split_address("h:65536", host, sizeof host, port, sizeof port));
    assert_false(config_split_address("[::1:1", host, sizeof host, port, sizeof port));
    assert_false(config_split_address("[:1", host, sizeof host, port, sizeof port));
    assert_false(config_split_address("a,b:1", host, sizeof host, port, sizeof port));
    assert_false(config_split_address("a b:1", host, sizeof host, port, sizeof port));
    assert_false(config_split_address("a=b:1", host, sizeof host, port, sizeof port));
    assert_false(config_split_address("\377:1", host, sizeof host, port, sizeof port));
    assert_false(config_split_address("an-address-that-is-too-long-for-it:1", host, sizeof host, port, sizeof port));
}

int main(void)
{
    return unit_run(NULL, NULL);
}
