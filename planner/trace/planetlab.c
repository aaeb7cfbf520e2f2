#include <math.h>
#include <stdio.h>
#include <string.h>

#include "planner/trace/planetlab_model.h"
#include "proto/canon.h"

#define CORE 1000          /* MIPS, without CloudSim's accounting */
#define MIGRATION_MBPS 500 /* the model's 62.5 MB/s: half of a gigabit */
#define LATE 0.1           /* seconds after each sample's time at which CloudSim looks */

/* Hosts, alternately: HP ProLiant ML110 G4 and G5. */
static const struct planetlab_host machines[2] = {
    {2 * 1860, {86, 89.4, 92.6, 96, 99.5, 102, 106, 108, 112, 114, 117}},
    {2 * 2660, {93.7, 97, 101, 105, 110, 116, 121, 125, 129, 133, 135}},
};

/* VMs, a quarter of each. */
static const struct planetlab_vm sizes[4] = {{2500, 870}, {2000, 1740}, {1000, 1740}, {500, 613}};

const struct planetlab_host *planetlab_host(int host)
{
    return &machines[host % 2];
}

const struct planetlab_vm *planetlab_vm(int vm, int n_vms)
{
    return &sizes[vm / ((n_vms + 3) / 4)];
}

/* This and the next calculate in CloudSim's order: its heuristics meet many hosts that would draw
 * the same more, and the last bits choose among them. */
double planetlab_watts(int host, double mips)
{
    const struct planetlab_host *h = planetlab_host(host);
    double use = MIN(mips / h->mips, 1.0);
    int below = (int)floor(use * 10), above = (int)ceil(use * 10);
    return h->watts[below] + (h->watts[above] - h->watts[below]) / 10 * (use - below / 10.0) * 100;
}

static double share_at(const struct trace *t, int vm, msec sample)
{
    size_t at = (size_t)MIN(sample, (msec)t->n_samples - 1) * (size_t)t->n_vms + (size_t)vm;
    return (double)(t->used[at] * CLOUDSIM_CORE) / (1000.0 * planetlab_vm(vm, t->n_vms)->mips);
}

double cloudsim_asked(const struct trace *t, int vm, msec at)
{
    const double step = PLANETLAB_STEP / 1000.0;
    msec sample = (at - t->at[0]) / PLANETLAB_STEP;
    double clock = LATE + (double)(at - t->at[0] + PLANETLAB_STEP) / 1000;
    double from = share_at(t, vm, sample), to = share_at(t, vm, sample + 1);
    double share = from + (to - from) / step * (clock - (double)(sample + 1) * step);
    return share * planetlab_vm(vm, t->n_vms)->mips;
}

int planetlab_parse(const char *text, size_t len, const char *what, int ret[PLANETLAB_SAMPLES],
                    struct err *err)
{
    size_t at = 0;
    for (int i = 0; i < PLANETLAB_SAMPLES; i++) {
        int digits = 0, value = 0;
        while (at < len && strchr(" \t\r\n", text[at]) != NULL)
            at++;
        for (; at < len && text[at] >= '0' && text[at] <= '9' && digits < 4; at++, digits++)
            value = value * 10 + (text[at] - '0');
        if (digits == 0 || value > 100)
            return err_set(err, ERR_INVALID, "%s: number %d of %d is not a percentage", what, i + 1,
                           PLANETLAB_SAMPLES);
        ret[i] = value;
    }
    while (at < len && strchr(" \t\r\n", text[at]) != NULL)
        at++;
    return at < len;
}

/* ---- where VMs begin */

/* The first host that still has all the MIPS that it may ask for. */
static void place(int n_vms, int *ret_host)
{
    int left[PLANETLAB_HOSTS];
    for (int h = 0; h < PLANETLAB_HOSTS; h++)
        left[h] = planetlab_host(h)->mips;
    for (int v = 0; v < n_vms; v++) {
        int need = planetlab_vm(v, n_vms)->mips, h = 0;
        while (h < PLANETLAB_HOSTS - 1 && left[h] < need)
            h++;
        left[h] -= need;
        ret_host[v] = h;
    }
}

/* As CloudSim creates them: with all their MIPS and, only then, their memory. */
static int create(int n_vms, enum cloudsim_start start, int *ret_host, struct err *err)
{
    struct planetlab_vm taken[PLANETLAB_HOSTS] = {0};
    for (int v = 0; v < n_vms; v++) {
        const struct planetlab_vm *vm = planetlab_vm(v, n_vms);
        double least = INFINITY;
        ret_host[v] = -1;
        for (int h = 0; h < PLANETLAB_HOSTS; h++) {
            int mips = taken[h].mips + vm->mips;
            if (planetlab_capped(h, vm->mips) < vm->mips || mips > planetlab_host(h)->mips ||
                taken[h].mb + vm->mb > PLANETLAB_HOST_MB)
                continue;
            double cost =
                start == CLOUDSIM_FIRST_FIT ? h : planetlab_watts(h, mips) - planetlab_watts(h, 0);
            ret_host[v] = cost < least ? h : ret_host[v];
            least = MIN(least, cost);
        }
        if (ret_host[v] < 0)
            return err_set(
                err, ERR_INVALID,
                "CloudSim's %d hosts cannot hold %d VMs: use fewer trace files, or omit --cloudsim",
                PLANETLAB_HOSTS, n_vms);
        taken[ret_host[v]].mips += vm->mips;
        taken[ret_host[v]].mb += vm->mb;
    }
    return 0;
}

/* ---- the trace */

/* How the model is put into a snapshot. */
struct form {
    int core;  /* MIPS */
    int first; /* sample */
    bool memory_counts, cloudsim;
    int at_once, at_once_a_host; /* moves */
};

static json_t *host_new(int i, const struct form *f)
{
    char name[16];
    snprintf(name, sizeof name, "h%03d", i);
    json_t *curve = json_array();
    for (int k = 0; k < 11; k++)
        json_array_append_new(curve, json_real(planetlab_host(i)->watts[k]));
    return json_pack("{s:s, s:s, s:s, s:{s:o, s:i}, s:{s:i, s:i}, s:{s:o}, s:i}", "name", name,
                     "state", "up", "arch", "x86_64", "cpu", "cores",
                     canon_milli(planetlab_host(i)->mips * 1000 / f->core), "overcommit", 100,
                     "memory", "total_mib", f->memory_counts ? 65536 : PLANETLAB_HOST_MB,
                     "overcommit", f->memory_counts ? 1 : 1000, "power", "curve_watts", curve,
                     "migration_mbps", MIGRATION_MBPS);
}

static json_t *vm_new(int i, const struct planetlab_vm *vm, int host, const struct form *f)
{
    char name[16], host_name[16];
    snprintf(name, sizeof name, "vm%04d", i);
    snprintf(host_name, sizeof host_name, "h%03d", host);
    return json_pack("{s:s, s:s, s:s, s:i, s:i, s:i}", "name", name, "host", host_name, "state",
                     "running", "vcpus", f->cloudsim ? vm->mips / f->core : 1, "memory_mib", vm->mb,
                     "memory_used_mib", vm->mb);
}

static struct trace *trace_new(const int (*percent)[PLANETLAB_SAMPLES], int n_vms, const int *host,
                               msec start, const struct form *f)
{
    struct trace *t = xcalloc(1, sizeof *t);
    *t = (struct trace){.n_hosts = PLANETLAB_HOSTS,
                        .n_vms = n_vms,
                        .n_samples = PLANETLAB_SAMPLES - f->first,
                        .last = PLANETLAB_STEP,
                        .empty_takes_off = true,
                        .cloudsim = f->cloudsim};
    json_t *hosts = json_array(), *vms = json_array();
    t->at = xcalloc(PLANETLAB_SAMPLES, sizeof *t->at);
    t->used = xcalloc((size_t)MAX(n_vms, 1) * PLANETLAB_SAMPLES, sizeof *t->used);
    for (int h = 0; h < PLANETLAB_HOSTS; h++)
        json_array_append_new(hosts, host_new(h, f));
    for (int v = 0; v < n_vms; v++)
        json_array_append_new(vms, vm_new(v, planetlab_vm(v, n_vms), host[v], f));
    for (int s = 0; s < t->n_samples; s++) {
        t->at[s] = start + (s + f->first) * (msec)PLANETLAB_STEP;
        for (int v = 0; v < n_vms; v++)
            t->used[(size_t)s * (size_t)n_vms + (size_t)v] =
                percent[v][s + f->first] * (milli)planetlab_vm(v, n_vms)->mips * 10 / f->core;
    }
    t->base = json_pack("{s:s, s:s, s:i, s:o, s:o, s:{s:i, s:i, s:i}}", "schema",
                        "skein.snapshot/1", "cluster", "planetlab", "seed", 1, "hosts", hosts,
                        "vms", vms, "limits", "total", f->at_once, "inflow_per_host",
                        f->at_once_a_host, "outflow_per_host", f->at_once_a_host);
    if (f->cloudsim) /* no bound either */
        json_object_set_new(json_object_get(t->base, "limits"), "moves_per_hour",
                            json_integer(PLANETLAB_SAMPLES * (json_int_t)f->at_once));
    return t;
}

struct trace *trace_planetlab(const int (*percent)[PLANETLAB_SAMPLES], int n_vms, msec start,
                              bool memory_counts)
{
    const struct form f = {
        .core = CORE, .memory_counts = memory_counts, .at_once = 200, .at_once_a_host = 4};
    _cleanup_(freep) int *host = xcalloc((size_t)MAX(n_vms, 1), sizeof *host);
    place(n_vms, host);
    return trace_new(percent, n_vms, host, start, &f);
}

int trace_cloudsim(const int (*percent)[PLANETLAB_SAMPLES], int n_vms, msec start,
                   enum cloudsim_start where, struct trace **ret, struct err *err)
{
    /* CloudSim first looks after five minutes, and lets any number of VMs move at any time. */
    const struct form f = {.core = CLOUDSIM_CORE,
                           .first = 1,
                           .cloudsim = true,
                           .at_once = MAX(n_vms, 1),
                           .at_once_a_host = MAX(n_vms, 1)};
    _cleanup_(freep) int *host = xcalloc((size_t)MAX(n_vms, 1), sizeof *host);
    int rc = create(n_vms, where, host, err);
    if (rc == 0)
        *ret = trace_new(percent, n_vms, host, start, &f);
    return rc;
}
