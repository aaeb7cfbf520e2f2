/* days_world.c - the load, the temperature and the BMC of each host. */
#include "tests/sim/all.h"

#define VM_VCPUS 4
#define CPU_OVERCOMMIT_MILLI 6000
#define SMALL_HOST_RESERVED_MIB 8000
#define IDLE_CELSIUS 40
#define FULL_LOAD_CELSIUS 62
#define LIMIT_CELSIUS 90
#define SHUTDOWN_MS 1000
#define FINDING_MARGIN_MS 90000

void days_make_world(struct sim *s)
{
    s->days->wake_ms = sim_between(s, 120000, 180000);
    for (int vm = 0; vm < s->n_vms; vm++)
        s->vm_vcpus[vm] = VM_VCPUS;
    for (int i = 0; i < s->n_hosts; i++) {
        struct sim_host *h = &s->hosts[i];
        s->ha->hosts[i].bmc = BMC_NONE; /* an operator confirms failures instead of a fencer */
        h->own_summary.cpu_overcommit_milli = CPU_OVERCOMMIT_MILLI;
        CODEC_SET(&h->own_capability, standby_allowed, true);
        CODEC_SET(&h->own_capability, migration_mbps, 10000);
        h->conf.evaluate_every = 30000;
        h->conf.plan_lifetime = DAYS_HOUR_MS;
        h->conf.action_timeout = 600000;
        h->conf.limit_total = 5;
        h->conf.limit_inflow = 1;
        h->conf.limit_outflow = 2;
    }
    /* By its name, the small host would wake first. */
    if (s->all == NULL && s->n_hosts > 5 && sim_chance(s, 40000)) {
        s->days->hosts[s->n_voters].is_small = true;
        s->hosts[s->n_voters].own_summary.memory_reserved_mib = SMALL_HOST_RESERVED_MIB;
    }
}

/* ---- measurements ---- */

milli days_get_demand(const struct sim *s, int host)
{
    milli sum = 0;
    for (int vm = 0; vm < s->n_vms; vm++)
        if (s->doms[host][vm].present && s->doms[host][vm].state == SKEIN__VM_STATE__VM_RUNNING)
            sum += s->days->demand[vm];
    return sum;
}

static milli get_temperature(const struct sim *s, int host)
{
    milli used = MIN(days_get_demand(s, host), (milli)DAYS_HOST_MILLICORES);
    return (milli)(IDLE_CELSIUS + s->days->hosts[host].extra_celsius) * 1000 +
           used * (FULL_LOAD_CELSIUS - IDLE_CELSIUS) * 1000 / DAYS_HOST_MILLICORES;
}

bool days_is_overheated(const struct sim *s, int host)
{
    return get_temperature(s, host) >= (milli)LIMIT_CELSIUS * 1000;
}

void days_add_measurements(const struct sim *s, int host, Skein__HostDetail *detail)
{
    milli demand = MAX(days_get_demand(s, host), (milli)1);
    milli used = MIN(demand, (milli)DAYS_HOST_MILLICORES);
    uint32_t n_running = 0;
    for (size_t i = 0; i < detail->n_vms; i++) {
        Skein__VmDetail *vm = detail->vms[i];
        if (vm->state != SKEIN__VM_STATE__VM_RUNNING)
            continue;
        milli share = s->days->demand[sim_vm_index(s, vm->uuid)] * used / demand;
        CODEC_SET(vm, cpu_used_millicores, (uint32_t)share);
        CODEC_SET(vm, memory_used_mib, vm->memory_mib);
        CODEC_SET(vm, dirty_milli_mib_s, 1000);
        n_running++;
    }
    Skein__HostSummary *summary = detail->summary;
    CODEC_SET(summary, vms, n_running);
    CODEC_SET(summary, used_millicores, (uint32_t)used);
    CODEC_SET(summary, memory_used_mib, (n_running + 1) * s->vm_mib[0]);
    CODEC_SET(summary, pressure_cpu_milli, (uint32_t)((demand - used) * 100000 / demand));
    CODEC_SET(summary, power_milliwatts, (uint32_t)(120000 + used * 15));
    milli inlet = s->all != NULL ? all_get_room(s, host)->celsius : 22000;
    CODEC_SET(summary, inlet_millicelsius, (int32_t)inlet);
    CODEC_SET(summary, cpu_millicelsius, (int32_t)get_temperature(s, host));
    CODEC_SET(summary, cpu_max_millicelsius, LIMIT_CELSIUS * 1000);
}

/* ---- BMCs ---- */

static void finish_boot(struct sim *s, struct later *l)
{
    s->days->hosts[l->a].is_booting = false;
    s->hosts[l->a].conf.boot++;
    world_wake(s, &s->hosts[l->a]);
    if (s->all != NULL)
        all_delay_hypervisor(s, (int)l->a);
}

void days_boot(struct sim *s, int index)
{
    struct days_host *host = &s->days->hosts[index];
    if (!s->hosts[index].asleep || host->is_booting)
        return;
    SIM_TRACE(s, "%s begins to boot", s->hosts[index].name);
    host->is_booting = true;
    host->n_boots++;
    sim_later(s, s->days->wake_ms, -1, finish_boot)->a = (uint64_t)index;
}

static void power_off(struct sim *s, struct later *l)
{
    ha_power_off(s, &s->hosts[l->host], HA_FOR_GOOD);
}

/* The finding is due after twice the measured wake time plus 30 s. That exceeds the usual margin if
 * the BMC ignored the first commands of the measured wake-up. */
static msec finding_delay(const struct sim *s, int host)
{
    const Skein__HostPower *record = state_power(s->witness, s->hosts[host].name);
    msec measured = record != NULL ? record->wake_ms : 0;
    return MAX(2 * s->days->wake_ms + FINDING_MARGIN_MS, 2 * measured + FINDING_MARGIN_MS / 2);
}

bool days_run_power_job(struct sim *s, struct sim_host *h, const struct hv_job *job)
{
    if (job->kind != HV_WAKE && job->kind != HV_STANDBY)
        return false;
    int target = job->kind == HV_WAKE ? sim_host_index(s, job->move.to) : h->index;
    struct days_host *host = &s->days->hosts[target];
    struct hv_result result = {.job = job->id, .kind = job->kind};
    if (s->all != NULL && job->kind == HV_WAKE)
        all_check_wake(s, h->index, target);
    if (host->bmc == DAYS_BMC_REFUSES)
        err_set(&result.err, ERR_HYPERVISOR, "the BMC refuses the command");
    bool is_on = host->is_booting || !s->hosts[target].asleep;
    if (job->kind == HV_WAKE && is_on && host->refuses_second_wake)
        err_set(&result.err, ERR_HYPERVISOR, "the host is already on");
    ha_answer(s, h->index, h->life, &result, 200);
    if (host->bmc != DAYS_BMC_WORKS) {
        if (!host->has_failed_today && !host->is_booting &&
            (job->kind == HV_STANDBY || s->hosts[target].asleep)) {
            host->due_finding = job->kind == HV_WAKE ? "SKEIN_WAKE_FAILED" : "SKEIN_STANDBY_FAILED";
            host->finding_due_at = s->now + finding_delay(s, target);
        }
        host->has_failed_today = true;
        s->counts->failed_power_commands++;
    } else if (job->kind == HV_STANDBY && job->power_off) {
        sim_later(s, SHUTDOWN_MS, h->index, power_off);
    } else if (job->kind == HV_STANDBY) {
        world_shut_down_for_standby(s, h, SHUTDOWN_MS);
    } else {
        days_boot(s, target);
    }
    return true;
}
