/* none.c - the hypervisor of a witness: a host that votes and fences, but runs no VMs. */
#include "agent/io/hypervisor/none.h"

#include "proto/base/clock.h"
#include "proto/base/util.h"
#include "proto/codec.h"

static int none_open(const struct hypervisor_conf *conf, const char *rest _unused_,
                     struct hypervisor **ret, struct err *err _unused_)
{
    *ret = xcalloc(1, sizeof **ret);
    (*ret)->ops = &hypervisor_none_ops;
    sensors_close(conf->sensors);
    return 0;
}

static void none_close(struct hypervisor *hv)
{
    free(hv);
}

static void none_watch(struct hypervisor *hv _unused_, hypervisor_changed changed _unused_,
                       void *arg _unused_)
{
}

static int none_observe(struct hypervisor *hv _unused_, Skein__HostDetail **ret,
                        struct hv_clock *ret_clock _unused_, struct err *err _unused_)
{
    Skein__HostDetail *detail = codec_new_message(&skein__host_detail__descriptor);
    Skein__HostSummary *summary = codec_new_message(&skein__host_summary__descriptor);
    summary->has_observed_at_ms = summary->has_vms = 1;
    summary->observed_at_ms = (uint64_t)clock_wall();
    summary->has_hypervisor_ok = summary->hypervisor_ok = 1;
    summary->has_witness = summary->witness = 1;
    detail->summary = summary;
    detail->capability = codec_new_message(&skein__host_capability__descriptor);
    *ret = detail;
    return 0;
}

static int none_look(struct hypervisor *hv _unused_, const char *uuid _unused_, struct hv_seen *ret,
                     struct err *err _unused_)
{
    *ret = (struct hv_seen){0};
    return 0;
}

const struct hypervisor_ops hypervisor_none_ops = {
    .scheme = HYPERVISOR_NONE,
    .open = none_open,
    .close = none_close,
    .watch = none_watch,
    .observe = none_observe,
    .look = none_look,
};
