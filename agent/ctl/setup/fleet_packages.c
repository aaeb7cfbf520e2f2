/* fleet_packages.c - Skein's packages for the hosts that lack them. */
#include <glob.h>
#include <string.h>

#include "agent/ctl/common/run.h"
#include "agent/ctl/setup/fleet_priv.h"
#include "proto/base/file_read.h"
#include "proto/base/util.h"

#define KEY_FILE_MAX 65536 /* bytes */

/* An installation must fail rather than remove a package, which could be the hypervisor. Without
 * --allowerasing, dnf removes only a package that another one obsoletes. */
#define APT "DEBIAN_FRONTEND=noninteractive apt-get -qq -y -o DPkg::Lock::Timeout=120"
#define APT_ADD APT " --no-remove"
#define APT_INSTALL(what)                                                                          \
    "{ " APT_ADD " install " what " || { " APT " update && " APT_ADD " install " what "; }; }"
#define DNF_INSTALL(what) "dnf -q -y install " what

/* Sets $format to the host's package format, and $release to its subdirectory. */
#define DETECT                                                                                     \
    ". /etc/os-release; case \" $ID $ID_LIKE \" in "                                               \
    "*' rhel '* | *' centos '* | *' fedora '*) format=rpm release=el${VERSION_ID%%.*} ;; "         \
    "*) format=deb release=$VERSION_ID ;; esac; "
#define INSTALL(what)                                                                              \
    "if [ $format = rpm ]; then " DNF_INSTALL(what) "; else " APT_INSTALL(what) "; fi"

/* The subdirectories for single releases, then those for all other hosts. */
static const char *const places[] = {"12",    "bookworm", "13",  "trixie", "24.04",    "noble",
                                     "26.04", "resolute", "el9", "el10",   "portable", "."};

/* The file names of both packages in each format, without the ending that names the architecture.
 */
static const struct format {
    const char *packages[2];
    char separator; /* precedes the architecture */
    const char *extension;
} formats[] = {
    {{"skein_*", "skein-agent_*"}, '_', ".deb"},
    {{"skein-[0-9]*", "skein-agent-[0-9]*"}, '.', ".rpm"},
};

static const char from_repositories[] = DETECT INSTALL("skein-agent");

/* Debian 12 and Ubuntu have no separate package for each fence agent. */
int fleet_install_fence_agent(const char *package, const char *dependency, struct err *err)
{
#define SATISFY APT_ADD " --no-install-recommends satisfy \"$1 | fence-agents, $2\""
    static const char script[] = DETECT "[ $format = deb ] || exec dnf -q -y install \"$@\"; " //
        SATISFY " || { " APT " update && " SATISFY "; }";
#undef SATISFY
    const char *const argv[] = {"sh", "-c", script, "sh", package, dependency, NULL};
    if (run_program(argv, NULL, NULL, err) < 0)
        return err_wrap(err, "cannot install the fence agents and %s", dependency);
    return 0;
}

/* A minimal installation of Enterprise Linux has no tar. */
static const char from_archive[] =
    DETECT "[ $format = deb ] || command -v tar >/dev/null || " DNF_INSTALL("tar </dev/null; ") //
    "here=$(mktemp -d) && trap 'rm -rf \"$here\"' EXIT && tar -xf - -C \"$here\" && "
    "if [ $format = rpm ]; then ending=.$(uname -m).rpm; "
    "else ending=_$(dpkg --print-architecture).deb; fi; "
    "for at in \"$release\" \"${VERSION_CODENAME:-portable}\" portable .; do "
    "set -- \"$here/$at\"/*\"$ending\"; [ ! -e \"$1\" ] || break; done; "
    "[ -e \"$1\" ] || { echo \"there are no packages for $PRETTY_NAME (*$ending)\" >&2; exit 1; }; " //
    INSTALL("\"$@\"");

/* A shell script that adds the apt source on its standard input and installs Skein. The script
 * removes a source that does not work, which would otherwise break every later apt update. */
static const char from_new_repository[] = DETECT
    "[ $format = deb ] || { echo \"$PRETTY_NAME does not use apt\" >&2; exit 1; }; "
    "file=/etc/apt/sources.list.d/skein.sources; "
    "[ ! -e $file ] || cp -p $file $file.bak; "
    "{ echo \"Suites: $VERSION_CODENAME\"; cat; } >$file && chmod 644 $file && " APT
    " update --error-on=any --no-list-cleanup -o Dir::Etc::SourceList=$file "
    "-o Dir::Etc::SourceParts=- && rm -f $file.bak || "
    "{ mv $file.bak $file 2>/dev/null || rm -f $file; exit 1; }; " APT_INSTALL("skein-agent");

/* Writes a source in the deb822 format of sources.list(5). The key is part of the source, so apt
 * trusts the key only for this repository. */
static int read_repository(const struct fleet_options *o, struct buf *ret, struct err *err)
{
    _cleanup_(freep) char *key = NULL;
    if (strstr(o->repository, ":/") == NULL || strpbrk(o->repository, " \t\r\n") != NULL)
        return err_set(err, ERR_INVALID,
                       "--repository must be a URL without spaces, such as "
                       "https://apt.example.org/skein");
    if (file_read_text(o->repository_key, KEY_FILE_MAX, &key, NULL, err) < 0)
        return err_wrap(err, "--repository-key must be the output of gpg --armor --export");
    char *rest = strstr(key, "-----BEGIN PGP PUBLIC KEY BLOCK-----");
    if (rest == NULL || strstr(key, "PRIVATE KEY BLOCK") != NULL)
        return err_set(err, ERR_INVALID,
                       "%s must contain only a public key, as gpg --armor --export prints it",
                       o->repository_key);
    buf_addf(ret, "Types: deb\nURIs: %s\nComponents: main\nSigned-By:\n", o->repository);
    while (rest != NULL) {
        char *line = strsep(&rest, "\n");
        line += strspn(line, " \t");
        line[strcspn(line, "\r")] = '\0';
        buf_addf(ret, " %s\n", line[0] != '\0' ? line : "."); /* "." stands for a blank line */
    }
    return 0;
}

/* Appends the names of both packages of one architecture, or of none. */
static int find_pair(const char *folder, const char *place, const struct format *format,
                     const char *ending, struct buf *names, struct err *err)
{
    _cleanup_(buf_done) struct buf both = {0};
    for (size_t i = 0; i < 2; i++) {
        _cleanup_(freep) char *pattern =
            xasprintf("%s/%s/%s%s", folder, place, format->packages[i], ending);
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

/* Appends the pair of each architecture for which there is an agent's package. */
static int find_at(const char *folder, const char *place, const struct format *format,
                   struct buf *names, struct err *err)
{
    _cleanup_(freep) char *pattern = xasprintf("%s/%s/%s%c*%s", folder, place, format->packages[1],
                                               format->separator, format->extension);
    _cleanup_(globfree) glob_t agents = {0};
    size_t n = glob(pattern, 0, NULL, &agents) == 0 ? agents.gl_pathc : 0;
    for (size_t i = 0; i < n; i++) {
        const char *path = agents.gl_pathv[i];
        const char *ending =
            memrchr(path, format->separator, strlen(path) - strlen(format->extension));
        if (find_pair(folder, place, format, ending, names, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

int fleet_read_packages(const struct fleet_options *o, struct buf *ret, struct err *err)
{
    if (o->repository != NULL)
        return read_repository(o, ret, err);
    const char *given = o->packages;
    const char *folder = given != NULL ? given : ".";
    const char *const tar[] = {"tar", "-C", folder, "-chf", "-", "-T", "-", NULL};
    _cleanup_(buf_done) struct buf names = {0};
    _cleanup_(freep) char *archive = NULL;
    struct run run;
    size_t len;
    for (size_t i = 0; i < ARRAY_SIZE(places); i++)
        for (size_t k = 0; k < ARRAY_SIZE(formats); k++)
            if (find_at(folder, places[i], &formats[k], &names, err) < 0)
                return -(int)err->code;
    if (names.len == 0 && given != NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "%s does not contain both skein_*.deb and skein-agent_*.deb, or both "
                       "skein-*.rpm and skein-agent-*.rpm",
                       given);
    if (names.len == 0)
        return 0;
    if (run_start(tar, names.data, names.len, &run, err) < 0)
        return -(int)err->code;
    if (run_end_bytes(&run, &archive, &len) != 0)
        return err_set(err, ERR_IO, "cannot read the packages in %s", folder);
    buf_add(ret, archive, len);
    return 0;
}

int fleet_install(const struct ssh *ssh, const struct fleet_options *o, const struct buf *archive,
                  struct ssh_task *tasks, size_t n, struct err *err)
{
    for (size_t i = 0; i < n; i++) {
        tasks[i].input = archive->data;
        tasks[i].len = archive->len;
    }
    const char *script = archive->len > 0 ? from_archive : from_repositories;
    if (o->repository != NULL)
        script = from_new_repository;
    ssh_all(ssh, script, tasks, n);
    if (fleet_failures(tasks, n, err) == 0)
        return 0;
    if (o->repository != NULL)
        return err_wrap(err, "cannot install Skein from %s with the key %s", o->repository,
                        o->repository_key);
    return err_wrap(
        err,
        "cannot install skein (use --packages DIR to specify the directory with the "
        ".deb or .rpm files, %s)",
        "with subdirectories such as 12/, el9/ and portable/ if the hosts run different releases");
}
