/* Kept copies, and the patches that make one equal to another file. */
#include "tests/lib/test.h"
#include <endian.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zstd.h>

#include "agent/io/host/storage/kept_deletions.h"
#include "agent/io/host/storage/patch_receiver.h"
#include "agent/io/host/storage/patch_target.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"

#define UUID "00000000-0000-4000-8000-000000000001"
#define KEPT KEPT_COPIES_DIRECTORY "/" UUID "_disk.kept"
#define FILE_BYTES_MAX (20 * CHECKSUM_BLOCK_BYTES)

static char directory[] = "/tmp/skein-kept-copies-XXXXXX";
static char *disk;
static struct checksum_key key;

static void run(const char *command)
{
    assert_int_equal(system(command), 0);
}

static int enter_directory(void **state _unused_)
{
    if (mkdtemp(directory) == NULL)
        return -1;
    disk = xasprintf("%s/disk", directory);
    return chdir(directory);
}

static int remove_directory(void **state _unused_)
{
    _cleanup_(freep) char *command = xasprintf("rm -r %s", directory);
    free(disk);
    return system(command);
}

static void kept_copy_is_private_and_no_image(void **state _unused_)
{
    struct err err;
    _cleanup_(kept_copies_done) struct kept_copies copies = {0};
    run("head -c 1M /dev/urandom | tee original >disk; chmod 644 disk");
    assert_ok(kept_copies_add(disk, UUID, &err), &err);
    run("test ! -e disk && test $(stat -c %a " KEPT ") = 600 && ! cmp -s -n 4 original " KEPT);
    kept_copies_list(directory, &copies);
    assert_int_equal(copies.n, 1);
    assert_string_equal(copies.items[0].disk, disk);
    assert_string_equal(copies.items[0].uuid, UUID);
    assert_false(copies.items[0].is_incomplete);

    run("touch disk; chmod 640 disk");
    kept_copies_take(disk, UUID);
    run("test $(stat -c %a disk) = 640 && cmp -i 512 original disk");
}

static bool is_listed_as_incomplete(void)
{
    _cleanup_(kept_copies_done) struct kept_copies copies = {0};
    kept_copies_list(directory, &copies);
    assert_int_equal(copies.n, 1);
    return copies.items[0].is_incomplete;
}

static void unfinished_copy_occupies_only_what_has_arrived(void **state _unused_)
{
    struct err err;
    run("rm -f disk; fallocate -l 64M disk; dd if=original of=disk conv=notrunc,fsync status=none");
    assert_ok(kept_copies_add_unfinished(disk, UUID, &err), &err);
    assert_in_range(kept_copies_measure(disk, UUID), 1, 8 << 20);
    assert_true(is_listed_as_incomplete());
    run("cmp -i 512 -n 1000000 original " KEPT " && rm " KEPT);
}

static void linked_file_is_never_changed(void **state _unused_)
{
    struct err err;
    run("cp original disk; ln disk link");
    assert_true(kept_copies_add(disk, UUID, &err) < 0);
    run("mv disk " KEPT "; touch disk");
    kept_copies_take(disk, UUID);
    run("test ! -s disk && cmp original link && rm link");
}

static const struct kept_deletion by_anna = {"a user requested it", "anna", .waits = true};

static void only_kept_copies_are_deleted(void **state _unused_)
{
    struct err err;
    _cleanup_(freep) char *kept = xasprintf("%s/" KEPT, directory);
    _cleanup_(freep) char *beside = xasprintf("%s/" UUID "_disk.kept", directory);
    run("touch disk " KEPT " " UUID "_disk.kept");
    assert_int_equal(kept_copies_delete(disk, &by_anna, &err), -ERR_INVALID);
    assert_int_equal(kept_copies_delete(beside, &by_anna, &err), -ERR_INVALID);
    assert_int_equal(kept_copies_delete(kept, &by_anna, &err), 1);
    assert_int_equal(kept_copies_delete(kept, &by_anna, &err), 0);
    run("test -e disk && test ! -e " KEPT);
}

static Skein__HostCapability *report_deletions(msec wall)
{
    Skein__HostCapability *cap = codec_new_message(&skein__host_capability__descriptor);
    kept_deletions_report(wall, cap);
    return cap;
}

static void deletions_are_reported_for_an_hour(void **state _unused_)
{
    struct err err;
    _cleanup_(freep) char *kept = xasprintf("%s/" KEPT, directory);
    skein__host_capability__free_unpacked(report_deletions(clock_wall() + 3700000), NULL);
    run("head -c 2M /dev/urandom >" KEPT);
    assert_int_equal(kept_copies_delete(kept, &by_anna, &err), 1);
    kept_copies_forget(disk, UUID); /* there is none */
    run("touch " KEPT);
    kept_copies_forget(disk, UUID);

    Skein__HostCapability *cap = report_deletions(clock_wall());
    assert_int_equal(cap->n_deleted_copies, 2);
    const Skein__DeletedCopy *first = cap->deleted_copies[0], *second = cap->deleted_copies[1];
    assert_string_equal(first->name, "disk");
    assert_string_equal(first->person, "anna");
    assert_in_range(first->size_mib, 2, 3);
    assert_null(second->person);
    assert_true(second->at_ms > first->at_ms);
    skein__host_capability__free_unpacked(cap, NULL);
    cap = report_deletions(clock_wall() + 3700000);
    assert_int_equal(cap->n_deleted_copies, 0);
    skein__host_capability__free_unpacked(cap, NULL);
}

static void all_copies_go_and_nothing_else(void **state _unused_)
{
    struct err err;
    run("mkdir -p pool other/data && mkdir -m 700 pool/.skein-copies pool/.skein-copies/a.spool && "
        "touch pool/disk pool/" KEPT " pool/.skein-copies/a.spool/0 other/data/disk && "
        "chmod 700 other/data && ln -s ../../other/data pool/.skein-copies/link && "
        "ln -s data other/.skein-copies");
    assert_int_equal(kept_copies_delete_all("pool", &err), 1);
    assert_int_equal(kept_copies_delete_all("pool", &err), 0);
    assert_int_equal(kept_copies_delete_all("other", &err), 0);
    run("test $(ls -A pool) = disk && test -e other/data/disk");
}

static struct patch_target *open_target(void)
{
    struct err err;
    struct patch_target *t = NULL;
    run("rm -f disk sums; cp original disk");
    assert_ok(checksum_make_key(&key, &err), &err);
    assert_ok(patch_target_open(disk, "sums", &key, &t, &err), &err);
    return t;
}

static void resize(struct patch_target *t, uint64_t size, bool is_allocated)
{
    struct err err;
    int more;
    assert_ok(patch_target_resize(t, size, is_allocated, &err), &err);
    while ((more = patch_target_read_ahead(t, &err)) != 0)
        assert_true(more > 0);
}

static bool go_on(const struct checksum_block *block _unused_, void *arg _unused_)
{
    return true;
}

static uint64_t draw(uint64_t *seed, uint64_t below)
{
    *seed = *seed * UINT64_C(6364136223846793005) + 1;
    return (*seed >> 33) % below;
}

/* The checksum that is kept up to date piece by piece must be that of reading the whole file. */
static void checksum_follows_every_patch(void **state _unused_)
{
    _cleanup_(freep) char *data = xmalloc(CHECKSUM_BLOCK_BYTES);
    for (uint64_t round = 1; round <= 20; round++) {
        struct err err;
        struct file_record record;
        char expected[HASH_HEX_SIZE];
        uint64_t seed = round;
        struct patch_target *t = open_target();
        for (int pass = 0; pass < 3; pass++) {
            uint64_t size = 1 + draw(&seed, FILE_BYTES_MAX);
            resize(t, size, draw(&seed, 2) == 0);
            for (uint64_t at = draw(&seed, size); at < size;
                 at += draw(&seed, FILE_BYTES_MAX / 4)) {
                uint64_t length = 1 + draw(&seed, CHECKSUM_BLOCK_BYTES);
                memset(data, (int)draw(&seed, 3), CHECKSUM_BLOCK_BYTES);
                assert_ok(patch_target_write(t, at, MIN(length, size - at),
                                             data[0] == 2 ? NULL : data, &err),
                          &err);
            }
        }
        assert_ok(patch_target_read_back(t, &err), &err);
        assert_ok(file_record_init(disk, UUID, "vm", FILE_KIND_DISK_COPY, &record, &err), &err);
        assert_ok(patch_target_finish(t, &record, &err), &err);
        patch_target_free(t);
        _cleanup_(closep) int fd = open(disk, O_RDONLY | O_CLOEXEC);
        assert_ok(checksum_compute(fd, &key, go_on, NULL, expected, &err), &err);
        assert_string_equal(record.checksum, expected);
    }
}

static void checksums_depend_on_the_key_and_on_every_block(void **state _unused_)
{
    struct err err;
    char first[HASH_HEX_SIZE], changed[HASH_HEX_SIZE], other_key[HASH_HEX_SIZE];
    run("head -c 3500000 /dev/zero | tr '\\0' a >disk");
    _cleanup_(closep) int fd = open(disk, O_RDWR | O_CLOEXEC);
    assert_ok(checksum_make_key(&key, &err), &err);
    assert_ok(checksum_compute(fd, &key, go_on, NULL, first, &err), &err);
    for (off_t at = 3499999; at >= 0; at -= 499999) {
        assert_int_equal(pwrite(fd, "b", 1, at), 1);
        assert_ok(checksum_compute(fd, &key, go_on, NULL, changed, &err), &err);
        assert_string_not_equal(changed, first);
        assert_int_equal(pwrite(fd, "a", 1, at), 1);
    }
    assert_ok(checksum_compute(fd, &key, go_on, NULL, changed, &err), &err);
    assert_string_equal(changed, first);
    assert_ok(checksum_make_key(&key, &err), &err);
    assert_ok(checksum_compute(fd, &key, go_on, NULL, other_key, &err), &err);
    assert_string_not_equal(other_key, first);
}

static bool take_sum(const struct checksum_block *block, void *ret)
{
    hash_hex(block->sum, ret);
    return true;
}

/* Hosts with different libraries must agree. The tag is that of `openssl mac GMAC`. */
static void keyed_checksum_is_gmac(void **state _unused_)
{
    struct err err;
    char sum[HASH_HEX_SIZE];
    run("head -c 65531 /dev/zero | tr '\\0' a >disk");
    _cleanup_(closep) int fd = open(disk, O_RDONLY | O_CLOEXEC);
    assert_ok(checksum_read(fd, &(struct checksum_key){{1}}, 0, 65531, take_sum, sum, &err), &err);
    assert_string_equal(sum, "bc20ed4d4abe3257fa49ac25f556e99b00000000000000000000000000000000");
}

static void other_writer_ends_the_patching(void **state _unused_)
{
    static const char *const commands[] = {
        "truncate -s 1000 disk",
        "touch -r disk time; echo x | dd of=disk conv=notrunc status=none; touch -r time disk"};
    for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
        struct err err;
        struct patch_target *t = open_target();
        resize(t, FILE_BYTES_MAX, false);
        assert_int_equal(patch_target_write(t, FILE_BYTES_MAX, 1, "x", &err), -ERR_INVALID);
        run(commands[i]);
        assert_int_equal(patch_target_write(t, 0, 1, "x", &err), -ERR_CONFLICT);
        patch_target_free(t);
    }
}

static void write_part(unsigned part, struct patch_record record, const void *data)
{
    const struct patch_record wire = {htole64(record.kind), htole64(record.offset),
                                      htole64(record.length)};
    const struct patch_record end = {.kind = htole64(PATCH_END_OF_PART)};
    _cleanup_(freep) char *spool = kept_copies_format_path(disk, UUID, PATCH_SPOOL_SUFFIX);
    _cleanup_(freep) char *path = xasprintf("%s/" PATCH_PART, spool, part);
    _cleanup_(closep) int fd = open(path, O_WRONLY | O_CLOEXEC);
    assert_int_equal(write_all(fd, &wire, sizeof wire), 0);
    assert_int_equal(write_all(fd, data, data != NULL ? record.length : 0), 0);
    assert_int_equal(write_all(fd, &end, sizeof end), 0);
}

static void send_part(unsigned part, struct patch_record record, const void *data)
{
    write_part(part, record, data);
    _cleanup_(freep) char *wait = xasprintf(
        "while test -s " KEPT_COPIES_DIRECTORY "/*/" PATCH_PART "; do sleep 0.01; done", part);
    run(wait);
}

static void await_sums(uint64_t bytes)
{
    _cleanup_(freep) char *summed = xasprintf("until test $(stat -c %%s " KEPT_COPIES_DIRECTORY
                                              "/*/sums) = %llu; do sleep 0.01; done",
                                              (unsigned long long)patch_locate_sum(bytes));
    run(summed);
}

static void prepared_copy_is_never_an_image(void **state _unused_)
{
    struct err err;
    char data[4096];
    memset(data, 'x', sizeof data);
    run("rm -rf disk " KEPT_COPIES_DIRECTORY);
    assert_ok(patch_receiver_start_kept(disk, UUID, &err), &err);
    assert_false(patch_receiver_is_active(UUID));
    send_part(0, (struct patch_record){PATCH_RESIZE, 0, sizeof data}, NULL);
    await_sums(sizeof data);
    send_part(1, (struct patch_record){PATCH_DATA, 0, sizeof data}, data);
    run("test ! -e disk && test $(stat -c %a " KEPT ") = 600");
    run("head -c 24 " KEPT " | grep -q 'This is not a disk image'");
    run("test $(tail -c +513 " KEPT " | tr -cd x | wc -c) = 3584");
    assert_true(is_listed_as_incomplete());

    /* The receiver must close a copy whose space is needed. */
    _cleanup_(freep) char *kept = xasprintf("%s/" KEPT, directory);
    assert_int_equal(kept_copies_delete(kept, &by_anna, &err), 1);
    while (patch_receiver_poll(kept, &err) == 0)
        usleep(1000);
    assert_string_equal(err.msg, "was deleted");
    assert_ok(patch_receiver_stop(UUID, &err), &err);
}

static void compressed_blocks_are_checked(void **state _unused_)
{
    struct err err;
    char frame[256];
    _cleanup_(freep) char *data = xmalloc(2 * CHECKSUM_BLOCK_BYTES);
    memset(data, 'x', 2 * CHECKSUM_BLOCK_BYTES);
    run("rm -rf " KEPT_COPIES_DIRECTORY "; : >disk");
    assert_ok(patch_receiver_start(disk, UUID, &err), &err);
    send_part(0, (struct patch_record){PATCH_RESIZE, 0, 4 * CHECKSUM_BLOCK_BYTES}, NULL);
    await_sums(4 * CHECKSUM_BLOCK_BYTES);
    size_t size = ZSTD_compress(frame, sizeof frame, data, 5000, 1);
    send_part(1, (struct patch_record){PATCH_COMPRESSED, 100, size}, frame);
    run("test $(tr -cd x <disk | wc -c) = 5000");
    run("test $(tail -c +101 disk | head -c 5000 | tr -cd x | wc -c) = 5000");

    size = ZSTD_compress(frame, sizeof frame, data, 2 * CHECKSUM_BLOCK_BYTES, 1);
    write_part(0, (struct patch_record){PATCH_COMPRESSED, 0, size}, frame);
    while (patch_receiver_poll(disk, &err) == 0)
        usleep(1000);
    assert_int_equal(err.code, ERR_INVALID);
    run("test $(tr -cd x <disk | wc -c) = 5000");
    assert_ok(patch_receiver_stop(UUID, &err), &err);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(kept_copy_is_private_and_no_image),
        cmocka_unit_test(unfinished_copy_occupies_only_what_has_arrived),
        cmocka_unit_test(linked_file_is_never_changed),
        cmocka_unit_test(only_kept_copies_are_deleted),
        cmocka_unit_test(deletions_are_reported_for_an_hour),
        cmocka_unit_test(all_copies_go_and_nothing_else),
        cmocka_unit_test(checksum_follows_every_patch),
        cmocka_unit_test(checksums_depend_on_the_key_and_on_every_block),
        cmocka_unit_test(keyed_checksum_is_gmac),
        cmocka_unit_test(other_writer_ends_the_patching),
        cmocka_unit_test(prepared_copy_is_never_an_image),
        cmocka_unit_test(compressed_blocks_are_checked),
    };
    return cmocka_run_group_tests(tests, enter_directory, remove_directory);
}
