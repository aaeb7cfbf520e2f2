#include "agent/sim/ctl.h"

#include <errno.h>
#include <getopt.h>
#include <math.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/sim/show.h"
#include "proto/base/suggest.h"
#include "proto/base/units.h"
#include "proto/base/util.h"
#include "proto/codec.h"
#include "proto/frame.h"

#define POLL_MS 100
#define PATIENCE_MS 10000

static const char help[] =
    "usage: skein-sim ctl --socket PATH COMMAND\n\n"
    "  status [-o json]            Show the hosts; with -o json, also the VMs\n"
    "  heat HOST C|+C|auto [--inlet]\n"
    "                              Fix the CPU (or inlet) temperature at C degrees Celsius,\n"
    "                              add C degrees to it, or return to the simulated value\n"
    "  fan HOST FACTOR             Scale the cooling: 1 is normal, 0.5 removes half as much heat\n"
    "  cooling DOMAIN off|on       Fail or restore the cooling of a room or rack, like dc1/room2\n"
    "  load VM CORES|auto          Set a VM's CPU demand\n"
    "  vm HOST start|shutdown|delete UUID\n"
    "                              Change a VM without Skein, as a user does with virsh\n"
    "  power HOST on|off|standby [--silent]\n"
    "                              Set the power state; with --silent, the host stops responding\n"
    "                              instead of closing its connections\n"
    "  hang HOST on|off            Make the hypervisor hang; its migrations stall\n"
    "  link HOST down|up|MBIT      Set the state or speed of the host's migration link\n"
    "  fate VM FATE                Set the outcome of the VM's next migration: none, fail,\n"
    "                              error-after-success, success-without-move, stuck,\n"
    "                              leftover (a definition remains), paused (on both hosts)\n"
    "  lose-events HOST on|off     Drop the hypervisor's events, so that only polling sees "
    "changes\n"
    "  disk-full HOST on|off       Simulate a full disk\n"
    "  unmount HOST on|off         Take the file systems of the local pools away\n"
    "  speed X [until TIME]        Run X simulated seconds per real second. With a time, wait\n"
    "                              for it, and return to the present speed exactly then\n\n"
    "Examples:\n"
    "  skein-sim ctl --socket /run/user/1000/world fan hv03 0.4\n"
    "  skein-sim ctl --socket /run/user/1000/world fate web17 error-after-success\n";

/* ---- words ---- */

int ctl_read_number(const char *word, double *ret, struct err *err)
{
    char *end;
    errno = 0;
    double v = strtod(word, &end);
    if (end == word || *end != '\0' || errno != 0 || !isfinite(v))
        return err_set(err, ERR_INVALID, "\"%s\" is not a number", word);
    *ret = v;
    return 0;
}

/* Returns the word's index in the NULL-terminated `choices`, or an error. */
static int read_choice(const char *word, const char *const *choices, struct err *err)
{
    _cleanup_(buf_done) struct buf known = {0};
    for (int i = 0; choices[i] != NULL; i++) {
        if (strcmp(word, choices[i]) == 0)
            return i;
        buf_addf(&known, "%s%s", i > 0 ? ", " : "", choices[i]);
    }
    return err_set(err, ERR_INVALID, "invalid value \"%s\": expected one of %s", word, known.data);
}

static int parse_number(const char *word, Skein__SimInject *i, struct err *err)
{
    i->has_number = 1;
    return ctl_read_number(word, &i->number, err);
}

static int parse_heat(const char *word, Skein__SimInject *i, struct err *err)
{
    if (strcmp(word, "auto") == 0)
        return 0;
    CODEC_SET(i, relative, word[0] == '+' || word[0] == '-');
    return parse_number(word, i, err);
}

static int parse_load(const char *word, Skein__SimInject *i, struct err *err)
{
    if (strcmp(word, "auto") == 0)
        return 0;
    return parse_number(word, i, err);
}

static int parse_power(const char *word, Skein__SimInject *i, struct err *err)
{
    static const char *const choices[] = {"on", "off", "standby", NULL};
    int which = read_choice(word, choices, err);
    if (which < 0)
        return which;
    CODEC_SET(i, on, which == 0);
    CODEC_SET(i, standby, which == 2);
    return 0;
}

static int parse_switch(const char *word, Skein__SimInject *i, struct err *err)
{
    static const char *const choices[] = {"off", "on", NULL};
    int which = read_choice(word, choices, err);
    if (which < 0)
        return which;
    CODEC_SET(i, on, which == 1);
    return 0;
}

static int parse_link(const char *word, Skein__SimInject *i, struct err *err)
{
    CODEC_SET(i, on, strcmp(word, "down") != 0);
    if (!i->on || strcmp(word, "up") == 0)
        return 0;
    return parse_number(word, i, err);
}

static int parse_fate(const char *word, Skein__SimInject *i, struct err *err)
{
    static const char *const choices[] = {
        "none",   "fail", "error-after-success", "success-without-move", "stuck", "leftover",
        "paused", NULL}; /* as enum SimFate */
    int which = read_choice(word, choices, err);
    if (which < 0)
        return which;
    CODEC_SET(i, fate, (Skein__SimFate)which);
    return 0;
}

static const struct command {
    const char *name;
    Skein__SimInjectKind kind;
    int (*parse)(const char *word, Skein__SimInject *i, struct err *err);
} commands[] = {
    {"heat", SKEIN__SIM_INJECT_KIND__INJECT_HEAT, parse_heat},
    {"fan", SKEIN__SIM_INJECT_KIND__INJECT_FAN, parse_number},
    {"cooling", SKEIN__SIM_INJECT_KIND__INJECT_COOLING, parse_switch},
    {"load", SKEIN__SIM_INJECT_KIND__INJECT_LOAD, parse_load},
    {"power", SKEIN__SIM_INJECT_KIND__INJECT_POWER, parse_power},
    {"hang", SKEIN__SIM_INJECT_KIND__INJECT_HANG, parse_switch},
    {"fate", SKEIN__SIM_INJECT_KIND__INJECT_FATE, parse_fate},
    {"lose-events", SKEIN__SIM_INJECT_KIND__INJECT_LOSE_EVENTS, parse_switch},
    {"disk-full", SKEIN__SIM_INJECT_KIND__INJECT_DISK_FULL, parse_switch},
    {"unmount", SKEIN__SIM_INJECT_KIND__INJECT_UNMOUNT, parse_switch},
    {"link", SKEIN__SIM_INJECT_KIND__INJECT_LINK, parse_link},
};

static int unknown_command(const char *name, struct err *err)
{
    const char *names[] = {[ARRAY_SIZE(commands)] = "status", "speed", "vm", NULL};
    for (size_t i = 0; i < ARRAY_SIZE(commands); i++)
        names[i] = commands[i].name;
    return err_set(err, ERR_INVALID, "unknown command \"%s\"%s", name, SUGGEST(name, names, ""));
}

/* What may follow the three words. */
static int parse_flag(const char *flag, const struct command *c, Skein__SimInject *i,
                      struct err *err)
{
    bool heat = c->kind == SKEIN__SIM_INJECT_KIND__INJECT_HEAT;
    bool power = c->kind == SKEIN__SIM_INJECT_KIND__INJECT_POWER;
    if (heat && strcmp(flag, "--inlet") == 0)
        i->has_inlet = i->inlet = 1;
    else if (power && strcmp(flag, "--silent") == 0 && !i->on)
        i->has_silent = i->silent = 1;
    else
        return err_set(err, ERR_INVALID, "%s: unexpected argument \"%s\"", c->name, flag);
    return 0;
}

int ctl_parse(int n, char *const *words, Skein__SimInject *ret, struct err *err)
{
    const struct command *command = FIND_BY_TEXT(commands, ARRAY_SIZE(commands), name, words[0]);
    skein__sim_inject__init(ret);
    if (command == NULL)
        return unknown_command(words[0], err);
    if (n < 3)
        return err_set(err, ERR_INVALID, "%s requires two arguments", command->name);
    CODEC_SET(ret, kind, command->kind);
    ret->target = words[1];
    int rc = command->parse(words[2], ret, err);
    for (int i = 3; rc == 0 && i < n; i++)
        rc = parse_flag(words[i], command, ret, err);
    if (rc < 0 && strncmp(err->msg, command->name, strlen(command->name)) != 0)
        err_wrap(err, "%s", command->name);
    return rc;
}

/* ---- asking ---- */

static int ask(const char *socket, const Skein__SimRequest *request, Skein__SimReply **ret,
               struct err *err)
{
    _cleanup_(freep) uint8_t *bytes = NULL;
    size_t len;
    ProtobufCMessage *reply = NULL;
    int fd = frame_connect(socket, err);
    if (fd < 0)
        return fd;
    int rc = frame_send(fd, &request->base, err);
    if (rc == 0)
        rc = frame_receive(fd, PATIENCE_MS, &bytes, &len, err);
    close(fd);
    if (rc == 0)
        rc = codec_unpack(&skein__sim_reply__descriptor, "the simulator's reply", bytes, len,
                          &reply, err);
    if (rc < 0)
        return rc;
    *ret = (Skein__SimReply *)reply;
    if ((*ret)->code == NULL)
        return 0;
    rc = err_set(err, err_from_name((*ret)->code), "%s",
                 (*ret)->message != NULL ? (*ret)->message : "");
    skein__sim_reply__free_unpacked(TAKE_PTR(*ret), NULL);
    return rc;
}

static int failed(const struct err *err, int status)
{
    fprintf(stderr, "skein-sim: %s%s\n", err->msg, status == 2 ? "; see skein-sim ctl --help" : "");
    return status;
}

static int read_vm_request(int n, char *const *words, Skein__SimRequest *ret, struct err *err)
{
    static const char *const verbs[] = {"start", "shutdown", "delete", NULL};
    static Skein__SimStart start = SKEIN__SIM_START__INIT;
    if (n != 4)
        return err_set(err, ERR_INVALID, "vm requires a host, an operation and a UUID");
    if (read_choice(words[2], verbs, err) < 0)
        return err_wrap(err, "vm");
    ret->host = words[1];
    if (strcmp(words[2], "start") == 0) {
        start.uuid = words[3];
        ret->kind_case = SKEIN__SIM_REQUEST__KIND_START;
        ret->start = &start;
    } else if (strcmp(words[2], "shutdown") == 0) {
        ret->kind_case = SKEIN__SIM_REQUEST__KIND_SHUTDOWN;
        ret->shutdown = words[3];
    } else {
        ret->kind_case = SKEIN__SIM_REQUEST__KIND_FORGET;
        ret->forget = words[3];
    }
    return 0;
}

static int read_speed_request(int n, char *const *words, Skein__SimRequest *ret, struct err *err)
{
    bool has_end = n == 4 && strcmp(words[2], "until") == 0;
    msec until = 0;
    if (n != 2 && !has_end)
        return err_set(err, ERR_INVALID, "speed requires one number");
    ret->kind_case = SKEIN__SIM_REQUEST__KIND_SPEED;
    if (ctl_read_number(words[1], &ret->speed, err) < 0)
        return err_wrap(err, "speed");
    if (has_end && time_parse(words[3], &until, err) < 0)
        return err_wrap(err, "until");
    ret->has_until_ms = has_end;
    ret->until_ms = (uint64_t)until;
    return 0;
}

static int read_request(int n, char *const *words, Skein__SimRequest *ret, Skein__SimInject *inject,
                        struct err *err)
{
    static Skein__SimNothing nothing = SKEIN__SIM_NOTHING__INIT;
    if (strcmp(words[0], "status") == 0) {
        if (n > 1 && (n != 3 || strcmp(words[1], "-o") != 0 || strcmp(words[2], "json") != 0))
            return err_set(err, ERR_INVALID, "status: the only option is -o json");
        ret->kind_case = SKEIN__SIM_REQUEST__KIND_STATUS;
        ret->status = &nothing;
        return 0;
    }
    if (strcmp(words[0], "speed") == 0)
        return read_speed_request(n, words, ret, err);
    if (strcmp(words[0], "vm") == 0)
        return read_vm_request(n, words, ret, err);
    ret->kind_case = SKEIN__SIM_REQUEST__KIND_INJECT;
    ret->inject = inject;
    return ctl_parse(n, words, inject, err);
}

static int wait_for_end_of_speed(const char *socket, struct err *err)
{
    Skein__SimNothing nothing = SKEIN__SIM_NOTHING__INIT;
    Skein__SimRequest request = SKEIN__SIM_REQUEST__INIT;
    request.kind_case = SKEIN__SIM_REQUEST__KIND_STATUS;
    request.status = &nothing;
    for (;;) {
        Skein__SimReply *reply = NULL;
        if (ask(socket, &request, &reply, err) < 0)
            return -(int)err->code;
        bool has_ended = reply->clock == NULL || !reply->clock->has_until_ms;
        skein__sim_reply__free_unpacked(reply, NULL);
        if (has_ended)
            return 0;
        usleep(POLL_MS * 1000);
    }
}

static int run(const char *socket, int n, char *const *words)
{
    struct err err = {0};
    Skein__SimInject inject;
    Skein__SimRequest request = SKEIN__SIM_REQUEST__INIT;
    Skein__SimReply *reply = NULL;
    if (read_request(n, words, &request, &inject, &err) < 0)
        return failed(&err, 2);
    if (ask(socket, &request, &reply, &err) < 0)
        return failed(&err, 1);
    if (reply->kind_case == SKEIN__SIM_REPLY__KIND_STATUS)
        (n > 1 ? show_json : show_table)(reply->status, stdout);
    skein__sim_reply__free_unpacked(reply, NULL);
    if (request.has_until_ms && wait_for_end_of_speed(socket, &err) < 0)
        return failed(&err, 1);
    return 0;
}

int ctl_main(int argc, char **argv)
{
    static const struct option known[] = {
        {"socket", required_argument, NULL, 's'}, {"help", no_argument, NULL, 'h'}, {0}};
    const char *socket = NULL;
    struct err err = {0};
    optind = 0;
    /* "+": options end at the command, whose words may begin with a dash */
    for (int c; (c = getopt_long(argc, argv, "+:h", known, NULL)) != -1;) {
        if (c == 's') {
            socket = optarg;
        } else if (c == 'h') {
            fputs(help, stdout);
            return 0;
        } else {
            err_set(&err, ERR_INVALID, "ctl: invalid option \"%s\"", argv[optind - 1]);
            return failed(&err, 2);
        }
    }
    if (socket == NULL || optind == argc) {
        err_set(&err, ERR_INVALID, "ctl: %s is missing", socket == NULL ? "--socket" : "a command");
        return failed(&err, 2);
    }
    return run(socket, argc - optind, argv + optind);
}
