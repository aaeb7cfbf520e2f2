/* A sequence of snapshots gives the same models and errors as the parser alone. */
#include "tests/lib/test.h"

#include "planner/core/model/fields_write.h"
#include "planner/core/model/model_sequence.h"

#define HOSTS "\"hosts\":[{\"name\":\"h1\",\"state\":\"up\"},{\"name\":\"h2\",\"state\":\"up\"}]"
#define RULES "\"rules\":[{\"name\":\"r\",\"type\":\"anti-affinity\",\"select\":{\"k\":\"1}\"}}]"
#define VM_A                                                                                       \
    "{\"cpu_used_cores\":0.25,\"external\":{\"iops\":7},\"host\":\"h1\",\"iops\":10,"              \
    "\"memory_used_mib\":300,\"name\":\"a\",\"pressure\":{\"cpu\":1.5},\"tags\":{\"k\":\"1}\"}}"
#define VM_B                                                                                       \
    "{\"name\":\"b\",\"host\":\"h2\",\"vcpus\":2,\"storage\":[\"nfs\"],\"owner\":\"\\\"{\"}"
#define SNAPSHOT(vms) "{\"schema\":\"skein.snapshot/1\"," HOSTS ",\"vms\":[" vms "]," RULES "}"

static char *describe(int rc, const struct model *m, const struct err *err)
{
    struct buf out = {0};
    if (rc < 0)
        return xstrdup(err->msg);
    buf_addf(&out, "%d warnings", m->n_warnings);
    for (int v = 0; v < m->n_vms; v++) {
        buf_addf(&out, " on %d: ", m->vms[v].host);
        fields_write_text(model_vm_shape.fields, &m->vms[v], &out);
    }
    for (int r = 0; r < m->n_rules; r++)
        buf_addf(&out, " rule with %d", m->rules[r].n_vms);
    return buf_take(&out);
}

static void assert_same(struct model_sequence *s, const char *text, size_t len)
{
    _cleanup_(model_freep) struct model *alone = NULL, *next = NULL;
    const struct model_source source = {.text = text, .len = len, .needs_no_digest = true};
    struct err err;
    int rc = model_parse_shared(&source, NULL, &alone, &err);
    _cleanup_(freep) char *expected = describe(rc, alone, &err);
    rc = model_sequence_parse(s, &source, &next, &err);
    _cleanup_(freep) char *found = describe(rc, next, &err);
    assert_string_equal(found, expected);
}

static void vms_come_and_go(void **state _unused_)
{
    static const char *const texts[] = {
        SNAPSHOT(VM_A), SNAPSHOT(VM_A "," VM_B), SNAPSHOT(VM_B "," VM_A), SNAPSHOT(VM_B),
        SNAPSHOT(""),   SNAPSHOT(VM_A ", " VM_B)};
    _cleanup_(model_sequence_freep) struct model_sequence *s = model_sequence_new();
    for (size_t i = 0; i < 4 * ARRAY_SIZE(texts); i++)
        assert_same(s, texts[i / 2 % ARRAY_SIZE(texts)], strlen(texts[i / 2 % ARRAY_SIZE(texts)]));
}

static void an_unchanged_vm_is_not_read_again(void **state _unused_)
{
    static const char *const texts[] = {
        SNAPSHOT("{\"name\":\"a\",\"iops\":1,\"tags\":{\"k\":\"v\"}}"),
        SNAPSHOT("{\"name\":\"a\",\"iops\":20.5,\"tags\":{\"k\":\"v\"}}")};
    _cleanup_(model_sequence_freep) struct model_sequence *s = model_sequence_new();
    const void *tags[2];
    for (size_t i = 0; i < 2; i++) {
        _cleanup_(model_freep) struct model *m = NULL;
        const struct model_source source = {.text = texts[i], .len = strlen(texts[i])};
        struct err err;
        assert_ok(model_sequence_parse(s, &source, &m, &err), &err);
        assert_int_equal(m->vms[0].iops, i == 0 ? 1000 : 20500);
        assert_int_equal(m->n_hosts, 2);
        tags[i] = m->vms[0].tags.items;
        /* The parser alone would leave the table empty. */
        assert_int_not_equal(model_sequence_get_strings(s)->n, 0);
    }
    assert_ptr_equal(tags[0], tags[1]);
}

/* Each byte is replaced or preceded by another one, or the text ends there. */
static void every_small_change_is_noticed(void **state _unused_)
{
    static const char text[] = SNAPSHOT(VM_A "," VM_B), bytes[] = "09.-e \"\\{}],x";
    const size_t len = strlen(text);
    for (size_t at = 0; at < len; at++) {
        for (size_t k = 0; k <= 2 * strlen(bytes); k++) {
            _cleanup_(model_sequence_freep) struct model_sequence *s = model_sequence_new();
            _cleanup_(freep) char *changed =
                xasprintf("%.*s%c%s", (int)at, text, bytes[k / 2], text + at + k % 2);
            assert_same(s, text, len);
            assert_same(s, changed, strlen(changed));
            assert_same(s, text, len);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(vms_come_and_go),
        cmocka_unit_test(an_unchanged_vm_is_not_read_again),
        cmocka_unit_test(every_small_change_is_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
