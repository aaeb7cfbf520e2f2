/* Others' authorities and lists of revoked certificates stay beside ours; libvirt's and QEMU's
 * files of somebody else are not written over. */
#include "tls/pki/beside.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/util.h"
#include "tests/lib/test.h"
#include "tls/pki/file.h"
#include "tls/pki/layout.h"
#include "tls/pki/pki.h"

#define NOW 1795000000000

struct side {
    struct cluster cluster;
    struct pki_root root;
    char *pem, *crl; /* owned */
};

static void make(struct side *s, const char *name)
{
    struct err err = {0};
    *s = (struct side){.cluster = {.uuid = "11111111-2222-4333-8444-555555555555"}};
    snprintf(s->cluster.name, sizeof s->cluster.name, "%s", name);
    assert_ok(pki_root_create(&s->cluster, ROOT_MACHINES, 100, NOW, &s->root, &err), &err);
    s->pem = pki_crt_pem(s->root.crt);
    assert_ok(pki_crl(&s->root, NULL, NULL, 7, NOW, &s->crl, &err), &err);
}

static void side_done(struct side *s)
{
    pki_root_done(&s->root);
    free(s->pem);
    free(s->crl);
}

static unsigned count(const char *text, const char *what)
{
    unsigned n = 0;
    for (const char *at = text; (at = strstr(at, what)) != NULL; at++)
        n++;
    return n;
}

static void others_stay_beside_ours(void **state _unused_)
{
    _cleanup_(side_done) struct side ours, next, theirs;
    struct err err = {0};
    make(&ours, "dc1");
    make(&next, "dc1"); /* another root of the same cluster takes the old one's place */
    make(&theirs, "backup");
    _cleanup_(freep) char *before = xasprintf("# their file\n%s%s", theirs.pem, ours.pem);
    _cleanup_(freep) char *after = NULL, *again = NULL, *others = NULL, *lists = NULL;
    assert_ok(beside_authorities(before, next.pem, &after, &err), &err);
    assert_int_equal(count(after, "BEGIN CERTIFICATE"), 2);
    assert_true(strncmp(after, next.pem, strlen(next.pem)) == 0);
    assert_non_null(strstr(after, theirs.pem));
    assert_ok(beside_authorities(after, next.pem, &again, &err), &err);
    assert_string_equal(again, after);
    assert_ok(beside_others(after, next.pem, &others, &err), &err);
    assert_string_equal(others, theirs.pem);
    _cleanup_(freep) char *old = xasprintf("%s%s", ours.crl, theirs.crl);
    assert_ok(beside_lists(old, next.crl, &lists, &err), &err);
    assert_int_equal(count(lists, "BEGIN X509 CRL"), 2);
    assert_non_null(strstr(lists, theirs.crl));
    char *none = NULL;
    assert_err(beside_authorities(before, "", &none, &err), &err, ERR_INVALID, "no PEM block");
}

static char *read_in(const char *folder, const char *name)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", folder, name);
    char *text = NULL;
    struct err err = {0};
    return file_read(path, 1 << 20, &text, NULL, &err) == 0 ? text : NULL;
}

static void write_in(const char *folder, const char *name, const char *text)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", folder, name);
    struct err err = {0};
    assert_ok(file_write(path, text, strlen(text), 0644, FILE_ANY_GROUP, &err), &err);
}

/* A host that serves others already: its server's certificate stays, libvirt's client gets ours,
 * and migrations a folder of their own. */
static void a_host_goes_on_serving_others(void **state _unused_)
{
    _cleanup_(side_done) struct side ours, theirs;
    struct err err = {0};
    char folder[] = "/tmp/skein-beside-XXXXXX";
    make(&ours, "dc1");
    make(&theirs, "backup");
    assert_non_null(mkdtemp(folder));
    _cleanup_(freep) char *make_them =
        xasprintf("mkdir -p %s/CA %s/libvirt/private %s/qemu", folder, folder, folder);
    assert_int_equal(system(make_them), 0);
    write_in(folder, "CA/cacert.pem", theirs.pem);
    write_in(folder, "libvirt/servercert.pem", theirs.pem);
    write_in(folder, "libvirt/private/serverkey.pem", "their key");
    write_in(folder, "qemu/server-cert.pem", theirs.pem);
    const struct layout l = {.out = folder,
                             .qemu_group = FILE_ANY_GROUP,
                             .cluster = &ours.cluster,
                             .machines = ours.pem};
    for (int twice = 0; twice < 2; twice++) {
        _cleanup_(pki_pair_done) struct pki_pair pair = {0};
        const struct pki_request request = {.use = USE_LIBVIRT, .name = "hv1", .days = 9};
        assert_ok(pki_issue(&ours.root, &ours.cluster, &request, NOW, &pair, &err), &err);
        _cleanup_(freep) char *pem = pki_crt_pem(pair.crt);
        assert_ok(layout_put(&l, USE_LIBVIRT, pem, pair.key, &err), &err);
        assert_int_equal(layout_has_hypervisor_files(folder, "dc1"), twice > 0);
        assert_ok(layout_put(&l, USE_QEMU, pem, pair.key, &err), &err);
        assert_true(layout_has_hypervisor_files(folder, "dc1"));
        _cleanup_(freep) char *server = read_in(folder, "libvirt/servercert.pem");
        _cleanup_(freep) char *key = read_in(folder, "libvirt/private/serverkey.pem");
        _cleanup_(freep) char *client = read_in(folder, "libvirt/clientcert.pem");
        _cleanup_(freep) char *list = read_in(folder, "CA/cacert.pem");
        _cleanup_(freep) char *other = read_in(folder, "qemu/server-cert.pem");
        _cleanup_(freep) char *own = read_in(folder, "libvirt-migrate/server-cert.pem");
        assert_string_equal(server, theirs.pem);
        assert_string_equal(key, "their key");
        assert_string_equal(client, pem); /* ours is renewed */
        assert_int_equal(count(list, "BEGIN CERTIFICATE"), 2);
        assert_string_equal(other, theirs.pem);
        assert_string_equal(own, pem);
        assert_string_equal(layout_libvirt(folder, "dc1"), "client");
    }
    _cleanup_(freep) char *lost = xasprintf("%s/libvirt/private/clientkey.pem", folder);
    assert_int_equal(unlink(lost), 0);
    assert_false(layout_has_hypervisor_files(folder, "dc1"));
    /* AppArmor lets QEMU read only below qemu/. A directory of version 0.2.0 is moved there. */
    _cleanup_(freep) char *name = xasprintf("%s/libvirt-migrate", folder),
                          *target = xasprintf("%s/qemu/skein", folder);
    _cleanup_(freep) char *before = read_in(folder, "qemu/skein/server-cert.pem");
    assert_int_equal(unlink(name), 0);
    assert_int_equal(rename(target, name), 0);
    assert_ok(layout_link_migration(folder, false, &err), &err);
    assert_false(file_exists(target));
    assert_ok(layout_link_migration(folder, true, &err), &err);
    _cleanup_(freep) char *moved = read_in(folder, "qemu/skein/server-cert.pem"),
                          *linked = read_in(folder, "libvirt-migrate/server-cert.pem");
    assert_string_equal(moved, before);
    assert_string_equal(linked, before);
    _cleanup_(freep) char *command = xasprintf("rm -r %s", folder);
    assert_int_equal(system(command), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(others_stay_beside_ours),
        cmocka_unit_test(a_host_goes_on_serving_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
