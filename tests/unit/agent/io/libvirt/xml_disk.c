/* The layers of a disk, and the settings that forbid copying it. */
#include "tests/lib/test.h"

#include "agent/io/definition/xml_disk.h"

#define LUKS "<encryption format='luks'><secret type='passphrase' usage='key'/></encryption>"

static void parse(const char *type, const char *inner, struct disk_chains *ret)
{
    struct err err;
    _cleanup_(freep) char *text = xasprintf(
        "<domain><devices><disk type='file' device='cdrom'><target dev='sda'/></disk>"
        "<disk type='%s'><driver type='qcow2'/>%s<target dev='vda'/></disk></devices></domain>",
        type, inner);
    assert_int_equal(disk_chains_parse(text, ret, &err), 0);
    assert_int_equal(ret->n, 1);
}

static void layers_and_encryption(void **state)
{
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    (void)state;
    parse("file",
          "<source file='/top' index='1'>" LUKS "</source><backingStore type='block' index='2'>"
          "<format type='raw'/><source dev='/dev/base'/><backingStore/></backingStore>",
          &chains);
    const struct disk_chain *c = disk_chains_find(&chains, "vda");
    assert_int_equal(c->n_layers, 2);
    assert_true(c->terminated && c->layers[0].encrypted && !c->layers[1].encrypted);
    assert_string_equal(c->layers[1].path, "/dev/base");
    assert_string_equal(c->layers[1].format, "raw");
    assert_string_equal(c->secret_usage, "key");
    assert_non_null(strstr(c->source_children, "usage=\"key\""));
    assert_string_equal(c->unsupported, "");
}

static void unknown_settings_forbid_a_copy(void **state)
{
    static const char *const cases[][3] = {
        {"file", "<source file='/a'><slices/></source>", "the element <slices> in <source>"},
        {"file", "<source file='/a'><dataStore/></source>", "the element <dataStore> in <source>"},
        {"file", "<source file='/a' fdgroup='g'/>", "the attribute fdgroup of <source>"},
        {"file", "<source file='/a'/><future/>", "the element <future> in <disk>"},
        {"file", "<source file='/a'><encryption format='qcow'/></source>",
         "encryption other than QEMU's LUKS"},
        {"file",
         "<source file='/a'/><backingStore type='file'><source file='/b'>" LUKS
         "</source></backingStore>",
         "an encrypted backing file below an unencrypted image"},
        {"nvme", "<source/>", "a source that is not a file, block device, volume or network disk"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(disk_chains_done) struct disk_chains chains = {0};
        parse(cases[i][0], cases[i][1], &chains);
        assert_string_equal(chains.items[0].unsupported, cases[i][2]);
    }
}

static void a_file_is_found_under_any_target_and_in_any_layer(void **state _unused_)
{
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    parse("file",
          "<source file='/top'/><backingStore type='file'><source file='/base'/></backingStore>",
          &chains);
    assert_null(disk_chains_find_other_disk_using_path(&chains, "vda", "/top"));
    assert_null(disk_chains_find_other_disk_using_path(&chains, "sda", "/other"));
    assert_ptr_equal(disk_chains_find_other_disk_using_path(&chains, "sda", "/top"), chains.items);
    assert_ptr_equal(disk_chains_find_other_disk_using_path(&chains, "vda", "/base"), chains.items);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(layers_and_encryption), cmocka_unit_test(unknown_settings_forbid_a_copy),
        cmocka_unit_test(a_file_is_found_under_any_target_and_in_any_layer)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
