/* The planner and the checker refuse the same pairs of QEMU and libvirt versions. */
#include "tests/lib/test.h"

#include "planner/check/version_pairs.h"
#include "planner/core/constraints/fit_defects.h"
#include "proto/canon.h"
#include "tests/lib/rng.h"

#define PICK(rng, list) ((list)[rng_below(rng, ARRAY_SIZE(list))])

static const char *const qemus[] = {NULL,     "8.2.2",   "9.0.0",  "9.2.0", "9.2.1",
                                    "10.0.2", "10.0.13", "10.1.0", "11.1.0"};

static json_t *draw_host(struct rng *rng, const char *name)
{
    static const char *const libvirts[] = {NULL,     "9.9.0",  "9.10.0", "10.1.0",
                                           "10.2.0", "11.9.0", "11.10.0"};
    static const char *const fixes[] = {NULL,
                                        "topology-flags",
                                        "vmx-flags",
                                        "multifd-from-older",
                                        "virtio-queue-size",
                                        "mirror-writes",
                                        "emulated-writes"};
    static const char *const offers[] = {NULL, "accelerator:", "accelerator:kvm"};
    const char *qemu = PICK(rng, qemus), *libvirt = PICK(rng, libvirts), *fix = PICK(rng, fixes);
    static const char *const microcodes[] = {NULL, "microcode:9", "microcode:10"};
    static const char *const signatures[] = {NULL, "cpu-signature:6-85-4", "cpu-signature:6-85-7"};
    const char *offer = PICK(rng, offers), *microcode = PICK(rng, microcodes);
    const char *signature = PICK(rng, signatures);
    json_t *features = rng_below(rng, 4) > 0 ? json_pack("[s]", "aes") : NULL;
    return json_pack("{s:s, s:s*, s:s*, s:[s*], s:[s*, s*, s*], s:{s:o*}}", "name", name, "qemu",
                     qemu, "libvirt", libvirt, "fixed_defects", fix, "offers", offer, microcode,
                     signature, "cpu", "features", features);
}

static json_t *draw_vm(struct rng *rng)
{
    static const char *const models[] = {NULL, "Haswell", "host-passthrough"};
    static const char *const states[] = {"running", "paused", "stopped"};
    static const char *const flags[] = {"vmx", "aes"};
    const char *model = PICK(rng, models), *state = PICK(rng, states), *flag = PICK(rng, flags);
    const char *qemu = PICK(rng, qemus);
    const char *emulator = rng_below(rng, 4) > 0 ? "emulator:/q" : NULL;
    const char *accelerator = rng_below(rng, 2) > 0 ? "accelerator:kvm" : NULL;
    return json_pack("{s:s, s:s, s:s, s:s*, s:s*, s:[s], s:b, s:[s*, s*]}", "name", "v", "host",
                     "a", "state", state, "qemu", qemu, "cpu_model", model, "cpu_features", flag,
                     "implicit_ht", rng_below(rng, 2) == 0, "needs", emulator, accelerator);
}

static void both_refuse_the_same_pairs(void **state _unused_)
{
    struct rng rng = {1};
    int refused = 0, refused_copies = 0;
    for (int i = 0; i < 3000; i++) {
        json_t *a = draw_host(&rng, "a"), *b = draw_host(&rng, "b"), *c = draw_host(&rng, "c");
        json_t *vm = draw_vm(&rng);
        _cleanup_json_ json_t *doc = json_pack("{s:s, s:[o, o, o], s:[o]}", "schema",
                                               "skein.snapshot/1", "hosts", a, b, c, "vms", vm);
        _cleanup_(freep) char *text = json_dumps(doc, 0);
        _cleanup_(model_freep) struct model *m = NULL;
        struct err err = {0};
        assert_ok(model_parse(text, strlen(text), &m, &err), &err);
        struct w_host hosts[] = {{.json = a}, {.json = b}, {.json = c}};
        const struct world w = {.hosts = hosts, .vms = &(struct w_vm){.json = vm}};

        for (int from = 0; from < 2; from++) { /* from its home, and after a stop on the way */
            bool is_refused = fit_defects_check(m, &m->vms[0], from, 2, NULL) != FIT_OK;
            if (is_refused != (version_pairs_problem(&w, 0, from, 2) != NULL))
                fail_msg("the verdicts differ from host %d: %s", from, text);
            refused += is_refused;

            is_refused = fit_defects_check_copy(m, &m->vms[0], from, NULL) != FIT_OK;
            if (is_refused != (version_pairs_copy_problem(&w, 0, from) != NULL))
                fail_msg("the verdicts on a copy differ from host %d: %s", from, text);
            refused_copies += is_refused;
        }
    }
    assert_in_range(refused, 300, 3000);
    assert_in_range(refused_copies, 800, 1500);
}

static void an_emulated_guest_stays_on_an_old_qemu(void **state _unused_)
{
    static const struct {
        const char *qemu, *state, *accelerator, *offer, *fix;
        enum fit_code code;
    } cases[] = {
        {"7.2.0", "running", NULL, "accelerator:kvm", NULL, FIT_VERSION_DEFECT},
        {"7.2.0", "running", NULL, "accelerator:", NULL, FIT_VERSION_DEFECT},
        {"7.2.0", "running", NULL, "accelerator:", "emulated-writes", FIT_OK},
        {"7.2.0", "running", "accelerator:kvm", "accelerator:kvm", NULL, FIT_OK},
        {"7.2.0", "paused", NULL, "accelerator:", NULL, FIT_OK},
        {"9.0.0", "running", NULL, "accelerator:", NULL, FIT_OK},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *doc = json_pack(
            "{s:s, s:[{s:s, s:s, s:[s], s:[s*]}, {s:s}], s:[{s:s, s:s, s:s, s:[s, s*]}]}", "schema",
            "skein.snapshot/1", "hosts", "name", "a", "qemu", cases[i].qemu, "offers",
            cases[i].offer, "fixed_defects", cases[i].fix, "name", "b", "vms", "name", "v", "host",
            "a", "state", cases[i].state, "needs", "emulator:/q", cases[i].accelerator);
        _cleanup_(freep) char *text = json_dumps(doc, 0);
        _cleanup_(model_freep) struct model *m = NULL;
        struct err err = {0};
        assert_ok(model_parse(text, strlen(text), &m, &err), &err);
        assert_int_equal(fit_defects_check(m, &m->vms[0], 0, 1, NULL), cases[i].code);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(both_refuse_the_same_pairs),
                                       cmocka_unit_test(an_emulated_guest_stays_on_an_old_qemu)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
