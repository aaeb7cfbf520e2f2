/* Only libvirt's key seals a definition or an address, and the seal covers all of it. */
#include "tests/unit/tls/tls_fixture.h"

#include "tls/signed/seal.h"

static void a_seal_needs_the_key_of_libvirt(void **state _unused_)
{
    struct world w;
    struct err err = {0};
    char xml[] = "<domain/>";
    Skein__VmDefinition d = SKEIN__VM_DEFINITION__INIT;
    _cleanup_(anchor_freep) struct anchor *machines = NULL;
    world_init(&w, "dc1", UUID_ONE);
    _cleanup_(freep) char *root = pki_crt_pem(w.machines.crt);
    assert_ok(anchor_new(root, NULL, &machines, &err), &err);
    make_pair(&w, USE_AGENT, "hv1", 30, NOW, NULL, NULL);
    make_pair(&w, USE_LIBVIRT, "hv2", 30, NOW, NULL, NULL);
    _cleanup_(identity_freep) struct identity *agent = load_pair(&w, "hv1");
    _cleanup_(identity_freep) struct identity *libvirt = load_pair(&w, "hv2");
    d.xml = (ProtobufCBinaryData){strlen(xml), (uint8_t *)xml};
    d.console_password = true;
    assert_err(seal_verify_definition(&d, machines, &w.cluster, NOW, &err), &err,
               ERR_UNAUTHENTICATED, "no seal");

    assert_ok(seal_sign_definition(&d, agent, NOW, &err), &err);
    assert_true(seal_verify_definition(&d, machines, &w.cluster, NOW, &err) < 0);
    free(d.seal.data);

    assert_ok(seal_sign_definition(&d, libvirt, NOW, &err), &err);
    assert_ok(seal_verify_definition(&d, machines, &w.cluster, NOW + 90 * DAY, &err), &err);
    d.console_password = false;
    assert_err(seal_verify_definition(&d, machines, &w.cluster, NOW, &err), &err,
               ERR_UNAUTHENTICATED, "another");
    d.console_password = true;
    xml[1] = 'D';
    assert_err(seal_verify_definition(&d, machines, &w.cluster, NOW, &err), &err,
               ERR_UNAUTHENTICATED, "another");
    free(d.seal.data);

    _cleanup_(freep) char *forged = NULL, *seal = NULL, *address = NULL;
    assert_ok(seal_sign_address("192.0.2.1", agent, NOW, &forged, &err), &err);
    assert_true(seal_open_address(forged, "hv1", machines, &w.cluster, NOW, &address, &err) < 0);
    assert_ok(seal_sign_address("192.0.2.2", libvirt, NOW, &seal, &err), &err);
    assert_err(seal_open_address(seal, "hv1", machines, &w.cluster, NOW, &address, &err), &err,
               ERR_UNAUTHENTICATED, "signed by hv2");
    assert_err(seal_open_address(seal, "hv2", machines, &w.cluster, NOW + DAY, &address, &err),
               &err, ERR_EXPIRED, "expired");
    assert_ok(seal_open_address(seal, "hv2", machines, &w.cluster, NOW, &address, &err), &err);
    assert_string_equal(address, "192.0.2.2");
    strstr(seal, address)[0] = '2';
    assert_true(seal_open_address(seal, "hv2", machines, &w.cluster, NOW, &address, &err) < 0);
    world_done(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_seal_needs_the_key_of_libvirt)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
