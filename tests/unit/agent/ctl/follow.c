/* A plan that is watched on a terminal: each move has a bar and its figures, in one line. */
#include "tests/lib/test.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "agent/ctl/plan/plan_view.h"
#include "proto/canon.h"

/* What is drawn on a terminal of so many columns. */
static void draw(unsigned short columns, const char *vm, char *ret, size_t size)
{
    struct winsize window = {.ws_row = 24, .ws_col = columns};
    int master = posix_openpt(O_RDWR | O_NOCTTY);
    assert_true(master >= 0 && grantpt(master) == 0 && unlockpt(master) == 0);
    FILE *to = fopen(ptsname(master), "re+");
    assert_non_null(to);
    assert_int_equal(ioctl(master, TIOCSWINSZ, &window), 0);
    _cleanup_json_ json_t *doc = json_pack(
        "{s:s, s:s, s:{s:[{s:[{s:s, s:s, s:s, s:s, s:s}]}]}, s:[{s:s, s:s}],"
        " s:{s:{s:i, s:i, s:i, s:f, s:s}}}",
        "id", "0a1b", "state", "ONGOING", "body", "steps", "actions", "id", "s1-1", "type",
        "migrate", "vm", vm, "from", "hv1", "to", "hv2", "results", "action", "s1-1", "state",
        "RUNNING", "progress", "s1-1", "percent", 50, "remaining_mib", 1241, "eta_ms", 82400,
        "dirty_mib_s", 112.5, "phase", "pre-copy, pause up to 500 ms");
    assert_non_null(doc);
    struct plan_follower *f = plan_follower_new(to);
    plan_follower_show(f, doc);
    plan_follower_free(f);
    fclose(to);
    size_t len = 0;
    for (ssize_t n; (n = read(master, ret + len, size - 1 - len)) > 0;) /* it comes in pieces */
        len += (size_t)n;
    assert_true(len > 0);
    ret[len] = '\0';
    close(master);
}

static void figures_are_seen_on_a_narrow_terminal(void **state)
{
    (void)state;
    char text[1024];
    static const char *const wanted[] = {"[##", "50 %", "1.2 GiB, ~83 s left", "dirty 112.5 MiB/s"};
    draw(80, "web1", text, sizeof text);
    for (size_t i = 0; i < ARRAY_SIZE(wanted); i++)
        if (strstr(text, wanted[i]) == NULL)
            fail_msg("no \"%s\" in: %s", wanted[i], text);
}

static void lines_never_wrap(void **state)
{
    (void)state;
    char text[1024];
    for (unsigned short columns = 20; columns < 140; columns += 7) {
        draw(columns, "a-virtual-machine-with-a-long-name", text, sizeof text);
        for (const char *line = text; *line != '\0'; line += strcspn(line, "\n") + 1)
            assert_true(strcspn(line, "\r\n") < columns);
    }
}

static void plain_lines_name_a_phase_once(void **state)
{
    (void)state;
    char *text = NULL;
    size_t size = 0;
    FILE *to = open_memstream(&text, &size);
    struct plan_follower *f = plan_follower_new(to);
    for (int percent = 10; percent <= 20; percent += 10) {
        _cleanup_json_ json_t *doc =
            json_pack("{s:s, s:s, s:{s:[{s:[{s:s, s:s, s:s, s:s, s:s}]}]}, s:[{s:s, s:s}], "
                      "s:{s:{s:i, s:i, s:i, s:s}}}",
                      "id", "0a1b", "state", "ONGOING", "body", "steps", "actions", "id", "s1-1",
                      "type", "migrate", "vm", "web", "from", "hv1", "to", "hv2", "results",
                      "action", "s1-1", "state", "RUNNING", "progress", "s1-1", "percent", percent,
                      "remaining_mib", 80, "eta_ms", 74, "phase", "pre-copy");
        plan_follower_show(f, doc);
    }
    plan_follower_free(f);
    fclose(to);
    assert_string_equal(text, "web  hv1 -> hv2  RUNNING  10 %  80 MiB, ~1 s left  pre-copy\n"
                              "plan 0a1b  ONGOING\n"
                              "web  hv1 -> hv2  RUNNING  20 %  80 MiB, ~1 s left\n");
    free(text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(figures_are_seen_on_a_narrow_terminal),
        cmocka_unit_test(lines_never_wrap),
        cmocka_unit_test(plain_lines_name_a_phase_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
