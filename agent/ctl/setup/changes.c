#include "agent/ctl/setup/changes.h"

#include <glob.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/stat.h>

#include "agent/ctl/common/run.h"
#include "agent/ctl/setup/host.h"
#include "agent/ctl/setup/identity.h"
#include "agent/ctl/setup/issuer_setting.h"
#include "agent/ctl/setup/open_ports.h"
#include "agent/ctl/setup/selinux.h"
#include "agent/ctl/setup/witness.h"
#include "agent/setup/settings.h"
#include "agent/setup/virconf.h"
#include "proto/base/util.h"
#include "proto/json_read.h"
#include "tls/pki/beside.h"
#include "tls/pki/file.h"
#include "tls/pki/roots.h"

#define CONF_MAX (10u << 20)
#define LIBVIRT "/etc/libvirt/"

/* "" where there is none. */
static int read_file(const char *path, char **ret, struct err *err)
{
    int rc = file_read(path, CONF_MAX, ret, NULL, err);
    if (rc != -ERR_NOT_FOUND)
        return rc;
    *err = (struct err){0};
    *ret = xstrdup("");
    return 0;
}

/* Takes text. */
static bool add(struct changes *c, const char *path, const char *before, char *text)
{
    if (strcmp(before, text) == 0) {
        free(text);
        return false;
    }
    c->items = xrealloc(c->items, c->n + 1, sizeof *c->items);
    char *real = realpath(path, NULL); /* a link stays one */
    c->items[c->n++] = (struct change){real != NULL ? real : xstrdup(path), text};
    return true;
}

/* Texts of a list, borrowed; to be freed. */
static const char **texts_of(const json_t *o, const char *key, size_t *ret_n)
{
    const json_t *list = json_object_get(o, key);
    const char **texts = xcalloc(json_array_size(list) + 1, sizeof *texts);
    *ret_n = 0;
    JSON_EACH (item, list)
        if (json_is_string(item))
            texts[(*ret_n)++] = json_string_value(item);
    return texts;
}

/* The roots of the cluster's machines, as they come or as they are here. To be freed. */
static char *own_roots(const json_t *order)
{
    _cleanup_(freep) char *here = NULL;
    const char *given = json_string_by_key(json_object_get(order, "files"), "skein/machines.pem");
    char *roots = NULL;
    struct err err;
    if (given[0] != '\0' || read_file(HOST_PKI "/skein/machines.pem", &here, &err) == 0)
        roots_pem(here != NULL ? here : given, &roots, &err);
    return roots != NULL ? roots : xstrdup("");
}

/* Does its libvirt serve people of another authority, too? */
static bool serves_others(const json_t *order)
{
    _cleanup_(freep) char *apart = identity_own_authorities(), *roots = own_roots(order);
    _cleanup_(freep) char *file = NULL, *others = NULL;
    struct err err;
    if (apart != NULL)
        return true;
    if (!file_exists(HOST_PKI "/libvirt/servercert.pem") ||
        file_read(HOST_PKI "/CA/cacert.pem", CONF_MAX, &file, NULL, &err) < 0)
        return false;
    beside_others(file, roots, &others, &err);
    return others != NULL && others[0] != '\0';
}

/* The agent maintains only the default files, which libvirt also reads at a reload. Takes `own`. */
static void use_default(char **text, char *own, const char *key, const char *value)
{
    _cleanup_(freep) char *before = own != NULL ? *text : NULL;
    if (own != NULL)
        *text = virconf_set(before, key, value);
    free(own);
}

/* Debian 13 has it in a package of its own. */
static bool has_lockd(void)
{
    glob_t found = {0};
    bool there =
        glob("/usr/{,local/}lib*/{,*/}libvirt/lock-driver/lockd.so", GLOB_BRACE, NULL, &found) == 0;
    globfree(&found);
    return there;
}

static int find_libvirt(const json_t *order, enum libvirt_kind kind, struct changes *c,
                        struct err *err)
{
    const struct libvirt_daemons *d = libvirt_daemons(kind);
    _cleanup_(freep) char *path = xasprintf(LIBVIRT "%s", d->tls_conf), *serve = NULL, *qemu = NULL;
    _cleanup_(freep) char *own = xasprintf("O=%s,OU=libvirt,CN=*", text_of(order, "cluster"));
    struct settings_members m = {.others = serves_others(order),
                                 .is_first_setup = !file_exists(HOST_PKI "/skein/machines.pem")};
    _cleanup_(freep) const char **names = texts_of(order, "members", &m.n_names);
    char *text = NULL;
    names[m.n_names] = names[0]; /* there is room for one more: ours is the first */
    names[0] = own;
    m.n_names++;
    m.names = names;
    if (read_file(path, &serve, err) < 0)
        return -(int)err->code;
    int rc = settings_serve(serve, &m, &text, err);
    if (rc == -ERR_CONFLICT)
        return err_wrap(err, "%s", path);
    if (rc < 0)
        return err_wrap(err, "%s has an error that libvirt would reject", path);
    use_default(&text, identity_own_authorities(), "ca_file", "\"" HOST_PKI "/CA/cacert.pem\"");
    use_default(&text, identity_own_revocations(), "crl_file", "\"" IDENTITY_CRL "\"");
    c->serve = add(c, path, serve, text);
    if (read_file(LIBVIRT "qemu.conf", &qemu, err) < 0)
        return -(int)err->code;
    if (settings_qemu(qemu, &text, err) < 0)
        return err_wrap(err, LIBVIRT "qemu.conf has an error that libvirt would reject");
    c->qemu = add(c, LIBVIRT "qemu.conf", qemu, text);
    if (c->qemu && !has_lockd())
        return err_set(
            err, ERR_UNSUPPORTED,
            "libvirt's lock manager is missing; install the package libvirt-daemon-plugin-lockd");
    if (settings_lacks_lock_manager(qemu))
        return selinux_check_virtlockd_module_installed("", err);
    return 0;
}

/* A libvirtd without systemd's sockets is told to listen by its arguments. */
static int find_listen(enum libvirt_kind kind, struct changes *c, struct err *err)
{
    const char *path =
        file_exists("/etc/sysconfig") ? "/etc/sysconfig/libvirtd" : "/etc/default/libvirtd";
    _cleanup_(freep) char *before = NULL;
    if (kind != LIBVIRT_ALONE)
        return 0;
    if (read_file(path, &before, err) < 0)
        return -(int)err->code;
    c->serve = add(c, path, before, settings_listen(before)) || c->serve;
    return 0;
}

/* Hosts reach each other's libvirt by their names. */
static bool is_known(const char *name)
{
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    bool known = getaddrinfo(name, NULL, &hints, &list) == 0;
    if (list != NULL)
        freeaddrinfo(list);
    return known;
}

static int find_names(const json_t *order, struct changes *c, struct err *err)
{
    const json_t *hosts = json_object_get(order, "hosts");
    _cleanup_(freep) struct settings_name *names =
        xcalloc(json_object_size(hosts) + 1, sizeof *names);
    _cleanup_(freep) char *before = NULL;
    size_t n = 0;
    JSON_EACH_MEMBER (name, address, hosts) {
        names[n] = (struct settings_name){name, json_string_value(address)};
        n += !is_known(name);
    }
    if (read_file("/etc/hosts", &before, err) < 0)
        return -(int)err->code;
    add(c, "/etc/hosts", before, settings_hosts(before, names, n));
    return 0;
}

static void find_new_issuer(const json_t *order, const struct settings_agent *a, struct changes *c)
{
    size_t n;
    _cleanup_(freep) const char **retired = texts_of(order, "retired_issuers", &n);
    _cleanup_(freep) char *before = NULL;
    struct err err;
    if (n > 0 && a->issuer != NULL && read_file(HOST_AGENT_CONF, &before, &err) == 0)
        c->agent =
            add(c, HOST_AGENT_CONF, before,
                issuer_setting_update(before, retired, n, a->issuer, a->issues ? a->issuer : NULL));
}

static void find_agent(const json_t *order, struct changes *c)
{
    struct settings_agent a = {.cluster = text_of(order, "cluster"),
                               .host = text_of(order, "host"),
                               .address = text_of(order, "address"),
                               .witness = witness_is_ordered(order),
                               .issues = json_is_true(json_object_get(order, "issues")),
                               .issuer = json_string_value(json_object_get(order, "issuer"))};
    _cleanup_(freep) const char **seeds = texts_of(order, "seeds", &a.n_seeds);
    _cleanup_(freep) const char **voters = texts_of(order, "voters", &a.n_voters);
    if (identity_qemu_apart(a.cluster))
        a.qemu = HOST_PKI "/libvirt-migrate";
    a.seeds = seeds;
    a.voters = voters;
    if (!file_exists(HOST_AGENT_CONF)) /* its own stays */
        c->agent = add(c, HOST_AGENT_CONF, "", settings_agent(&a));
    else
        find_new_issuer(order, &a, c);
}

int changes_find(const json_t *order, enum libvirt_kind kind, struct changes *ret, struct err *err)
{
    struct changes c = {.ports = json_array()};
    if ((!witness_is_ordered(order) &&
         (find_libvirt(order, kind, &c, err) < 0 || find_listen(kind, &c, err) < 0)) ||
        find_names(order, &c, err) < 0 || open_ports_find(order, c.ports, err) < 0) {
        changes_done(&c);
        return -(int)err->code;
    }
    find_agent(order, &c);
    *ret = c;
    return 0;
}

void changes_done(struct changes *c)
{
    for (size_t i = 0; i < c->n; i++) {
        free(c->items[i].path);
        free(c->items[i].text);
    }
    free(c->items);
    json_decref(c->ports);
    *c = (struct changes){0};
}

int changes_show(const struct changes *c, struct err *err)
{
    for (size_t i = 0; i < c->n; i++) {
        const char *path = c->items[i].path;
        const char *const diff[] = {
            "diff", "-u", "--label", path, "--label", path, file_exists(path) ? path : "/dev/null",
            "-",    NULL};
        struct run run;
        _cleanup_(freep) char *out = NULL;
        if (run_start(diff, c->items[i].text, strlen(c->items[i].text), &run, err) < 0)
            return -(int)err->code;
        run_end(&run, &out, NULL);
        fputs(out, stdout);
    }
    open_ports_show(c->ports, "open");
    return 0;
}

int changes_write(const struct changes *c, struct undo *undo, struct err *err)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct change *one = &c->items[i];
        bool may_hold_secrets = strcmp(one->path, HOST_AGENT_CONF) == 0;
        struct stat st = {.st_mode = may_hold_secrets ? 0600 : 0644, .st_gid = FILE_ANY_GROUP};
        stat(one->path, &st);
        _cleanup_(freep) char *folder =
            strndup(one->path, (size_t)(strrchr(one->path, '/') - one->path));
        int rc = undo_file(undo, one->path, err);
        if (rc < 0 || (rc = file_make_directory(folder, 0755, err)) < 0 ||
            (rc = file_write(one->path, one->text, strlen(one->text), st.st_mode & 07777, st.st_gid,
                             err)) < 0)
            return rc;
    }
    return open_ports_apply(c->ports, undo, err);
}
