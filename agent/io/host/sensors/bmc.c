#include "agent/io/host/sensors/bmc.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/io/host/device_files.h"
#include "proto/base/clock.h"
#include "proto/base/installed.h"
#include "proto/base/log.h"
#include "proto/base/process.h"
#include "proto/base/util.h"

#define EVERY 10000      /* inlet and watts follow within half a minute */
#define EVERY_MOST 60000 /* after one failure, two, three ... it is asked ever more seldom */
#define PATIENCE 90000   /* the first answer may take a minute: hundreds of sensors' names */
#define FRESH 60000      /* older ones tell nothing */
/* Failed logins can lock the account of the BMC record, which fencing needs too. */
#define RECORD_FAILURES 2
#define RECORD_RETRY 300000
#define ANSWER_MAX 65536
#define ARGUMENTS 6
#define EXIT_PARTLY 3

struct bmc {
    char *arguments[ARGUMENTS + 1]; /* of skein-bmc, NULL-ended */
    char *record_directory, *host;  /* or NULL */
    bool uses_record;               /* for the last request */
    pid_t pid;                      /* that asks; 0: none */
    int answer;                     /* its standard output */
    msec asked, answered, next;     /* monotonic */
    bool killed;
    unsigned failures; /* in a row */
    struct buf text;   /* as it comes */
    char *last;        /* the last answer */
    bool partly;       /* that one lacks some sensors */
};

/* ---- the program ---- */

static bool is_there(const struct bmc *b)
{
    static const char *const devices[] = {"/dev/ipmi0", "/dev/ipmi/0", "/dev/ipmidev/0"};
    bool found = b->arguments[2] != NULL; /* elsewhere: it is asked */
    for (size_t i = 0; i < ARRAY_SIZE(devices) && !found; i++)
        found = access(devices[i], F_OK) == 0;
    return found;
}

static bool has_record(const struct bmc *b)
{
    _cleanup_(bmc_record_done) struct bmc_record record = {0};
    struct err ignored;
    return b->host != NULL &&
           device_files_load_bmc(b->record_directory, b->host, &record, &ignored) == 0;
}

struct bmc *bmc_new(const struct bmc_conf *conf)
{
    bool inside = strcmp(conf->bmc, "auto") == 0;
    if (strcmp(conf->bmc, "off") == 0)
        return NULL;
    struct bmc *b = xcalloc(1, sizeof *b);
    size_t n = 0;
    b->answer = -1;
    b->arguments[n++] =
        conf->program != NULL ? xstrdup(conf->program) : installed_path("lib/skein/skein-bmc");
    if (b->arguments[0] == NULL) /* not installed: nothing answers */
        b->arguments[0] = xstrdup("skein-bmc");
    b->arguments[n++] = xstrdup(conf->cache != NULL ? conf->cache : "");
    if (!inside) {
        b->arguments[n++] = xstrdup(conf->bmc);
        b->arguments[n++] = xstrdup(conf->user);
        b->arguments[n++] = xstrdup(conf->password_file);
    } else if (conf->record_directory != NULL && conf->host != NULL) {
        b->record_directory = xstrdup(conf->record_directory);
        b->host = xstrdup(conf->host);
    }
    return b;
}

static int spawn(const struct bmc *b, int answer, pid_t *ret)
{
    const int files[] = {PROCESS_NULL, answer, answer}; /* standard error has the failure's cause */
    const char *const by_record[] = {b->arguments[0], b->arguments[1], b->record_directory, b->host,
                                     NULL};
    const struct process_conf conf = {.argv = b->uses_record ? by_record
                                                             : (const char *const *)b->arguments,
                                      .path = b->arguments[0],
                                      .env = (const char *const[]){NULL},
                                      .files = files,
                                      .n_files = ARRAY_SIZE(files),
                                      .close_others = true,
                                      .signals = PROCESS_SIGNALS_RESET_ALL};
    return process_spawn(&conf, ret);
}

static void ask(struct bmc *b, msec now)
{
    int ends[2];
    b->next = now + EVERY_MOST;
    b->uses_record = !is_there(b);
    if (b->uses_record && !has_record(b))
        return;
    if (b->arguments[1][0] != '\0' && mkdir(b->arguments[1], 0700) < 0 && errno != EEXIST)
        log_debug("%s: %s", b->arguments[1], strerror(errno));
    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0)
        return;
    int rc = spawn(b, ends[1], &b->pid);
    close(ends[1]);
    if (rc != 0) {
        log_debug("%s: %s", b->arguments[0], strerror(rc));
        close(ends[0]);
        b->pid = 0;
        b->failures++;
        return;
    }
    b->answer = ends[0];
    b->asked = now;
    b->killed = false;
}

/* ---- its answer ---- */

/* It says in its last line why it has failed. */
static void log_failure(const struct bmc *b)
{
    char *text = b->text.data != NULL ? b->text.data : (char[]){""};
    log_info("the BMC is not responding; will retry: %.200s", process_last_line(text));
}

/* A part is better than nothing, and worse than a recent whole. */
static void end(struct bmc *b, int status, msec now)
{
    bool good = status == 0, partly = WIFEXITED(status) && WEXITSTATUS(status) == EXIT_PARTLY;
    close(b->answer);
    b->answer = -1;
    b->pid = 0;
    if (good && b->failures > 0)
        log_info("the BMC is responding again");
    else if (partly && b->failures == 0)
        log_info("some BMC sensors are not responding; run ipmi-sensors to identify them");
    else if (!good && b->failures == 0)
        log_failure(b);
    if (good || (partly && (b->last == NULL || b->partly || now - b->answered > FRESH / 2))) {
        free(b->last);
        b->last = buf_take(&b->text);
        b->answered = now;
        b->partly = partly;
    }
    buf_done(&b->text);
    b->failures = good ? 0 : partly ? 1 : b->failures + 1;
    b->next = b->asked + MIN((msec)EVERY * (b->failures + 1), (msec)EVERY_MOST);
    if (b->uses_record && b->failures >= RECORD_FAILURES)
        b->next = now + RECORD_RETRY;
}

/* One that hangs in the kernel does not even die: it is left alone, and no other one asks
 * meanwhile. */
static void look(struct bmc *b, msec now)
{
    char bytes[4096];
    int status;
    ssize_t n;
    while ((n = read(b->answer, bytes, sizeof bytes)) > 0 && b->text.len < ANSWER_MAX)
        buf_add(&b->text, bytes, (size_t)n);
    if (process_ended(b->pid, &status)) {
        while ((n = read(b->answer, bytes, sizeof bytes)) > 0 && b->text.len < ANSWER_MAX)
            buf_add(&b->text, bytes, (size_t)n);
        end(b, status, now);
    } else if (now - b->asked > PATIENCE && !b->killed) {
        kill(b->pid, SIGKILL);
        b->killed = true;
    }
}

/* The next field of a line, as a number. */
static milli take_number(char **line)
{
    char *end_of_number, *field = strsep(line, "\t");
    if (field == NULL)
        return QUANTITY_UNKNOWN;
    double value = strtod(field, &end_of_number);
    if (end_of_number == field || *end_of_number != '\0' || !isfinite(value) || fabs(value) > 1e9)
        return QUANTITY_UNKNOWN;
    return llround(value * 1000);
}

/* Where name begins as the last words of label; 0: it does not. */
static size_t name_at(const char *label, const char *name)
{
    if (name == NULL || strlen(name) >= strlen(label))
        return 0;
    size_t at = strlen(label) - strlen(name);
    return label[at - 1] == ' ' && strcmp(label + at, name) == 0 ? at : 0;
}

void bmc_parse(char *text, struct sensor_list *list)
{
    char *rest = text;
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (strspn(line, "CWFX") != 1 || line[1] != '\t')
            continue;
        struct sensor s = {.chip = "bmc", .kind = SENSOR_PART, .fault = line[0] == 'X'};
        if (line[0] == 'C')
            s.kind = SENSOR_CELSIUS;
        else if (line[0] == 'W')
            s.kind = SENSOR_WATTS;
        line += 2;
        s.value = take_number(&line);
        s.label = strsep(&line, "\t");
        if (s.value == QUANTITY_UNKNOWN || s.label == NULL)
            continue;
        if (s.fault)
            s.value = QUANTITY_UNKNOWN;
        s.name_at = name_at(s.label, strsep(&line, "\t"));
        s.max = take_number(&line);
        s.crit = take_number(&line);
        sensor_list_add(list, &s);
    }
}

void bmc_read(struct bmc *b, struct sensor_list *list)
{
    msec now = clock_mono();
    if (b == NULL)
        return;
    if (b->pid != 0)
        look(b, now);
    if (b->pid == 0 && now >= b->next)
        ask(b, now);
    if (b->last == NULL || now - b->answered > FRESH)
        return;
    _cleanup_(freep) char *text = xstrdup(b->last);
    bmc_parse(text, list);
}

msec bmc_get_response_time(const struct bmc *b)
{
    return b->answered;
}

void bmc_wait(struct bmc *b, msec patience)
{
    msec until = clock_mono() + patience;
    struct sensor_list none = {0};
    bmc_read(b, &none);
    while (b != NULL && b->pid != 0 && clock_mono() < until) {
        poll(NULL, 0, 20);
        bmc_read(b, &none);
    }
    sensor_list_done(&none);
}

void bmc_free(struct bmc *b)
{
    if (b == NULL)
        return;
    if (b->pid != 0) {
        kill(b->pid, SIGKILL);
        process_ended(b->pid, NULL);
        close(b->answer);
    }
    for (size_t i = 0; b->arguments[i] != NULL; i++)
        free(b->arguments[i]);
    buf_done(&b->text);
    free(b->last);
    free(b->record_directory);
    free(b->host);
    free(b);
}
