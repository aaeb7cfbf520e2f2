/* skein top: status, and the hosts and VMs that use most, again and again. */
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/inspect/fleet_view.h"
#include "agent/ctl/inspect/status_view.h"
#include "proto/canon.h"

#define ELSEWHERE_LINES 20 /* of hosts, and of VMs, where no screen bounds them */

struct top {
    struct cli cli;
    enum fleet_order order;
    int every_ms;
    int64_t times; /* QUANTITY_UNKNOWN: until it is ended */
    bool screen;
};

static const char *const orders[FLEET_ORDERS + 1] = {[FLEET_BY_NAME] = "name",
                                                     [FLEET_BY_CPU] = "cpu",
                                                     [FLEET_BY_MEMORY] = "memory",
                                                     [FLEET_BY_HEAT] = "heat"};

/* ---- what is there ---- */

/* {"status", "hosts", "vms"}, all of one moment or so. */
static int look(const struct cli *cli, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *status = NULL, *hosts = NULL, *vms = NULL;
    if (cli_get(cli, "/v1/status", &status, err) < 0 ||
        cli_get(cli, "/v1/hosts", &hosts, err) < 0 || cli_get(cli, "/v1/vms", &vms, err) < 0)
        return -(int)err->code;
    *ret = json_pack("{s:O, s:O, s:O}", "status", status, "hosts", json_object_get(hosts, "hosts"),
                     "vms", json_object_get(vms, "vms"));
    return 0;
}

static void write_page(const struct top *t, const json_t *seen, size_t rows, FILE *to)
{
    const json_t *hosts = json_object_get(seen, "hosts"), *vms = json_object_get(seen, "vms");
    status_print(to, json_object_get(seen, "status"));
    fputc('\n', to);
    fleet_print(to, &fleet_hosts, hosts, t->order, rows, false);
    fputc('\n', to);
    fleet_print(to, &fleet_vms, vms, t->order, rows, false);
}

/* ---- the screen ---- */

static struct termios before;

static void leave_screen(void)
{
    tcsetattr(STDIN_FILENO, TCSANOW, &before);
    fputs("\x1b[?7h\x1b[?25h\x1b[?1049l", stdout); /* lines wrap, cursor, the screen of before */
    fflush(stdout);
}

static void on_signal(int number)
{
    (void)number; /* poll() returns, and the end is in order */
}

static void enter_screen(void)
{
    struct sigaction end = {.sa_handler = on_signal}; /* without SA_RESTART */
    struct termios keys;
    tcgetattr(STDIN_FILENO, &before);
    keys = before;
    keys.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    sigaction(SIGINT, &end, NULL);
    sigaction(SIGTERM, &end, NULL);
    tcsetattr(STDIN_FILENO, TCSANOW, &keys);
    fputs("\x1b[?1049h\x1b[?25l\x1b[?7l", stdout);
}

/* As many lines as fit, each over the one of before: nothing flickers. */
static void draw(const struct top *t, const json_t *seen)
{
    struct winsize size = {0};
    _cleanup_(freep) char *page = NULL;
    size_t len;
    FILE *to = open_memstream(&page, &len);
    REQUIRE(to != NULL);
    size_t rows =
        ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 ? size.ws_row : 24;
    write_page(t, seen, MAX(rows / 3, (size_t)3), to);
    fclose(to);
    fputs("\x1b[H", stdout);
    char *line = page;
    for (size_t i = 0; i + 1 < rows && *line != '\0'; i++) {
        size_t n = strcspn(line, "\n");
        printf("%.*s\x1b[K\n", (int)n, line);
        line += n + (line[n] == '\n');
    }
    fputs("\x1b[J", stdout);
    fflush(stdout);
}

/* ---- again and again ---- */

/* Until the next look, or a key. False: it ends. */
static bool wait_for_key(struct top *t)
{
    struct pollfd in = {.fd = t->screen ? STDIN_FILENO : -1, .events = POLLIN};
    char key = '\0';
    int rc = poll(&in, 1, t->every_ms);
    if (rc < 0)
        return false;
    if (rc == 0)
        return true;
    if (read(STDIN_FILENO, &key, 1) != 1 || key == 'q')
        return false;
    for (int o = 0; o < FLEET_ORDERS; o++)
        if (orders[o][0] == key)
            t->order = (enum fleet_order)o;
    return true;
}

static int run(struct top *t, struct err *err)
{
    do {
        _cleanup_json_ json_t *seen = NULL;
        int rc = look(&t->cli, &seen, err);
        if (rc < 0)
            return rc;
        if (t->cli.format == CLI_JSON)
            cli_print_json(seen);
        else if (t->screen)
            draw(t, seen);
        else
            write_page(t, seen, ELSEWHERE_LINES, stdout);
    } while ((t->times == QUANTITY_UNKNOWN || --t->times > 0) && wait_for_key(t));
    return 0;
}

/* A whole number from 1 on; 0, or 2: said. */
static int take_number(const struct cli *cli, const char *name, const char *text, int64_t *ret)
{
    if (text != NULL && !quantity_parse_count(text, 1, 1000000, ret))
        return cli_usage(cli, "--%s must be a whole number from 1 to 1000000, not \"%.20s\"", name,
                         text);

    return 0;
}

static int take_order(const struct cli *cli, const char *text, enum fleet_order *ret)
{
    for (int o = 0; text != NULL && o < FLEET_ORDERS; o++)
        if (strcmp(text, orders[o]) == 0) {
            *ret = (enum fleet_order)o;
            return 0;
        }
    return text == NULL
               ? 0
               : cli_usage(cli, "--sort \"%.20s\": must be cpu, memory, heat or name", text);
}

struct top_args {
    const char *sort, *every, *times;
};

CLI_COMMAND(
    cmd_top, struct top_args, a, (.name = "top", .formats = CLI_JSON),
    "usage: skein top [--sort cpu|memory|heat|name] [--every SECONDS] [--times N] [-o table|json]\n"
    "                 [--socket PATH]\n\n"
    "Show the cluster status and the busiest hosts and VMs, refreshed every two seconds. Press c,\n"
    "m, h or n to sort by CPU, memory, temperature or name, and q to quit. If the output is not a\n"
    "terminal, it is printed once, or N times with --times.\n",
    OPTION("--sort ORDER", a.sort, NULL), OPTION("--every SECONDS", a.every, NULL),
    OPTION("--times N", a.times, NULL),
    EXAMPLES("  skein top\n"
             "  skein top --sort heat --every 10\n"
             "  skein top --times 60 -o json >minute.json\n"))
{
    struct top t = {.cli = *cli, .order = FLEET_BY_CPU};
    int64_t seconds = 2;
    int rc;
    t.screen = t.cli.format == CLI_TABLE && isatty(STDOUT_FILENO) && isatty(STDIN_FILENO);
    t.times = t.screen ? QUANTITY_UNKNOWN : 1;
    if ((rc = take_order(&t.cli, a.sort, &t.order)) != 0 ||
        (rc = take_number(&t.cli, "every", a.every, &seconds)) != 0 ||
        (rc = take_number(&t.cli, "times", a.times, &t.times)) != 0)
        return rc;
    t.every_ms = (int)MIN(seconds, 86400) * 1000;
    if (t.screen)
        enter_screen();
    rc = run(&t, err);
    if (t.screen)
        leave_screen();
    return rc < 0 ? cli_failed(err) : 0;
}
