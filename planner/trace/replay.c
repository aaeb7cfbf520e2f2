#include "planner/trace/replay.h"

#include <math.h>

#include "planner/trace/heat.h"
#include "planner/trace/labels.h"
#include "planner/trace/measured.h"
#include "planner/trace/planetlab_model.h"
#include "planner/trace/replay_parts.h"
#include "proto/base/order.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define MOVING_COSTS 0.1 /* of a VM's processor, while it is copied (CloudSim's figure) */
#define WAKE_SECONDS 180 /* where the host does not say */
#define USUAL_THROTTLE_CELSIUS 95.0
#define THROTTLE_MARGIN 1.0 /* throttling holds a CPU at its limit, and not above it */
#define HEAT_SECONDS 180.0  /* a processor with its heat sink and fan follows the power drawn */

static double number_in(const json_t *o, const char *part, const char *key, double otherwise)
{
    const json_t *v = json_object_get(part != NULL ? json_object_get(o, part) : o, key);
    return json_is_number(v) ? json_number_value(v) : otherwise;
}

static enum host_state find_first_state(const json_t *host)
{
    static const enum host_state all[] = {

#define X(name, text) HOST_##name,
        HOST_STATES(X)
#undef X
    };

    for (size_t i = 0; i < ARRAY_SIZE(all); i++)
        if (all[i] != HOST_STANDBY && json_path_equals(host, "state", host_state_name(all[i])))
            return all[i];
    return HOST_UP;
}

static void host_init(struct fleet_host *h, json_t *doc)
{
    h->doc = doc;
    h->first_state = find_first_state(doc);
    h->cores = number_in(doc, "cpu", "cores", 0);
    h->energy = energy_model_from_host(doc);
    h->has_curve = h->energy.source == ENERGY_FROM_CURVE;
    h->capacity_vcpus = h->cores * number_in(doc, "cpu", "overcommit", INFINITY);
    h->wake_ms = (msec)(1000 * number_in(doc, "power", "wake_seconds", WAKE_SECONDS));
    h->power = json_path_equals(doc, "state", "standby") ? FLEET_STANDBY : FLEET_ON;
    h->celsius = number_in(doc, "temperature", "cpu_celsius", NAN);
    h->inlet = heat_first_inlet(doc);
    h->limit = number_in(doc, "temperature", "cpu_max_celsius", NAN);
    h->throttle_celsius = number_in(doc, "temperature", "cpu_throttle_celsius",
                                    fmax(h->limit, USUAL_THROTTLE_CELSIUS));
    h->celsius_before = h->trend = NAN;
    h->used_mib = number_in(doc, "memory", "used_mib", NAN);
    h->capacity_mib =
        (number_in(doc, "memory", "total_mib", 0) - number_in(doc, "memory", "reserved_mib", 0)) *
        number_in(doc, "memory", "overcommit", 1);
    double watts = number_in(doc, "power", "watts", NAN);
    h->follows_watts = heat_follows_watts(doc);
    if (!h->follows_watts)
        watts = heat_relative_power(number_in(doc, "cpu", "used_cores", -1), h->cores);
    h->celsius_per_watt = watts > 0 ? (h->celsius - h->inlet) / watts : NAN;
}

enum host_state fleet_get_host_state(const struct replay *r, int host)
{
    if (r->t->ordered == NULL)
        return r->hosts[host].first_state;
    size_t row = (size_t)MIN(r->sample, r->t->n_samples - 1) * (size_t)r->t->n_hosts;
    return r->t->ordered[row + (size_t)host];
}

bool fleet_is_offline(const struct replay *r, int host)
{
    return fleet_get_host_state(r, host) == HOST_OFFLINE;
}

int fleet_host_named(const struct replay *r, const char *name)
{
    const json_t *index = json_object_get(r->host_index, name);
    return index != NULL ? (int)json_integer_value(index) : -1;
}

DEFINE_TEXT_ORDER(by_key, struct fleet_key, .key)

/* UUID or name, as plans name VMs. */
int fleet_vm_named(const struct replay *r, const char *uuid, const char *name)
{
    for (int i = 0; i < 2; i++) {
        struct fleet_key wanted = {.key = i == 0 ? uuid : name};
        const struct fleet_key *found =
            wanted.key == NULL ? NULL
                               : bsearch(&wanted, r->keys, r->n_keys, sizeof *r->keys, by_key);
        if (found != NULL)
            return found->vm;
    }
    return -1;
}

const char *fleet_vm_id(const struct replay *r, int vm)
{
    return r->vms[vm].id;
}

static void key_add(struct replay *r, const char *key, int vm)
{
    if (key != NULL)
        r->keys[r->n_keys++] = (struct fleet_key){key, vm};
}

int replay_new(const struct trace *t, struct replay **ret, struct err *err)
{
    if (t->n_samples == 0)
        return err_set(err, ERR_INVALID, "the trace is empty");
    struct replay *r = xcalloc(1, sizeof *r);
    r->t = t;
    r->n_vms = t->n_vms;
    r->standby_watts = ENERGY_STANDBY_WATTS;
    r->doc = json_deep_copy(t->base);
    /* No evaluation reads these lists, whose sources would only make each snapshot larger. */
    json_object_del(json_at(r->doc, "decision_state"), "active");
    json_object_del(json_at(r->doc, "decision_state"), "inactive");
    r->movers = json_array();
    r->host_index = json_object();
    r->hosts = xcalloc((size_t)MAX(t->n_hosts, 1), sizeof *r->hosts);
    r->vms = xcalloc((size_t)MAX(t->n_vms, 1), sizeof *r->vms);
    r->keys = xcalloc(2 * (size_t)MAX(t->n_vms, 1), sizeof *r->keys);
    r->rows = xcalloc((size_t)t->n_samples, sizeof *r->rows);
    r->past = xcalloc((size_t)MAX(t->n_hosts, 1) * FLEET_PAST, sizeof *r->past);
    for (int h = 0; h < t->n_hosts; h++) {
        json_t *doc = json_array_get(json_object_get(r->doc, "hosts"), (size_t)h);
        host_init(&r->hosts[h], doc);
        r->hosts[h].name = json_string_value(json_object_get(doc, "name"));
        json_object_set_new(r->host_index, r->hosts[h].name, json_integer(h));
    }
    for (int v = 0; v < t->n_vms; v++) {
        struct fleet_vm *vm = &r->vms[v];
        vm->doc = json_array_get(json_object_get(r->doc, "vms"), (size_t)v);
        vm->host = fleet_host_named(r, json_string_value(json_object_get(vm->doc, "host")));
        vm->left = -1;
        vm->is_active = trace_vm_is_active(vm->doc);
        vm->vcpus = number_in(vm->doc, NULL, "vcpus", 0);
        vm->memory_mib = number_in(vm->doc, NULL, "memory_mib", 0);
        vm->used_mib = number_in(vm->doc, NULL, "memory_used_mib", vm->memory_mib);
        vm->last_move = QUANTITY_UNKNOWN;
        vm->id = text_or(vm->doc, "uuid", text_at(vm->doc, "name"));
        fleet_take_vm_values(vm);
        key_add(r, json_string_value(json_object_get(vm->doc, "uuid")), v);
        key_add(r, json_string_value(json_object_get(vm->doc, "name")), v);
    }
    qsort(r->keys, r->n_keys, sizeof *r->keys, by_key);
    r->now = t->at[0];
    fleet_init_disks(r);
    fleet_follow_vms(r);
    profile_init(&r->profile);
    profile_take(&r->profile, json_object_get(json_object_get(r->doc, "history"), "week"));
    if (t->cloudsim)
        cloudsim_end_idle(r);
    *ret = r;
    return 0;
}

void replay_free(struct replay *r)
{
    if (r == NULL)
        return;
    json_decref(r->doc);
    json_decref(r->host_index);
    free(r->hosts);
    for (int v = 0; v < r->n_vms; v++) {
        buf_done(&r->vms[v].text);
        free(r->vms[v].copies);
    }
    free(r->vms);
    free(r->keys);
    free(r->rows);
    free(r->past);
    free(r->acts);
    free(r->log);
    free(r->standbys);
    free(r->power_changes);
    json_decref(r->movers);
    free(r);
}

msec replay_now(const struct replay *r)
{
    return r->now;
}

bool replay_ended(const struct replay *r)
{
    return r->sample >= r->t->n_samples;
}

void replay_set_standby_watts(struct replay *r, double watts)
{
    r->standby_watts = watts;
}

bool replay_is_in_gap(const struct replay *r)
{
    return r->t->is_gap != NULL && r->t->is_gap[r->sample];
}

const struct replay_power_change *replay_power_changes(const struct replay *r, int *ret_n)
{
    *ret_n = (int)r->n_power_changes;
    return r->power_changes;
}

const struct replay_standby *replay_standbys(const struct replay *r, int *ret_n)
{
    *ret_n = (int)r->n_standbys;
    return r->standbys;
}

void replay_update_hosts(struct replay *r)
{
    fleet_count(r);
}

bool replay_busy(const struct replay *r)
{
    return r->n_acts > 0;
}

const struct replay_totals *replay_totals(const struct replay *r)
{
    return &r->totals;
}

const struct replay_row *replay_rows(const struct replay *r, int *ret_n)
{
    *ret_n = r->sample;
    return r->rows;
}

static double fleet_celsius_per_watt(const struct replay *r, int host)
{
    int sample = MIN(r->sample, r->t->n_samples - 1);
    const milli *warming = r->t->warming;
    double factor =
        warming == NULL
            ? 1
            : (double)warming[(size_t)sample * (size_t)r->t->n_hosts + (size_t)host] / 1000;
    return r->hosts[host].celsius_per_watt * factor;
}

void replay_host(const struct replay *r, int host, struct replay_host *ret)
{
    const struct fleet_host *h = &r->hosts[host];
    *ret = (struct replay_host){.name = h->name,
                                .celsius = h->celsius,
                                .asked = h->asked,
                                .cores = h->cores,
                                .watts = h->watts,
                                .celsius_per_watt = fleet_celsius_per_watt(r, host),
                                .inlet_celsius = h->inlet,
                                .written_mib = h->written_mib,
                                .vms = h->n_vms,
                                .awake = h->power == FLEET_ON};
}

int replay_vm_host(const struct replay *r, int vm)
{
    return r->vms[vm].host;
}

const struct replay_move *replay_moves(const struct replay *r, int *ret_n)
{
    *ret_n = (int)r->n_log;
    return r->log;
}

double replay_vm_asked(const struct replay *r, int vm)
{
    if (r->t->cloudsim)
        return r->vms[vm].gone ? 0 : cloudsim_asked(r->t, vm, r->now) / CLOUDSIM_CORE;
    int sample = MIN(r->sample, r->t->n_samples - 1);
    milli used = r->t->used[(size_t)sample * (size_t)r->t->n_vms + (size_t)vm];
    return used == QUANTITY_UNKNOWN || r->vms[vm].switched == FLEET_STOPPED ? 0
                                                                            : (double)used / 1000;
}

/* ---- time */

static double watts_of(const struct replay *r, const struct fleet_host *h)
{
    /* Load remains on an offline host only if it fits nowhere else, and still needs power. */
    bool is_off = h->asked == 0 && fleet_is_offline(r, (int)(h - r->hosts));
    if (h->power == FLEET_STANDBY || is_off)
        return r->standby_watts;
    if (r->t->empty_takes_off && h->n_vms == 0)
        return 0;
    return energy_watts_at(&h->energy, h->cores > 0 ? h->asked / h->cores : 0);
}

void fleet_count(struct replay *r)
{
    for (int h = 0; h < r->t->n_hosts; h++) {
        r->hosts[h].asked = 0;
        r->hosts[h].n_vms = 0;
    }
    for (int v = 0; v < r->t->n_vms; v++)
        if (r->vms[v].host >= 0 && r->vms[v].is_active) {
            r->hosts[r->vms[v].host].asked += replay_vm_asked(r, v);
            r->hosts[r->vms[v].host].n_vms++;
        }
    for (int h = 0; h < r->t->n_hosts; h++)
        r->hosts[h].watts = watts_of(r, &r->hosts[h]);
}

/* The part of `seconds` in which a temperature on its way to `target` was above the limit. */
static double seconds_above(double limit, double before, double after, double target,
                            double seconds)
{
    if ((before > limit) == (after > limit))
        return before > limit ? seconds : 0;
    double crossing = HEAT_SECONDS * log((target - before) / (target - limit));
    return before > limit ? crossing : seconds - crossing;
}

static void heat(struct replay *r, int host, double seconds)
{
    struct fleet_host *h = &r->hosts[host];
    if (isnan(h->celsius_per_watt) || isnan(h->celsius))
        return;
    double power = h->watts;
    if (!h->follows_watts)
        power = h->power == FLEET_STANDBY ? 0 : heat_relative_power(h->asked, h->cores);
    double before = h->celsius, target = h->inlet + fleet_celsius_per_watt(r, host) * power;
    h->celsius += (target - before) * (1 - exp(-seconds / HEAT_SECONDS));
    r->totals.excursions += before <= h->limit && h->celsius > h->limit;
    r->totals.overheated_s += seconds_above(h->limit, before, h->celsius, target, seconds);
    r->totals.throttled_vm_s += h->n_vms * seconds_above(h->throttle_celsius - THROTTLE_MARGIN,
                                                         before, h->celsius, target, seconds);
}

/* Nothing changes meanwhile. */
static void pass(struct replay *r, double seconds)
{
    struct replay_totals *sum = &r->totals;
    if (replay_is_in_gap(r))
        return;
    fleet_count(r);
    for (int h = 0; h < r->t->n_hosts; h++) {
        struct fleet_host *host = &r->hosts[h];
        double missing = MAX(host->asked - host->cores, 0.0);
        sum->joules += host->watts * seconds;
        sum->asked += host->asked * seconds;
        sum->unmet += missing * seconds;
        if (host->power == FLEET_STANDBY && !fleet_is_offline(r, h))
            sum->standby_s += seconds;
        if (host->n_vms > 0) {
            sum->active_s += seconds;
            sum->overloaded_s += missing > 0 ? seconds : 0;
        }
        heat(r, h, seconds);
    }
    for (int v = 0; v < r->t->n_vms; v++)
        if (r->vms[v].moving)
            sum->unmet_moving += MOVING_COSTS * replay_vm_asked(r, v) * seconds;
}

static double imbalance(const struct replay *r)
{
    double sum = 0, mean, deviation = 0;
    int awake = 0;
    for (int pass = 0; pass < 2; pass++) {
        mean = awake > 0 ? sum / awake : 0;
        for (int h = 0; h < r->t->n_hosts; h++) {
            const struct fleet_host *host = &r->hosts[h];
            if (host->power != FLEET_ON || host->cores <= 0 || fleet_is_offline(r, h))
                continue;
            double use = 100 * MIN(host->asked / host->cores, 1.0);
            sum += pass == 0 ? use : 0;
            awake += pass == 0;
            deviation += pass == 1 ? fabs(use - mean) : 0;
        }
    }
    return awake > 0 ? deviation / awake : 0;
}

static void row_add(struct replay *r)
{
    struct replay_row *row = &r->rows[r->sample];
    *row = (struct replay_row){.at = r->now, .moves = r->moves, .busiest = -1};
    r->moves = 0;
    fleet_count(r);
    row->imbalance = imbalance(r);
    for (int h = 0; h < r->t->n_hosts; h++) {
        double pct = r->hosts[h].cores > 0 ? 100 * r->hosts[h].asked / r->hosts[h].cores : 0;
        if (pct > row->busiest_pct) {
            row->busiest = h;
            row->busiest_pct = pct;
        }
        row->active_hosts += r->hosts[h].n_vms > 0;
        row->asked += r->hosts[h].asked;
        row->watts += r->hosts[h].watts;
    }
}

static void note_trends(struct replay *r, msec passed)
{
    for (int h = 0; h < r->t->n_hosts; h++) {
        struct fleet_host *host = &r->hosts[h];
        host->trend = (host->celsius - host->celsius_before) * 60000 / (double)MAX(passed, (msec)1);
        host->celsius_before = host->celsius;
    }
}

static msec sample_end(const struct replay *r)
{
    const struct trace *t = r->t;
    return r->sample + 1 < t->n_samples ? t->at[r->sample + 1] : t->at[r->sample] + t->last;
}

static void run_until(struct replay *r, msec until)
{
    const struct trace *t = r->t;
    while (r->now < until) {
        msec next = until;
        for (size_t i = 0; i < r->n_acts; i++)
            if (r->acts[i].ends > r->now)
                next = MIN(next, r->acts[i].ends);
        if (!t->cloudsim)
            pass(r, (double)(next - r->now) / 1000);
        else if (r->sample + 1 < t->n_samples || next < until) /* it does not look at the end */
            cloudsim_pass(r, next);
        r->now = next;
        fleet_end_due(r);
    }
}

bool replay_wait(struct replay *r, msec duration)
{
    REQUIRE(!replay_ended(r) && !r->t->cloudsim);
    if (r->now + duration >= sample_end(r))
        return false;
    run_until(r, r->now + duration);
    return true;
}

void replay_advance(struct replay *r)
{
    const struct trace *t = r->t;
    REQUIRE(!replay_ended(r));
    msec began = t->at[r->sample];
    row_add(r);
    past_note(r);
    if (!replay_is_in_gap(r))
        profile_add(&r->profile, (milli)llround(1000 * r->rows[r->sample].asked), r->now);
    run_until(r, sample_end(r));
    if (t->cloudsim && r->sample + 1 < t->n_samples)
        cloudsim_end_idle(r);
    r->rows[r->sample++].joules = r->totals.joules;
    labels_apply(r);
    if (!replay_ended(r))
        fleet_follow_vms(r);
    measured_apply(r);
    note_trends(r, r->now - began);
}
