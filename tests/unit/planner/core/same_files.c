/* The planner compares local files by their checksums, and avoids storage that does not respond. */
#include "tests/lib/test.h"

#include "planner/core/constraints/fit.h"
#include "proto/base/util.h"

static enum fit_code fit_with(const char *need, const char *offer)
{
    struct err err;
    struct fit_refusal why;
    _cleanup_(model_freep) struct model *m = NULL;
    const char *host = "\"state\": \"up\", \"cpu\": {\"cores\": 4}, \"memory\": {\"total_mib\": "
                       "4096}, \"storage\": [{\"name\": \"nfs\", \"shared\": true}]";
    _cleanup_(freep) char *text =
        xasprintf("{\"schema\": \"skein.snapshot/1\", \"hosts\": [{\"name\": \"a\", %s}, "
                  "{\"name\": \"b\", %s, \"offers\": [\"%s\"]}], \"vms\": [{\"name\": \"web\", "
                  "\"host\": \"a\", \"state\": \"running\", \"vcpus\": 1, \"memory_mib\": 64, "
                  "\"storage\": [\"nfs\"], \"needs\": [\"%s\"]}]}",
                  host, host, offer, need);
    assert_int_equal(model_parse(text, strlen(text), &m, &err), 0);
    return fit_compatible(m, 0, model_find_host(m, "b"), false, &why);
}

static void contents_must_be_equal(void **state)
{
    (void)state;
    assert_int_equal(fit_with("same@sda:/a b.iso 11", "digest:/a b.iso 11"), FIT_OK);
    assert_int_equal(fit_with("same@sda:/a b.iso 11", "digest:/a b.iso 22"), FIT_FILE_DIFFERS);
    assert_int_equal(fit_with("same@sda:/a 11", "digest:/a b.iso 22"), FIT_OK); /* another file */
    assert_int_equal(fit_with("same@sda:/a -", "digest:/a -"), FIT_FILE_DIFFERS);
    assert_int_equal(fit_with("same@sda:/a ?", "digest:/a ?"), FIT_CHECKSUM_PENDING);
    assert_int_equal(fit_with("same@+kernel:/a 11", "digest:/a 22"), FIT_NEXT_START);
    assert_int_equal(fit_with("same@+kernel:/a 11", "digest:/a ?"), FIT_CHECKSUM_PENDING);
    assert_int_equal(fit_with("same@sda:/a 11", "absent:/a"), FIT_OK);
    assert_int_equal(fit_with("same/backing@vda:/a 11", "absent:/a"), FIT_FILE_DIFFERS);
}

static void a_private_secret_of_the_next_start_is_refused(void **state)
{
    (void)state;
    assert_int_equal(fit_with("unverified@+vdb:key", "secret:key"), FIT_NEXT_START);
    assert_int_equal(fit_with("secret@+vdb:key", "private:key"), FIT_NEXT_START);
    assert_int_equal(fit_with("secret@+vdb:key", "private:other"), FIT_OK);
    /* QEMU opens the disks of the running definition before the switchover. */
    assert_int_equal(fit_with("unverified@vdb:key", "secret:key"), FIT_OK);
    assert_int_equal(fit_with("secret@vdb:key", "private:key"), FIT_OK);
}

static void hung_storage_takes_no_vm(void **state)
{
    (void)state;
    assert_int_equal(fit_with("sought@sda:/a", "hung:nfs"), FIT_STORAGE_HUNG);
    assert_int_equal(fit_with("sought@sda:/a", "hung:other"), FIT_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(contents_must_be_equal),
        cmocka_unit_test(a_private_secret_of_the_next_start_is_refused),
        cmocka_unit_test(hung_storage_takes_no_vm)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
