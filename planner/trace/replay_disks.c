/* replay_disks.c - the local disks of the VMs that move in a replay.
 *
 * A host keeps a copy when a VM leaves, and the disks then change at the rate that agents assume
 * (kept_copies.h). A VM without a list of files is taken to move by difference, which is the
 * default of a real cluster. */
#include "planner/core/model/kept_copies.h"
#include "planner/trace/replay_parts.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define HOUR_MS ((msec)3600000)
#define HOURS_PER_DAY 24
#define WHOLE_VM (-1) /* in place of a file's index */

static json_t *get_file(json_t *vm, int file)
{
    return file == WHOLE_VM ? vm : json_array_get(json_object_get(vm, "files"), (size_t)file);
}

static int count_files(const struct fleet_vm *vm)
{
    return (int)json_array_size(json_object_get(vm->doc, "files"));
}

static int get_first_file(const struct fleet_vm *vm)
{
    return count_files(vm) > 0 ? 0 : WHOLE_VM;
}

static int64_t get_file_mib(const struct fleet_vm *vm, int file)
{
    const char *key = file == WHOLE_VM ? "local_disk_mib" : "mib";
    return (int64_t)json_number_value(json_object_get(get_file(vm->doc, file), key));
}

static void add_copy(struct fleet_vm *vm, struct fleet_copy copy)
{
    ARRAY_APPEND(vm->copies, vm->n_copies, vm->cap_copies, copy);
}

static void read_copies(const struct replay *r, struct fleet_vm *vm, int file)
{
    JSON_EACH (copy, json_object_get(get_file(vm->doc, file), "kept_copies")) {
        int host = fleet_host_named(r, text_of(copy, "host"));
        int64_t mib = (int64_t)json_number_value(json_object_get(copy, "unchanged_mib"));
        if (host >= 0)
            add_copy(vm, (struct fleet_copy){file, host, mib, r->now});
    }
}

void fleet_init_disks(struct replay *r)
{
    const json_t *budget = json_at(r->doc, "limits.write_budget_gib");
    r->write_budget_gib =
        json_is_number(budget) ? (int64_t)json_number_value(budget) : WRITE_BUDGET_DEFAULT_GIB;
    for (struct fleet_host *h = r->hosts; h < r->hosts + r->t->n_hosts; h++)
        h->charge = (struct write_charge){
            (int64_t)json_number_value(json_at(h->doc, "power.written_mib")), r->now};
    for (struct fleet_vm *vm = r->vms; vm < r->vms + r->n_vms; vm++) {
        if (get_file_mib(vm, WHOLE_VM) <= 0)
            continue;
        const char *tag =
            json_string_value(json_object_get(json_at(vm->doc, "tags"), STORAGE_KEEP_COPIES_KEY));
        if (count_files(vm) == 0 && json_object_get(vm->doc, "by_difference") == NULL)
            json_object_set_new(vm->doc, "by_difference",
                                json_boolean(storage_keep_copies_setting_is_on(tag)));
        for (int file = get_first_file(vm); file < count_files(vm); file++)
            read_copies(r, vm, file);
    }
}

/* An hour counts as soon as it has begun. */
static int64_t get_unchanged_mib(const struct replay *r, const struct fleet_vm *vm,
                                 const struct fleet_copy *copy)
{
    int64_t hours = r->now / HOUR_MS - copy->since / HOUR_MS + 1;
    int64_t changed = sat_mul(get_file_mib(vm, copy->file), hours) / HOURS_PER_DAY *
                      KEPT_COPIES_DAILY_CHANGE_PERMILLE / 1000;
    return MAX(copy->unchanged_mib - changed, (int64_t)0);
}

/* Removes the host's copies, and returns the data in them that is still up to date. */
static int64_t take_copies(const struct replay *r, struct fleet_vm *vm, int host)
{
    int64_t mib = 0;
    size_t n = 0;
    for (size_t i = 0; i < vm->n_copies; i++) {
        if (vm->copies[i].host == host)
            mib = sat_add(mib, get_unchanged_mib(r, vm, &vm->copies[i]));
        else
            vm->copies[n++] = vm->copies[i];
    }
    vm->n_copies = n;
    return mib;
}

static void write_copies(const struct replay *r, struct fleet_vm *vm)
{
    json_t *doc = fleet_edit_vm(vm);
    for (int file = get_first_file(vm); file < count_files(vm); file++)
        json_object_del(get_file(doc, file), "kept_copies");
    for (size_t i = 0; i < vm->n_copies; i++) {
        const struct fleet_copy *copy = &vm->copies[i];
        json_array_append_new(json_put_array(get_file(doc, copy->file), "kept_copies"),
                              json_pack("{s:s, s:I}", "host", r->hosts[copy->host].name,
                                        "unchanged_mib",
                                        (json_int_t)get_unchanged_mib(r, vm, copy)));
    }
    vm->written.copies_hour = r->now / HOUR_MS;
}

/* Returns the local pool that the VM names, or else the one with the most free space, or NULL. */
static json_t *find_pool(const struct fleet_host *h, const struct fleet_vm *vm)
{
    json_t *best = NULL;
    JSON_EACH (pool, json_object_get(h->doc, "storage")) {
        if (json_path_is_true(pool, "shared") || !json_is_number(json_at(pool, "free_mib")))
            continue;
        if (json_list_contains(json_at(vm->doc, "storage"), text_of(pool, "name")))
            return pool;
        if (best == NULL || number_at(pool, "free_mib") > number_at(best, "free_mib"))
            best = pool;
    }
    return best;
}

static void add_free_space(json_t *pool, int64_t mib)
{
    if (pool == NULL)
        return;
    int64_t free_mib = MAX(sat_add(number_at(pool, "free_mib"), mib), (int64_t)0);
    if (number_at(pool, "total_mib") > 0)
        free_mib = MIN(free_mib, number_at(pool, "total_mib"));
    json_object_set_new(pool, "free_mib", json_integer(free_mib));
}

void fleet_copy_disks(struct replay *r, const struct fleet_act *a)
{
    struct fleet_vm *vm = &r->vms[a->vm];
    struct fleet_host *to = &r->hosts[a->to];
    if (!a->copies_disks || get_file_mib(vm, WHOLE_VM) <= 0)
        return;
    /* A kept copy counts as free space, because it gives way when space is needed. */
    if (vm->host >= 0)
        add_free_space(find_pool(&r->hosts[vm->host], vm), get_file_mib(vm, WHOLE_VM));
    add_free_space(find_pool(to, vm), -get_file_mib(vm, WHOLE_VM));
    int64_t unchanged_mib = take_copies(r, vm, a->to);
    int64_t mib = MAX(get_file_mib(vm, WHOLE_VM) - unchanged_mib, (int64_t)0);
    for (int file = get_first_file(vm); file < count_files(vm) && vm->host >= 0; file++)
        if (json_path_is_true(get_file(vm->doc, file), "by_difference"))
            add_copy(vm, (struct fleet_copy){file, vm->host, get_file_mib(vm, file), r->now});
    write_copies(r, vm);
    if (a->saves_power)
        write_budget_charge(&to->charge, r->write_budget_gib, mib, r->now);
    to->written_mib += (double)mib;
    r->totals.written_mib += (double)mib;
}

void fleet_update_disks(struct replay *r)
{
    for (struct fleet_vm *vm = r->vms; vm < r->vms + r->n_vms; vm++)
        if (vm->n_copies > 0 && vm->written.copies_hour != r->now / HOUR_MS)
            write_copies(r, vm);
    for (struct fleet_host *h = r->hosts; h < r->hosts + r->t->n_hosts; h++)
        if (h->charge.mib > 0)
            json_object_set_new(
                json_put_object(h->doc, "power"), "written_mib",
                json_integer(write_budget_get_unpaid_mib(h->charge, r->write_budget_gib, r->now)));
}
