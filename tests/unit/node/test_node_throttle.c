/* test_node_throttle.c - how many passwords can be guessed in the web UI. */
#include "node/server/web/throttle.h"
#include "tests/support/unit.h"
#include <arpa/inet.h>
#include <stdio.h>

#define START_MS 1000

static struct throttle throttle;

static int setup(void **state)
{
    (void)state;
    memset(&throttle, 0, sizeof throttle);
    return 0;
}

static struct throttle_source source(const char *host, const char *user)
{
    struct sockaddr_storage a = {.ss_family = strchr(host, ':') != NULL ? AF_INET6 : AF_INET};
    void *to = a.ss_family == AF_INET6 ? (void *)&((struct sockaddr_in6 *)&a)->sin6_addr
                                       : (void *)&((struct sockaddr_in *)&a)->sin_addr;
    assert_int_equal(inet_pton(a.ss_family, host, to), 1);
    return throttle_source(&throttle, &a, bytes_of_text(user));
}

static bool try_login(const char *host, const char *user, bool is_right, uint64_t now_ms)
{
    struct throttle_source s = source(host, user);
    if (throttle_wait_ms(&throttle, s, now_ms) > 0)
        return false;
    throttle_attempt(&throttle, s, now_ms);
    if (is_right)
        throttle_succeed(&throttle, s);
    return true;
}

TEST(a_user_gets_five_guesses_and_then_three_a_minute)
{
    unsigned n = 0;
    for (uint64_t ms = START_MS; ms <= START_MS + 600000; ms += 100)
        n += try_login("192.0.2.1", "ops", false, ms);
    assert_int_equal(n, 5 + 30);
    assert_true(try_login("192.0.2.2", "ops", true, START_MS + 600000));
    assert_true(try_login("192.0.2.1", "other", true, START_MS + 600000));
}

TEST(other_names_and_known_passwords_gain_nothing)
{
    unsigned n = 0;
    for (unsigned i = 0; i < 100; i++) {
        char name[16], host[32];
        snprintf(name, sizeof name, "user%u", i);
        snprintf(host, sizeof host, "2001:db8::%x", i);
        try_login(host, "known", true, START_MS);
        n += try_login(host, name, false, START_MS);
    }
    assert_int_equal(n, 30);
    assert_true(try_login("2001:db8:0:1::1", "known", true, START_MS));
}

TEST(right_passwords_are_never_throttled)
{
    for (unsigned i = 0; i < 1000; i++)
        assert_true(try_login("::ffff:192.0.2.1", "ops", true, START_MS));
}

int main(void)
{
    return unit_run(setup, NULL);
}
