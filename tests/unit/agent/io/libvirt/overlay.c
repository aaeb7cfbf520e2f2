/* The obstacles to an overlay that a host sees, and the overlay of a VM that is shut off. The VM is
 * one of libvirt's test driver, and its disks are real files. */
#include "tests/lib/test.h"

#include <libvirt/libvirt-qemu.h>
#include <unistd.h>

#include "agent/io/host/storage/files.h"
#include "agent/io/host/storage/image.h"
#include "agent/io/libvirt/storage/overlay.h"
#include "agent/io/libvirt/storage/overlay_obstacles.h"
#include "agent/io/libvirt/storage/overlay_offline.h"
#include "agent/io/libvirt/vm/backup.h"
#include "agent/io/libvirt/vm/gate_probe.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/codec.h"

#define UUID "00000000-0000-4000-8000-000000000001"
#define OVERLAY "disk" OVERLAY_SUFFIX

static char directory[] = "/tmp/skein-overlay-XXXXXX";
static char *disk, *overlay;
static virConnectPtr conn;
static virDomainPtr dom;

static void run(const char *command)
{
    assert_int_equal(system(command), 0); /* NOLINT(cert-env33-c): it prepares the files */
}

/* With a format, the disk is under its overlay. */
static char *format_vm(const char *path, const char *format)
{
    _cleanup_(freep) char *below =
        xasprintf("<backingStore type='file'><format type='%s'/><source file='%s'/></backingStore>",
                  or_empty(format), disk);
    return xasprintf("<domain type='test'><name>db</name><uuid>" UUID "</uuid>"
                     "<memory>1024</memory><os><type>hvm</type></os><devices><disk type='file'>"
                     "<driver type='qcow2'/><source file='%s'/>%s<target dev='vda'/></disk>"
                     "</devices></domain>",
                     path, format != NULL ? below : "");
}

static void define(const char *path, const char *format)
{
    _cleanup_(freep) char *xml = format_vm(path, format);
    libvirt_domp(&dom);
    dom = virDomainDefineXML(conn, xml);
    assert_non_null(dom);
}

static int set_up(void **state _unused_)
{
    strcpy(directory + strlen(directory) - 6, "XXXXXX");
    assert_non_null(mkdtemp(directory));
    disk = xasprintf("%s/disk", directory);
    overlay = xasprintf("%s/" OVERLAY, directory);
    file_records_open(NULL);
    conn = virConnectOpen("test:///default");
    assert_non_null(conn);
    define(disk, NULL);
    return chdir(directory);
}

static int tear_down(void **state _unused_)
{
    _cleanup_(freep) char *command = xasprintf("rm -r %s", directory);
    file_record_forget(overlay);
    virDomainFree(TAKE_PTR(dom));
    virConnectClose(conn);
    free(disk);
    free(overlay);
    return chdir("/") < 0 ? -1 : system(command); /* NOLINT(cert-env33-c) */
}

/* ---- obstacles ---- */

static void expect_obstacle(const char *lock_manager, size_t n_pools, const char *words)
{
    Skein__HostCapability home = SKEIN__HOST_CAPABILITY__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    Skein__DiskImage image = SKEIN__DISK_IMAGE__INIT, *images = &image;
    struct host_pool pool = {.xml = {.type = (char *)"dir", .path = directory}};
    const struct host_pools pools = {.items = &pool, .n = n_pools, .mounts = (char *)""};
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, 0);
    home.lock_manager = (char *)lock_manager;
    image.target = (char *)"vda";
    image.path = disk;
    vm.uuid = (char *)UUID;
    vm.disks = &images;
    vm.n_disks = 1;
    overlay_obstacles_describe(dom, text, &home, &pools,
                               &(struct domain_xml){.vm = &vm, .active = true});
    if (strstr(vm.overlay_obstacle, words) == NULL)
        fail_msg("the obstacle is \"%s\"", vm.overlay_obstacle);
    free(vm.overlay_obstacle);
}

static void host_finds_its_own_obstacles(void **state _unused_)
{
    assert_int_equal(virDomainCreate(dom), 0);
    run("touch file; ln -s file disk");
    expect_obstacle("sanlock", 1, "lock manager");
    expect_obstacle("lockd", 0, "not in a storage pool");
    expect_obstacle("lockd", 1, "symbolic link");
    run("mv file disk; touch " OVERLAY);
    expect_obstacle("none", 1, "another file has the name");
    define("/another/disk", NULL);
    expect_obstacle("none", 1, "persistent definition");
    assert_int_equal(virDomainUndefine(dom), 0);
    expect_obstacle("none", 1, "transient");
}

static void old_apparmor_allows_one_disk(void **state _unused_)
{
    static const char apparmor[] = "<seclabel type='dynamic' model='apparmor'/>";
    assert_null(overlay_obstacles_judge_confinement(apparmor, 11003000, 1));
    assert_non_null(overlay_obstacles_judge_confinement(apparmor, 11003000, 2));
    assert_null(overlay_obstacles_judge_confinement(apparmor, 12001000, 2));
}

/* This tests only the decision, from libvirt's definition. No kernel enforces the label. */
static void selinux_gets_the_full_mirror(void **state _unused_)
{
    _cleanup_(freep) char *plain = format_vm(disk, NULL);
    _cleanup_(freep) char *labelled =
        xasprintf("%.*s<seclabel type='static' model='selinux' relabel='yes'>"
                  "<label>system_u:system_r:svirt_t:s0:c1,c2</label></seclabel></domain>",
                  (int)(strlen(plain) - strlen("</domain>")), plain);
    libvirt_domp(&dom);
    dom = virDomainDefineXML(conn, labelled);
    assert_int_equal(virDomainCreate(dom), 0);
    expect_obstacle("lockd", 1, "SELinux");
    assert_int_equal(virDomainDestroy(dom), 0);
}

/* qemu-io answers a command only when it has opened the image. */
static FILE *open_in_qemu(const char *arguments)
{
    _cleanup_(freep) char *command = xasprintf("exec qemu-io %s >said", arguments);
    run(": >said");
    FILE *qemu = popen(command, "w"); /* NOLINT(cert-env33-c) */
    assert_non_null(qemu);
    fputs("length\n", qemu);
    fflush(qemu);
    run("timeout 300 sh -c 'until grep -q MiB said; do sleep 0.01; done'");
    return qemu;
}

static void disk_is_frozen_only_when_qemu_cannot_write(void **state _unused_)
{
    run("qemu-img create -q -f qcow2 disk 4M");
    for (int is_read_only = 0; is_read_only < 2; is_read_only++) {
        FILE *qemu = open_in_qemu(is_read_only ? "-r disk" : "disk");
        assert_int_equal(files_is_at_rest(disk), is_read_only);
        assert_int_equal(pclose(qemu), 0);
    }
}

/* ---- a VM that is shut off ---- */

/* The overlay has a write and a zeroed range, and its header names another backing file. */
static void make_overlay(const char *format, struct file_record *ret)
{
    struct err err;
    _cleanup_(freep) char *create =
        xasprintf("qemu-img create -q -f %s disk 4M && qemu-io -f %s -c 'write -q -P 1 0 4M' "
                  "disk && cp disk decoy && cp disk old && chmod 440 disk",
                  format, format);
    _cleanup_(freep) char *write = xasprintf(
        "qemu-img create -q -f qcow2 -F %s -b decoy new && qemu-io -c 'write -q -P 2 1M 4k' "
        "-c 'write -q -zu 2M 1M' new && cat new >" OVERLAY " && qemu-img convert new expected",
        format);
    run(create);
    assert_ok(overlay_create(&(struct hv_move){.uuid = UUID, .vm = "db"}, disk, &err), &err);
    run(write);
    assert_true(file_record_get(overlay, ret));
    define(overlay, format);
}

static void check_merge(const char *format)
{
    struct file_record record;
    struct err err = {0};
    int rc;
    make_overlay(format, &record);
    while ((rc = overlay_offline_commit(&record, format, &err)) > 0)
        usleep(1000);
    assert_ok(rc, &err);
    _cleanup_(freep) char *compare =
        xasprintf("qemu-img compare -q -f %s -F raw disk expected", format);
    run(compare);
    run("cmp decoy old && cmp new " OVERLAY " && test $(stat -c %a disk) = 440");

    assert_ok(overlay_offline_redefine(dom, &record, format, &err), &err);
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, 0);
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    assert_ok(disk_chains_parse(text, &chains, &err), &err);
    assert_int_equal(chains.items[0].n_layers, 1);
    assert_string_equal(chains.items[0].layers[0].path, disk);
    assert_string_equal(chains.items[0].layers[0].format, format);
}

static void raw_disk_is_merged_offline(void **state _unused_)
{
    check_merge("raw");
}

static void qcow2_disk_is_merged_offline(void **state _unused_)
{
    check_merge("qcow2");
}

static void expect_start_to_be_refused(void)
{
    struct err err;
    define(disk, NULL);
    run("touch -d '1 hour' disk"); /* the VM has run without its overlay */
    assert_err(overlay_prepare_start(NULL, conn, UUID, &err), &err, ERR_CONFLICT,
               "without its latest writes");
    run("test -s " OVERLAY " && cmp disk old");
}

static void start_never_bypasses_an_overlay(void **state _unused_)
{
    struct file_record record;
    make_overlay("raw", &record);
    expect_start_to_be_refused();
}

static int ask_gate(const char *path, const char *format)
{
    _cleanup_(freep) char *xml = format_vm(path, format);
    return overlay_check_for_gate(directory, xml, &(struct err){0});
}

static void gate_refuses_only_a_bypass(void **state _unused_)
{
    struct file_record record;
    file_records_open(directory);
    assert_false(start_gate_is_needed(directory));
    make_overlay("raw", &record);
    assert_true(start_gate_is_needed(directory));
    file_records_open(NULL); /* the hook is another process */
    assert_int_equal(ask_gate(disk, NULL), -ERR_CONFLICT);
    assert_int_equal(ask_gate(overlay, "raw"), 0);
    assert_int_equal(ask_gate("/another/disk", NULL), 0);
    run("qemu-img create -q -f qcow2 -F raw -b disk " OVERLAY);
    assert_int_equal(ask_gate(disk, NULL), 0);
    run("rm " OVERLAY);
    assert_int_equal(ask_gate(disk, NULL), 0);
}

static void overlay_that_was_written_after_its_merge_stays(void **state _unused_)
{
    struct file_record record;
    struct err err;
    make_overlay("raw", &record);
    file_record_seal(&record);
    record.is_merged = true;
    assert_ok(file_record_put(&record, &err), &err);
    run("qemu-io -c 'write -q -P 3 0 4k' " OVERLAY);
    expect_start_to_be_refused();
}

/* A power cut during the pivot leaves the mark, and the definition with the overlay. */
static void cut_power_during_pivot(const char *format, const char *later_write)
{
    struct file_record record;
    struct err err;
    _cleanup_(freep) char *commit = xasprintf(
        "chmod 640 disk && qemu-img rebase -u -F %s -b disk " OVERLAY
        " && qemu-img commit -q -d " OVERLAY " && %s && cp disk old && cp " OVERLAY " new",
        format, later_write);
    file_records_open(directory);
    make_overlay(format, &record);
    run(commit);
    record.is_merged = true;
    assert_ok(file_record_put(&record, &err), &err);
    file_records_open(directory);
}

static void expect_both_files_to_stay(void)
{
    struct err err;
    for (int boot = 0; boot < 2; boot++) {
        assert_err(overlay_prepare_start(NULL, conn, UUID, &err), &err, ERR_CONFLICT,
                   "may have newer writes");
        run("cmp disk old && cmp new " OVERLAY);
        assert_int_equal(ask_gate(overlay, "raw"), -ERR_CONFLICT);
    }
}

static void overlay_never_replaces_a_write_after_the_pivot(void **state _unused_)
{
    cut_power_during_pivot("raw", "qemu-io -f raw -c 'write -q -P 3 1M 4k' disk");
    expect_both_files_to_stay();
}

static void write_before_the_pivot_is_never_dropped(void **state _unused_)
{
    cut_power_during_pivot("raw", "qemu-io -c 'write -q -P 3 1M 4k' " OVERLAY);
    expect_both_files_to_stay();
}

static void expect_finding(const char *words)
{
    struct libvirt lv = {.lock = PTHREAD_MUTEX_INITIALIZER};
    Skein__HostCapability *cap = codec_new_message(&skein__host_capability__descriptor);
    overlay_scan(&(struct libvirt_call){.lv = &lv, .conn = conn}, cap);
    assert_int_equal(cap->n_unresponsive, 1);
    assert_non_null(strstr(cap->unresponsive[0]->message, words));
    skein__host_capability__free_unpacked(cap, NULL);
}

static void overlay_of_only_the_definition_is_not_merged(void **state _unused_)
{
    struct file_record record;
    struct err err;
    file_records_open(directory);
    assert_int_equal(virDomainCreate(dom), 0);
    make_overlay("raw", &record);
    record.in_progress = false;
    assert_ok(file_record_put(&record, &err), &err);
    run("chmod 640 disk && qemu-io -f raw -c 'write -q -P 3 1M 4k' disk && cp disk old");

    expect_finding("only the VM's persistent definition");
    assert_int_equal(virDomainDestroy(dom), 0);
    expect_both_files_to_stay();
}

/* A QEMU that has the overlay open, for libvirt's test driver, which has no monitor. */
static struct {
    FILE *process;
    bool uses_overlay, has_format_node;
} qemu_of_vm;

int virDomainQemuMonitorCommand(virDomainPtr domain _unused_, const char *cmd, char **result,
                                unsigned int flags _unused_)
{
    if (qemu_of_vm.process == NULL)
        return -1;
    if (strstr(cmd, "query-named-block-nodes") != NULL) {
        _cleanup_json_ json_t *reply = json_pack(
            "{s:[{s:s, s:s, s:s}, {s:s, s:s, s:o}, {s:s, s:s, s:s}]}", "return", "node-name",
            "storage", "drv", "file", "file", overlay, "node-name", "format", "drv", "qcow2",
            "file", json_sprintf("json:{\"file\": {\"filename\": \"%s\"}}", overlay), "node-name",
            "disk", "drv", "file", "file", disk);
        *result = json_dumps(reply, 0);
        return 0;
    }
    bool is_format = strstr(cmd, "\"format\"") != NULL;
    assert_true(is_format || strstr(cmd, "\"storage\"") != NULL);
    if (qemu_of_vm.uses_overlay || (!is_format && qemu_of_vm.has_format_node)) {
        *result = xstrdup("{\"error\": {\"desc\": \"the node is in use\"}}");
        return 0;
    }
    qemu_of_vm.has_format_node = false;
    if (!is_format)
        assert_int_equal(pclose(TAKE_PTR(qemu_of_vm.process)), 0);
    *result = xstrdup("{\"return\": {}}");
    return 0;
}

/* libvirtd has died within the snapshot. The overlay looks blank until QEMU flushes its writes. */
static void overlay_that_only_qemu_knows_stays_while_in_use(void **state _unused_)
{
    struct file_record record;
    struct err err;
    assert_int_equal(virDomainCreate(dom), 0);
    make_overlay("raw", &record);
    define(disk, NULL);
    record.in_progress = false;
    assert_ok(file_record_put(&record, &err), &err);
    run("qemu-img create -q -f qcow2 -F raw -b disk " OVERLAY);

    qemu_of_vm.process = open_in_qemu(OVERLAY);
    qemu_of_vm.uses_overlay = qemu_of_vm.has_format_node = true;
    expect_finding("QEMU has it open, but libvirt does not know that");
    run("test -s " OVERLAY);

    struct hypervisor *hv = NULL;
    Skein__HostCapability cap = SKEIN__HOST_CAPABILITY__INIT;
    assert_ok(
        hypervisor_libvirt_ops.open(&(struct hypervisor_conf){0}, "test:///default", &hv, &err),
        &err);
    qemu_of_vm.uses_overlay = false;
    overlay_scan(&(struct libvirt_call){.lv = (struct libvirt *)hv, .conn = conn}, &cap);
    hv->ops->close(hv);
    assert_null(qemu_of_vm.process);
    assert_int_equal(cap.n_unresponsive, 0);
    assert_false(overlay_is_recorded(overlay));
    assert_int_equal(virDomainDestroy(dom), 0);
}

static void equal_files_are_merged_after_a_pivot(void **state _unused_)
{
    struct file_record record;
    struct err err = {0};
    int rc;
    cut_power_during_pivot("qcow2", "true");
    assert_true(file_record_get(overlay, &record));
    while ((rc = overlay_offline_commit(&record, "qcow2", &err)) > 0)
        usleep(1000);
    assert_ok(rc, &err);
    run("qemu-img compare -q -F raw disk expected");
    /* Another power cut can undo the change of the definition, after the VM has used the disk. */
    assert_ok(file_record_put(&record, &err), &err);
    assert_int_equal(ask_gate(overlay, "qcow2"), -ERR_CONFLICT);
    assert_int_equal(ask_gate(disk, NULL), 0);
}

/* The same state follows if libvirtd dies within the snapshot, and forgets the overlay. */
static void bypassed_overlay_is_restored_only_on_a_frozen_disk(void **state _unused_)
{
    struct file_record record;
    struct err err;
    make_overlay("raw", &record);
    define(disk, NULL);
    assert_true(overlay_offline_is_current(&record));
    assert_ok(overlay_offline_restore(dom, &record, "raw", &err), &err);
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, 0);
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    assert_ok(disk_chains_parse(text, &chains, &err), &err);
    assert_int_equal(chains.items[0].n_layers, 2);
    assert_string_equal(chains.items[0].layers[0].path, overlay);
    assert_string_equal(chains.items[0].layers[1].format, "raw");
    run("touch -d '1 hour' disk");
    assert_false(overlay_offline_is_current(&record));
    run("touch -d '1 hour ago' disk");
    assert_false(overlay_offline_is_current(&record));
}

static void overlay_with_only_zeros_is_not_blank(void **state _unused_)
{
    struct image image;
    run("truncate -s 4M disk && qemu-img create -q -f qcow2 -F raw -b disk " OVERLAY);
    assert_true(image_read(overlay, "qcow2", IMAGE_BLANK, &image) && image.blank);
    run("qemu-io -c 'write -q -z 0 64k' " OVERLAY);
    assert_true(image_read(overlay, "qcow2", IMAGE_BLANK, &image) && !image.blank);
}

static void only_the_recorded_overlay_is_hidden(void **state _unused_)
{
    struct file_record record;
    struct err err;
    make_overlay("raw", &record);
    for (size_t n_layers = 1; n_layers <= 2; n_layers++) {
        _cleanup_(freep) char *text = format_vm(n_layers == 1 ? overlay : "/backup", "raw");
        _cleanup_(disk_chains_done) struct disk_chains chains = {0};
        assert_ok(disk_chains_parse(text, &chains, &err), &err);
        overlay_hide(&chains);
        assert_int_equal(chains.items[0].n_layers, n_layers);
    }
}

static size_t count_backup_blockers(const char *top)
{
    _cleanup_(freep) char *text =
        xasprintf("<domain><devices><disk><source file='%s' index='2'/><target dev='vda'/>"
                  "<backingStore index='1'><source file='%s'/><backingStore/></backingStore>"
                  "</disk></devices></domain>",
                  top, disk);
    Skein__VmDetail *vm = codec_new_message(&skein__vm_detail__descriptor);
    backup_add_migration_blocker(text, vm);
    size_t n = vm->n_blockers;
    skein__vm_detail__free_unpacked(vm, NULL);
    return n;
}

static void only_the_recorded_overlay_is_no_backup(void **state _unused_)
{
    struct file_record record;
    assert_int_equal(count_backup_blockers(overlay), 1); /* its name is not enough */
    make_overlay("raw", &record);
    assert_int_equal(count_backup_blockers(overlay), 0);
    assert_int_equal(count_backup_blockers("/backup"), 1);
}

/* libvirt's test driver runs no hooks. The host remembers that, so this test comes last. */
static void failed_gate_gets_the_full_mirror(void **state _unused_)
{
    struct err err = {0};
    struct hypervisor *hv = NULL;
    assert_ok(
        hypervisor_libvirt_ops.open(&(struct hypervisor_conf){0}, "test:///default", &hv, &err),
        &err);
    struct libvirt *lv = (struct libvirt *)hv;
    lv->state_dir = xstrdup(directory);
    assert_int_equal(virDomainCreate(dom), 0);
    run("touch disk");
    assert_int_equal(gate_probe_check_runs(lv, &err), -ERR_INCOMPATIBLE);
    assert_non_null(strstr(err.msg, "does not run the start gate"));
    assert_int_equal(overlay_obstacles_note_gate_failure(lv, UUID, &err), -ERR_UNAVAILABLE);
    expect_obstacle("lockd", 1, "cannot run the start gate");
    assert_int_equal(virDomainDestroy(dom), 0);
    hv->ops->close(hv);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(host_finds_its_own_obstacles),
        cmocka_unit_test(old_apparmor_allows_one_disk),
        TEST(selinux_gets_the_full_mirror),
        TEST(disk_is_frozen_only_when_qemu_cannot_write),
        TEST(raw_disk_is_merged_offline),
        TEST(qcow2_disk_is_merged_offline),
        TEST(start_never_bypasses_an_overlay),
        TEST(gate_refuses_only_a_bypass),
        TEST(overlay_that_was_written_after_its_merge_stays),
        TEST(overlay_never_replaces_a_write_after_the_pivot),
        TEST(write_before_the_pivot_is_never_dropped),
        TEST(overlay_of_only_the_definition_is_not_merged),
        TEST(overlay_that_only_qemu_knows_stays_while_in_use),
        TEST(equal_files_are_merged_after_a_pivot),
        TEST(bypassed_overlay_is_restored_only_on_a_frozen_disk),
        TEST(overlay_with_only_zeros_is_not_blank),
        TEST(only_the_recorded_overlay_is_hidden),
        TEST(only_the_recorded_overlay_is_no_backup),
        TEST(failed_gate_gets_the_full_mirror),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
