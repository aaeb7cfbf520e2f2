/* The doctor: each thing that is wrong with a host's files is found, and none that is not. */
#include "agent/io/http/doctor.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/timex.h>
#include <unistd.h>

#include "agent/io/config/libvirt_check.h"
#include "agent/io/daemon/api/api_metrics.h"
#include "proto/base/util.h"
#include "tests/lib/test.h"
#include "tls/pki/pki.h"

static void write_file(const char *directory, const char *name, const char *text)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

static bool has(const struct hv_findings *f, const char *code)
{
    for (size_t i = 0; i < f->n; i++)
        if (strcmp(f->items[i].code, code) == 0) {
            assert_true(f->items[i].evidence[0] != '\0' && f->items[i].remedy[0] != '\0');
            return true;
        }
    return false;
}

static void what_is_wrong_is_found(void **state)
{
    (void)state;
    char directory[] = "/tmp/skein-doctor-XXXXXX";
    assert_non_null(mkdtemp(directory));
    struct doctor_conf conf = {.host = "hv1",
                               .state_dir = directory,
                               .tls_directory = directory,
                               .libvirt_directory = directory,
                               .pki_directory = directory};
    struct hv_findings f;
    write_file(directory, "libvirtd.conf", "# tls_allowed_dn_list = []\nlisten_tcp = 1\n");
    write_file(directory, "qemu.conf", "#lock_manager = \"lockd\"\nmigrate_tls_x509_verify = 0\n");
    doctor_host(&conf, 0, &f);
    assert_true(has(&f, "LIBVIRT_OPEN"));
    assert_true(has(&f, "LIBVIRT_PLAIN"));
    assert_true(has(&f, "NO_LOCK_MANAGER"));
    assert_true(has(&f, "MIGRATION_UNVERIFIED"));
    assert_true(has(&f, "NO_TRUST"));

    write_file(directory, "libvirtd.conf",
               "tls_allowed_dn_list = [\n \"CN=hv1\" ]\nlisten_tcp = 0  # no\n");
    write_file(directory, "qemu.conf", "  lock_manager=\"lockd\"\n");
    doctor_host(&conf, 0, &f);
    assert_false(has(&f, "LIBVIRT_OPEN") || has(&f, "LIBVIRT_PLAIN") ||
                 has(&f, "NO_LOCK_MANAGER") || has(&f, "MIGRATION_UNVERIFIED"));

    assert_false(has(&f, "LIBVIRT_UNVERIFIED"));
    write_file(directory, "libvirtd.conf", "crl_file = \"/etc/ssl/virt/crl.pem\"\n");
    doctor_host(&conf, 0, &f);
    assert_true(has(&f, "LIBVIRT_UNVERIFIED"));
    write_file(directory, "libvirtd.conf", "ca_file = \"/etc/ssl/virt/ca.pem\"\n");
    doctor_host(&conf, 0, &f);
    assert_true(has(&f, "LIBVIRT_UNVERIFIED"));

    write_file(directory, "libvirtd.conf",
               "tls_no_verify_certificate = 1\nkeepalive_interval = -1\nauth_tls = \"sasl\"\n");
    write_file(directory, "qemu.conf", "security_driver = [ \"none\" ]\nkeepalive_interval = 5\n");
    doctor_host(&conf, 0, &f);
    assert_true(has(&f, "LIBVIRT_UNVERIFIED") && has(&f, "NO_KEEPALIVE") &&
                has(&f, "NO_SECURITY_DRIVER") && has(&f, "LIBVIRT_SHUT"));
    assert_false(has(&f, "LIBVIRT_SYNTAX"));
    write_file(directory, "qemu.conf", "auto_shutdown_try_save = \"none\"\n");
    doctor_host(&conf, 0, &f);
    assert_false(has(&f, "AUTO_SHUTDOWN"));
    write_file(directory, "qemu.conf", "auto_shutdown_poweroff = \"all\"\n");
    doctor_host(&conf, 0, &f);
    assert_true(has(&f, "AUTO_SHUTDOWN"));
    write_file(directory, "qemu.conf", "lock_manager = lockd\n");
    doctor_host(&conf, 0, &f);
    assert_true(has(&f, "LIBVIRT_SYNTAX"));
    conf.migration_ports = "49152-49215"; /* libvirt's default */
    doctor_host(&conf, 0, &f);
    assert_false(has(&f, "MIGRATION_PORTS"));
    write_file(directory, "qemu.conf", "migration_port_min = 50000\nmigration_port_max = 50063\n");
    doctor_host(&conf, 0, &f);
    assert_true(has(&f, "MIGRATION_PORTS"));
    conf.migration_ports = "50000-50063";
    doctor_host(&conf, 0, &f);
    assert_false(has(&f, "MIGRATION_PORTS"));
    conf.libvirt_directory = NULL; /* another hypervisor: libvirt's files are not asked for */
    doctor_host(&conf, 0, &f);
    assert_false(has(&f, "NO_LOCK_MANAGER"));
    _cleanup_(freep) char *command = xasprintf("rm -r %s", directory);
    assert_int_equal(system(command), 0);
}

static const char *remedy_of(const struct hv_findings *f, const char *code)
{
    for (size_t i = 0; i < f->n; i++)
        if (strcmp(f->items[i].code, code) == 0)
            return f->items[i].remedy;
    return "";
}

/* QEMU's default for migrations is to verify, and goes before the general one only when it is set.
 */
static void verification_is_on_unless_switched_off(void **state)
{
    (void)state;
    char directory[] = "/tmp/skein-doctor-XXXXXX";
    assert_non_null(mkdtemp(directory));

    static const struct {
        const char *text;
        bool bad;
    } cases[] = {
        {"", false},
        {"migrate_tls_x509_verify = 0\n", true},
        {"default_tls_x509_verify = 0\n", true},
        {"default_tls_x509_verify = 0\nmigrate_tls_x509_verify = 1\n", false},
        {"default_tls_x509_verify = 1\nmigrate_tls_x509_verify = 0 # old\n", true},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct hv_findings f = {0};
        write_file(directory, "qemu.conf", cases[i].text);
        libvirt_check(&(struct libvirt_host){.directory = directory, .pki = directory}, &f);
        assert_int_equal(has(&f, "MIGRATION_UNVERIFIED"), cases[i].bad);
    }
    _cleanup_(freep) char *command = xasprintf("rm -r %s", directory);
    assert_int_equal(system(command), 0);
}

/* Whoever serves other hosts has a file of its own, and its own way of being told to listen. */
static void each_daemon_has_its_file(void **state)
{
    (void)state;

    static const struct {
        enum libvirt_kind kind;
        const char *file, *other, *listen, *no_tcp;
    } cases[] = {
        {LIBVIRT_ALONE, "libvirtd.conf", "virtproxyd.conf", "--listen", "listen_tcp = 0"},
        {LIBVIRT_SOCKETS, "libvirtd.conf", "virtproxyd.conf", "libvirtd-tls.socket",
         "libvirtd-tcp.socket"},
        {LIBVIRT_MODULAR, "virtproxyd.conf", "libvirtd.conf", "virtproxyd-tls.socket",
         "virtproxyd-tcp.socket"},
    };

    static const char list[] = "tls_allowed_dn_list = [ \"O=dc1,OU=libvirt,CN=*\" ]\n";
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        char directory[] = "/tmp/skein-doctor-XXXXXX";
        assert_non_null(mkdtemp(directory));
        struct libvirt_host host = {
            .directory = directory, .pki = directory, .kind = cases[i].kind, .tcp_listens = true};
        struct hv_findings f = {0};
        write_file(directory, cases[i].other, list);
        write_file(directory, cases[i].file, "listen_tcp = 1\n");
        libvirt_check(&host, &f);
        assert_non_null(strstr(remedy_of(&f, "LIBVIRT_OPEN"), cases[i].file));
        assert_non_null(strstr(remedy_of(&f, "LIBVIRT_NO_TLS"), cases[i].listen));
        assert_non_null(strstr(remedy_of(&f, "LIBVIRT_PLAIN"), cases[i].no_tcp));
        write_file(directory, cases[i].file, list);
        host.tls_listens = true;
        host.tcp_listens = false;
        f = (struct hv_findings){0};
        libvirt_check(&host, &f);
        assert_false(has(&f, "LIBVIRT_OPEN") || has(&f, "LIBVIRT_NO_TLS") ||
                     has(&f, "LIBVIRT_PLAIN"));
        _cleanup_(freep) char *command = xasprintf("rm -r %s", directory);
        assert_int_equal(system(command), 0);
    }
}

/* As libvirt's own client tells them apart, and systemd what it may open. */
static void the_kind_of_libvirt_is_known(void **state)
{
    (void)state;
    char root[] = "/tmp/skein-doctor-XXXXXX";
    assert_non_null(mkdtemp(root));
    assert_int_equal(libvirt_find_kind(root), LIBVIRT_ALONE);
    _cleanup_(freep) char *systemd = xasprintf(
        "mkdir -p %s/run/systemd/system %s/run/libvirt %s/etc/systemd/system", root, root, root);
    assert_int_equal(system(systemd), 0);
    assert_int_equal(libvirt_find_kind(root), LIBVIRT_SOCKETS);
    _cleanup_(freep) char *mask = xasprintf("%s/etc/systemd/system/libvirtd.socket", root);
    assert_int_equal(symlink("/dev/null", mask), 0);
    assert_int_equal(libvirt_find_kind(root), LIBVIRT_ALONE);
    write_file(root, "run/libvirt/virtqemud-sock", "");
    assert_int_equal(libvirt_find_kind(root), LIBVIRT_MODULAR);
    _cleanup_(freep) char *command = xasprintf("rm -r %s", root);
    assert_int_equal(system(command), 0);
}

/* A directory of migrations' own goes before the general setting, as libvirt has it. */
static void certificates_of_migrations_are_found(void **state)
{
    (void)state;
    char root[] = "/tmp/skein-doctor-XXXXXX", found[256];
    assert_non_null(mkdtemp(root));
    _cleanup_(freep) char *own = xasprintf("%s/libvirt-migrate", root);
    write_file(root, "qemu.conf", "default_tls_x509_cert_dir = \"/general\"\n");
    libvirt_migration_pki(root, root, found, sizeof found);
    assert_string_equal(found, "/general");
    assert_int_equal(mkdir(own, 0755), 0);
    libvirt_migration_pki(root, root, found, sizeof found);
    assert_string_equal(found, own);
    write_file(root, "qemu.conf", "migrate_tls_x509_cert_dir = \"/set\"\n");
    libvirt_migration_pki(root, root, found, sizeof found);
    assert_string_equal(found, "/set");
    _cleanup_(freep) char *command = xasprintf("rm -r %s", root);
    assert_int_equal(system(command), 0);
}

static void ports_are_for_migrations(void **state)
{
    (void)state;
    char directory[] = "/tmp/skein-doctor-XXXXXX";
    assert_non_null(mkdtemp(directory));
    struct doctor_conf conf = {.host = "hv1",
                               .state_dir = directory,
                               .tls_directory = directory,
                               .libvirt_directory = directory,
                               .pki_directory = directory,
                               .inflow = 1};
    struct hv_findings f;
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof a;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&a, len), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&a, &len), 0);
    unsigned port = ntohs(a.sin_port);
    _cleanup_(freep) char *qemu =
        xasprintf("migration_port_min = %u\nmigration_port_max = %u\n", port, port + 1);
    write_file(directory, "qemu.conf", qemu);
    doctor_host(&conf, 0, &f);
    assert_false(has(&f, "PORT_TAKEN") || has(&f, "FEW_PORTS"));
    assert_int_equal(listen(fd, 1), 0);
    conf.inflow = 2;
    doctor_host(&conf, 0, &f);
    assert_true(has(&f, "PORT_TAKEN") && has(&f, "FEW_PORTS"));
    _cleanup_(freep) char *full =
        xasprintf("migration_port_min = %u\nmigration_port_max = %u\n", port, port);
    write_file(directory, "qemu.conf", full);
    conf.inflow = 0; /* so that the range is large enough */
    doctor_host(&conf, 0, &f);
    assert_true(has(&f, "FEW_PORTS"));
    close(fd);
    _cleanup_(freep) char *command = xasprintf("rm -r %s", directory);
    assert_int_equal(system(command), 0);
}

/* Of the agent's certificate, libvirt's and those of QEMU's migrations. */
static void certificates_are_looked_at(void **state)
{
    (void)state;
    char directory[] = "/tmp/skein-doctor-XXXXXX";
    assert_non_null(mkdtemp(directory));
    struct err err = {0};
    struct pki_root root;
    struct cluster cluster = {.name = "dc1", .uuid = "11111111-2222-4333-8444-555555555555"};
    const msec now = 1795000000000, day = 86400000;
    struct doctor_conf conf = {.host = "hv1",
                               .state_dir = directory,
                               .tls_directory = directory,
                               .libvirt_directory = directory,
                               .pki_directory = directory};
    struct hv_findings f;
    doctor_host(&conf, now, &f);
    assert_true(has(&f, "NO_CERTIFICATE"));
    assert_false(has(&f, "CERTIFICATE_OLD"));

    _cleanup_(freep) char *libvirt = xasprintf("%s/libvirt", directory);
    _cleanup_(freep) char *qemu = xasprintf("%s/qemu", directory);
    assert_ok(pki_root_create(&cluster, ROOT_MACHINES, 10, now, &root, &err), &err);
    _cleanup_(freep) char *pem = pki_crt_pem(root.crt);
    assert_int_equal(mkdir(libvirt, 0700) + mkdir(qemu, 0700), 0);
    write_file(libvirt, "servercert.pem", pem);
    write_file(libvirt, "clientcert.pem", pem);
    write_file(qemu, "server-cert.pem", pem);
    write_file(qemu, "client-cert.pem", pem);
    write_file(directory, "host.pem", pem);
    write_file(directory, "libvirtd.conf", "tls_allowed_dn_list = [ \"CN=*,OU=libvirt,O=dc1\" ]\n");
    doctor_host(&conf, now, &f);
    assert_false(has(&f, "NO_CERTIFICATE") || has(&f, "CERTIFICATE_OLD"));
    assert_true(has(&f, "LIBVIRT_SHUT")); /* of no name that our certificates have */
    write_file(directory, "libvirtd.conf", "tls_allowed_dn_list = [ \"OU=machines,CN=*\" ]\n");
    doctor_host(&conf, now, &f);
    assert_false(has(&f, "LIBVIRT_SHUT"));
    doctor_host(&conf, now + 9 * day, &f);
    assert_true(has(&f, "CERTIFICATE_OLD"));

    /* The same for Prometheus. */
    _cleanup_(buf_done) struct buf metrics = {0};
    api_metrics_hypervisor(&metrics, directory, directory, now + 9 * day);
    assert_non_null(strstr(metrics.data, "_remaining_seconds{use=\"libvirt\"} 86400\n"));
    assert_non_null(strstr(metrics.data, "_remaining_seconds{use=\"qemu\"} 86400\n"));
    struct config config = {.tls_directory = libvirt, .issuer_listen = (char *)"10.0.0.1:7441"};
    write_file(libvirt, "machines.pem", pem);
    config.issuer_cert = xasprintf("%s/servercert.pem", libvirt);
    api_metrics_authorities(&metrics, &config, now + 9 * day);
    free((char *)(uintptr_t)config.issuer_cert);
    assert_non_null(strstr(metrics.data, "_remaining_seconds{of=\"machines\"} 86400\n"));
    assert_non_null(strstr(metrics.data, "_remaining_seconds{of=\"issuer\"} 86400\n"));
    assert_null(strstr(metrics.data, "of=\"people\"")); /* what cannot be read is not told */
    pki_root_done(&root);
    _cleanup_(freep) char *command = xasprintf("rm -r %s", directory);
    assert_int_equal(system(command), 0);
}

static void the_list_of_the_revoked_grows_old(void **state)
{
    (void)state;
    char directory[] = "/tmp/skein-doctor-XXXXXX";
    assert_non_null(mkdtemp(directory));
    const msec now = 1795000000000, day = 86400000;
    struct err err = {0};
    struct pki_root root;
    struct cluster cluster = {.name = "dc1", .uuid = "11111111-2222-4333-8444-555555555555"};
    struct doctor_conf conf = {.host = "hv1", .state_dir = directory, .tls_directory = directory};
    struct hv_findings f;
    char *crl = NULL;
    assert_ok(pki_root_create(&cluster, ROOT_MACHINES, 100, now, &root, &err), &err);
    assert_ok(pki_crl(&root, NULL, NULL, 7, now, &crl, &err), &err);
    _cleanup_(freep) char *pem = pki_crt_pem(root.crt);
    write_file(directory, "machines.pem", pem);
    write_file(directory, "crl.pem", crl);
    doctor_host(&conf, now, &f);
    assert_false(has(&f, "CRL_OLD") || has(&f, "NO_TRUST"));
    assert_true(has(&f, "NO_CERTIFICATE")); /* the agent's own */
    doctor_host(&conf, now + 6 * day, &f);
    assert_true(has(&f, "CRL_OLD"));
    write_file(directory, "host.pem", pem);
    write_file(directory, "host.key", "");
    _cleanup_(freep) char *key = xasprintf("%s/host.key", directory);
    assert_int_equal(chmod(key, 0600), 0);
    doctor_host(&conf, now, &f);
    assert_false(has(&f, "NO_CERTIFICATE") || has(&f, "CERTIFICATE_OLD") || has(&f, "KEY_OPEN"));
    assert_int_equal(chmod(key, 0640), 0);
    doctor_host(&conf, now + 99 * day, &f);
    assert_true(has(&f, "CERTIFICATE_OLD") && has(&f, "KEY_OPEN"));
    free(crl);
    pki_root_done(&root);
    _cleanup_(freep) char *command = xasprintf("rm -r %s", directory);
    assert_int_equal(system(command), 0);
}

/* This machine's clock, kept or not, is left out. */
static int clock_state = TIME_OK;

int adjtimex(struct timex *t)
{
    assert_int_equal(t->modes, 0);
    return clock_state;
}

static void limits_are_looked_at(void **state)
{
    (void)state;
    struct doctor_conf conf = {.host = "hv1", .state_dir = "/", .tls_directory = "/nonexistent"};
    struct rlimit before, few;
    struct hv_findings f;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    few = before;
    few.rlim_cur = 256;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
    doctor_host(&conf, 0, &f);
    assert_true(has(&f, "FEW_FILES"));
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_false(has(&f, "CLOCK_FREE"));
    clock_state = TIME_ERROR;
    conf.files_limit = 4096; /* a login session usually has only 1,024 */
    doctor_host(&conf, 0, &f);
    assert_true(has(&f, "CLOCK_FREE"));
    assert_false(has(&f, "FEW_FILES"));
}

static bool clock_finding_says(const struct doctor_conf *conf, const char *text)
{
    struct hv_findings f;
    doctor_host(conf, 0, &f);
    for (size_t i = 0; i < f.n; i++)
        if (strcmp(f.items[i].code, "CLOCK_FREE") == 0)
            return strstr(f.items[i].evidence, text) != NULL;
    return false;
}

static void a_running_time_daemon_is_named(void **state _unused_)
{
    char root[] = "/tmp/skein-doctor-XXXXXX";
    assert_non_null(mkdtemp(root));
    _cleanup_(freep) char *run = xasprintf("%s/run", root), *pid = xasprintf("%s/ntpd.pid", run);
    struct doctor_conf conf = {
        .host = "hv1", .root = root, .state_dir = "/", .tls_directory = "/nonexistent"};
    clock_state = TIME_ERROR;
    assert_true(clock_finding_says(&conf, "clock is not synchronised"));
    assert_int_equal(mkdir(run, 0700), 0);
    write_file(run, "ntpd.pid", "1\n");
    assert_true(clock_finding_says(&conf, "ntpd is running, but has not synchronised"));
    clock_state = TIME_OK;
    assert_int_equal(unlink(pid), 0);
    assert_int_equal(rmdir(run), 0);
    assert_int_equal(rmdir(root), 0);
}

static void findings_are_bounded(void **state)
{
    (void)state;
    static struct hv_findings f;
    for (int i = 0; i < 2 * HV_FINDINGS_MAX; i++)
        finding_add(&f, "CODE", "do something", "%d", i);
    assert_int_equal(f.n, HV_FINDINGS_MAX);
    assert_string_equal(f.items[HV_FINDINGS_MAX - 1].evidence, "31");
}

static void a_manager_is_asked_after(void **state)
{
    (void)state;
    static struct hv_findings f;
    Skein__Managed managed = SKEIN__MANAGED__INIT;
    managed.manager = (char *)"KubeVirt";
    doctor_manager(NULL, &f);
    doctor_manager(&managed, &f);
    assert_int_equal(f.n, 0);
    managed.problem = (char *)"KubeVirt refuses the token";
    managed.closed = (char *)"cordoned";
    doctor_manager(&managed, &f);
    assert_true(has(&f, "MANAGER_SILENT") && has(&f, "MANAGER_CLOSED"));
}

static void defects_of_qemu_are_reported_if_they_need_an_action(void **state _unused_)
{
    struct hv_findings f = {0};
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms[] = {&vm};
    vm.memory_mib = 4096;
    doctor_defects(&(struct defect_host){.qemu = "10.0.13"}, vms, 1, &f);
    assert_int_equal(f.n, 0);
    vm.memory_mib = 65536;
    doctor_defects(&(struct defect_host){.qemu = "10.0.2"}, vms, 1, &f);
    assert_int_equal(f.n, 2);
    assert_non_null(strstr(f.items[0].remedy, "--parallel"));
    assert_non_null(strstr(f.items[1].evidence, "disk copy"));
    assert_string_equal(f.items[1].code, "QEMU_DEFECT");
}

static void a_defect_of_libvirt_is_reported_unless_it_is_declared_fixed(void **state _unused_)
{
    static const char *const fixed[] = {"postcopy-recovery"};
    const struct defect_host stock = {.libvirt = "11.3.0"};
    const struct defect_host patched = {.libvirt = "11.3.0", .fixed = fixed, .n_fixed = 1};
    struct hv_findings f = {0};
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms[] = {&vm};
    doctor_defects(&stock, vms, 1, &f);
    vm.postcopy_allowed = 1;
    doctor_defects(&patched, vms, 1, &f);
    assert_int_equal(f.n, 0);
    doctor_defects(&stock, vms, 1, &f);
    assert_true(has(&f, "LIBVIRT_DEFECT"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_defect_of_libvirt_is_reported_unless_it_is_declared_fixed),
        cmocka_unit_test(defects_of_qemu_are_reported_if_they_need_an_action),
        cmocka_unit_test(what_is_wrong_is_found),
        cmocka_unit_test(verification_is_on_unless_switched_off),
        cmocka_unit_test(each_daemon_has_its_file),
        cmocka_unit_test(the_kind_of_libvirt_is_known),
        cmocka_unit_test(certificates_of_migrations_are_found),
        cmocka_unit_test(ports_are_for_migrations),
        cmocka_unit_test(certificates_are_looked_at),
        cmocka_unit_test(the_list_of_the_revoked_grows_old),
        cmocka_unit_test(limits_are_looked_at),
        cmocka_unit_test(a_manager_is_asked_after),
        cmocka_unit_test(a_running_time_daemon_is_named),
        cmocka_unit_test(findings_are_bounded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
