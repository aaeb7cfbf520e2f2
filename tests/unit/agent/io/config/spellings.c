/* Every documented setting whose name ends with a unit takes the same spellings, in agent.conf and
 * as a cluster setting. A new setting is covered as soon as the manual names it. */
#include "tests/lib/test.h"

#include <glob.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/config/effective.h"
#include "agent/io/config/keys.h"
#include "proto/base/file_read.h"
#include "proto/canon.h"

#define KEY_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_."
#define SPELLINGS 3

static const struct kind {
    const char *suffix;
    const char *ambiguous, *cause;
    const char *values[2][SPELLINGS]; /* a small and a large value; one is within every range */
} kinds[] = {
    {"_mib_s", "1GB", "write G or GiB", {{"512", "0.5G", " 512 MiB "}, {"2048", "2g", "2 GiB"}}},
    {"_mib", "1GB", "write G or GiB", {{"512", "0.5G", " 512 MiB "}, {"2048", "2g", "2 GiB"}}},
    {"_ms", "1,5s", "with a point", {{"500", "0.5s", " 500 MS "}, {"90000", "1m30s", "90 sec"}}},
    {"_s", "1,5m", "with a point", {{"90", "1m30s", " 1.5 Minutes "}, {"7200", "2h", "2 hours"}}},
    {"days", "1,5d", "with a point", {{"7", "1w", " 7 Days "}, {"28", "4w", "672h"}}},
    {"mbps",
     "1 MB/s",
     "not a speed",
     {{"500", "0.5G", " 500 mbit/s "}, {"10000", "10Gbps", "10 Gbit/s"}}},
};

/* text is NULL for a file without the key. */
static int load(const struct key *key, const char *text, struct config **ret, struct err *err)
{
    char path[] = "/tmp/skein-config-XXXXXX";
    FILE *f = fdopen(mkstemp(path), "w");
    assert_non_null(f);
    bool in_raft = text != NULL && strcmp(key->group, "raft") == 0;
    fputs("cluster = \"dc1\"; host = \"hv1\"; mesh = { listen = \"127.0.0.1:7440\"; };\n"
          "raft = { voters = [ \"hv1\" ];\n",
          f);
    if (text != NULL && !in_raft)
        fprintf(f, "}; %s = {\n", key->group);
    if (text != NULL)
        fprintf(f, "%s = \"%s\";\n", key->name, text);
    fputs("};\n", f);
    assert_int_equal(fclose(f), 0);
    int rc = config_load(path, ret, err);
    unlink(path);
    return rc;
}

/* Both readers return the value, or -1 if it is refused. */
static int read_from_file(const char *name, const char *text, struct err *err)
{
    struct config *c = NULL;
    if (load(config_key(name), text, &c, err) < 0)
        return -1;
    int value = *(int *)(void *)((char *)c + config_key(name)->offset);
    config_free(c);
    return value;
}

/* Only the owner of a cluster setting knows its value, so an accepted value is 1. */
static int read_from_cluster(const char *name, const char *text, struct err *err)
{
    struct config *c = NULL;
    _cleanup_json_ json_t *changes = json_pack("{s:s?}", name, text);
    assert_ok(load(NULL, NULL, &c, err), err);
    int rc = effective_check(c, changes, err);
    config_free(c);
    return rc < 0 ? -1 : 1;
}

static void check_setting(const char *name, const struct kind *kind,
                          int (*reader)(const char *name, const char *text, struct err *err))
{
    struct err err = {0};
    bool accepted = false;
    if (reader(name, kind->ambiguous, &err) >= 0 || strstr(err.msg, kind->cause) == NULL)
        fail_msg("%s = %s: %s", name, kind->ambiguous, err.msg);
    for (size_t i = 0; i < ARRAY_SIZE(kind->values); i++) {
        int clean = reader(name, kind->values[i][0], &err);
        accepted |= clean >= 0;
        for (size_t k = 1; k < SPELLINGS; k++)
            if (reader(name, kind->values[i][k], &err) != clean)
                fail_msg("%s = %s differs from %s", name, kind->values[i][k], kind->values[i][0]);
    }
    if (!accepted)
        fail_msg("%s: %s", name, err.msg);
}

static const struct kind *kind_of(const char *name)
{
    size_t len = strlen(name);
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        size_t n = strlen(kinds[i].suffix);
        if (len > n && strcmp(name + len - n, kinds[i].suffix) == 0)
            return &kinds[i];
    }
    return NULL;
}

/* The words that the manual writes as `group.name`, as the keys of an object. */
static json_t *documented_names(void)
{
    json_t *names = json_object();
    glob_t pages;
    assert_int_equal(glob(SKEIN_SOURCE_DIR "/docs/*/*.md", 0, NULL, &pages), 0);
    for (size_t i = 0; i < pages.gl_pathc; i++) {
        struct err err = {0};
        _cleanup_(freep) char *page = NULL;
        assert_ok(file_read(pages.gl_pathv[i], 1 << 24, &page, NULL, &err), &err);
        for (const char *at = page; (at = strchr(at, '`')) != NULL;) {
            size_t n = strspn(++at, KEY_CHARACTERS);
            if (at[n] == '`' && memchr(at, '.', n) != NULL)
                json_object_setn_new(names, at, n, json_true());
        }
    }
    globfree(&pages);
    return names;
}

static void all_settings_of_a_kind_take_the_same_spellings(void **state _unused_)
{
    _cleanup_json_ json_t *names = documented_names();
    size_t in_file = 0, in_cluster = 0;
    const char *name;
    json_t *unused;
    json_object_foreach(names, name, unused)
    {
        struct err err = {0};
        const struct kind *kind = kind_of(name);
        if (kind != NULL && config_key(name) != NULL) {
            check_setting(name, kind, read_from_file);
            in_file++;
        }
        if (kind != NULL && read_from_cluster(name, NULL, &err) > 0) {
            check_setting(name, kind, read_from_cluster);
            in_cluster++;
        }
    }
    assert_true(in_file >= 15);
    assert_true(in_cluster >= 6);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_settings_of_a_kind_take_the_same_spellings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
