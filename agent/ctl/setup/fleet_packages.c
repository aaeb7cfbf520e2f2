/* fleet_packages.c - Skein's packages for the hosts that lack them. */
#include <glob.h>
#include <stdio.h>

#include "agent/ctl/common/run.h"
#include "agent/ctl/setup/fleet_priv.h"
#include "proto/base/util.h"

#define APT "DEBIAN_FRONTEND=noninteractive apt-get -qq -y -o DPkg::Lock::Timeout=120"
#define INSTALL(what)                                                                              \
    "{ " APT " install " what " || { " APT " update && " APT " install " what "; }; }"

/* Below the folder of packages: those for one release of Debian; and those for all others. */
static const char *const places[] = {"12", "bookworm", "13", "trixie", "."};

static const char from_archive[] =
    "here=$(mktemp -d) && trap 'rm -rf \"$here\"' EXIT && tar -xf - -C \"$here\" && "
    ". /etc/os-release && for at in \"$VERSION_ID\" \"$VERSION_CODENAME\" .; do "
    "set -- \"$here/$at\"/*.deb; [ ! -e \"$1\" ] || break; done; "
    "[ -e \"$1\" ] || { echo \"there are no packages for $PRETTY_NAME\" >&2; exit 1; }; " //
    INSTALL("\"$@\"");

/* Appends the names of both packages there, or of none. */
static int find_at(const char *folder, const char *place, struct buf *names, struct err *err)
{
    static const char *const packages[] = {"skein", "skein-agent"};
    _cleanup_(buf_done) struct buf both = {0};
    for (size_t i = 0; i < ARRAY_SIZE(packages); i++) {
        _cleanup_(freep) char *pattern = xasprintf("%s/%s/%s_*.deb", folder, place, packages[i]);
        glob_t found = {0};
        size_t n = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
        if (n == 1)
            buf_addf(&both, "%s%s\n", place, strrchr(found.gl_pathv[0], '/'));
        globfree(&found);
        if (n > 1)
            return err_set(err, ERR_CONFLICT, "%s matches %zu package versions; keep only one",
                           pattern, n);
        if (n == 0)
            return 0;
    }
    buf_adds(names, both.data);
    return 0;
}

int fleet_read_packages(const char *given, struct buf *ret, struct err *err)
{
    const char *folder = given != NULL ? given : ".";
    const char *const tar[] = {"tar", "-C", folder, "-chf", "-", "-T", "-", NULL};
    _cleanup_(buf_done) struct buf names = {0};
    _cleanup_(freep) char *archive = NULL;
    struct run run;
    size_t len;
    for (size_t i = 0; i < ARRAY_SIZE(places); i++)
        if (find_at(folder, places[i], &names, err) < 0)
            return -(int)err->code;
    if (names.len == 0 && given != NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "%s does not contain both skein_*.deb and skein-agent_*.deb", given);
    if (names.len == 0)
        return 0;
    if (run_start(tar, names.data, names.len, &run, err) < 0)
        return -(int)err->code;
    if (run_end_bytes(&run, &archive, &len) != 0)
        return err_set(err, ERR_IO, "cannot read the packages in %s", folder);
    buf_add(ret, archive, len);
    return 0;
}

int fleet_install(const struct ssh *ssh, const struct buf *archive, struct ssh_task *tasks,
                  size_t n, struct err *err)
{
    for (size_t i = 0; i < n; i++) {
        tasks[i].input = archive->data;
        tasks[i].len = archive->len;
    }
    ssh_all(ssh, archive->len > 0 ? from_archive : INSTALL("skein-agent"), tasks, n);
    if (fleet_failures(tasks, n, err) == 0)
        return 0;
    return err_wrap(err,
                    "cannot install skein (use --packages DIR to specify the directory with the "
                    "*.deb files, %s)",
                    "with subdirectories 12/ and 13/ if the hosts run different Debian releases");
}
