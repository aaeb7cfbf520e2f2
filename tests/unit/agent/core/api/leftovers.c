/* When a disk that was kept after a move to another site may be released or replaced. */
#include "tests/unit/agent/core/api/api_fixture.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/storage/shared_files.h"

/* web1 runs on the leader hv1, and hv2 has kept its disk. */
static struct world *moved_world(void)
{
    struct world *w = world_new("hv1");
    Skein__Leftover kept = SKEIN__LEFTOVER__INIT, *leftovers[] = {&kept};
    Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    kept.path = (char *)"/old/web.img";
    kept.copy = (char *)"/new/web.img";
    kept.uuid = (char *)UUID;
    capability.host = (char *)"hv2";
    capability.leftovers = leftovers;
    capability.n_leftovers = 1;
    view_capability(w->view, &capability, w->step.now);
    return w;
}

/* Reports a host with one VM. With a backing file, which is shared, the VM is a shut-off clone.
 * Without a path, the VM has not been examined yet. */
static void report(struct world *w, const char *host, const char *path, const char *backing)
{
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms[] = {&vm};
    Skein__DiskImage disk = SKEIN__DISK_IMAGE__INIT, *disks[] = {&disk};
    Skein__DiskLayer layer = SKEIN__DISK_LAYER__INIT, *reads[] = {&layer};
    bool is_clone = backing != NULL;
    summary.host = (char *)host;
    summary.has_incarnation = summary.has_sequence = 1;
    summary.incarnation = 1;
    summary.sequence = ++w->token + 1;
    layer.path = (char *)backing;
    layer.has_shared = layer.shared = 1;
    disk.path = (char *)path;
    disk.reads = reads;
    disk.n_reads = is_clone;
    vm.uuid = (char *)(is_clone ? UUID2 : UUID);
    vm.name = (char *)(is_clone ? "clone" : "web1");
    vm.has_state = 1;
    vm.state = is_clone ? SKEIN__VM_STATE__VM_STOPPED : SKEIN__VM_STATE__VM_RUNNING;
    vm.disks = disks;
    detail.summary = &summary;
    detail.vms = vms;
    vm.has_pending = vm.pending = path == NULL;
    vm.n_disks = !vm.pending;
    detail.n_vms = 1;
    view_detail(w->view, &detail, w->step.now, strcmp(host, w->conf.host) == 0);
}

static void the_disk_of_a_vm_on_the_leader_can_be_released(void **state _unused_)
{
    struct world *w = moved_world();
    report(w, "hv1", "/new/web.img", NULL);
    call(w, "GET", "/v1/leftovers", NULL, NULL);
    _cleanup_json_ json_t *body = answered(w, 200);
    assert_null(text_in(body, "leftovers.0.release.obstacle"));
    assert_string_equal(text_in(body, "leftovers.0.release.runs_on"), "hv1");
    world_free(w);
}

static void a_return_does_not_replace_an_exported_backing_file(void **state _unused_)
{
    struct err err = {0};
    struct world *w = moved_world();
    report(w, "hv1", "/new/web.img", NULL);
    const struct migration_choice how = {.storage = MIGRATE_STORAGE_ALL, .between_sites = true};
    const struct site_map map = {.directories = "/new=/old"};
    const Skein__VmDetail *vm;
    assert_int_equal(reports_recall_vm(view_find(w->view, "hv1"), UUID, &vm), TRI_YES);
    const struct disk_move move = {vm, &how, "hv2", &map};
    report(w, "hv3", "/images/clone.img", "/mnt/hv2/other.img");
    assert_ok(shared_files_check_return(w->view, &move, &err), &err);
    report(w, "hv3", "/images/clone.img", "/mnt/hv2/web.img");
    assert_err(shared_files_check_return(w->view, &move, &err), &err, ERR_INCOMPATIBLE,
               "cannot replace /old/web.img on hv2, because VM clone");
    report(w, "hv3", NULL, "/mnt/hv2/web.img");
    assert_err(shared_files_check_return(w->view, &move, &err), &err, ERR_UNAVAILABLE,
               "until the disks of VM clone are known");
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_disk_of_a_vm_on_the_leader_can_be_released),
        cmocka_unit_test(a_return_does_not_replace_an_exported_backing_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
