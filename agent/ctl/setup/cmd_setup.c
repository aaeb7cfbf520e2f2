/* skein setup: hosts become members, each by itself or all of them from a workstation. */
#include <pwd.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/cli_context.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/hosts_file.h"
#include "agent/ctl/setup/fleet.h"
#include "agent/ctl/setup/host.h"
#include "agent/ctl/setup/identity.h"
#include "agent/ctl/setup/undo_check.h"
#include "agent/setup/settings.h"
#include "planner/core/model/storage_rule.h"
#include "proto/base/names.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"
#include "tls/pki/pki.h"

#define HOSTS_MAX 1000
#define SETTINGS_COMMAND_MAX 65536 /* size limit in bytes, including the certificate */

struct setup_args {
    struct fleet_options fleet; /* the options as typed; fleet() adds the defaults */
    const char *hosts, *inventory, *limit, *certificates, *peers, *voters, *address, *order,
        *witness;
    bool yes, dry_run, undo, force, facts, signed_settings, signed_order, signed_ha;
};

static enum host_consent consent_of(const struct setup_args *a)
{
    return a->dry_run ? HOST_DRY_RUN : a->yes ? HOST_YES : HOST_ASK;
}

/* ---- this host ---- */

static int own_certificate(const json_t *files, gnutls_x509_crt_t *ret, struct err *err)
{
    if (files == NULL)
        return crt_load(HOST_PKI "/skein/host.pem", ret, err);
    gnutls_datum_t in = datum_text(json_string_by_key(files, "skein/host.pem"));
    int rc = gnutls_x509_crt_init(ret);
    if (rc == 0)
        rc = gnutls_x509_crt_import(*ret, &in, GNUTLS_X509_FMT_PEM);
    return rc < 0 ? tls_error(err, rc, "host.pem") : 0;
}

static int add_peers(const char *text, json_t *hosts, json_t *seeds, struct err *err)
{
    _cleanup_json_ json_t *list = names_split(text, NAMES_WORDS);
    JSON_EACH (item, list) {
        _cleanup_(freep) char *name = xstrdup(json_string_value(item));
        char *address = strchr(name, '=');
        if (address == NULL || address[1] == '\0')
            return err_set(err, ERR_INVALID, "--peers %s: must have the form NAME=IP", name);
        *address++ = '\0';
        _cleanup_(freep) char *seed = fleet_with_port(address, SETTINGS_MESH_PORT);
        json_object_set_new(hosts, name, json_string(address));
        json_array_append_new(seeds, json_string(seed));
    }
    return 0;
}

/* The same on each host that is told of the same others. */
static json_t *first_voters(const json_t *hosts)
{
    _cleanup_(freep) char *sorted = json_dumps(hosts, JSON_SORT_KEYS | JSON_COMPACT);
    _cleanup_json_ json_t *in_order = json_loads(sorted, 0, NULL);
    json_t *voters = json_array();
    size_t n = json_object_size(hosts), wanted = n >= 5 ? 5 : n >= 3 ? 3 : 1;
    JSON_EACH_MEMBER (name, address, in_order) {
        if (json_array_size(voters) < wanted)
            json_array_append_new(voters, json_string(name));
    }
    return voters;
}

static int own_order(const struct setup_args *a, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *files = NULL, *hosts = json_object(), *seeds = json_array();
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    _cleanup_(pki_names_done) struct pki_names names = {.n_dns = 0};
    struct cluster cluster;
    char host[NAME_SIZE];
    size_t len = sizeof host;
    if (a->certificates != NULL && identity_read(a->certificates, &files, err) < 0)
        return -(int)err->code;
    const char *text = json_string_value(json_object_get(files, "skein/cluster.json"));
    if ((text != NULL ? cluster_parse(text, strlen(text), "cluster.json", &cluster, err)
                      : cluster_load(HOST_PKI "/skein/cluster.json", &cluster, err)) < 0)
        return err_wrap(err, "this host has no certificates yet; see skein setup --help");
    if (own_certificate(files, &crt, err) < 0 || pki_names_read(crt, &names, err) < 0 ||
        gnutls_x509_crt_get_dn_by_oid(crt, GNUTLS_OID_X520_COMMON_NAME, 0, 0, host, &len) < 0 ||
        add_peers(a->peers, hosts, seeds, err) < 0)
        return -(int)err->code;
    const char *address = a->address != NULL      ? a->address
                          : names.n_addresses > 0 ? names.addresses[0]
                                                  : NULL;
    if (address == NULL)
        return err_set(err, ERR_INVALID,
                       "this host's certificate contains no IP address; specify --address IP");
    json_object_set_new(hosts, host, json_string(address));
    *ret = json_pack("{s:s, s:s, s:s, s:s, s:O, s:o, s:O}", "schema", "skein.setup/1", "cluster",
                     cluster.name, "host", host, "address", address, "seeds", seeds, "voters",
                     a->voters != NULL ? host_list_parse(a->voters) : first_voters(hosts), "hosts",
                     hosts);
    if (files != NULL)
        json_object_set(*ret, "files", files);
    if (a->witness != NULL && json_object_get(hosts, a->witness) == NULL)
        return err_set(err, ERR_INVALID, "--witness %s: this is neither this host nor a peer",
                       a->witness);
    if (a->witness != NULL && strcmp(a->witness, host) == 0)
        json_object_set_new(*ret, "witness", json_true());
    return 0;
}

static int given_order(const char *path, json_t **ret, struct err *err)
{
    *ret = strcmp(path, "-") == 0 ? json_loadf(stdin, 0, NULL) : json_load_file(path, 0, NULL);
    if (json_path_equals(*ret, "schema", "skein.setup/1"))
        return 0;
    return err_set(err, ERR_INVALID,
                   "--order %s: the input was not written by this version of skein setup", path);
}

static int this_host(const struct setup_args *a, struct err *err)
{
    _cleanup_json_ json_t *order = NULL;
    if (a->undo)
        return host_undo(consent_of(a), err);
    int rc = a->order != NULL ? given_order(a->order, &order, err) : own_order(a, &order, err);
    return rc < 0 ? rc : host_setup(order, consent_of(a), err);
}

/* Passes a signed command from the workstation to this host's agent (fleet_storage.c). */
static int post_signed(const struct cli *cli, const char *route, struct err *err)
{
    _cleanup_(freep) char *envelope = NULL;
    _cleanup_json_ json_t *answer = NULL;
    int rc = file_read_text("-", SETTINGS_COMMAND_MAX, &envelope, NULL, err);
    return rc < 0 ? rc : cli_call(cli, route, envelope, &answer, err);
}

/* ---- a fleet ---- */

static char *own_name(void)
{
    const char *sudo = getenv("SUDO_USER");
    const struct passwd *own = getpwuid(getuid());
    const char *name = sudo != NULL ? sudo : own != NULL ? own->pw_name : "admin";
    return xstrdup(strcmp(name, "root") == 0 || name_check("person", name, NULL) < 0 ? "admin"
                                                                                     : name);
}

/* The context's directory, unless --cluster asks for another cluster. */
static int identity_directory(const struct cli *cli, const struct fleet_options *o, char **ret,
                              struct err *err)
{
    const char *home = getenv("HOME");
    const struct context *c = cli->context;
    bool same =
        c != NULL && (o->cluster == NULL || strcmp(o->cluster, context_text(c, "cluster")) == 0);
    const char *known = same ? context_text(c, "identity_directory") : "";
    if (o->directory != NULL || known[0] == '\0') {
        *ret = o->directory != NULL ? xstrdup(o->directory)
                                    : xasprintf("%s/skein-identity", home != NULL ? home : "");
        return 0;
    }
    if (access(known, F_OK) != 0) /* it is offline; a second cluster would be a surprise */
        return err_set(err, ERR_NOT_FOUND,
                       "the identity directory of context %s, %s, is not available; name its "
                       "location, or a directory for a new cluster, with --directory",
                       c->name, known);
    *ret = xstrdup(known);
    return 0;
}

static int fleet(const struct cli *cli, const struct setup_args *a, struct err *err)
{
    _cleanup_(inventory_done) struct inventory hosts = {0};
    _cleanup_(freep) char *name = own_name();
    _cleanup_(freep) char *directory = NULL;
    if (identity_directory(cli, &a->fleet, &directory, err) < 0)
        return -(int)err->code;
    if ((a->hosts != NULL || a->inventory != NULL) &&
        hosts_file_read(a->hosts, a->inventory, a->limit, &hosts, err) < 0)
        return -(int)err->code;
    for (int i = 0; i < cli->n_operands; i++)
        if (inventory_add(&hosts, cli->operands[i], err) < 0)
            return -(int)err->code;
    _cleanup_(inventory_done) struct inventory witness = {0};
    if (a->witness != NULL && (inventory_add(&witness, a->witness, err) < 0 ||
                               inventory_add(&hosts, a->witness, err) < 0))
        return -(int)err->code;
    if (a->undo)
        return fleet_undo(&hosts, directory, consent_of(a), a->force, err);
    struct fleet_options o = a->fleet;
    o.directory = directory;
    o.admin = o.admin != NULL ? o.admin : name;
    o.witness = witness.n > 0 ? witness.hosts[0].name : NULL;
    o.consent = consent_of(a);
    return fleet_setup(&hosts, &o, err);
}

static int check_storage_options(const struct fleet_options *o, bool sets_up_fleet, struct err *err)
{
    if ((o->storage_local != NULL || o->storage_unlocked != NULL) && !sets_up_fleet)
        return err_set(err, ERR_INVALID,
                       "--storage-local and --storage-unlocked apply only when you set up hosts "
                       "from a workstation; use skein config set instead");
    if (o->storage_local != NULL &&
        storage_validate_setting_value(STORAGE_LOCAL_KEY, o->storage_local, err) < 0)
        return -(int)err->code;
    if (o->storage_unlocked != NULL)
        return storage_validate_setting_value(STORAGE_UNLOCKED_KEY, o->storage_unlocked, err);
    return 0;
}

CLI_COMMAND(
    cmd_setup, struct setup_args, a,
    (.name = strcmp(argv[0], "add") == 0 ? "host add" : "setup", .max = HOSTS_MAX, .column = 24),
    "usage: skein setup [OPTION]... HOST...             set up hosts from a workstation, over ssh\n"
    "       skein setup [OPTION]... --hosts FILE | --inventory FILE [--limit GROUP]\n"
    "       skein setup [--certificates DIR] [--peers NAME=IP,...] [OPTION]...    set up this "
    "host\n"
    "       skein setup --undo [HOST...]\n\n"
    "Add libvirt hosts to a cluster. The command installs the packages and certificates,\n"
    "configures libvirt and QEMU, writes agent.conf and starts the agent. It shows the changes\n"
    "and asks for confirmation first. On a workstation, it also creates your client\n"
    "configuration (see skein context --help).\n\n"
    "Running VMs, your own settings and libvirt's other TLS clients are preserved. Running the\n"
    "command again changes nothing. To add a host later, run the command with that host.\n"
    "The first host becomes the issuer, which renews the certificates of the other hosts.\n\n",
    OPTION("-y, --yes", a.yes, "do not ask for confirmation"),
    OPTION("--dry-run", a.dry_run, "show the changes without making them"),
    OPTION("--undo", a.undo, "restore every file to its state before the setup"),
    OPTION("--force", a.force,
           "with --undo: go ahead although hosts are in standby, or the\n"
           "remaining hosts would lose their quorum"),
    OPTION("--witness HOST", a.witness,
           "also set up HOST as a witness, which votes but runs no VMs and\n"
           "needs no libvirt; two hosts need one for high availability"),
    HELP_TEXT("\n"
              "Options for a workstation:\n"),
    OPTION("--hosts FILE", a.hosts,
           "read the hosts from FILE, one or more per line: [user@]host[:port]"),
    OPTION("-i, --inventory FILE", a.inventory,
           "read the hosts from an Ansible inventory (INI or YAML)"),
    OPTION("--limit LIST", a.limit,
           "use only these inventory groups and hosts; !NAME excludes one.\n"
           "Wildcards work as in Ansible, but subscripts and @FILE are refused"),
    OPTION("--directory DIR", a.fleet.directory,
           "the identity directory with the cluster's CA keys, created if\n"
           "missing; do not store it on the hosts (default: the context's\n"
           "directory, or ~/skein-identity)"),
    OPTION("--cluster NAME", a.fleet.cluster, "the name of a new cluster (default: skein)"),
    OPTION("--admin NAME", a.fleet.admin,
           "the first admin of a new cluster (default: your user name)"),
    OPTION("--passphrase-file FILE", a.fleet.passphrase_file,
           "encrypt that admin's key with the first line of FILE"),
    OPTION("--packages DIR", a.fleet.packages,
           "the directory with the .deb or .rpm files (default: the current\n"
           "directory, or else the hosts' repositories); for a mixed cluster,\n"
           "use the subdirectories 12, 13, 24.04, 26.04, el9, el10 or portable"),
    OPTION("--repository URL", a.fleet.repository,
           "install from this apt repository, and add it to the apt sources of\n"
           "the hosts that lack Skein"),
    OPTION("--repository-key FILE", a.fleet.repository_key,
           "the repository's public key in ASCII armor, such as skein.asc"),
    OPTION("--network PREFIX", a.fleet.network,
           "connect the hosts through addresses with this prefix, such as\n"
           "10.0.5."),
    OPTION("--no-approve-drains", a.fleet.declines_drains,
           "for a new cluster: let drains wait for an approver, so that a\n"
           "host's shutdown stops its VMs instead of migrating them"),
    OPTION("--approve-emergencies", a.fleet.approves_emergencies,
           "for a new cluster: evacuate a room that loses its cooling without\n"
           "approval, as after skein policy auto --emergencies thermal_relief"),
    OPTION("--ha", a.fleet.enables_ha,
           "enable high availability, as skein ha enable does: the VMs of a\n"
           "dead host restart elsewhere after you confirm that it is off"),
    OPTION("--no-ha", a.fleet.declines_ha,
           "do not offer high availability to a new cluster; --yes without\n"
           "--ha also leaves it disabled"),
    OPTION("--storage-local RULE", a.fleet.storage_local,
           "which jobs may copy local disks: stay, drain, power or always"),
    OPTION("--storage-unlocked RULE", a.fleet.storage_unlocked,
           "whether VMs on Ceph RBD and on other disks without locks may\n"
           "migrate: refuse or allow"),
    HELP_TEXT("\n"
              "If the VMs of a new cluster need one of these two settings, the command proposes "
              "drain or\n"
              "allow, and --yes accepts the proposal. An existing cluster changes only with the "
              "options.\n\n"
              "Options for a single host:\n"),
    OPTION("--certificates DIR", a.certificates,
           "the output of skein cert issue for this host (default: use the\n"
           "installed certificates)"),
    OPTION("--peers NAME=IP,...", a.peers, "the other hosts"),
    OPTION("--voters LIST", a.voters,
           "the hosts that elect the leader; the list must be the same on all\n"
           "hosts (default: the first hosts)"),
    OPTION("--address IP", a.address,
           "the address that this host listens on (default: from its\n"
           "certificate)"),
    HELP_TEXT("\n"
              "The command uses your ssh configuration, agent and jump hosts. A remote user other "
              "than root\n"
              "needs passwordless sudo.\n"),
    OPTION("--facts", a.facts, NULL), OPTION("--order FILE", a.order, NULL),
    OPTION("--signed-settings", a.signed_settings, NULL),
    OPTION("--signed-order", a.signed_order, NULL), OPTION("--signed-ha", a.signed_ha, NULL),
    EXAMPLES(
        "  skein setup hv1 hv2 hv3\n"
        "  skein setup --yes --ha hv1 hv2 hv3\n"
        "  skein setup --yes --storage-local drain --storage-unlocked allow hv1 hv2 hv3\n"
        "  skein setup --witness w1 hv1 hv2\n"
        "  skein setup --repository https://apt.example.org/skein --repository-key skein.asc hv1\n"
        "  skein setup --inventory /etc/ansible/hosts --limit hypervisors --dry-run\n"
        "  skein setup --undo hv3\n"))
{
    bool many = cli->n_operands > 0 || a.hosts != NULL || a.inventory != NULL ||
                (a.witness != NULL && a.certificates == NULL && a.peers == NULL);
    if (strcmp(cli->command, "host add") == 0 && (!many || a.undo))
        return cli_usage(cli, "name the hosts to add; to undo a setup, use skein setup --undo");
    if (many &&
        (a.certificates != NULL || a.peers != NULL || a.voters != NULL || a.address != NULL))
        return cli_usage(cli, "--certificates, --peers, --voters and --address can only be used "
                              "to set up the local host");
    if ((a.fleet.repository == NULL) != (a.fleet.repository_key == NULL))
        return cli_usage(cli, "--repository and --repository-key require each other");
    if (a.fleet.repository != NULL && (!many || a.undo || a.fleet.packages != NULL))
        return cli_usage(cli, "--repository requires hosts, and excludes --packages and --undo");
    if (a.force && !a.undo)
        return cli_usage(cli, "--force requires --undo");
    if (a.limit != NULL && a.inventory == NULL && a.hosts == NULL)
        return cli_usage(cli, "--limit requires --inventory");
    if (check_storage_options(&a.fleet, many && !a.undo, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (a.fleet.enables_ha && a.fleet.declines_ha)
        return cli_usage(cli, "--ha and --no-ha exclude each other");
    if (a.fleet.enables_ha && (!many || a.undo))
        return cli_usage(cli, "--ha applies only when you set up hosts from a workstation; use "
                              "skein ha enable instead");
    if (a.signed_ha)
        return post_signed(cli, "/v1/ha", err) < 0 ? cli_failed(err) : 0;
    if (a.signed_settings)
        return post_signed(cli, "/v1/config", err) < 0 ? cli_failed(err) : 0;
    if (a.signed_order)
        return post_signed(cli, "/v1/orders", err) < 0 ? cli_failed(err) : 0;
    if (a.facts) {
        _cleanup_json_ json_t *facts = host_facts();
        cli_print_json(facts);
        return 0;
    }
    bool is_forced = a.force || is_nonempty(getenv(HOST_FORCE_REMOVAL));
    if (a.undo && !many && !is_forced && undo_check_this_host(cli, err) < 0)
        return cli_failed(err);
    return (many ? fleet(cli, &a, err) : this_host(&a, err)) < 0 ? cli_failed(err) : 0;
}
