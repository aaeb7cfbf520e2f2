/* The destination's proof of its copies, on real files. */
#include "tests/lib/test.h"

#include <fcntl.h>
#include <unistd.h>

#include "agent/core/base/copy_verdict.h"
#include "agent/io/host/storage/checksum.h"
#include "agent/io/host/storage/copy_proof.h"
#include "agent/io/host/storage/truncation.h"
#include "proto/base/fd.h"

#define UUID "00000000-0000-4000-8000-000000000001"

static char directory[] = "/tmp/skein-copy-proof-XXXXXX";

static void run(const char *command)
{
    assert_int_equal(system(command), 0);
}

static int enter_directory(void **state _unused_)
{
    if (mkdtemp(directory) == NULL || chdir(directory) < 0)
        return -1;
    copy_proof_open(directory);
    return system("head -c 8M /dev/urandom >original");
}

static int remove_directory(void **state _unused_)
{
    _cleanup_(freep) char *command = xasprintf("rm -r %s", directory);
    return system(command);
}

static bool go_on(const struct checksum_block *block _unused_, void *arg _unused_)
{
    return true;
}

static void checksum_of(const char *path, char ret[HASH_HEX_SIZE])
{
    struct err err;
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC);
    assert_ok(checksum_compute(fd, NULL, go_on, NULL, ret, &err), &err);
}

static void expect_copy(bool is_uploaded)
{
    struct err err;
    _cleanup_(freep) char *path = xasprintf("%s/copy", directory);
    const struct expected_copy copy = {path, "/original", .is_uploaded = is_uploaded,
                                       .is_mirrored = !is_uploaded};
    run("rm -f copy; touch copy");
    assert_ok(copy_proof_expect(UUID, &copy, 1, &err), &err);
    run("cat original >copy");
}

static Skein__CopyProof *prove(Skein__CopyStage stage, bool has_started)
{
    for (;;) {
        Skein__CopyProof *proof = copy_proof_make(UUID, stage, has_started);
        if (proof->verdict != COPY_VERDICT(PENDING))
            return proof;
        copy_proof_freep(&proof);
    }
}

static Skein__CopyVerdict verdict_at(Skein__CopyStage stage, bool has_started)
{
    _cleanup_(copy_proof_freep) Skein__CopyProof *proof = prove(stage, has_started);
    return proof->verdict;
}

static void checksum_ignores_only_holes(void **state _unused_)
{
    char sparse[HASH_HEX_SIZE], other[HASH_HEX_SIZE];
    run("truncate -s 5000000 a; echo x | dd of=a bs=1M seek=2 conv=notrunc status=none;"
        "cp --sparse=never a full; cp a longer; truncate -s +1 longer;"
        "truncate -s 5000000 moved; echo x | dd of=moved bs=1M seek=3 conv=notrunc status=none");
    checksum_of("a", sparse);
    checksum_of("full", other);
    assert_string_equal(sparse, other);
    checksum_of("longer", other);
    assert_string_not_equal(sparse, other);
    checksum_of("moved", other);
    assert_string_not_equal(sparse, other);
}

static void upload_is_proven_by_its_contents(void **state _unused_)
{
    char checksum[HASH_HEX_SIZE];
    checksum_of("original", checksum);
    expect_copy(true);
    _cleanup_(copy_proof_freep) Skein__CopyProof *proof = prove(COPY_STAGE(WRITTEN), false);
    assert_true(copy_proof_covers(proof, "/original", checksum));
    assert_false(copy_proof_covers(proof, "/another", checksum));
    proof->stage = COPY_STAGE(ARRIVED); /* an agent reuses the earlier proof */
    assert_false(copy_proof_covers(proof, "/original", checksum));

    expect_copy(true);
    run("echo damage | dd of=copy bs=1M seek=3 conv=notrunc status=none");
    _cleanup_(copy_proof_freep) Skein__CopyProof *damaged = prove(COPY_STAGE(WRITTEN), false);
    assert_false(copy_proof_covers(damaged, "/original", checksum));
}

static void verified_upload_must_not_change(void **state _unused_)
{
    expect_copy(true);
    assert_int_equal(verdict_at(COPY_STAGE(WRITTEN), false), COPY_VERDICT(INTACT));
    run("touch -d yesterday copy");
    assert_int_equal(verdict_at(COPY_STAGE(ARRIVED), true), COPY_VERDICT(UNPROVEN));
    assert_int_equal(verdict_at(COPY_STAGE(ARRIVED), false), COPY_VERDICT(DAMAGED));
}

static void another_file_is_no_copy(void **state _unused_)
{
    expect_copy(false);
    run("mv copy away");
    assert_int_equal(verdict_at(COPY_STAGE(WRITING), false), COPY_VERDICT(LOST));
    run("cp -a away copy");
    assert_int_equal(verdict_at(COPY_STAGE(ARRIVED), true), COPY_VERDICT(LOST));
    run("mv away copy");
    assert_int_equal(verdict_at(COPY_STAGE(ARRIVED), true), COPY_VERDICT(INTACT));
}

static void truncation_shows_after_the_file_has_grown_again(void **state _unused_)
{
    expect_copy(false);
    assert_int_equal(verdict_at(COPY_STAGE(WRITING), false), COPY_VERDICT(INTACT));
    run("dd if=/dev/zero of=copy bs=256k seek=31 count=1 conv=notrunc status=none"); /* the guest */
    assert_int_equal(verdict_at(COPY_STAGE(WRITING), false), COPY_VERDICT(INTACT));
    run("truncate -s 6M copy; echo x | dd of=copy bs=1M seek=9 status=none");
    assert_int_equal(verdict_at(COPY_STAGE(WRITING), false), COPY_VERDICT(DAMAGED));
    assert_int_equal(verdict_at(COPY_STAGE(ARRIVED), true), COPY_VERDICT(DAMAGED));
}

static void mirror_has_only_the_holes_of_its_original(void **state _unused_)
{
    run("cp original gap; truncate -s 2M gap; dd if=original of=gap bs=1M skip=7 seek=7 "
        "status=none");
    assert_true(truncation_compare("original", "gap", "raw"));
    assert_true(truncation_compare("original", "gap", "qcow2"));
    assert_false(truncation_compare("gap", "gap", "qcow2"));
    run("cp --sparse=never gap zeros");
    assert_false(truncation_compare("zeros", "gap", "raw"));
    assert_false(truncation_compare("original", "original", "raw"));
}

static void unknown_copies_are_unproven(void **state _unused_)
{
    _cleanup_(copy_proof_freep) Skein__CopyProof *proof =
        copy_proof_make("00000000-0000-4000-8000-000000000002", COPY_STAGE(ARRIVED), true);
    assert_int_equal(proof->verdict, COPY_VERDICT(UNPROVEN));
    assert_false(copy_proof_covers(proof, "/original", ""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(checksum_ignores_only_holes),
        cmocka_unit_test(upload_is_proven_by_its_contents),
        cmocka_unit_test(verified_upload_must_not_change),
        cmocka_unit_test(another_file_is_no_copy),
        cmocka_unit_test(truncation_shows_after_the_file_has_grown_again),
        cmocka_unit_test(mirror_has_only_the_holes_of_its_original),
        cmocka_unit_test(unknown_copies_are_unproven),
    };
    return cmocka_run_group_tests(tests, enter_directory, remove_directory);
}
