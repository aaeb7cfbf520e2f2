/* skein-sim: the simulated world. */
#include <errno.h>
#include <getopt.h>
#include <stdio.h>
#include <time.h>

#include "agent/sim/ctl.h"
#include "agent/sim/server.h"
#include "agent/sim/trace.h"
#include "proto/base/clock.h"
#include "proto/base/file_read.h"
#include "proto/base/log.h"
#include "proto/base/util.h"

#define GUESTS_A_HOST 10

static const char help[] =
    "usage: skein-sim --hosts N [--vms M] [--seed S] --socket PATH [OPTION]...\n"
    "       skein-sim --snapshot FILE --socket PATH [OPTION]...\n"
    "       skein-sim ctl --socket PATH COMMAND      (see skein-sim ctl --help)\n\n"
    "Simulate hosts (with load, power draw and temperature) and VMs that migrate between them.\n"
    "Agents configured with hypervisor = \"sim:PATH\" use the simulator as their hypervisor.\n"
    "The VMs keep running when an agent stops. The simulator runs in the foreground and needs\n"
    "no privileges.\n\n"
    "  --hosts N           create N hosts, named hv1 ...\n"
    "  --vms M             create M VMs (default: 10 per host)\n"
    "  --rooms N           spread the hosts over dc1/room1 ... (default: 80 hosts per room)\n"
    "  --seed S            random seed; the same seed gives the same fleet (default: 1)\n"
    "  --snapshot FILE     start from a cluster snapshot (skein.snapshot/1) instead; missing "
    "load,\n"
    "                      power and temperature data get default values\n"
    "  --daily             vary each VM's load in a daily cycle around its value in the snapshot\n"
    "  --trace DIR         take the VMs' CPU usage from the files in DIR, in order of file name:\n"
    "                      one percentage per line, one line per 5 minutes\n"
    "  --socket PATH       listen on this socket; only the current user may connect\n"
    "  --speed X           simulated seconds per real second (default: 1)\n"
    "  --at TIME           simulated start time (default: the snapshot's time, or now)\n"
    "  --room CELSIUS      room temperature (default: 22)\n"
    "  --heat-seconds S    time constant of the CPU temperature (default: 60)\n\n"
    "Examples:\n"
    "  skein-sim --hosts 20 --vms 200 --socket /tmp/world\n"
    "  skein-sim --snapshot dc1.json --at 2026-11-22T01:30:00Z --speed 60 --socket /tmp/world\n";

struct options {
    const char *socket, *snapshot, *trace, *at;
    double speed, hosts, vms, seed, room, rooms, heat_seconds;
    bool daily;
};

/* A command-line option. Exactly one of `number`, `text` and `flag` is set. */
struct setting {
    const char *name;
    double *number, least, most;
    const char **text;
    bool *flag;
};

static int apply(const struct setting *s, const char *value, struct err *err)
{
    if (s->flag != NULL)
        *s->flag = true;
    if (s->text != NULL)
        *s->text = value;
    if (s->number == NULL)
        return 0;
    if (ctl_read_number(value, s->number, err) < 0 || *s->number < s->least || *s->number > s->most)
        return err_set(err, ERR_INVALID, "--%s \"%s\" is not a number from %g to %g", s->name,
                       value, s->least, s->most);
    return 0;
}

/* 0, or 1 when help was printed. */
static int parse(int argc, char **argv, struct options *o, struct err *err)
{
    const struct setting settings[] = {
        {"hosts", .number = &o->hosts, .least = 1, .most = WORLD_HOSTS_MAX},
        {"vms", .number = &o->vms, .least = 0, .most = WORLD_GUESTS_MAX},
        {"seed", .number = &o->seed, .least = 0, .most = 1e15},
        {"speed", .number = &o->speed, .least = SERVER_SPEED_MIN, .most = SERVER_SPEED_MAX},
        {"room", .number = &o->room, .least = 1, .most = 60},
        {"rooms", .number = &o->rooms, .least = 1, .most = WORLD_HOSTS_MAX},
        {"heat-seconds", .number = &o->heat_seconds, .least = 1, .most = 36000},
        {"socket", .text = &o->socket},
        {"snapshot", .text = &o->snapshot},
        {"trace", .text = &o->trace},
        {"at", .text = &o->at},
        {"daily", .flag = &o->daily},
    };
    /* getopt_long() returns the index of the setting. */
    struct option known[ARRAY_SIZE(settings) + 2] = {{"help", no_argument, NULL, 'h'}};
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
        int has_value = settings[i].flag != NULL ? no_argument : required_argument;
        known[i + 1] = (struct option){settings[i].name, has_value, NULL, (int)i};
    }
    opterr = 0;
    for (int c; (c = getopt_long(argc, argv, "h", known, NULL)) != -1;) {
        if (c == 'h') {
            fputs(help, stdout);
            return 1;
        }
        if (c == '?')
            return err_set(err, ERR_INVALID, "invalid option or missing value: \"%s\"",
                           argv[optind - 1]);
        if (apply(&settings[c], optarg, err) < 0)
            return -(int)err->code;
    }
    if (optind < argc)
        return err_set(err, ERR_INVALID, "unexpected argument \"%s\"", argv[optind]);
    if (o->socket == NULL)
        return err_set(err, ERR_INVALID, "--socket is missing");
    if ((o->hosts > 0) == (o->snapshot != NULL))
        return err_set(err, ERR_INVALID, "specify either --hosts or --snapshot");
    if (o->vms < 0)
        o->vms = GUESTS_A_HOST * o->hosts;
    return 0;
}

static int from_snapshot(const struct options *o, struct world_conf *conf, struct world **ret,
                         struct err *err)
{
    char *text = NULL;
    size_t len;
    _cleanup_(model_freep) struct model *model = NULL;
    int rc = file_read_text(o->snapshot, SNAPSHOT_MAX, &text, &len, err);
    if (rc == 0)
        rc = model_parse(text, len, &model, err);
    free(text);
    if (rc < 0)
        return rc;
    for (int i = 0; i < model->n_warnings; i++)
        log_warn("%s", model->warnings[i]);
    if (o->at == NULL && model->taken_at != QUANTITY_UNKNOWN)
        conf->begins = model->taken_at;
    return world_from_model(conf, model, ret, err);
}

static int make_world_as_asked(const struct options *o, struct world **ret, struct err *err)
{
    struct world_conf conf = {.seed = (uint64_t)o->seed,
                              .begins = clock_wall(),
                              .rooms = (size_t)o->rooms,
                              .room_celsius = o->room,
                              .heat_seconds = o->heat_seconds,
                              .daily = o->daily};
    int rc = o->at != NULL ? time_parse(o->at, &conf.begins, err) : 0;
    if (rc < 0)
        return err_wrap(err, "--at");
    if (o->snapshot != NULL)
        rc = from_snapshot(o, &conf, ret, err);
    else
        rc = world_generate(&conf, (size_t)o->hosts, (size_t)o->vms, ret, err);
    return rc == 0 && o->trace != NULL ? trace_load(o->trace, *ret, err) : rc;
}

int main(int argc, char **argv)
{
    struct options options = {.speed = 1, .vms = -1, .seed = 1};
    struct server_conf conf;
    _cleanup_(world_freep) struct world *world = NULL;
    struct err err = {0};
    if (argc > 1 && strcmp(argv[1], "ctl") == 0)
        return ctl_main(argc - 1, argv + 1);
    log_init("skein-sim", LOG_LEVEL_INFO);
    int rc = parse(argc, argv, &options, &err);
    if (rc > 0)
        return 0;
    if (rc < 0) {
        fprintf(stderr, "skein-sim: %s; see --help\n", err.msg);
        return 2;
    }
    conf = (struct server_conf){.socket = options.socket, .speed = options.speed};
    rc = make_world_as_asked(&options, &world, &err);
    if (rc == 0)
        rc = server_run(world, &conf, &err);
    if (rc < 0)
        fprintf(stderr, "skein-sim: %s\n", err.msg);
    return rc < 0 ? 1 : 0;
}
