/* all_layout.c - draws the hosts and the VMs of a seed, and reports their facts to the agents. */
#include "tests/sim/all.h"

#define VMS_MAX 14
#define VMS_PER_HOST 4 /* a third of a host's capacity */
#define WITNESS 2      /* the last of the first three voters */
#define REMOTE_HOSTS 2
#define LOCAL_DISK_MIB 2000
#define POOL_MIB 100000

/* ---- hosts ---- */

static void draw_size(struct sim *s)
{
    /* Most fleets are small, but only the larger ones have hosts to spare. */
    static const int sizes[] = {2, 3, 3, 3, 4, 4, 5, 5, 6, 6, 7, 8, 9};
    struct all_sim *all = s->all;
    s->n_hosts = sizes[all_draw(s, ARRAY_SIZE(sizes))];
    if (all->has[WITH_RETIRED] && all_percent(s, 35)) /* the fleet has both old and new hosts */
        s->n_hosts = (int)all_between(s, 6, ALL_HOSTS_MAX);
    all->is_mostly_asleep = all->has[WITH_STANDBY] && all_percent(s, 25);
    if (all->is_mostly_asleep) {
        s->n_hosts = (int)all_between(s, 7, ALL_HOSTS_MAX);
        all->has[WITH_LOAD] = true; /* or else nothing would need the sleeping hosts */
    }
    if (all->has[WITH_SLEEPING_VOTER]) {
        s->n_hosts = all_percent(s, 70) ? 3 : 4;
        all->is_mostly_asleep = false;
    }
    if (s->conf.hosts != 0)
        s->n_hosts = MIN(s->conf.hosts, ALL_HOSTS_MAX);
    s->n_voters = s->n_hosts >= 3 ? 3 : 1;
    all->has[WITH_WITNESS] &= s->n_hosts >= 3;
    all->has[WITH_SLEEPING_VOTER] &= s->n_hosts >= 3;
    all->has[WITH_VOTERS] &= s->n_hosts >= 3 || s->conf.all_scenario != NULL;
    all->has[WITH_SITES] &= s->n_hosts >= 3 + REMOTE_HOSTS;
}

static enum all_service draw_retirement(struct sim *s)
{
    static const enum all_service kinds[] = {SERVICE_MAINTENANCE, SERVICE_MAINTENANCE_OFF,
                                             SERVICE_MAINTENANCE_OFF, SERVICE_MAINTENANCE_OFF,
                                             SERVICE_OFF};

    return kinds[all_draw(s, ARRAY_SIZE(kinds))];
}

/* Any number of the hosts without a vote, and sometimes a voter. */
static void draw_retired_hosts(struct sim *s)
{
    int n_spare = s->n_hosts - s->n_voters;
    int n_retired = all_percent(s, 55) ? n_spare : all_draw(s, n_spare + 1);
    if (s->all->is_mostly_asleep) /* at most half, so that some hosts remain for standby */
        n_retired = MAX(MIN(n_spare - 1, (s->n_hosts - all_draw(s, 4)) / 2), 0);
    enum all_service kind = draw_retirement(s);
    bool is_mixed = all_percent(s, 25);
    for (int i = s->n_hosts - n_retired; i < s->n_hosts; i++)
        s->all->hosts[i].service = is_mixed ? draw_retirement(s) : kind;
    if (all_count_serving_hosts(s) >= 3 && all_percent(s, 20) && !all_is_spare_voter(s, 1))
        s->all->hosts[1].service = draw_retirement(s);
}

bool all_is_witness(const struct sim *s, int host)
{
    return s->all->has[WITH_WITNESS] && host == WITNESS;
}

bool all_is_retired(const struct sim *s, int host)
{
    return s->all->hosts[host].service != SERVICE_NORMAL;
}

bool all_serves(const struct sim *s, int host)
{
    return !all_is_witness(s, host) && !all_is_retired(s, host);
}

int all_count_serving_hosts(const struct sim *s)
{
    int n = 0;
    for (int i = 0; i < s->n_hosts; i++)
        n += all_serves(s, i);
    return n;
}

bool all_is_remote(const struct sim *s, int host)
{
    return s->all->has[WITH_SITES] && host >= s->n_hosts - REMOTE_HOSTS;
}

bool all_has_rack_tag(int host)
{
    return host % 3 == 0;
}

void all_describe_host(struct sim *s, int host)
{
    static Skein__Tag rack = SKEIN__TAG__INIT, *tags[] = {&rack};
    Skein__HostCapability *capability = &s->hosts[host].own_capability;
    rack.key = (char *)ALL_HOST_TAG;
    rack.value = (char *)ALL_HOST_TAG_VALUE;
    CODEC_SET(&s->hosts[host].pool, free_mib, POOL_MIB);
    CODEC_SET(&s->hosts[host].pool, shared, false);
    capability->tags = tags;
    capability->n_tags = all_has_rack_tag(host);
}

/* ---- VMs ---- */

static enum all_vm_kind draw_kind(struct sim *s, unsigned percent_local)
{
    if (all_percent(s, 12))
        return KIND_IMMOVABLE;
    return all_percent(s, percent_local) ? KIND_LOCAL_DISK : KIND_SHARED_DISK;
}

static void draw_vms(struct sim *s)
{
    unsigned percent_local = all_percent(s, 25) ? 100 : 25;
    unsigned percent_gold = all_percent(s, 25) ? 10 : 40;
    int n_awake = all_count_serving_hosts(s) - s->all->has[WITH_SLEEPING_VOTER];
    s->n_vms = MIN(VMS_MAX, VMS_PER_HOST * n_awake);
    for (int vm = 0; vm < s->n_vms; vm++) {
        struct all_vm *v = &s->all->vms[vm];
        /* The first VM always exists, so that every rule with the tag matches a VM. */
        s->ha->vms[vm].is_gold = vm == 0 || all_percent(s, percent_gold);
        if (!s->all->has[WITH_VM_KINDS])
            continue;
        v->kind = draw_kind(s, percent_local);
        v->is_unborn = vm >= ALL_RULED_VMS && all_percent(s, 15);
        v->is_deleted = v->is_unborn;
        v->is_spare = vm >= ALL_RULED_VMS && !v->is_unborn && all_percent(s, 15);
        s->ha->vms[vm].shut_down = v->is_unborn || v->is_spare;
    }
}

void all_describe_vm(const struct sim *s, int vm, Skein__VmDetail *detail)
{
    static char *blockers[] = {(char *)"BLOCKED: it has a device of its host; detach the device"};
    enum all_vm_kind kind = s->all->vms[vm].kind;
    CODEC_SET(detail, local_disk_mib, kind == KIND_LOCAL_DISK ? LOCAL_DISK_MIB : 0);
    detail->blockers = blockers;
    detail->n_blockers = kind == KIND_IMMOVABLE;
    static char *networks[] = {(char *)"lan"};
    detail->networks = networks;
    detail->n_networks = s->all->vms[vm].has_address;
    if (!s->all->vms[vm].moves_by_difference)
        return;
    static Skein__DiskImage images[SIM_VMS_MAX], *disks[SIM_VMS_MAX];
    static char paths[SIM_VMS_MAX][DISK_NAME];
    snprintf(paths[vm], sizeof paths[vm], "/images/vm%d.img", vm + 1);
    images[vm] = (Skein__DiskImage)SKEIN__DISK_IMAGE__INIT;
    images[vm].target = (char *)"vda";
    images[vm].format = (char *)"raw";
    images[vm].path = paths[vm];
    disks[vm] = &images[vm];
    detail->disks = &disks[vm];
    detail->n_disks = 1;
    detail->overlay_obstacle = (char *)"";
}

/* ---- the whole ---- */

static void trace_layout(const struct sim *s)
{
    static const char *const services[] = {"in service", "in maintenance", "in maintenance and off",
                                           "off"};
    static const char *const kinds[] = {"has a shared disk", "has a local disk", "cannot move"};
    for (int i = 0; i < s->n_hosts; i++)
        SIM_TRACE(s, "hv%d is %s%s", i + 1, services[s->all->hosts[i].service],
                  all_is_witness(s, i) ? ", as the witness" : "");
    for (int vm = 0; vm < s->n_vms; vm++)
        SIM_TRACE(s, "vm%d %s%s", vm + 1, kinds[s->all->vms[vm].kind],
                  s->ha->vms[vm].is_gold ? ", and has the tag " ALL_VM_TAG : "");
}

void all_draw_layout(struct sim *s)
{
    /* A full queue matters only if urgent work arrives. */
    if (s->all->has[WITH_BURSTS])
        s->all->has[WITH_HA] = s->all->has[WITH_HOST_FAULTS] = s->all->has[WITH_GUESTS] = true;
    /* Approval rules need plans to select. */
    if (s->all->has[WITH_APPROVALS])
        s->all->has[WITH_DRAINS] = true;
    if (s->all->has[WITH_SLEEPING_VOTER])
        s->all->has[WITH_STANDBY] = s->all->has[WITH_POLICIES] = true;
    draw_size(s);
    if (s->all->has[WITH_RETIRED])
        draw_retired_hosts(s);
    draw_vms(s);
    trace_layout(s);
}
