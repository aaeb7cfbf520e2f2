/* What a shell prints of a host's kernel is added to what libvirt says of it. */
#include "agent/survey/facts.h"
#include "proto/base/texts.h"
#include "proto/codec.h"
#include "tests/lib/test.h"

static const char answer[] = "Welcome to hv1: no line of a file\n"
                             "/proc/mounts:/dev/sda1 / ext4 rw 0 0\n"
                             "/proc/mounts:filer:/vms /srv/vms nfs4 rw 0 0\n"
                             "/proc/meminfo:MemTotal:       16384000 kB\n"
                             "/proc/meminfo:MemAvailable:    8192000 kB\n"
                             "/proc/pressure/cpu:some avg10=12.50 avg60=0.00 avg300=0.00 total=1\n"
                             "/sys/class/net/br0/bridge/stp_state:0\n"
                             "/sys/class/net/eno1/device/uevent:DRIVER=igb\n"
                             "/sys/class/net/eno1/device/uevent:PCI_ID=8086:1521\n"
                             "/sys/class/hwmon/hwmon1/name:coretemp\n"
                             "/sys/class/hwmon/hwmon1/temp1_crit:100000\n"
                             "/sys/class/hwmon/hwmon1/temp1_input:71000\n"
                             "/sys/class/hwmon/hwmon1/temp1_label:Package id 0\n"
                             "/sys/class/hwmon/hwmon4/device/name:power_meter\n"
                             "/sys/class/hwmon/hwmon4/device/power1_average:310000000\n";

static void files_come_out_whole(void **state)
{
    (void)state;
    char *mounts = facts_file(answer, "/proc/mounts"), *none = facts_file(answer, "/proc/mount");
    assert_string_equal(mounts, "/dev/sda1 / ext4 rw 0 0\nfiler:/vms /srv/vms nfs4 rw 0 0\n");
    assert_string_equal(none, "");
    free(mounts);
    free(none);
}

static void sensors_are_asked_for_in_both_places(void **state)
{
    (void)state;
    assert_non_null(strstr(facts_script, "/hwmon*/power"));
    assert_non_null(strstr(facts_script, "/hwmon*/device/power"));
}

static Skein__HostDetail *seen(void)
{
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms[] = {&vm};
    char *networks[] = {(char *)"ovs1"}, *features[] = {(char *)"aes", (char *)"hypervisor"};
    vm.uuid = vm.name = (char *)"web";
    vm.has_state = 1;
    vm.state = SKEIN__VM_STATE__VM_RUNNING;
    vm.networks = networks;
    vm.n_networks = 1;
    vm.cpu_features = features;
    vm.n_cpu_features = 2;
    Skein__HostSummary s = SKEIN__HOST_SUMMARY__INIT;
    s.has_memory_total_mib = 1;
    s.memory_total_mib = 16000;
    Skein__HostCapability c = SKEIN__HOST_CAPABILITY__INIT;
    c.cpu_features = features;
    c.n_cpu_features = 1;
    Skein__HostDetail d = SKEIN__HOST_DETAIL__INIT;
    d.summary = &s;
    d.capability = &c;
    d.vms = vms;
    d.n_vms = 1;
    return (Skein__HostDetail *)codec_copy(&d.base);
}

static void they_are_added(void **state)
{
    (void)state;
    Skein__HostDetail *d = seen();
    facts_add(answer, d);
    assert_int_equal(d->summary->memory_used_mib, 8000);
    assert_int_equal(d->summary->pressure_cpu_milli, 12500);
    assert_false(d->summary->has_pressure_io_milli);
    assert_int_equal(d->summary->cpu_millicelsius, 71000);
    assert_int_equal(d->summary->power_milliwatts, 310000);
    assert_int_equal(d->capability->n_networks, 3);
    assert_string_equal(d->capability->networks[0], "br0");
    assert_string_equal(d->capability->networks[1], "eno1");
    assert_string_equal(d->capability->networks[2], "ovs1");
    assert_int_equal(d->vms[0]->n_cpu_features, 1); /* QEMU's own is no need */
    skein__host_detail__free_unpacked(d, NULL);
}

static void a_meter_may_stand_beside_its_device(void **state)
{
    (void)state;
    Skein__HostDetail *d = seen();
    facts_add("/sys/class/hwmon/hwmon4/name:power_meter\n"
              "/sys/class/hwmon/hwmon4/power1_average:310000000\n",
              d);
    assert_int_equal(d->summary->power_milliwatts, 310000);
    skein__host_detail__free_unpacked(d, NULL);
}

/* Without a shell what libvirt said stays. */
static void nothing_said_changes_nothing(void **state)
{
    (void)state;
    Skein__HostDetail *d = seen();
    d->summary->has_memory_used_mib = 1;
    d->summary->memory_used_mib = 42;
    facts_add("", d);
    assert_int_equal(d->summary->memory_used_mib, 42);
    assert_false(d->summary->has_pressure_cpu_milli);
    skein__host_detail__free_unpacked(d, NULL);
}

static void the_storage_that_a_host_serves_is_seen(void **state)
{
    (void)state;
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    detail.summary = &summary;
    detail.capability = &capability;
    facts_add("process:ceph-mon\nprocess:ceph-osd\nprocess:nfsd\nprocess:sshd\n", &detail);
    assert_int_equal(capability.n_serves, 1); /* an NFS server without exports serves nothing */
    assert_string_equal(capability.serves[0], "Ceph");
    facts_add("process:nfsd\n/var/lib/nfs/etab:/srv *(rw)\n", &detail);
    assert_int_equal(capability.n_serves, 2);
    assert_string_equal(capability.serves[1], "NFS");
    texts_free(capability.serves, capability.n_serves);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_storage_that_a_host_serves_is_seen),
        cmocka_unit_test(files_come_out_whole),
        cmocka_unit_test(sensors_are_asked_for_in_both_places),
        cmocka_unit_test(they_are_added),
        cmocka_unit_test(a_meter_may_stand_beside_its_device),
        cmocka_unit_test(nothing_said_changes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
