#include "agent/io/host/sensors/bmc.h"

#include <errno.h>
#include <math.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/host/bmc_poll.h"
#include "agent/io/host/device_files.h"
#include "proto/base/clock.h"
#include "proto/base/installed.h"
#include "proto/base/log.h"
#include "proto/base/util.h"

#define EVERY 10000 /* inlet and watts follow within half a minute */
#define FRESH 60000 /* older readings are unknown, unless the BMC is that slow */
#define ARGUMENTS 6

struct bmc {
    char *arguments[ARGUMENTS + 1]; /* of skein-bmc, NULL-ended */
    char *record_directory, *host;  /* or NULL */
    uint64_t refused_record_ms;     /* see bmc_note_refused_record() */
    struct bmc_poll poll;
    msec answered;        /* monotonic */
    msec duration;        /* of the run that gave the last answer */
    msec temperatures_at; /* of the last answer with a temperature; 0: there was none */
    char *last;           /* the last answer */
    bool partly;          /* that one lacks some sensors */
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
           device_files_load_bmc(b->record_directory, b->host, &record, &ignored) == 0 &&
           record.agent_option == NULL;
}

struct bmc *bmc_new(const struct bmc_conf *conf)
{
    bool inside = strcmp(conf->bmc, "auto") == 0;
    if (strcmp(conf->bmc, "off") == 0)
        return NULL;
    struct bmc *b = xcalloc(1, sizeof *b);
    size_t n = 0;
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

void bmc_note_refused_record(struct bmc *b, uint64_t record_ms)
{
    if (b != NULL)
        b->refused_record_ms = record_ms;
}

static bool is_record_refused(const struct bmc *b)
{
    return b->refused_record_ms != 0 &&
           device_files_version_to_ms(b->poll.version) <= b->refused_record_ms + BMC_SAME_RECORD_MS;
}

static void ask(struct bmc *b, msec now)
{
    const char *const by_record[] = {b->arguments[0], b->arguments[1], b->record_directory, b->host,
                                     NULL};
    bool uses_record = !is_there(b);
    if (uses_record && (is_record_refused(b) || !has_record(b))) {
        b->poll.due_at = now + EVERY;
        return;
    }
    if (b->arguments[1][0] != '\0' && mkdir(b->arguments[1], 0700) < 0 && errno != EEXIST)
        log_debug("%s: %s", b->arguments[1], strerror(errno));
    bmc_poll_start(&b->poll, uses_record ? by_record : (const char *const *)b->arguments, now);
}

static uint64_t get_credentials_version(const struct bmc *b)
{
    const char *password_file = b->arguments[4];
    struct stat st;
    if (b->host != NULL)
        return device_files_get_version(b->record_directory, b->host);
    if (password_file == NULL || stat(password_file, &st) < 0)
        return 0;
    return (uint64_t)st.st_ctim.tv_sec * 1000000000u + (uint64_t)st.st_ctim.tv_nsec;
}

/* A corrected password ends the pause after a refused login. */
static void notice_new_credentials(struct bmc *b, msec now)
{
    uint64_t version = get_credentials_version(b);
    const char *cache = b->arguments[1];
    if (version == b->poll.version)
        return;
    _cleanup_(freep) char *memory = cache[0] != '\0' ? xasprintf("%s/refusals.json", cache) : NULL;
    bmc_poll_set_credentials(&b->poll, version, memory, now);
    b->temperatures_at = 0;
}

/* ---- its answer ---- */

/* A part is better than nothing, and worse than a recent whole. */
static void collect(struct bmc *b, msec now)
{
    bool was_failing = b->poll.failures > 0;
    if (!bmc_poll_collect(&b->poll, EVERY, now))
        return;
    bool good = b->poll.result == BMC_OK, partly = b->poll.result == BMC_PARTIAL;
    if (good && was_failing)
        log_info("the BMC is responding again");
    else if (partly && !was_failing)
        log_info("some BMC sensors are not responding: %s", b->poll.error);
    else if (!good && !was_failing)
        log_info("the BMC is not responding; will retry: %s", b->poll.error);
    if (good || (partly && (b->last == NULL || b->partly || now - b->answered > FRESH / 2))) {
        free(b->last);
        b->last = buf_take(&b->poll.output);
        b->answered = now;
        b->duration = now - b->poll.started_at;
        b->partly = partly;
        if (starts_with(b->last, "C\t") || strstr(b->last, "\nC\t") != NULL)
            b->temperatures_at = now;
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
    notice_new_credentials(b, now);
    collect(b, now);
    if (bmc_poll_is_due(&b->poll, now))
        ask(b, now);
    if (b->last == NULL || now - b->answered > FRESH + 2 * b->duration)
        return;
    _cleanup_(freep) char *text = xstrdup(b->last);
    bmc_parse(text, list);
}

Skein__BmcStatus *bmc_get_failure(const struct bmc *b)
{
    /* One broken resource is common, and harmless as long as the temperatures arrive. */
    if (b == NULL || (b->poll.result == BMC_PARTIAL && b->temperatures_at == b->answered))
        return NULL;
    if (b->poll.failures > 0) {
        Skein__BmcStatus *failure = bmc_poll_get_status(&b->poll);
        if (b->host != NULL && b->poll.refusals > 0)
            CODEC_SET(failure, record_ms, device_files_version_to_ms(b->poll.version));
        return failure;
    }
    if (b->temperatures_at == 0 || b->answered - b->temperatures_at < FRESH)
        return NULL;
    Skein__BmcStatus *status = codec_new_message(&skein__bmc_status__descriptor);
    CODEC_SET(status, result, BMC_FAILED);
    CODEC_SET(status, lasting, 1);
    status->message = xstrdup("it responds, but no longer reports any temperature");
    return status;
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
    while (b != NULL && b->poll.pid != 0 && b->poll.ended_at == 0 && clock_mono() < until) {
        poll(NULL, 0, 20);
        bmc_read(b, &none);
    }
    sensor_list_done(&none);
}

void bmc_free(struct bmc *b)
{
    if (b == NULL)
        return;
    bmc_poll_reset(&b->poll);
    for (size_t i = 0; b->arguments[i] != NULL; i++)
        free(b->arguments[i]);
    free(b->last);
    free(b->record_directory);
    free(b->host);
    free(b);
}
