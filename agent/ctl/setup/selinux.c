#include "agent/ctl/setup/selinux.h"

#include <glob.h>

#include "proto/base/util.h"
#include "tls/pki/file.h"

static bool is_enforcing(const char *root)
{
    _cleanup_(freep) char *path = xasprintf("%s/sys/fs/selinux/enforce", root), *mode = NULL;
    return file_read(path, 16, &mode, NULL, NULL) == 0 && mode[0] == '1';
}

/* Returns true if Skein's SELinux module is in this directory of the module store. semodule uses a
 * directory for each priority, and the directory "disabled" for disabled modules. */
static bool is_module_in(const char *root, const char *directory)
{
    _cleanup_(freep) char *pattern =
        xasprintf("%s/var/lib/selinux/*/active/modules/%s/skein-{el,debian}", root, directory);
    glob_t found = {0};
    bool exists = glob(pattern, GLOB_BRACE, NULL, &found) == 0;
    globfree(&found);
    return exists;
}

int selinux_check_virtlockd_module_installed(const char *root, struct err *err)
{
    if (!is_enforcing(root) || (is_module_in(root, "[0-9]*") && !is_module_in(root, "disabled")))
        return 0;
    return err_set(err, ERR_UNSUPPORTED,
                   "SELinux would keep virtlockd from opening shared disks, so VMs would fail at "
                   "their next start; first install skein-el.cil or skein-debian.cil from "
                   "/usr/share/skein/selinux with semodule --install");
}
