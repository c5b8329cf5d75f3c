/* test_store_base.c - the buffers, files, clocks, hex digits and addresses of the base library. */
#include "store/base/buf.h"
#include "store/base/clock.h"
#include "store/base/disk.h"
#include "store/base/file.h"
#include "store/base/hex.h"
#include "store/base/host_port.h"
#include "tests/support/unit.h"
#include "store/base/time_text.h"
#include <ctype.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static char directory[PATH_MAX];
static char syncs[64]; /* For each fsync: what was synced, and the contents of the file "f" at that time. */
static int syncs_until_failure, n_reports;

int __wrap_fsync(int fd);
int __wrap_fsync(int fd)
{
    struct stat st;
    char text[8];
    size_t len = strlen(syncs);
    assert_int_equal(fstat(fd, &st), 0);
    file_read_text("f", text, sizeof text);
    snprintf(syncs + len, sizeof syncs - len, "%s:%s ", S_ISDIR(st.st_mode) ? "directory" : "file", text);
    errno = ENOSPC;
    return --syncs_until_failure == 0 ? -1 : 0;
}

static void count_report(void *ctx, const char *why)
{
    (void)ctx, (void)why;
    n_reports++;
}

static int setup(void **state)
{
    (void)state;
    const char *tmp = getenv("TMPDIR");
    snprintf(directory, sizeof directory, "%s/holdfast-base-XXXXXX", tmp != NULL ? tmp : "/tmp");
    if (mkdtemp(directory) == NULL || chdir(directory) != 0 || !file_replace("f", bytes_of_text("old"), 0644))
        return -1;
    disk_on_failure(count_report, NULL);
    syncs[0] = '\0';
    n_reports = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    return unlink("f") || chdir("/") || rmdir(directory);
}

TEST(vector_keeps_its_items_when_it_grows_or_fails)
{
    struct {
        size_t n;
        char padding[300];
    } *list = NULL;
    size_t cap = 0;
    for (size_t i = 0; i < 1000; i++) {
        assert_true(vec_reserve(&list, &cap, i + 1));
        assert_in_range(cap, i + 1, 2 * i + 1);
        list[i].n = i;
    }
    assert_false(vec_reserve(&list, &cap, SIZE_MAX / sizeof *list + 1));
    assert_int_equal(cap, 1024);
    for (size_t i = 0; i < 1000; i++)
        assert_int_equal(list[i].n, i);
    free(list);
}

TEST(buffer_accepts_nothing_after_a_failure)
{
    struct buf b = {0};
    assert_true(buf_append(&b, NULL, 0));
    assert_true(buf_append(&b, "ab", 2));
    *buf_extend(&b, 1) = 'c';
    assert_true(buf_reserve(&b, 5000));
    assert_true(b.cap >= 5003);
    assert_false(buf_reserve(&b, SIZE_MAX - 1));
    assert_false(buf_append(&b, "d", 1));
    assert_null(buf_extend(&b, 1));
    assert_true(bytes_equal(buf_bytes(&b), bytes_of_text("abc")));
    buf_release(&b);
    assert_false(b.failed);
}

TEST_WITH(file_is_synced_before_the_rename_and_its_directory_after, setup, teardown)
{
    struct stat st;
    assert_true(file_replace("f", bytes_of_text("new"), 0600));
    assert_string_equal(syncs, "file:old directory:new ");
    assert_int_equal(stat("f", &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
}

TEST_WITH(file_sync_failures_are_reported, setup, teardown)
{
    for (int i = 1; i <= 2; i++) {
        syncs_until_failure = i;
        assert_false(file_replace("f", bytes_of_text(i == 1 ? "longer" : "new"), 0600));
        assert_int_equal(errno, ENOSPC);
        assert_int_equal(n_reports, i);
    }
    assert_string_equal(syncs, "file:old file:old directory:new ");
}

TEST_WITH(file_reads_stop_at_the_capacity, setup, teardown)
{
    char text[8];
    assert_int_equal(disk_read_file("f", text, sizeof text), 3);
    assert_int_equal(file_read_text("f", text, 3), 2);
    assert_string_equal(text, "ol");
    assert_int_equal(file_read_text(".", text, sizeof text), -1);
    assert_int_equal(errno, EISDIR);
    assert_string_equal(text, "");
    assert_int_equal(disk_read_file("missing", text, sizeof text), -1);
    assert_int_equal(errno, ENOENT);
    assert_int_equal(n_reports, 0);
    assert_int_equal(disk_read_file(".", text, sizeof text), -1);
    assert_int_equal(n_reports, 1);
}

TEST(stream_may_be_as_long_as_the_limit)
{
    static char text[3 * BUFSIZ];
    struct buf b = {0};
    FILE *stream = fmemopen(memset(text, 'x', sizeof text), sizeof text, "r");
    assert_true(file_read_stream(stream, sizeof text, &b));
    assert_int_equal(strlen(b.text), sizeof text);
    buf_release(&b);
    assert_int_equal(fseek(stream, 0, SEEK_SET), 0);
    assert_false(file_read_stream(stream, sizeof text - 1, &b));
    assert_int_equal(errno, EFBIG);
    buf_release(&b);
    fclose(stream);
}

TEST(clocks_agree_on_their_units)
{
    uint64_t ms = clock_monotonic_ms(), us = clock_monotonic_us();
    assert_in_range(us / 1000, ms, clock_monotonic_ms());
    assert_true(clock_boot_ns() / 1000 >= (int64_t)us);
    time_t before = time(NULL);
    int64_t wall_ms = clock_wall_ms();
    assert_in_range(wall_ms / 1000, before, clock_wall_us() / 1000000);
}

TEST(times_are_formatted_with_or_without_milliseconds)
{
    assert_string_equal(time_text_utc(TIME_TEXT_ISO, 1706745599023).text, "2024-01-31T23:59:59.023Z");
    assert_string_equal(time_text_utc(TIME_TEXT_ISO, 5).text, "1970-01-01T00:00:00.005Z");
    assert_string_equal(time_text_utc(TIME_TEXT_SECONDS, 253402300799999).text, "9999-12-31 23:59:59");
}

TEST(hex_agrees_with_the_c_library)
{
    for (int byte = 0; byte < 256; byte++) {
        char got[3], want[3];
        *hex_encode(&(uint8_t){(uint8_t)byte}, 1, got) = '\0';
        snprintf(want, sizeof want, "%02x", (uint8_t)byte);
        assert_string_equal(got, want);
        assert_int_equal(hex_number(got, 2), byte);
        assert_int_equal(hex_value((char)byte) >= 0, isxdigit(byte) != 0);
    }
    assert_int_equal(hex_number("aBcDe", 4), 0xabcd);
    assert_int_equal(hex_number("a", 4), -1);
}

TEST(addresses_are_parsed_and_formatted)
{
    static const char *const good[][3] = {
        {"h:1", "h", "1"},    {"h", "h", ""},       {":0", "", "0"}, {"", "", ""}, {"[::1]:65535", "::1", "65535"},
        {"[::1]", "::1", ""}, {"h:007", "h", "007"}};
    static const char *const bad[] = {"h:", "h:65536", "h:+1", "h:1 ", "::1", "a:1:2", "[::1", "[::1]1", "[::1]:", "["};
    struct host_port a;
    char text[sizeof a.host];
    for (size_t i = 0; i < countof(good); i++) {
        assert_true(host_port_parse(bytes_of_text(good[i][0]), &a));
        assert_string_equal(a.host, good[i][1]);
        assert_string_equal(a.port, good[i][2]);
    }
    for (size_t i = 0; i < countof(bad); i++)
        assert_false(host_port_parse(bytes_of_text(bad[i]), &a));
    assert_false(host_port_parse(bytes_at("h\0:1", 4), &a));
    memset(text, 'h', sizeof text);
    assert_true(host_port_parse(bytes_at(text, sizeof text - 1), &a));
    assert_false(host_port_parse(bytes_at(text, sizeof text), &a));
    host_port_format("::1", 7, text, sizeof text);
    assert_string_equal(text, "[::1]:7");
    host_port_format("h", 7, text, sizeof text);
    assert_string_equal(text, "h:7");
}

int main(void)
{
    return unit_run(NULL, NULL);
}
