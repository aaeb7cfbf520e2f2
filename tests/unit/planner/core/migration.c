/* Which ways of migrating go together: every cell of the table, and what is read of it. */
#include <stdio.h>

#include "planner/core/model/migration.h"
#include "proto/canon.h"
#include "tests/lib/test.h"

/* Row by row as the features are declared: '.' goes together, 'x' does not, '-' is itself.
 *                              Pre Post After Off Alone Prepare Auto Xb Par Zstd RDMA All Inc
 */
static const char *const cells[MIGRATION_FEATURE_COUNT] = {
    [MIGRATION_PRECOPY] = "-xxxxx.......",
    [MIGRATION_POSTCOPY] = "x-xxxx..xxxxx",
    [MIGRATION_POSTCOPY_AFTER_PRECOPY] = "xx-xxxxxxxxxx",
    [MIGRATION_OFFLINE] = "xxx-xxxxxxx.x",
    [MIGRATION_STORAGE] = "xxxx-xxxxxxxx",
    [MIGRATION_PREPARE] = "xxxxx-xxxxxxx",
    [MIGRATION_AUTO_CONVERGE] = "..xxxx-......",
    [MIGRATION_XBZRLE] = "..xxxx.-xxx..",
    [MIGRATION_PARALLEL] = ".xxxxx.x-.x..",
    [MIGRATION_ZSTD] = ".xxxxx.x.-x..",
    [MIGRATION_RDMA] = ".xxxxx.xxx-xx",
    [MIGRATION_STORAGE_ALL] = ".xx.xx....x-x",
    [MIGRATION_STORAGE_INCREMENTAL] = ".xxxxx....xx-",
};

static void set(struct migration_choice *c, enum migration_feature f)
{
    switch (f) {
    case MIGRATION_PRECOPY:
    case MIGRATION_POSTCOPY:
    case MIGRATION_POSTCOPY_AFTER_PRECOPY:
    case MIGRATION_OFFLINE:
    case MIGRATION_PREPARE:
        c->mode = (enum migrate_mode)f;
        break;
    case MIGRATION_STORAGE:
        *c = (struct migration_choice){.mode = MIGRATE_STORAGE,
                                       .storage = c->storage,
                                       .auto_converge = c->auto_converge,
                                       .xbzrle = c->xbzrle,
                                       .parallel = c->parallel,
                                       .zstd_level = c->zstd_level,
                                       .plain = c->plain,
                                       .rdma = c->rdma,
                                       .disks = "vda",
                                       .pool = "fast"};
        break;
    case MIGRATION_AUTO_CONVERGE:
        c->auto_converge = true;
        break;
    case MIGRATION_XBZRLE:
        c->xbzrle = true;
        break;
    case MIGRATION_PARALLEL:
        c->parallel = 4;
        break;
    case MIGRATION_ZSTD:
        c->zstd_level = 3;
        break;
    case MIGRATION_RDMA:
        c->rdma = c->plain = true;
        break;
    case MIGRATION_STORAGE_ALL:
        c->storage = MIGRATE_STORAGE_ALL;
        break;
    case MIGRATION_STORAGE_INCREMENTAL:
        c->storage = MIGRATE_STORAGE_INCREMENTAL;
        break;
    case MIGRATION_FEATURE_COUNT:
        fail();
    }
}

/* Two of one kind: a choice has only one of them. */
static bool exclusive(unsigned a, unsigned b)
{
    return (a <= MIGRATION_PREPARE && b <= MIGRATION_PREPARE) ||
           (a >= MIGRATION_STORAGE_ALL && b >= MIGRATION_STORAGE_ALL);
}

#define NAME(feature, text) (text),
static const char *const names[] = {MIGRATION_FEATURES(NAME)};

static void every_cell(void **state)
{
    (void)state;
    for (unsigned a = 0; a < MIGRATION_FEATURE_COUNT; a++)
        for (unsigned b = 0; b < MIGRATION_FEATURE_COUNT; b++) {
            const char *why = migration_conflict(a, b);
            if ((why != NULL) != (cells[a][b] == 'x'))
                fail_msg("%s with %s: %s", names[a], names[b], why != NULL ? why : "goes together");
            assert_true(why == migration_conflict(b, a));
            if (exclusive(a, b))
                continue;
            struct migration_choice c = {.mode = MIGRATE_PRECOPY};
            struct err err = {0};
            set(&c, a);
            set(&c, b);
            if (why == NULL) {
                assert_ok(migration_check(&c, &err), &err);
            } else {
                assert_err(migration_check(&c, &err), &err, ERR_UNSUPPORTED, why);
                assert_non_null(strstr(err.msg, names[a]));
                assert_non_null(strstr(err.msg, names[b]));
            }
        }
}

static int read_text(const char *text, struct migration_choice *c, struct err *err)
{
    _cleanup_json_ json_t *o = json_loads(text, 0, NULL);
    assert_non_null(o);
    *c = (struct migration_choice){0};
    *err = (struct err){0};
    return migration_read(o, "here", c, err);
}

static void what_is_written_is_read(void **state)
{
    (void)state;
    struct migration_choice c = {.mode = MIGRATE_PRECOPY,
                                 .storage = MIGRATE_STORAGE_INCREMENTAL,
                                 .xbzrle = true,
                                 .deadline_s = 300,
                                 .disks = "vda,vdb",
                                 .answers = "192.0.2.7:443 [2001:db8::7]:22"},
                            back = {0};
    struct err err = {0};
    _cleanup_json_ json_t *o = json_object();
    migration_write(&c, o);
    assert_int_equal(json_array_size(json_object_get(o, "disks")), 2);
    assert_int_equal(json_array_size(json_object_get(o, "answers")), 2);
    assert_ok(migration_read(o, "here", &back, &err), &err);
    assert_memory_equal(&c, &back, sizeof c);
}

static void less_is_within_what_was_asked_for(void **state)
{
    (void)state;
    struct migration_choice asked, c;
    struct err err;
    assert_ok(read_text("{\"mode\":\"precopy\",\"bandwidth_mib_s\":50,\"downtime_ms\":100}", &asked,
                        &err),
              &err);
    c = asked;
    assert_true(migration_keeps_to(&c, &asked));
    c.bandwidth_mib_s = 30;
    assert_true(migration_keeps_to(&c, &asked));
    c.downtime_ms = 101;
    assert_false(migration_keeps_to(&c, &asked));
    c.downtime_ms = 0; /* no limit at all */
    assert_false(migration_keeps_to(&c, &asked));
    asked.downtime_ms = 0;
    assert_true(migration_keeps_to(&c, &asked));
    asked.deadline_s = 300;
    assert_false(migration_keeps_to(&c, &asked)); /* it would have all the time it likes */
    c.deadline_s = 200;
    assert_true(migration_keeps_to(&c, &asked));
    assert_err(read_text("{\"deadline_s\":604801}", &c, &err), &err, ERR_INVALID, "7 days");
    assert_err(read_text("{\"deadline_s\":\"5m\"}", &c, &err), &err, ERR_INVALID, "deadline_s");
    assert_err(read_text("{\"downtime_ms\":-1}", &c, &err), &err, ERR_INVALID, "downtime_ms");
}

static void storage_alone_is_one_disk(void **state)
{
    (void)state;
    struct migration_choice c;
    struct err err;
    assert_ok(read_text("{\"mode\":\"storage\",\"disks\":[\"vda\"],\"pool\":\"fast\"}", &c, &err),
              &err);
    assert_string_equal(c.pool, "fast");
    static const char *const wrong[] = {
        "{\"mode\":\"storage\",\"disks\":[\"vda\",\"vdb\"],\"pool\":\"fast\"}",
        "{\"mode\":\"storage\",\"pool\":\"fast\"}",
        "{\"mode\":\"storage\",\"disks\":[\"vda\"]}",
        "{\"mode\":\"precopy\",\"pool\":\"fast\"}",
    };
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
        assert_err(read_text(wrong[i], &c, &err), &err, ERR_INVALID, "pool");
}

static void what_is_wrong_is_named(void **state)
{
    (void)state;
    struct migration_choice c;
    struct err err;
    assert_ok(read_text("{\"mode\":\"postcopy\",\"parallel\":1}", &c, &err), &err);
    assert_true(migrate_is_postcopy(c.mode));
    assert_ok(read_text("{\"mode\":null,\"copy_storage\":\"all\",\"disks\":[\"vdb\"]}", &c, &err),
              &err);
    assert_string_equal(c.disks, "vdb");
    assert_err(read_text("{\"mode\":\"warp\"}", &c, &err), &err, ERR_UNSUPPORTED, "here.mode");
    assert_err(read_text("{\"mode\":1}", &c, &err), &err, ERR_INVALID, "here.mode");
    assert_err(read_text("{\"tls\":0}", &c, &err), &err, ERR_INVALID, "here.tls");
    assert_ok(read_text("{\"tls\":false}", &c, &err), &err);
    assert_true(c.plain); /* whether it may is for an admin to say */
    assert_err(read_text("{\"rdma\":true}", &c, &err), &err, ERR_UNSUPPORTED, "tls must be false");
    assert_err(read_text("{\"rdma\":1}", &c, &err), &err, ERR_INVALID, "here.rdma");
    assert_err(read_text("{\"rdma\":true,\"tls\":false,\"between_sites\":true}", &c, &err), &err,
               ERR_UNSUPPORTED, "between sites");
    assert_ok(read_text("{\"rdma\":true,\"tls\":false}", &c, &err), &err);
    assert_true(c.rdma);
    assert_false(migration_keeps_to(&c, &(struct migration_choice){.plain = true}));
    assert_err(read_text("{\"parallel\":256}", &c, &err), &err, ERR_INVALID, "here.parallel");
    assert_err(read_text("{\"auto_converge\":1}", &c, &err), &err, ERR_INVALID, "auto_converge");
    assert_err(read_text("{\"compression\":\"zlib\"}", &c, &err), &err, ERR_UNSUPPORTED, "xbzrle");
    assert_err(read_text("{\"copy_storage\":\"none\"}", &c, &err), &err, ERR_INVALID,
               "copy_storage");
    assert_err(read_text("{\"answers\":[\"web1:443\"]}", &c, &err), &err, ERR_INVALID,
               "here.answers[0]: \"web1:443\" is not an address");
    assert_err(read_text("{\"answers\":\"192.0.2.7:443\"}", &c, &err), &err, ERR_INVALID, "a list");
    assert_err(read_text("{\"copy_storage\":\"all\",\"disks\":[\"a,b\"]}", &c, &err), &err,
               ERR_INVALID, "disks[0]");
    assert_err(read_text("{\"copy_storage\":\"all\",\"disks\":[\"../x\"]}", &c, &err), &err,
               ERR_INVALID, "targets such as");
    assert_err(read_text("{\"disks\":[\"vda\"]}", &c, &err), &err, ERR_INVALID,
               "requires a storage copy");
    assert_err(read_text("{\"mode\":\"postcopy\",\"parallel\":2}", &c, &err), &err, ERR_UNSUPPORTED,
               "multifd");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_cell),
        cmocka_unit_test(what_is_written_is_read),
        cmocka_unit_test(less_is_within_what_was_asked_for),
        cmocka_unit_test(storage_alone_is_one_disk),
        cmocka_unit_test(what_is_wrong_is_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
