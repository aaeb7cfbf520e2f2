/* replay_history.c - what agents would remember of the time before, as the snapshot's `history`
 * (planner/worker/api/history.c): an hour of every host, a quarter of one of every VM. */
#include <math.h>

#include "planner/trace/measured.h"
#include "planner/trace/replay_parts.h"
#include "proto/canon_number.h"
#include "proto/json_write.h"

#define HOST_MS 3600000
#define VM_MS 900000

/* In the order of struct fleet_past. */
static const char *const series[] = {"cpu.util", "cpu.psi", "temp.inlet", "temp.cpu",
                                     "power.watts"};

void past_note(struct replay *r)
{
    struct fleet_past *to = &r->past[(size_t)(r->sample % FLEET_PAST) * (size_t)r->t->n_hosts];
    for (int i = 0; i < r->t->n_hosts; i++) {
        const struct fleet_host *h = &r->hosts[i];
        bool on = h->power == FLEET_ON && h->cores > 0 && !fleet_is_offline(r, i);
        to[i] = (struct fleet_past){{on ? 100 * MIN(h->asked / h->cores, 1.0) : NAN,
                                     measured_get_cpu_pressure(r, i), h->inlet, h->celsius,
                                     h->has_curve ? h->watts : NAN}};
        if (r->t->cloudsim && h->n_vms == 0) /* it is off */
            to[i] = (struct fleet_past){{NAN, NAN, NAN, NAN, NAN}};
    }
}

static json_t *number(double v)
{
    return isnan(v) ? json_null() : canon_milli((int64_t)llround(v * 1000));
}

static double past_of(const struct replay *r, int sample, int host, size_t what)
{
    size_t row = (size_t)(sample % FLEET_PAST) * (size_t)r->t->n_hosts;
    return r->past[row + (size_t)host].values[what];
}

/* A series of which nothing is known is left out. */
static json_t *of_host(const struct replay *r, int host, int from)
{
    json_t *o = json_object();
    for (size_t k = 0; k < ARRAY_SIZE(series); k++) {
        bool known = false;
        for (int s = from; s < r->sample; s++)
            known = known || !isnan(past_of(r, s, host, k));
        if (!known)
            continue;
        json_t *list = json_array();
        for (int s = from; s < r->sample; s++)
            json_array_append_new(list, number(past_of(r, s, host, k)));
        json_object_set_new(o, series[k], list);
    }
    return o;
}

static msec get_step(const struct replay *r)
{
    return MAX(r->now - r->t->at[r->sample - 1], (msec)1000);
}

void past_put(const struct replay *r, json_t *history)
{
    if (r->sample == 0)
        return; /* what the first snapshot says of the time before it holds */
    msec step = get_step(r);
    int of_hosts = MAX(r->sample - (int)MIN(HOST_MS / step, (msec)FLEET_PAST), 0);
    json_t *hosts = json_object();
    for (int h = 0; h < r->t->n_hosts; h++)
        json_object_set_new(hosts, r->hosts[h].name, of_host(r, h, of_hosts));
    json_object_set_new(history, "every_s", json_integer(step / 1000));
    json_object_set_new(history, "until", json_string(TIME_TEXT(r->now)));
    json_object_set_new(history, "hosts", hosts);
    json_object_del(history, "vms");
}

static void write_vm(const struct replay *r, int vm, int from, struct buf *out)
{
    json_quote(r->vms[vm].id, strlen(r->vms[vm].id), out);
    buf_adds(out, ":{\"cpu.used\":[");
    for (int s = from; s < r->sample; s++) {
        milli used = r->t->used[trace_cell(r->t, s, vm)];
        if (s > from)
            buf_add(out, ",", 1);
        if (used == QUANTITY_UNKNOWN)
            buf_adds(out, "null");
        else
            canon_add_milli(used, out);
    }
    buf_adds(out, "]}");
}

void past_write_vms(const struct replay *r, struct buf *out)
{
    if (r->sample == 0)
        return;
    int from = MAX(r->sample - (int)(VM_MS / get_step(r)), 0);
    const char *separator = "";
    buf_adds(out, ",\"vms\":{");
    for (int v = 0; v < r->t->n_vms; v++) {
        if (r->vms[v].gone)
            continue;
        buf_adds(out, separator);
        separator = ",";
        write_vm(r, v, from, out);
    }
    buf_adds(out, "}");
}
