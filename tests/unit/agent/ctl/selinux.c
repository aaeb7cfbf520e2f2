/* The setup enables virtlockd under an enforcing SELinux only if Skein's module is installed. */
#include "agent/ctl/setup/selinux.h"

#include <ftw.h>
#include <stdio.h>

#include "proto/base/util.h"
#include "tests/lib/test.h"
#include "tls/pki/file.h"

#define MODULES "var/lib/selinux/targeted/active/modules/"

static void put(const char *root, const char *directory, const char *name, const char *text)
{
    struct err err = {0};
    _cleanup_(freep) char *parent = xasprintf("%s/%s", root, directory);
    _cleanup_(freep) char *path = xasprintf("%s/%s", parent, name);
    assert_ok(file_make_directory(parent, 0700, &err), &err);
    assert_ok(file_write(path, text, strlen(text), 0600, FILE_ANY_GROUP, &err), &err);
}

static int remove_entry(const char *path, const struct stat *st _unused_, int type _unused_,
                        struct FTW *walk _unused_)
{
    return remove(path);
}

static void an_enforcing_host_needs_the_module(void **state _unused_)
{
    char root[] = "/tmp/skein-selinux.XXXXXX";
    struct err err = {0};
    assert_non_null(mkdtemp(root));
    assert_ok(selinux_check_virtlockd_module_installed(root, &err), &err);
    put(root, "sys/fs/selinux", "enforce", "0");
    assert_ok(selinux_check_virtlockd_module_installed(root, &err), &err);

    put(root, "sys/fs/selinux", "enforce", "1");
    put(root, MODULES "100/virt", "cil", "");
    assert_err(selinux_check_virtlockd_module_installed(root, &err), &err, ERR_UNSUPPORTED,
               "semodule --install");
    put(root, MODULES "200/skein-el", "cil", "");
    assert_ok(selinux_check_virtlockd_module_installed(root, &err), &err);
    put(root, MODULES "disabled", "skein-el", "");
    assert_err(selinux_check_virtlockd_module_installed(root, &err), &err, ERR_UNSUPPORTED,
               "virtlockd");
    assert_int_equal(nftw(root, remove_entry, 16, FTW_DEPTH | FTW_PHYS), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(an_enforcing_host_needs_the_module)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
