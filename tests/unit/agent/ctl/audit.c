/* An exported audit, verified with nothing but itself and the machines' root: whatever is altered,
 * removed, put in or moved, anywhere, is found. */
#include "tests/unit/tls/tls_fixture.h"

#include "agent/ctl/inspect/audit_check.h"
#include "proto/canon.h"
#include "proto/merkle.h"
#include "tls/signed/checkpoint.h"

#define RECORDS 37 /* two whole blocks, and some */

struct fleet {
    struct world world;
    struct identity *hv1, *hv2;
    char *roots;
    struct merkle_tree tree; /* of hv1's log */
    char *lines[RECORDS + 1];
};

static json_t *checkpoint(const struct fleet *t, uint64_t size, msec at, bool cosigned)
{
    struct checkpoint c = {.host = "hv1", .size = size, .at = at};
    struct merkle_tree tree = {0};
    struct err err = {0};
    _cleanup_(freep) char *text = NULL, *cosignature = NULL, *whole = NULL;
    for (uint64_t i = 0; i < size; i++) {
        uint8_t leaf[HASH_SIZE];
        merkle_leaf(t->lines[1 + i], strlen(t->lines[1 + i]), leaf);
        assert_ok(merkle_append(&tree, leaf, NULL, NULL, &err), &err);
    }
    merkle_root(&tree, c.root);
    assert_ok(checkpoint_sign(&c, &t->world.cluster, t->hv1, &text, &err), &err);
    if (cosigned) {
        _cleanup_(freep) char *pem = pki_crt_pem(t->world.machines.crt);
        _cleanup_(anchor_freep) struct anchor *machines = NULL;
        assert_ok(anchor_new(pem, NULL, &machines, &err), &err);
        assert_ok(cosignature_sign(text, strlen(text), "hv2", t->hv2, at, &cosignature, &err),
                  &err);
        assert_ok(checkpoint_cosigned(text, strlen(text), cosignature, strlen(cosignature),
                                      machines, &t->world.cluster, at, &whole, &err),
                  &err);
    }
    return json_loads(whole != NULL ? whole : text, 0, NULL);
}

static int add_block(void *arg, unsigned level, uint64_t index _unused_,
                     const uint8_t hash[HASH_SIZE], struct err *err _unused_)
{
    char hex[HASH_HEX_SIZE];
    hash_hex(hash, hex);
    if (level == AUDIT_BLOCK_LEVEL)
        json_array_append_new(arg, json_string(hex));
    return 0;
}

/* Of the records that the checkpoint counts. */
static json_t *blocks_of(const struct fleet *t, const json_t *checkpoint_doc)
{
    struct merkle_tree tree = {0};
    struct err err = {0};
    json_t *blocks = json_array();
    json_int_t size =
        json_integer_value(json_object_get(json_object_get(checkpoint_doc, "body"), "size"));
    for (json_int_t i = 1; i <= size; i++) {
        uint8_t leaf[HASH_SIZE];
        merkle_leaf(t->lines[i], strlen(t->lines[i]), leaf);
        assert_ok(merkle_append(&tree, leaf, add_block, blocks, &err), &err);
    }
    return blocks;
}

static char *begin_line(const struct fleet *t, json_t *checkpoint_doc, json_t *head)
{
    struct err err = {0};
    json_t *doc = json_pack("{s:s, s:s, s:s, s:s, s:o, s:[]}", "schema", "skein.audit/1", "cluster",
                            t->world.cluster.name, "cluster_uuid", t->world.cluster.uuid, "host",
                            "hv1", "checkpoint", checkpoint_doc, "heads");
    if (head != NULL)
        json_array_append_new(json_object_get(doc, "heads"), head);
    assert_ok(export_seal(doc, t->hv1, NOW, &err), &err);
    json_object_set_new(doc, "blocks", blocks_of(t, checkpoint_doc));
    char *text = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(doc);
    return text;
}

static int set_up(void **state)
{
    struct fleet *t = xcalloc(1, sizeof *t);
    world_init(&t->world, "dc1", UUID_ONE);
    _cleanup_(freep) char *root = pki_crt_pem(t->world.machines.crt);
    write_text(&t->world, "machines.pem", root);
    t->roots = path_in(&t->world, "machines.pem");
    make_pair(&t->world, USE_AGENT, "hv1", 365, NOW, NULL, NULL);
    make_pair(&t->world, USE_AGENT, "hv2", 365, NOW, NULL, NULL);
    t->hv1 = load_pair(&t->world, "hv1");
    t->hv2 = load_pair(&t->world, "hv2");
    for (int i = 1; i <= RECORDS; i++)
        t->lines[i] = xasprintf("{\"event\":\"move.started\",\"host\":\"hv1\",\"n\":%d}", i);
    t->lines[0] = begin_line(t, checkpoint(t, RECORDS, NOW, true), NULL);
    *state = t;
    return 0;
}

static int tear_down(void **state)
{
    struct fleet *t = *state;
    for (int i = 0; i <= RECORDS; i++)
        free(t->lines[i]);
    free(t->roots);
    identity_free(t->hv1);
    identity_free(t->hv2);
    world_done(&t->world);
    free(t);
    return 0;
}

static int check_lines(const struct fleet *t, const char *const *lines, size_t n, int cosigned,
                       const char *anchor, json_t **ret, struct err *err)
{
    _cleanup_(buf_done) struct buf text = {0};
    for (size_t i = 0; i < n; i++)
        buf_addf(&text, "%s\n", lines[i]);
    write_text(&t->world, "export", text.data != NULL ? text.data : "");
    if (anchor != NULL)
        write_text(&t->world, "anchors", anchor);
    _cleanup_(freep) char *file = path_in(&t->world, "export");
    _cleanup_(freep) char *anchors = path_in(&t->world, "anchors");
    struct audit_check_args args = {
        .roots = t->roots, .cosigned = cosigned, .anchors = anchor != NULL ? anchors : NULL};
    *ret = NULL;
    *err = (struct err){0};
    return audit_check(&args, &file, 1, NOW + DAY, ret, err);
}

static void must_fail(const struct fleet *t, const char *const *lines, size_t n, const char *what)
{
    json_t *doc;
    struct err err;
    if (check_lines(t, lines, n, 0, NULL, &doc, &err) >= 0)
        fail_msg("%s was not found", what);
}

static void test_intact(void **state)
{
    const struct fleet *t = *state;
    json_t *doc;
    struct err err;
    assert_ok(check_lines(t, (const char *const *)t->lines, RECORDS + 1, 1, NULL, &doc, &err),
              &err);
    const json_t *log = json_array_get(json_object_get(doc, "logs"), 0);
    assert_int_equal(json_integer_value(json_object_get(log, "records")), RECORDS);
    assert_int_equal(json_array_size(json_object_get(log, "cosigned_by")), 1);
    json_decref(doc);
    assert_err(check_lines(t, (const char *const *)t->lines, RECORDS + 1, 2, NULL, &doc, &err),
               &err, ERR_DENIED, "cosigned by 1 other hosts, but --cosigned requires 2");
}

/* Each line in turn: gone, twice, one byte changed, exchanged with the next. */
static void test_every_change_is_found(void **state)
{
    const struct fleet *t = *state;
    const char *lines[RECORDS + 2];
    for (size_t i = 0; i <= RECORDS; i++) {
        size_t n = 0;
        for (size_t k = 0; k <= RECORDS; k++)
            if (k != i)
                lines[n++] = t->lines[k];
        must_fail(t, lines, n, "a line that is gone");
        n = 0;
        for (size_t k = 0; k <= RECORDS; k++) {
            lines[n++] = t->lines[k];
            if (k == i)
                lines[n++] = t->lines[k];
        }
        must_fail(t, lines, n, "a line that stands there twice");
        memcpy(lines, t->lines, (RECORDS + 1) * sizeof *lines);
        _cleanup_(freep) char *altered = xstrdup(t->lines[i]);
        altered[strlen(altered) - 2] ^= 1;
        lines[i] = altered;
        must_fail(t, lines, RECORDS + 1, "a byte that was changed");
        _cleanup_(freep) char *spaced = xasprintf("%s ", t->lines[i]);
        lines[i] = spaced;
        if (i > 0)
            must_fail(t, lines, RECORDS + 1, "a space that was put in");
        memcpy(lines, t->lines, (RECORDS + 1) * sizeof *lines);
        if (i < RECORDS) {
            lines[i] = t->lines[i + 1];
            lines[i + 1] = t->lines[i];
            must_fail(t, lines, RECORDS + 1, "two lines that were exchanged");
        }
    }
    for (size_t n = 0; n <= RECORDS; n++)
        must_fail(t, lines, n, "an end that was cut off");
}

/* The log's end cut off under an older checkpoint: an anchor, or the heads in any export, tell. */
static void test_a_cut_end(void **state)
{
    const struct fleet *t = *state;
    const char *lines[RECORDS + 1];
    json_t *doc;
    struct err err;
    _cleanup_json_ json_t *anchor = checkpoint(t, 10, NOW, false);
    _cleanup_(freep) char *anchor_text = json_dumps(anchor, JSON_COMPACT);
    memcpy(lines, t->lines, sizeof t->lines);
    _cleanup_(freep) char *cut = begin_line(t, checkpoint(t, 8, NOW, true), NULL);
    lines[0] = cut;
    assert_ok(check_lines(t, lines, 9, 0, NULL, &doc, &err), &err);
    json_decref(doc);
    assert_err(check_lines(t, lines, 9, 0, anchor_text, &doc, &err), &err, ERR_CONFLICT,
               "ends after 8 records, but it already had 10");
    _cleanup_(freep) char *told =
        begin_line(t, checkpoint(t, 8, NOW, true), checkpoint(t, 9, NOW, 0));
    lines[0] = told;
    assert_err(check_lines(t, lines, 9, 0, NULL, &doc, &err), &err, ERR_CONFLICT,
               "ends after 8 records, but it already had 9");
    _cleanup_(freep) char *older = begin_line(t, checkpoint(t, 8, NOW - 60000, true), NULL);
    lines[0] = older; /* an export made before the anchor is only older */
    assert_ok(check_lines(t, lines, 9, 0, anchor_text, &doc, &err), &err);
    assert_int_equal(json_array_size(json_object_get(doc, "notes")), 1);
    json_decref(doc);
}

/* The host itself rewrites its log and signs it anew: what was signed before contradicts. */
static void test_a_log_written_anew(void **state)
{
    struct fleet *t = *state;
    json_t *doc;
    struct err err;
    _cleanup_json_ json_t *anchor = checkpoint(t, 5, NOW - 60000, true);
    _cleanup_(freep) char *anchor_text = json_dumps(anchor, JSON_COMPACT);
    strstr(t->lines[3], "started")[0] = 'S';
    free(t->lines[0]);
    t->lines[0] = begin_line(t, checkpoint(t, RECORDS, NOW, false), NULL);
    assert_ok(check_lines(t, (const char *const *)t->lines, RECORDS + 1, 0, NULL, &doc, &err),
              &err);
    json_decref(doc);
    assert_err(
        check_lines(t, (const char *const *)t->lines, RECORDS + 1, 0, anchor_text, &doc, &err),
        &err, ERR_CONFLICT, "up to record 5 does not match the checkpoint that was anchored");
}

static void test_foreign(void **state)
{
    const struct fleet *t = *state;
    struct world other;
    json_t *doc;
    struct err err;
    world_init(&other, "dc1", UUID_ONE);
    _cleanup_(freep) char *root = pki_crt_pem(other.machines.crt);
    write_text(&other, "machines.pem", root);
    struct fleet with = *t;
    with.roots = path_in(&other, "machines.pem");
    assert_err(check_lines(&with, (const char *const *)t->lines, RECORDS + 1, 0, NULL, &doc, &err),
               &err, ERR_UNAUTHENTICATED, "export:1");
    free(with.roots);
    world_done(&other);
}

/* Whose whole log is taken away is named by the others' exports. */
static void test_a_log_that_is_not_given(void **state)
{
    const struct fleet *t = *state;
    struct checkpoint of_hv2 = {.host = "hv2", .size = 3, .root = {1}, .at = NOW};
    _cleanup_(freep) char *head = NULL;
    const char *lines[RECORDS + 1];
    struct err err = {0};
    json_t *doc;
    assert_ok(checkpoint_sign(&of_hv2, &t->world.cluster, t->hv2, &head, &err), &err);
    _cleanup_(freep) char *first =
        begin_line(t, checkpoint(t, RECORDS, NOW, false), json_loads(head, 0, NULL));
    memcpy(lines, t->lines, sizeof t->lines);
    lines[0] = first;
    assert_ok(check_lines(t, lines, RECORDS + 1, 0, NULL, &doc, &err), &err);
    const char *note = json_string_value(json_array_get(json_object_get(doc, "notes"), 0));
    assert_non_null(strstr(note, "they have records: hv2"));
    json_decref(doc);
    _cleanup_(freep) char *file = path_in(&t->world, "export");
    struct audit_check_args args = {.roots = t->roots, .all = true};
    assert_err(audit_check(&args, &file, 1, NOW + DAY, &doc, &err), &err, ERR_NOT_FOUND, "hv2");
}

/* The voters still hold the head of a host that was gone when its root went. */
static void test_head_of_a_root_that_has_gone(void **state)
{
    const struct fleet *t = *state;
    const char *lines[RECORDS + 1];
    struct fleet before = *t;
    json_t *doc;
    struct err err;
    world_init(&before.world, "dc1", UUID_ONE);
    make_pair(&before.world, USE_AGENT, "hv1", 365, NOW, NULL, NULL);
    before.hv1 = load_pair(&before.world, "hv1");
    memcpy(lines, t->lines, sizeof t->lines);
    _cleanup_(freep) char *first =
        begin_line(t, checkpoint(t, RECORDS, NOW, true), checkpoint(&before, 9, NOW, false));
    lines[0] = first;
    assert_ok(check_lines(t, lines, RECORDS + 1, 0, NULL, &doc, &err), &err);
    assert_int_equal(json_array_size(json_object_get(doc, "notes")), 1);
    json_decref(doc);
    identity_free(before.hv1);
    world_done(&before.world);
}

static void test_says_where(void **state)
{
    static const struct {
        size_t record;
        const char *where;
    } cases[] = {{3, "records 1 to 16"}, {20, "records 17 to 32"}, {36, "records from 33 on"}};

    const struct fleet *t = *state;
    const char *lines[RECORDS + 1];
    json_t *doc;
    struct err err;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        memcpy(lines, t->lines, sizeof t->lines);
        lines[cases[i].record] = "{\"event\":\"move.forgotten\"}";
        assert_err(check_lines(t, lines, RECORDS + 1, 0, NULL, &doc, &err), &err, ERR_CONFLICT,
                   cases[i].where);
    }
}

/* ---- every part of the first line ---- */

/* What a document of JSON is made of, each part altered in turn; count says at which. */
struct mutator {
    int at, count;
    char what[200]; /* the path of what was altered; "": there are no more */
};

static bool its_turn(struct mutator *m, const char *path, const char *how)
{
    if (m->count++ != m->at)
        return false;
    snprintf(m->what, sizeof m->what, "%s %s", path, how);
    return true;
}

/* Another value of the same form, so that what is checked is the meaning. */
static json_t *another(const json_t *value)
{
    if (json_is_integer(value))
        return json_integer(json_integer_value(value) + 1);
    if (!json_is_string(value))
        return json_integer(1);
    char *text = xstrdup(json_string_value(value));
    size_t at = strlen(text) / 2;
    while (text[at] != '\0' && !(text[at] >= '0' && text[at] <= '8') &&
           !(text[at] >= 'a' && text[at] <= 'y') && !(text[at] >= 'A' && text[at] <= 'Y'))
        at++;
    text[at == strlen(text) ? 0 : at]++;
    json_t *ret = json_string(text);
    free(text);
    return ret;
}

/* Its last byte alone: what a reader may overlook, as of a certificate's last line. */
static json_t *another_end(const json_t *value)
{
    json_t *ret = json_stringn(json_string_value(value), json_string_length(value) - 1);
    char *text = xasprintf("%s%c", json_string_value(ret),
                           json_string_value(value)[json_string_length(value) - 1] ^ 1);
    json_string_set(ret, text);
    free(text);
    return ret;
}

static void mutate(struct mutator *m, json_t *doc, const char *path);

static void mutate_object(struct mutator *m, json_t *doc, const char *path)
{
    const char *key;
    json_t *value;
    void *tmp;
    if (its_turn(m, path, "with another member"))
        json_object_set_new(doc, "other", json_true());
    json_object_foreach_safe(doc, tmp, key, value)
    {
        char below[200];
        snprintf(below, sizeof below, "%s.%s", path, key);
        if (!json_is_object(value) && !json_is_array(value) && its_turn(m, below, "altered"))
            json_object_set_new(doc, key, another(value));
        else if (json_is_string(value) && its_turn(m, below, "with another end"))
            json_object_set_new(doc, key, another_end(value));
        else if (its_turn(m, below, "null"))
            json_object_set_new(doc, key, json_null());
        else if (its_turn(m, below, "removed"))
            json_object_del(doc, key);
        else
            mutate(m, value, below);
    }
}

static void mutate_array(struct mutator *m, json_t *doc, const char *path)
{
    if (its_turn(m, path, "with another element"))
        json_array_append_new(doc, json_integer(1));
    for (size_t i = 0; i < json_array_size(doc); i++) {
        char below[200];
        json_t *value = json_array_get(doc, i);
        snprintf(below, sizeof below, "%s[%zu]", path, i);
        if (json_is_string(value) && its_turn(m, below, "altered"))
            json_array_set_new(doc, i, another(value));
        else if (its_turn(m, below, "removed"))
            json_array_remove(doc, i);
        else if (its_turn(m, below, "doubled"))
            json_array_append(doc, value);
        else
            mutate(m, json_array_get(doc, i), below);
    }
    if (json_array_size(doc) > 1 && its_turn(m, path, "exchanged")) {
        json_t *first = json_incref(json_array_get(doc, 0));
        json_array_remove(doc, 0);
        json_array_append_new(doc, first);
    }
}

static void mutate(struct mutator *m, json_t *doc, const char *path)
{
    if (m->what[0] != '\0')
        return;
    if (json_is_object(doc))
        mutate_object(m, doc, path);
    else if (json_is_array(doc))
        mutate_array(m, doc, path);
}

static void test_every_part_of_the_first_line(void **state)
{
    const struct fleet *t = *state;
    const char *lines[RECORDS + 1];
    _cleanup_(freep) char *whole =
        begin_line(t, checkpoint(t, RECORDS, NOW, true), checkpoint(t, 9, NOW, true));
    memcpy(lines, t->lines, sizeof t->lines);
    for (int at = 0;; at++) {
        struct mutator m = {.at = at};
        _cleanup_json_ json_t *doc = json_loads(whole, 0, NULL);
        mutate(&m, doc, "");
        if (m.what[0] == '\0') {
            assert_true(at > 100);
            return;
        }
        _cleanup_(freep) char *altered = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
        assert_string_not_equal(altered, whole);
        lines[0] = altered;
        must_fail(t, lines, RECORDS + 1, m.what);
    }
}

/* ---- revoked ---- */

static void revoke_host(const struct fleet *t, const char *host, msec when)
{
    struct err err = {0};
    gnutls_x509_crt_t crt;
    char *crl = NULL;
    _cleanup_(freep) char *name = xasprintf("%s/%s.pem", t->world.directory, host);
    assert_ok(crt_load(name, &crt, &err), &err);
    assert_ok(pki_crl(&t->world.machines, NULL, crt, 7, when, &crl, &err), &err);
    write_text(&t->world, "crl.pem", crl);
    free(crl);
    gnutls_x509_crt_deinit(crt);
}

/* A voter's key may have been stolen before it was revoked, and its date is its own word: it counts
 * no more, unless what it cosigned was kept elsewhere in time. */
static void test_cosigned_by_the_revoked(void **state)
{
    const struct fleet *t = *state;
    struct fleet with = *t;
    const char *const *lines = (const char *const *)t->lines;
    json_t *doc;
    struct err err = {0};
    _cleanup_json_ json_t *anchor = checkpoint(t, RECORDS, NOW, false);
    _cleanup_(freep) char *anchor_text = json_dumps(anchor, JSON_COMPACT);
    with.roots = with.world.directory;
    revoke_host(t, "hv2", NOW + 60000);
    assert_err(check_lines(&with, lines, RECORDS + 1, 1, NULL, &doc, &err), &err, ERR_DENIED,
               "cosigned by 0 other hosts");
    assert_ok(check_lines(&with, lines, RECORDS + 1, 1, anchor_text, &doc, &err), &err);
    json_decref(doc);
    revoke_host(t, "hv2", NOW - 60000);
    assert_err(check_lines(&with, lines, RECORDS + 1, 1, anchor_text, &doc, &err), &err, ERR_DENIED,
               "cosigned by 0 other hosts");
}

/* Who has a host's key after it was revoked writes it another past, and dates it back. */
static void test_dated_back(void **state)
{
    struct fleet *t = *state;
    struct fleet with = *t;
    const char *const *lines = (const char *const *)t->lines;
    json_t *doc;
    struct err err = {0};
    with.roots = with.world.directory;
    revoke_host(t, "hv1", NOW + 60000);
    assert_ok(check_lines(&with, lines, RECORDS + 1, 1, NULL, &doc, &err), &err); /* hv2 saw it */
    json_decref(doc);
    free(t->lines[0]);
    t->lines[0] = begin_line(t, checkpoint(t, RECORDS, NOW, false), NULL);
    assert_err(check_lines(&with, lines, RECORDS + 1, 0, NULL, &doc, &err), &err, ERR_DENIED,
               "no other host confirms");
    _cleanup_json_ json_t *anchor = checkpoint(t, RECORDS, NOW, false);
    _cleanup_(freep) char *anchor_text = json_dumps(anchor, JSON_COMPACT);
    assert_ok(check_lines(&with, lines, RECORDS + 1, 0, anchor_text, &doc, &err), &err);
    json_decref(doc);
    revoke_host(t, "hv1", NOW - 60000);
    assert_err(check_lines(&with, lines, RECORDS + 1, 0, NULL, &doc, &err), &err, ERR_DENIED,
               "already revoked");
}

/* The voters committed a head between a host's revocation and their hearing of it: others' exports
 * are sound for all that. */
static void test_head_of_the_revoked(void **state)
{
    const struct fleet *t = *state;
    struct fleet with = *t;
    const char *lines[RECORDS + 1];
    json_t *doc;
    struct err err = {0};
    struct checkpoint c = {.host = "hv2", .size = 3, .at = NOW};
    _cleanup_(freep) char *head = NULL;
    assert_ok(checkpoint_sign(&c, &t->world.cluster, t->hv2, &head, &err), &err);
    _cleanup_(freep) char *first =
        begin_line(t, checkpoint(t, RECORDS, NOW, false), json_loads(head, 0, NULL));
    memcpy(lines, t->lines, sizeof t->lines);
    lines[0] = first;
    with.roots = with.world.directory;
    revoke_host(t, "hv2", NOW - 60000);
    assert_ok(check_lines(&with, lines, RECORDS + 1, 0, NULL, &doc, &err), &err);
    assert_int_equal(json_array_size(json_object_get(doc, "notes")), 1);
    json_decref(doc);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_intact, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_every_change_is_found, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_cut_end, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_log_written_anew, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_foreign, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_log_that_is_not_given, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_head_of_a_root_that_has_gone, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_says_where, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_every_part_of_the_first_line, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_cosigned_by_the_revoked, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_dated_back, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_head_of_the_revoked, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
