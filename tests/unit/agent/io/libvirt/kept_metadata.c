/* The script that restores snapshots and checkpoints reports every failure. */
#include "tests/lib/test.h"

#include <sys/wait.h>
#include <unistd.h>

#include "agent/io/host/storage/file_records.h"
#include "agent/io/libvirt/vm/kept_metadata.h"

static char directory[] = "/tmp/skein-kept-metadata-XXXXXX";
static char output[4096];

/* Runs the script with a virsh that prints its arguments, and fails if they or the XML match. */
static int run_script(const char *failing, const char *option)
{
    _cleanup_(freep) char *command =
        xasprintf("virsh() { echo \"$*\"; ! { echo \"$*\"; cat; } | grep -q -e '%s'; }; "
                  "set -- %s; . %s/kept-metadata/*.sh 2>&1",
                  failing, option, directory);
    FILE *shell = popen(command, "r"); /* NOLINT(cert-env33-c): the test is of a shell script */
    assert_non_null(shell);
    output[fread(output, 1, sizeof output - 1, shell)] = '\0';
    int status = pclose(shell);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void add_snapshot(virDomainPtr dom, const char *xml)
{
    virDomainSnapshotPtr snapshot = virDomainSnapshotCreateXML(dom, xml, 0);
    assert_non_null(snapshot);
    virDomainSnapshotFree(snapshot);
}

static void save_script(virDomainPtr dom)
{
    struct libvirt lv = {.state_dir = directory};
    struct hv_move move = {.vm = "test", .uuid = "6695eb01-f6a4-8304-79aa-97f2502e193f"};
    struct err err;
    assert_ok(kept_metadata_save(&lv, dom, &move, &err), &err);
}

static int set_up(void **state)
{
    strcpy(directory + strlen(directory) - 6, "XXXXXX");
    assert_non_null(mkdtemp(directory));
    file_records_open(NULL);
    virConnectPtr conn = virConnectOpen("test:///default");
    assert_non_null(conn);
    *state = virDomainLookupByName(conn, "test");
    virConnectClose(conn);
    return *state == NULL;
}

static int tear_down(void **state)
{
    _cleanup_(freep) char *command = xasprintf("rm -r %s", directory);
    virDomainFree(*state);
    return system(command); /* NOLINT(cert-env33-c) */
}

static void a_failed_snapshot_fails_the_script(void **state)
{
    add_snapshot(*state, "<domainsnapshot><name>s1</name><description>first</description>"
                         "</domainsnapshot>");
    add_snapshot(*state, "<domainsnapshot><name>s2</name></domainsnapshot>");
    save_script(*state);
    assert_int_equal(run_script("no match", ""), 0);
    assert_int_equal(run_script("<description>first", ""), 1);
    assert_non_null(strstr(output, "--redefine --current\n"));
    assert_null(strstr(output, "bitmap"));
}

static void broken_bitmaps_have_a_remedy(void **state)
{
    virDomainCheckpointPtr checkpoint =
        virDomainCheckpointCreateXML(*state, "<domaincheckpoint/>", 0);
    assert_non_null(checkpoint);
    virDomainCheckpointFree(checkpoint);
    save_script(*state);
    assert_int_equal(run_script("--redefine-validate", ""), 1);
    assert_non_null(strstr(output, "run this script with --no-validate"));
    assert_int_equal(run_script("--redefine-validate", "--no-validate"), 0);
    assert_non_null(strstr(output, "checkpoint-create"));
}

static void a_vm_without_metadata_leaves_no_script(void **state)
{
    _cleanup_(freep) char *path = xasprintf("%s/kept-metadata", directory);
    save_script(*state);
    assert_int_equal(access(path, F_OK), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_failed_snapshot_fails_the_script, set_up, tear_down),
        cmocka_unit_test_setup_teardown(broken_bitmaps_have_a_remedy, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_vm_without_metadata_leaves_no_script, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
