/* A declaration yields a command's parser and help, and columns yield a table. */
#include "tests/lib/test.h"

#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/show/table.h"
#include "proto/canon.h"

struct args {
    bool follow, waits;
    const char *name, *out, *seconds, *secret;
    const char *tags[CLI_MANY_MAX + 1];
    int limit;
};

static struct args seen;

static CLI_COMMAND(cmd_sample, struct args, a, (.name = "sample", .max = 1, .local = true),
                   "usage: skein sample [VM]\n\n", OPTION("-f, --follow", a.follow, "keep running"),
                   OPTION("--name NAME", a.name, "first line\nsecond line"),
                   OPTION_OR("--out DIR", a.out, "/etc", "the directory"),
                   OPTION_MAYBE("--wait[=N]", a.waits, a.seconds, "wait"),
                   OPTION("--tag TAG", a.tags, "may be repeated"),
                   OPTION_NUMBER("-n, --limit N", a.limit, 20, 500, "at most N"),
                   OPTION("--secret-and-long TEXT", a.secret, NULL),
                   HELP_ENTRY("-o json", "print JSON"), EXAMPLES("  skein sample\n"))
{
    seen = a;
    return 7;
}

#define RUN(...) run((const char *[]){"sample", __VA_ARGS__, NULL})

static int run(const char **words)
{
    int n = 0;
    while (words[n] != NULL)
        n++;
    return cmd_sample(n, (char **)words);
}

static void options_reach_their_variables(void **state _unused_)
{
    assert_int_equal(RUN("-f", "--name=a", "--out", "/x", "--wait=3", "--tag", "t", "--tag", "u",
                         "-n", "5", "--secret-and-long", "s"),
                     7);
    assert_true(seen.follow && seen.waits);
    assert_string_equal(seen.name, "a");
    assert_string_equal(seen.out, "/x");
    assert_string_equal(seen.seconds, "3");
    assert_string_equal(seen.tags[1], "u");
    assert_null(seen.tags[2]);
    assert_int_equal(seen.limit, 5);
    assert_string_equal(seen.secret, "s");
}

static void absent_options_have_their_defaults(void **state _unused_)
{
    assert_int_equal(RUN("--wait", "web1"), 7);
    assert_true(seen.waits && !seen.follow);
    assert_null(seen.seconds);
    assert_null(seen.name);
    assert_string_equal(seen.out, "/etc");
    assert_int_equal(seen.limit, 20);
}

static void wrong_usage_does_not_reach_the_body(void **state _unused_)
{
    assert_int_equal(RUN("--limit", "501"), 2);
    assert_int_equal(RUN("--name"), 2);
    assert_int_equal(RUN("web1", "web2"), 2);
}

static void the_help_lists_the_options(void **state _unused_)
{
    char text[1024] = "";
    FILE *file = tmpfile();
    fflush(stdout);
    int saved = dup(STDOUT_FILENO);
    dup2(fileno(file), STDOUT_FILENO);
    int status = RUN("--help");
    fflush(stdout);
    dup2(saved, STDOUT_FILENO);
    close(saved);
    assert_true(pread(fileno(file), text, sizeof text - 1, 0) > 0);
    fclose(file);
    assert_int_equal(status, 0);
    assert_string_equal(text, "usage: skein sample [VM]\n\n"
                              "  -f, --follow   keep running\n"
                              "  --name NAME    first line\n"
                              "                 second line\n"
                              "  --out DIR      the directory\n"
                              "  --wait[=N]     wait\n"
                              "  --tag TAG      may be repeated\n"
                              "  -n, --limit N  at most N\n"
                              "  -o json        print JSON\n\n"
                              "Examples:\n"
                              "  skein sample\n");
}

static void columns_format_their_values(void **state _unused_)
{
    static const struct table_column columns[] = {
        {"VM", .path = "name", .other = "uuid", .most = 4},
        {"OWNER", .path = "owner", .wide = true},
        {"HOSTS", .path = "hosts", .unit = CELL_LIST, .absent = "all"},
        {"MEMORY", .path = "memory.mib", .unit = CELL_MIB},
    };
    _cleanup_json_ json_t *rows =
        json_pack("[{s:s, s:[s, s], s:{s:i}}, {s:s}]", "name", "web1", "hosts", "a", "b", "memory",
                  "mib", 1536, "uuid", "0f5b9a70");
    _cleanup_(freep) char *text = NULL;
    size_t len;
    FILE *to = open_memstream(&text, &len);
    table_print_all(to, columns, ARRAY_SIZE(columns), rows, false);
    fclose(to);
    assert_string_equal(text, "VM   HOSTS  MEMORY\n"
                              "web1 a, b  1.5 GiB\n"
                              "0f5b all         -\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(options_reach_their_variables),
        cmocka_unit_test(absent_options_have_their_defaults),
        cmocka_unit_test(wrong_usage_does_not_reach_the_body),
        cmocka_unit_test(the_help_lists_the_options),
        cmocka_unit_test(columns_format_their_values),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
