#include "planner/worker/shared/tally.h"

#include <stdio.h>

#include "planner/core/model/model_extend.h"
#include "proto/json_read.h"

static const struct tally_item uncovered = {.group = MODEL_NONE, .max = INT64_MAX};

static int group_number(json_t *groups, const char *name)
{
    if (json_object_get(groups, name) == NULL)
        json_object_set_new(groups, name, json_integer((json_int_t)json_object_size(groups)));
    return (int)json_integer_value(json_object_get(groups, name));
}

/* An error, such as a tag that is not a number, affects only that host or VM. */
static struct tally_item read_item(struct tally *t, struct hooks *k, enum numbers_of of, int index)
{
    struct tally_item item = uncovered;
    struct hook_limit_entry entry;
    item.has_failed = hook_limit_entry(k, &t->limit, of, index, &entry, NULL) < 0;
    if (item.has_failed || !entry.is_covered || (of == OF_VMS && entry.amount <= 0))
        return item;
    json_t *groups = of == OF_VMS ? t->vm_groups : t->host_groups;
    item.group = group_number(groups, entry.group);
    item.name = json_object_iter_key(json_object_iter_at(groups, entry.group));
    item.max = entry.max != QUANTITY_UNKNOWN ? entry.max : INT64_MAX;
    item.amount = entry.amount;
    return item;
}

static struct tally_item read_host(struct tally *t, struct hooks *k, int host)
{
    const struct model_host *h = &k->model->hosts[host];
    if (strcmp(h->name, MODEL_STAGING_HOST) == 0)
        return uncovered;
    struct tally_item item = read_item(t, k, OF_HOSTS, host);
    if (item.amount == QUANTITY_UNKNOWN) {
        item.amount = 0;
        return item;
    }
    for (int i = 0; i < h->n_vms; i++)
        item.amount = sat_sub(item.amount, t->vms[h->vms[i]].amount);
    return item;
}

/* If a woken host's `used` is unknown, it counts like the running host with the highest base. */
static void read_wake_amounts(struct tally *t, struct hooks *k)
{
    const struct model *m = k->model;
    milli highest = 0;
    for (int h = 0; h < m->n_hosts; h++)
        highest = MAX(highest, t->hosts[h].amount);
    for (int h = 0; h < m->n_hosts; h++) {
        if (m->hosts[h].state != HOST_STANDBY || t->hosts[h].group == MODEL_NONE)
            continue;
        api_show_woken(k->api, h, true);
        milli woken = read_item(t, k, OF_HOSTS, h).amount;
        api_show_woken(k->api, h, false);
        if (woken == QUANTITY_UNKNOWN)
            woken = highest;
        t->hosts[h].wake_amount = MAX(sat_sub(woken, t->hosts[h].amount), (milli)0);
    }
}

void tally_init(struct tally *t, struct hooks *k, const struct hook_limit *limit, const int *at)
{
    const struct model *m = k->model;
    size_t n_hosts = (size_t)m->n_hosts + 1, n_vms = (size_t)m->n_vms + 1;
    *t = (struct tally){.limit = *limit,
                        .hooks = k,
                        .at = at,
                        .hosts = xcalloc(n_hosts, sizeof *t->hosts),
                        .vms = xcalloc(n_vms, sizeof *t->vms),
                        .host_groups = json_object(),
                        .vm_groups = json_object(),
                        .first_vm = xcalloc(n_vms, sizeof *t->first_vm),
                        .next_vm = xcalloc(n_vms, sizeof *t->next_vm),
                        .summed_group = MODEL_NONE,
                        .sums = xcalloc(n_hosts, sizeof *t->sums)};
    for (int v = 0; v < m->n_vms; v++) {
        const struct model_vm *vm = &m->vms[v];
        bool counts =
            vm->host != MODEL_NONE && vm_takes_resources(vm) && policy_in_scope(k->policy, vm);
        t->first_vm[v] = MODEL_NONE; /* a VM's group number is at most its own index */
        t->vms[v] = counts ? read_item(t, k, OF_VMS, v) : uncovered;
        if (t->vms[v].group == MODEL_NONE)
            continue;
        t->next_vm[v] = t->first_vm[t->vms[v].group];
        t->first_vm[t->vms[v].group] = v;
    }
    for (int h = 0; h < m->n_hosts; h++)
        t->hosts[h] = read_host(t, k, h);
    read_wake_amounts(t, k);
}

void tally_release(struct tally *t)
{
    free(t->hosts);
    free(t->vms);
    free(t->first_vm);
    free(t->next_vm);
    free(t->sums);
    json_decref(t->host_groups);
    json_decref(t->vm_groups);
}

static void add_to_sum(struct tally *t, int host, milli amount)
{
    int group = t->hosts[host].group;
    if (group != MODEL_NONE)
        t->sums[group] = sat_add(t->sums[group], amount);
}

/* The limit must cover both the VM and the host. */
static milli sum_of(struct tally *t, int vm, int host)
{
    if (t->summed_group != t->vms[vm].group) {
        t->summed_group = t->vms[vm].group;
        memset(t->sums, 0, json_object_size(t->host_groups) * sizeof *t->sums);
        for (int h = 0; h < t->hooks->model->n_hosts; h++)
            add_to_sum(t, h, t->hosts[h].amount);
        for (int v = t->first_vm[t->summed_group]; v != MODEL_NONE; v = t->next_vm[v])
            add_to_sum(t, t->at[v], t->vms[v].amount);
    }
    return t->sums[t->hosts[host].group];
}

static milli max_of(const struct tally *t, int vm, int host)
{
    return MIN(t->vms[vm].max, t->hosts[host].max);
}

/* A host in standby wakes for its first VM. */
static void count_arrival(struct tally *t, int host, int change)
{
    if (host == MODEL_NONE || t->hosts[host].wake_amount == 0)
        return;
    struct tally_item *h = &t->hosts[host];
    bool was_woken = h->n_arrivals > 0;
    h->n_arrivals += change;
    if (was_woken == (h->n_arrivals > 0))
        return;
    h->amount = sat_add(h->amount, change * h->wake_amount);
    add_to_sum(t, host, change * h->wake_amount);
}

void tally_drop_host(struct tally *t, int host)
{
    t->hosts[host] = uncovered;
    t->summed_group = MODEL_NONE;
}

void tally_move(struct tally *t, int vm, int to)
{
    count_arrival(t, t->at[vm], -1);
    count_arrival(t, to, 1);
    if (t->vms[vm].group == MODEL_NONE || t->vms[vm].group != t->summed_group)
        return;
    add_to_sum(t, t->at[vm], -t->vms[vm].amount);
    add_to_sum(t, to, t->vms[vm].amount);
}

static void describe(const struct tally *t, int vm, int host, const char *verb, milli sum,
                     char ret[FIT_TEXT_MAX])
{
    const char *owner = t->vms[vm].name;
    sandbox_text(ret, FIT_TEXT_MAX, "%s %s %.12g %s%s%s, and the limit is %.12g",
                 t->hosts[host].name, verb, (double)sum / 1000, t->limit.name,
                 owner[0] != '\0' ? " of " : "", owner, (double)max_of(t, vm, host) / 1000);
}

bool tally_refuses(struct tally *t, int vm, int host, struct planner_verdict *ret)
{
    const struct tally_item *v = &t->vms[vm], *h = &t->hosts[host];
    if (v->has_failed || (v->group != MODEL_NONE && h->has_failed)) {
        snprintf(ret->code, sizeof ret->code, "%s", fit_code_name(FIT_POLICY_ERROR));
        sandbox_text(ret->message, sizeof ret->message, "%s",
                     t->hooks->policy->health[HOOK_LIMITS].last_error);
        return true;
    }
    if (v->group == MODEL_NONE || h->group == MODEL_NONE)
        return false;
    milli added = h->n_arrivals == 0 ? h->wake_amount : 0;
    if (h->group != t->hosts[t->at[vm]].group)
        added = sat_add(added, v->amount);
    if (added == 0)
        return false;
    milli sum = sat_add(sum_of(t, vm, host), added);
    if (sum <= max_of(t, vm, host))
        return false;
    snprintf(ret->code, sizeof ret->code, "%s", fit_code_name(FIT_POLICY));
    describe(t, vm, host, "would have", sum, ret->message);
    return true;
}

milli tally_excess(struct tally *t, int vm)
{
    int host = t->at[vm];
    if (t->vms[vm].group == MODEL_NONE || t->hosts[host].group == MODEL_NONE)
        return 0;
    milli sum = sum_of(t, vm, host), max = max_of(t, vm, host);
    return sum > max ? sum - max : 0;
}

void tally_describe_excess(struct tally *t, int vm, char ret[FIT_TEXT_MAX])
{
    describe(t, vm, t->at[vm], "has", sum_of(t, vm, t->at[vm]), ret);
}

const char *tally_why_idle(const struct tally *t)
{
    const struct model *m = t->hooks->model;
    if (json_object_size(t->vm_groups) == 0)
        return "`load` or `each` is nil or 0 for every VM";
    if (json_object_size(t->host_groups) == 0)
        return "`per` is nil for every host";
    for (int h = 0; h < m->n_hosts; h++)
        if (t->hosts[h].max != INT64_MAX)
            return NULL;
    for (int v = 0; v < m->n_vms; v++)
        if (t->vms[v].max != INT64_MAX)
            return NULL;
    return "`max` is nil everywhere";
}
