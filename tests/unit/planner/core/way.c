/* A way of migrating in words, and a VM that asks for one by its tag. */
#include "tests/lib/test.h"

#include "planner/core/model/model.h"
#include "planner/core/model/way.h"
#include "planner/core/plan/predict.h"
#include "proto/base/util.h"

static void words_are_read_as_people_type_them(void **state _unused_)
{
    static const char *const cases[][2] = {
        {"precopy", "precopy"},
        {" Bandwidth=50, XBZRLE\r\n", "xbzrle,bandwidth=50"},
        {"parallel=1", "precopy"},
        {"ZSTD parallel=2", "zstd=1,parallel=2"},
        {"parallel=4 no-auto-converge", "no-auto-converge,parallel=4"},
        {"postcopy-after-precopy", "postcopy-after-precopy"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct migration_choice way;
        struct err err = {0};
        char words[WAY_SIZE];
        assert_ok(way_read(cases[i][0], &way, &err), &err);
        way_write(&way, words);
        assert_string_equal(words, cases[i][1]);
    }
}

static void what_is_no_way_is_named(void **state _unused_)
{
    static const char *const cases[][2] = {
        {" , ", "no migration mode is given"},
        {"zlib", "unknown migration option \"zlib\""},
        {"zstd=21", "from 1 to 20"},
        {"zstd,postcopy", "cannot be combined with"},
        {"offline", "unknown migration option"},
        {"parallel=256", "from 1 to 255"},
        {"bandwidth=", "from 1 to"},
        {"bandwidth=4294967297", "from 1 to"},
        {"precopy,postcopy", "one mode"},
        {"xbzrle,parallel=2", "cannot be combined with"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct migration_choice way;
        struct err err = {0};
        assert_true(way_read(cases[i][0], &way, &err) < 0);
        assert_non_null(strstr(err.msg, cases[i][1]));
    }
}

/* The way that the planner chooses, and the time that it expects. */
static msec planned(const char *tag, bool postcopy, bool copies, const char *expected)
{
    struct err err = {0};
    struct model *m = NULL;
    struct migration_choice how;
    struct planner_estimate e;
    char words[WAY_SIZE];
    _cleanup_(freep) char *text = xasprintf(
        "{\"schema\":\"skein.snapshot/1\",\"hosts\":[{\"name\":\"a\",\"migration_mbps\":1000},"
        "{\"name\":\"b\",\"libvirt\":\"9.0.0\","
        "\"migration_mbps\":1000}],\"vms\":[{\"name\":\"v\",\"host\":\"a\","
        "\"uuid\":\"00000000-0000-4000-8000-000000000001\",\"state\":\"running\",\"vcpus\":2,"
        "\"memory_mib\":4096,\"dirty_mib_s\":1,\"wset_mib\":512,\"max_downtime_ms\":200,"
        "\"postcopy_allowed\":%s,\"tags\":{\"" WAY_TAG "\":\"%s\"}}]}",
        postcopy ? "true" : "false", tag);
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    predict_move(m, 0, 0, 1, copies, 1, 1, &how, &e);
    model_free(m);
    assert_ok(migration_check(&how, &err), &err);
    assert_int_equal(how.downtime_ms, 200);
    assert_int_equal(how.storage, copies ? MIGRATE_STORAGE_ALL : MIGRATE_STORAGE_NONE);
    way_write(&how, words);
    assert_string_equal(words, expected);
    return e.ms;
}

static void a_vm_moves_in_its_own_way_where_it_may(void **state _unused_)
{
    msec ordinary = planned("no way", false, false, "parallel=2,bandwidth=120");
    assert_int_equal(planned("xbzrle,bandwidth=9000", false, true, "xbzrle,bandwidth=120"),
                     ordinary);
    assert_true(planned("bandwidth=10", false, false, "bandwidth=10") > 9 * ordinary);
    planned("postcopy", true, false, "postcopy,bandwidth=120");
    planned("postcopy", false, false, "parallel=2,bandwidth=120");
    planned("postcopy", true, true, "parallel=2,bandwidth=120");
}

static void mistyped_tags_are_explained(void **state _unused_)
{
    static const char *const cases[][3] = {
        {WAY_TAG, "zsdt", "is ignored: unknown migration option \"zsdt\": expected precopy,"},
        {WAY_TAG, "zstd=99", "from 1 to 20"},
        {"skein.migrations", "zsdt", "for example, " WAY_TAG "=zstd"},
        {"Skein.Migration", "zstd", "the tag Skein.Migration is not a migration setting"},
        {"skein.mgration", "parallel=4", "not a migration setting"},
        {"skein.migration.zstd", "3", "not a migration setting"},
        {"migration", "xbzrle", "not a migration setting"},
        {"compression", "zstd", "not a migration setting"},
        {WAY_TAG, "zstd=3,parallel=4", NULL},
        {"migration", "wave-3", NULL},
        {"skein.owner", "shop", NULL},
        {"backup", "zstd", NULL},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        int rc = way_check_tag(cases[i][0], cases[i][1], &err);
        if (cases[i][2] == NULL)
            assert_ok(rc, &err);
        else
            assert_err(rc, &err, ERR_INVALID, cases[i][2]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(words_are_read_as_people_type_them),
        cmocka_unit_test(what_is_no_way_is_named),
        cmocka_unit_test(a_vm_moves_in_its_own_way_where_it_may),
        cmocka_unit_test(mistyped_tags_are_explained),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
