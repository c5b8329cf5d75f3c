/* test_node_public_info.c - which lines of INFO may reach the web UI. */
#include "node/server/web/public_info.h"
#include "tests/support/unit.h"
#include <stdlib.h>

#define LAST_LINE "damage_why:see the node's log\nsnapshot_error:see the node's log\n"

static void expect_filtered(struct bytes info, const char *expected)
{
    char *text = public_info(info);
    assert_string_equal(text, expected);
    free(text);
}

TEST(numbers_and_listed_texts_pass)
{
    expect_filtered(bytes_of_text("# Holdfast\r\nterm:5\r\nrole:leader\r\nmember_1:address=a:1\r\nkeys:7"),
                    "term:5\nrole:leader\nmember_1:address=a:1\nkeys:7\n" LAST_LINE);
}

TEST(other_texts_do_not)
{
    expect_filtered(bytes_of_text("config_file:/etc/1\r\ndamage_why:row 5\r\nnew_name:user:5\r\nempty:\r\n12\r\n"),
                    LAST_LINE);
    expect_filtered(bytes_at(NULL, 0), LAST_LINE);
}

TEST(any_bytes_become_ascii)
{
    static const char info[] = "unlinked_2:a\0b\xff\x1b";
    expect_filtered(bytes_at(info, sizeof info - 1), "unlinked_2:a?b??\n" LAST_LINE);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
