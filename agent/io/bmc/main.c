/* skein-bmc - sends one set of requests to a BMC, prints the result, and ends. It is a separate
 * program, so that a hung BMC blocks no agent, and no agent loads its libraries.
 *
 * DIRECTORY and HOST name a BMC record. The options run the functions of operations.h, and print
 * JSON. Without a record's name, they read {"devices", "machine", "tags"} from standard input.
 *
 * Without an option, it prints sensors, by default those of /dev/ipmi0. CACHE is a directory for
 * the names of the sensors, which take long to read, or "".
 *
 * A line has these fields, with tabs between them: C (degrees) or W (watts), the value, the label
 * ("Power Supply 1 Temp"); then, where the BMC's records say them, the sensor's own name ("Temp")
 * and its upper non-critical and critical thresholds. F is a fan with its speed in percent, and X
 * is a failed fan or power supply. agent/io/host/sensors/bmc.c reads them.
 *
 * The exit status is an enum bmc_result, and the last line has the cause of a failure. */
#include <unistd.h>

#include "agent/core/sensors/bmc_result.h"
#include "agent/io/bmc/operations.h"
#include "agent/io/host/device_files.h"
#include "agent/io/host/dmi.h"
#include "proto/base/fd.h"
#include "proto/base/file_read.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define EXIT_USAGE 2
#define TIMEOUT_SECONDS 160 /* an agent waits for three minutes */
#define GRACE_SECONDS 5
#define PASSWORD_MAX 4096

static const struct operation {
    const char *option;
    int (*run)(const struct bmc_target *t, json_t *result, struct err *err);
    unsigned timeout_seconds;
    bool needs_cache;
} operations[] = {
    {"--status", bmc_get_status, TIMEOUT_SECONDS, false},
    {"--wake", bmc_wake, TIMEOUT_SECONDS, false},
    {"--inspect", bmc_inspect, TIMEOUT_SECONDS, true},
    {"--dump", bmc_dump, 10 * TIMEOUT_SECONDS, true},
};

struct invocation {
    struct bmc_target target;
    struct fence_devices devices;
    char *temporary; /* the cache, if it is not kept */
};

static void invocation_done(struct invocation *in)
{
    if (in->temporary != NULL) {
        FOR_EACH_DIR_ENTRY (e, dir, in->temporary)
            unlinkat(dirfd(dir), e->d_name, 0);
        rmdir(in->temporary);
    }
    free(in->temporary);
    bmc_record_done(&in->target.record);
    machine_free(in->target.host);
    json_decref(in->target.tags);
    fence_devices_done(&in->devices);
}

/* ---- the target ---- */

static int take_record(struct invocation *in, struct err *err)
{
    struct bmc_target *t = &in->target;
    t->device = bmc_find_device(&in->devices);
    if (t->device == NULL)
        return err_set(err, ERR_NOT_FOUND, "the host has no BMC record");
    t->record = bmc_record_from_device(t->device);
    if (!t->record.verifies_identity)
        machine_free(TAKE_PTR(t->host));
    return 0;
}

static int load_record(struct invocation *in, const char *directory, const char *host,
                       struct err *err)
{
    uint64_t version;
    if (device_files_load(directory, host, &in->devices, &version, err) < 0)
        return -(int)err->code;
    return take_record(in, err);
}

static int read_request(struct invocation *in, struct err *err)
{
    _cleanup_json_ json_t *request = json_loadf(stdin, 0, NULL);
    in->target.host = machine_from_json(json_at(request, "machine"));
    in->target.tags = json_incref(json_at(request, "tags"));
    if (fence_devices_parse(text_of(request, "devices"), &in->devices, err) < 0)
        return -(int)err->code;
    return take_record(in, err);
}

static int load_sensor_target(struct invocation *in, int argc, char **argv, struct err *err)
{
    struct bmc_record *record = &in->target.record;
    if (argc == 4) {
        in->target.host = dmi_read_machine();
        return load_record(in, argv[2], argv[3], err);
    }
    if (argc == 5) {
        record->endpoint = xstrdup(argv[2]);
        record->user = xstrdup(argv[3]);
        if (file_read(argv[4], PASSWORD_MAX, &record->password, NULL, err) < 0)
            return -(int)err->code;
        record->password[strcspn(record->password, "\r\n")] = '\0';
    }
    return 0;
}

static int set_cache(struct invocation *in, const char *directory, struct err *err)
{
    char pattern[] = "/tmp/skein-bmc.XXXXXX";
    in->target.cache = directory;
    if (directory[0] != '\0')
        return 0;
    if (mkdtemp(pattern) == NULL)
        return err_set(err, ERR_IO, "cannot create a directory in /tmp: %m");
    in->target.cache = in->temporary = xstrdup(pattern);
    return 0;
}

static void set_timeout(struct invocation *in, unsigned seconds)
{
    in->target.timeout = (msec)seconds * 1000;
    alarm(seconds + GRACE_SECONDS);
}

/* ---- running ---- */

static enum bmc_result fail(const struct err *err)
{
    fflush(stdout); /* it shares a pipe with the errors */
    fprintf(stderr, "skein-bmc: %s\n", err->msg);
    if (err->code == ERR_UNAUTHENTICATED)
        return BMC_LOGIN_REFUSED;
    if (err->code == ERR_TLS)
        return BMC_CERTIFICATE;
    if (err->code == ERR_CONFLICT)
        return BMC_MISMATCH;
    return err->code == ERR_EXISTS ? BMC_ALREADY_ON : BMC_FAILED;
}

static enum bmc_result print_sensors(struct invocation *in, int argc, char **argv)
{
    _cleanup_json_ json_t *found = json_object();
    _cleanup_(freep) char *lines = NULL;
    struct err err;
    size_t len = 0;
    set_timeout(in, TIMEOUT_SECONDS);
    if (load_sensor_target(in, argc, argv, &err) < 0 || set_cache(in, argv[1], &err) < 0)
        return fail(&err);
    FILE *out = open_memstream(&lines, &len);
    if (out == NULL)
        return BMC_FAILED;
    int rc = bmc_print_sensors(&in->target, out, found, &err);
    fclose(out);
    fputs(lines, stdout);
    enum bmc_result result = rc < 0 ? fail(&err) : BMC_OK;
    return result == BMC_FAILED && len > 0 ? BMC_PARTIAL : result;
}

static enum bmc_result run(struct invocation *in, const struct operation *op, int argc, char **argv)
{
    _cleanup_json_ json_t *result = json_object();
    struct err err;
    set_timeout(in, op->timeout_seconds);
    int rc = argc == 4 ? load_record(in, argv[2], argv[3], &err) : read_request(in, &err);
    if (rc == 0 && op->needs_cache)
        rc = set_cache(in, "", &err);
    if (rc < 0 || op->run(&in->target, result, &err) < 0)
        return fail(&err);
    json_dumpf(result, stdout, JSON_COMPACT);
    return BMC_OK;
}

int main(int argc, char **argv)
{
    _cleanup_(invocation_done) struct invocation in = {0};
    if (argc == 2 || argc == 4 || argc == 5) {
        const struct operation *op =
            FIND_BY_TEXT(operations, ARRAY_SIZE(operations), option, argv[1]);
        if (op != NULL)
            return (int)run(&in, op, argc, argv);
        if (argv[1][0] != '-')
            return (int)print_sensors(&in, argc, argv);
    }
    fputs("usage: skein-bmc CACHE [ADDRESS USER PASSWORD-FILE | DIRECTORY HOST]\n"
          "       skein-bmc --status|--wake|--inspect|--dump [DIRECTORY HOST]\n",
          stderr);
    return EXIT_USAGE;
}
