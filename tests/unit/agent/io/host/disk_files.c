/* Image headers, checksums and file records, on files that qemu-img and coreutils create. */
#include "tests/lib/test.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/host/storage/digest.h"
#include "agent/io/host/storage/file_records.h"
#include "agent/io/host/storage/image.h"
#include "agent/io/host/storage/mounts.h"
#include "proto/base/util.h"

#define UUID "00000000-0000-4000-8000-000000000001"
#define MIB (UINT64_C(1) << 20)

static char directory[] = "/tmp/skein-disk-files-XXXXXX";

static void run(const char *command)
{
    _cleanup_(freep) char *quiet = xasprintf("(%s) >/dev/null", command);
    assert_int_equal(system(quiet), 0);
}

static int enter_directory(void **state)
{
    (void)state;
    return mkdtemp(directory) != NULL ? chdir(directory) : -1;
}

static int remove_directory(void **state)
{
    _cleanup_(freep) char *command = xasprintf("rm -r %s", directory);
    (void)state;
    return system(command);
}

static bool is_blank(const char *path)
{
    struct image image;
    image_read(path, NULL, IMAGE_BLANK, &image);
    return image.blank;
}

static void qcow2_headers(void **state)
{
    struct image image;
    (void)state;
    run("head -c 4M /dev/zero | tr '\\0' x >base && qemu-img convert -c -O qcow2 base packed && "
        "qemu-img create -f qcow2 -o cluster_size=128k,extended_l2=on -b base -F raw top 8M && "
        "qemu-img snapshot -c one top && qemu-img bitmap --add top first && "
        "qemu-img bitmap --add top second && qemu-img create -f qcow2 -o data_file=data split 1M");
    image_read("./top", "qcow2", 0, &image);
    assert_int_equal(image.capacity, 8 * MIB);
    assert_int_equal(image.cluster_size, 128 << 10);
    assert_true(image.extended_l2);
    assert_int_equal(image.snapshots, 1);
    assert_int_equal(image.bitmaps, 2);
    assert_string_equal(image.bitmap_names[1], "second");
    assert_string_equal(image.backing, "./base");
    assert_string_equal(image.backing_format, "raw");
    assert_string_equal(image.unsupported, "");
    image_read("packed", "qcow2", IMAGE_ESTIMATE, &image);
    assert_int_equal(image.compressed, 4 * MIB);
    image_read("./split", "qcow2", 0, &image);
    assert_string_equal(image.data_file, "./data");
    assert_string_equal(image.unsupported, "an external data file");
    image_read("./top", "raw", 0, &image); /* a guest wrote this header to its raw disk */
    assert_string_equal(image.backing, "");
    image_read("base", "qcow2", 0, &image);
    assert_string_equal(image.unsupported, "an invalid qcow2 header");
}

/* The sanitizer builds turn any invalid access into a failure. */
static void damaged_headers(void **state)
{
    struct image image;
    unsigned seed = 1, refused = 0;
    uint8_t header[600];
    (void)state;
    run("truncate -s 1M lower && qemu-img create -f qcow2 -b lower -F raw damaged && "
        "qemu-img bitmap --add damaged b");
    int fd = open("damaged", O_RDWR | O_CLOEXEC);
    assert_int_equal(pread(fd, header, sizeof header, 0), sizeof header);
    for (int i = 0; i < 1000; i++) {
        assert_int_equal(pwrite(fd, header, sizeof header, 0), sizeof header);
        for (int k = 0; k < 6; k++) {
            uint8_t byte = (uint8_t)rand_r(&seed);
            assert_int_equal(pwrite(fd, &byte, 1, rand_r(&seed) % (int)sizeof header), 1);
        }
        assert_true(image_read("damaged", "qcow2", IMAGE_ESTIMATE | IMAGE_BLANK, &image));
        refused += image.unsupported[0] != '\0';
        assert_true(image.unsupported[0] == '\0' || !image.blank);
    }
    close(fd);
    assert_in_range(refused, 1, 999);
}

static void blank_images(void **state)
{
    (void)state;
    run("truncate -s 1G sparse && head -c 1M /dev/zero >zeros && qemu-img create -f qcow2 new 1G "
        "&& qemu-img create -f qcow2 -o preallocation=metadata mapped 16M");
    assert_true(is_blank("sparse") && is_blank("zeros") && is_blank("new") && is_blank("mapped"));
    run("qemu-io -f raw -c 'write -P 1 900M 1' sparse && qemu-io -c 'write -P 1 900M 1' new && "
        "qemu-io -c 'write -P 1 9M 1' mapped");
    assert_false(is_blank("sparse") || is_blank("new") || is_blank("mapped") || is_blank("none"));
}

static void settled_digest(const char *path, char ret[DIGEST_SIZE])
{
    while (digest_file(path, ret) && strcmp(ret, "?") == 0)
        usleep(1000);
    assert_int_equal(strlen(ret), DIGEST_SIZE - 1);
}

static void checksums_follow_the_contents(void **state)
{
    char a[DIGEST_SIZE], b[DIGEST_SIZE];
    (void)state;
    run("truncate -s 20M thin && qemu-io -f raw -c 'write -P 1 5M 1' thin && "
        "cp --sparse=never thin thick");
    settled_digest("thin", a);
    settled_digest("thick", b);
    assert_string_equal(a, b);
    run("qemu-io -f raw -c 'write -P 1 19M 1' thick");
    settled_digest("thick", b);
    assert_string_not_equal(a, b);
    assert_false(digest_file(".", a));
}

static void large_checksums_are_stored(void **state _unused_)
{
    char a[DIGEST_SIZE], b[DIGEST_SIZE];
    digest_open(".");
    run("truncate -s 70M holes && echo end >>holes && cp --sparse=never holes base");
    settled_digest("holes", a);
    settled_digest("base", b); /* this takes several slices */
    assert_string_equal(a, b);
    run("mv base aside && touch base"); /* replaces the entry in memory */
    settled_digest("base", b);
    run("mv aside base");
    digest_open(".");
    assert_true(digest_file("base", b));
    assert_string_equal(a, b);
}

static void records_prove_ownership(void **state)
{
    struct err err;
    (void)state;
    run("echo a >kept && echo a >changed && echo a >replaced && echo a >stranger");
    file_records_open(directory);
    assert_int_equal(file_record_leftover("kept", UUID, "web", FILE_KIND_NVRAM, &err), 0);
    assert_int_equal(file_record_leftover("changed", UUID, "web", FILE_KIND_NVRAM, &err), 0);
    assert_int_equal(file_record_leftover("replaced", UUID, "web", FILE_KIND_NVRAM, &err), 0);
    run("sleep 0.02 && echo b >changed && cp -p replaced twin && mv twin replaced");
    file_records_open(NULL);
    assert_false(file_record_owns("kept", UUID));
    file_records_open(directory); /* as after a restart */
    assert_true(file_record_owns("kept", UUID));
    assert_false(file_record_owns("kept", "00000000-0000-4000-8000-000000000002"));
    assert_false(file_record_owns("changed", UUID));
    assert_false(file_record_owns("replaced", UUID));
    assert_false(file_record_owns("stranger", UUID));
}

static void set_flag(void *data)
{
    *(bool *)data = true;
}

static void calls_on_shared_mounts_return_their_result(void **state)
{
    struct err err;
    bool called = false;
    (void)state;
    assert_true(mounts_call("filer:/x /tmp nfs rw 0 0\n", "/tmp/a", set_flag, &called, 1));
    assert_true(called);
    assert_int_equal(mounts_verify("filer:/x /tmp nfs rw 0 0\n", "/tmp/a", &err), 0);
}

static void only_some_file_systems_punch_holes(void **state)
{
    static const char mounts[] = "/dev/a / ext4 rw 0 0\nf:/a /new nfs4 rw,vers=4.2,hard 0 0\n"
                                 "f:/b /old nfs4 rw,vers=4.1 0 0\n";
    (void)state;
    assert_true(mounts_punch_holes(mounts, "/local") && mounts_punch_holes(mounts, "/new/pool"));
    assert_false(mounts_punch_holes(mounts, "/old/pool"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(qcow2_headers),
        cmocka_unit_test(damaged_headers),
        cmocka_unit_test(blank_images),
        cmocka_unit_test(checksums_follow_the_contents),
        cmocka_unit_test(large_checksums_are_stored),
        cmocka_unit_test(records_prove_ownership),
        cmocka_unit_test(only_some_file_systems_punch_holes),
        cmocka_unit_test(calls_on_shared_mounts_return_their_result),
    };
    return cmocka_run_group_tests(tests, enter_directory, remove_directory);
}
