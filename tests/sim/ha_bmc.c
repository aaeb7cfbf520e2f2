/* ha_bmc.c - each host's fence device, and a fencer's probe of a host. The devices are on a network
 * of their own, which cuts do not affect. */
#include "proto/fence.pb-c.h"
#include "tests/sim/ha.h"

#define TIMEOUT_MS 20000

static Skein__FenceReport *list_devices(const struct sim *s, int fencer)
{
    Skein__FenceReport report = SKEIN__FENCE_REPORT__INIT;
    Skein__FenceDevice devices[SIM_HOSTS_MAX], *list[SIM_HOSTS_MAX];
    REQUIRE(s->n_hosts <= 9); /* so that the names are sorted */
    report.devices = list;
    for (int i = 0; i < s->n_hosts; i++) {
        if (i == fencer || s->ha->hosts[i].bmc == BMC_NONE)
            continue;
        skein__fence_device__init(&devices[i]);
        devices[i].host = devices[i].id = (char *)s->hosts[i].name;
        devices[i].name = (char *)"bmc";
        devices[i].agent = (char *)"fence_simulated";
        list[report.n_devices++] = &devices[i];
    }
    return (Skein__FenceReport *)codec_copy(&report.base);
}

bool ha_libvirt_answers(const struct sim *s, int from, int host)
{
    return !s->ha->hosts[host].off && s->hosts[host].libvirt_down_until <= s->now &&
           !network_is_cut(s->net, s->now, from, host) &&
           !network_is_cut(s->net, s->now, host, from);
}

/* Returns how long the call takes. */
static msec use_device(struct sim *s, enum fence_op op, int host, struct hv_result *r)
{
    const struct ha_sim_host *h = &s->ha->hosts[host];
    if (h->bmc == BMC_NONE) {
        err_set(&r->err, ERR_NOT_FOUND, "no BMC is stored");
        return 1;
    }
    if (h->bmc == BMC_DEAD) {
        s->counts->bmc_failures++;
        err_set(&r->err, ERR_TIMEOUT, "the device does not respond");
        return TIMEOUT_MS;
    }
    s->counts->bmc_lies += (op == FENCE_OP_OFF && h->bmc == BMC_IGNORES_OFF) ||
                           (op == FENCE_OP_STATUS && h->bmc == BMC_SAYS_OFF && !h->off);
    if (op == FENCE_OP_STATUS)
        r->fence.on = !h->off && h->bmc != BMC_SAYS_OFF;
    else if (h->bmc == BMC_WORKS && op == FENCE_OP_OFF)
        ha_power_off(s, &s->hosts[host], HA_FOR_GOOD);
    else if (h->bmc == BMC_WORKS)
        ha_power_on(s, &s->hosts[host]);
    return op == FENCE_OP_STATUS ? 200 : 2200;
}

static void call_due(struct sim *s, struct later *l)
{
    const struct fence_call *call = l->data;
    struct hv_result r = {.job = l->a, .kind = HV_FENCE};
    int host = (int)l->b;
    msec duration = 1;
    if (call->op == FENCE_OP_LIST) {
        r.fence.devices = list_devices(s, l->host);
    } else if (call->op != FENCE_OP_PROBE) {
        duration = use_device(s, call->op, host, &r);
    } else if (ha_libvirt_answers(s, l->host, host)) {
        r.fence.libvirt = true;
        snprintf(r.fence.alive, sizeof r.fence.alive, "its libvirt responds");
    } else {
        duration = call->timeout;
    }
    ha_answer(s, l->host, l->life, &r, duration);
}

void ha_bmc_job(struct sim *s, struct sim_host *h, struct effect *e)
{
    const struct fence_call *call = e->job->fence;
    int host = call->op != FENCE_OP_LIST ? sim_host_index(s, e->job->move.to) : 0;
    if (call->op == FENCE_OP_OFF)
        ha_check_power_off(s, h, host);
    struct later *l = sim_later(s, sim_between(s, 20, 100), h->index, call_due);
    l->always = true;
    l->a = e->job->id;
    l->b = (uint64_t)host;
    l->data = xmemdup(call, sizeof *call);
}
