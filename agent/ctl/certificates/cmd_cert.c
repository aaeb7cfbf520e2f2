/* skein cert: issue, list and revoke certificates, make issuers, and renew a host's; mostly from
 * the authority's directory. */
#include "agent/ctl/certificates/cmd_cert.h"

#include <grp.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/certificates/identity_dir.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/user_context.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/setup/fleet.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "tls/authority/authority_users.h"
#include "tls/authority/lineage.h"
#include "tls/authority/renew.h"
#include "tls/pki/file.h"
#include "tls/pki/revoked.h"

#define PUBLIC_KEY_MAX 8192
#define ROTATE_RETRY_MS 2000

struct options {
    const char *directory, *host, *person, *roles, *out, *days, *qemu_group;
    const char *passphrase_file, *admin, *admin_passphrase_file, *from, *public_key;
    const char *dns[CLI_MANY_MAX + 1], *addresses[CLI_MANY_MAX + 1];
    bool agent_only, new_keys, force;
    const struct cli *cli; /* the operands name certificate files */
    struct roster_preview *preview;
};

static size_t count(const char *const *texts)
{
    size_t n = 0;
    while (texts[n] != NULL)
        n++;
    return n;
}

static int issue_host(const struct authority *a, const struct options *o, int days, struct err *err)
{
    gid_t group = FILE_ANY_GROUP;
    if (o->qemu_group != NULL) {
        struct group *g = getgrnam(o->qemu_group);
        if (g == NULL)
            return err_set(err, ERR_NOT_FOUND, "there is no group \"%s\"", o->qemu_group);
        group = g->gr_gid;
    }
    struct pki_request request = {.name = o->host,
                                  .dns = o->dns,
                                  .addresses = o->addresses,
                                  .n_dns = count(o->dns),
                                  .n_addresses = count(o->addresses),
                                  .days = days};
    int rc = o->agent_only ? authority_issue_agent(a, &request, o->out, args_now(), err)
                           : authority_issue_host(a, &request, o->out, group, args_now(), err);
    if (rc == 0)
        printf("host %s: certificates in %s\n", o->host, o->out);
    return rc;
}

static int issue_person(struct authority *a, const struct options *o, int days, struct err *err)
{
    _cleanup_(args_wipep) char *passphrase = NULL;
    _cleanup_(freep) char *public_key = NULL;
    struct person_request request = {
        .name = o->person,
        .days = days,
        .by = user_make_admin_signer_args(o->admin, NULL, NULL, o->admin_passphrase_file)};
    user_context_signer(o->cli, a, &request.by);
    int rc;
    if ((rc = roles_parse(o->roles, &request.roles, err)) < 0 ||
        (o->passphrase_file != NULL &&
         (rc = args_passphrase(o->passphrase_file, &passphrase, err)) < 0) ||
        (o->public_key != NULL &&
         (rc = file_read_text(o->public_key, PUBLIC_KEY_MAX, &public_key, NULL, err)) < 0))
        return rc;
    request.passphrase = passphrase;
    request.public_key = public_key;
    if ((rc = authority_issue_person(a, &request, o->out, args_now(), err)) < 0)
        return rc;
    printf("person %s: %s/%s.pem%s; roster version %llu in %s/roster.%sjson\n", o->person, o->out,
           o->person, public_key == NULL ? " and .key" : "",
           (unsigned long long)a->roster->version + 1, o->directory, a->waits ? "next." : "");
    if (a->waits)
        printf("the new roster needs more signatures: %s; try: skein roster sign\n", a->lacks);
    else
        printf("the user can connect after you run: %s\n",
               SHELL("skein cert publish --directory %s", o->directory));
    return 0;
}

static int check_issue(const struct cli *cli, const struct options *o)
{
    if ((o->host == NULL) == (o->person == NULL))
        return cli_usage(cli, "specify either --host or --person");
    if (o->out == NULL)
        return cli_usage(cli, "--out is missing");
    if (o->person != NULL && o->roles == NULL)
        return cli_usage(cli, "--person requires --roles");
    if (o->person != NULL &&
        (o->dns[0] != NULL || o->addresses[0] != NULL || o->qemu_group != NULL || o->agent_only))
        return cli_usage(cli,
                         "--dns, --ip, --qemu-group and --agent-only can only be used with --host");
    if (o->agent_only && o->qemu_group != NULL)
        return cli_usage(cli, "--qemu-group cannot be used with --agent-only");
    if (o->host != NULL &&
        (o->roles != NULL || o->passphrase_file != NULL || o->public_key != NULL))
        return cli_usage(
            cli, "--roles, --passphrase-file and --public-key can only be used with --person");
    if (o->public_key != NULL && o->passphrase_file != NULL)
        return cli_usage(cli, "--passphrase-file cannot be used with --public-key, because no "
                              "private key is created");
    return 0;
}

static int run_issue(struct authority *a, const struct options *o, struct err *err)
{
    int days = PKI_LEAF_DAYS;
    int rc = args_quantity("--days", o->days, UNIT_DAYS, PKI_ROOT_DAYS, &days, err);
    if (rc < 0)
        return rc;
    return o->host != NULL ? issue_host(a, o, days, err) : issue_person(a, o, days, err);
}

static int check_issuer(const struct cli *cli, const struct options *o)
{
    return o->host == NULL || o->out == NULL
               ? cli_usage(cli, "--%s is missing", o->host == NULL ? "host" : "out")
               : 0;
}

static int run_issuer(struct authority *a, const struct options *o, struct err *err)
{
    int days = PKI_ISSUER_DAYS;
    int rc = args_quantity("--days", o->days, UNIT_DAYS, PKI_ROOT_DAYS, &days, err);
    if (rc < 0 || (rc = authority_make_issuer(a, o->host, days, o->out, args_now(), err)) < 0)
        return rc;
    printf(
        "the certificate and key for the issuer of host %s are in %s/issuer.pem and issuer.key\n",
        o->host, o->out);
    return 0;
}

/* "364d"; "-" once it has ended. */
static void life_left(const json_t *entry, char ret[24])
{
    msec end = time_at(entry, "not_after");
    snprintf(ret, 24, "-");
    if (end != QUANTITY_UNKNOWN && end > args_now())
        snprintf(ret, 24, "%lldd", (long long)((end - args_now()) / 86400000));
}

static void print_table(const json_t *list)
{
    printf("%-8s %-20s %-8s %-21s %-6s %s\n", "USE", "NAME", "STATUS", "NOT AFTER", "LEFT",
           "SERIAL");
    JSON_EACH (e, list) {
        char left[24];
        life_left(e, left);
        printf("%-8s %-20s %-8s %-21s %-6s %s\n", text_of(e, "use"), text_of(e, "name"),
               text_of(e, "status"), text_of(e, "not_after"), left, text_of(e, "serial"));
    }
}

static int run_list(struct authority *a, const struct options *o, struct err *err)
{
    _cleanup_json_ json_t *list = NULL;
    int rc = authority_list(a, args_now(), &list, err);
    for (int i = 0; i < o->cli->n_operands && rc == 0; i++)
        rc = authority_list_file(a, o->cli->operands[i], args_now(), list, err);
    if (rc < 0)
        return rc;
    if (o->cli->format == CLI_JSON)
        cli_print_json(list);
    else
        print_table(list);
    return 0;
}

static int check_revoke(const struct cli *cli, const struct options *o)
{
    int ways = (o->cli->n_operands > 0) + (o->host != NULL) + (o->person != NULL);
    if (ways == 0)
        return cli_usage(cli, "an argument is missing");
    return ways == 1 ? 0
                     : cli_usage(cli, "specify only one of: certificate files, --host, --person");
}

/* An issuer, or another copy of the directory, may have issued the certificate that the host uses.
 * A stolen host can report any serial number, so the number alone is not revoked. */
static int check_host_is_revoked(const struct authority *a, const struct options *o,
                                 struct err *err)
{
    _cleanup_json_ json_t *doc =
        o->preview->cli != NULL ? fetch_optional(o->preview->cli, "/v1/hosts") : NULL;
    text_tidy_json(&doc);
    const json_t *host = json_find_object_by_string(json_at(doc, "hosts"), "name", o->host);
    const char *serial = text_at(host, "trust.certificate_serial");
    if (serial == NULL || revoked_has_serial(a->crl, serial))
        return 0;
    return err_set(err, ERR_NOT_FOUND,
                   "%s uses the certificate %.48s, which %s does not have, so the host stays a "
                   "member; pass the files issued/%s.*.pem from the issuer's state directory to "
                   "skein cert revoke, or repeat this command in the copy of the identity "
                   "directory that issued the certificate; then run skein cert publish",
                   o->host, serial, a->directory, o->host);
}

static int explain_no_certificate(const struct authority *a, const struct options *o,
                                  const char *name, struct err *err)
{
    const struct roster_person *user = o->person != NULL ? roster_by_name(a->roster, name) : NULL;
    if (user != NULL && !roster_person_has_key(user))
        return err_set(err, ERR_NOT_FOUND, "%s has only passkeys; to end their access, run: %s",
                       name, SHELL("skein user remove %s", name));
    if (o->person != NULL && user == NULL && lineage_has_removed_invited_user(a, name)) {
        printf("%s had only passkeys, which ended with the removal; there is nothing to revoke\n",
               name);
        return 0;
    }
    return err_set(err, ERR_NOT_FOUND, "%.64s has no valid certificate; try: skein cert list",
                   name);
}

static int revoke_named(struct authority *a, const struct options *o, struct err *err)
{
    const char *name = o->host != NULL ? o->host : o->person;
    struct err missing = {0};
    unsigned n;
    if (o->person != NULL && roster_preview_revocation(o->preview, a, name, err) < 0)
        return -(int)err->code;
    if (o->host != NULL && name_check("host", name, err) < 0)
        return -(int)err->code;
    /* An issuer that cannot be asked must not delay the revocation of the known certificates. */
    bool is_complete = o->host == NULL || fleet_collect_renewals(a, name, NULL, &missing) == 0;
    int rc = authority_revoke_named(a, name, o->person != NULL, args_now(), &n, err);
    if (rc < 0)
        return rc;
    if (n > 0)
        printf("revoked %u certificate%s of %s\n", n, n == 1 ? "" : "s", name);
    if (!is_complete && !o->force)
        return err_set(
            err, missing.code,
            "%.700s; then repeat this command, with --force if you have copied the files; "
            "to distribute the revocations so far, run: skein cert publish",
            missing.msg);
    if (o->host != NULL && check_host_is_revoked(a, o, err) < 0)
        return -(int)err->code;
    return n > 0 || !is_complete ? 0 : explain_no_certificate(a, o, name, err);
}

/* Previews the revocation of a certificate if it is a user's. `which` is as for authority_revoke(),
 * which also reports an unreadable file. */
static int preview_certificate(const struct authority *a, const struct options *o,
                               const char *which, struct err *err)
{
    _cleanup_(freep) char *issued = xasprintf("%s/issued/%s.pem", a->directory, which);
    _cleanup_json_ json_t *list = json_array();
    struct err ignored;
    authority_list_file(a, file_exists(issued) ? issued : which, args_now(), list, &ignored);
    const json_t *entry = json_array_get(list, 0);
    /* The certificate of a replaced key has signed nothing that is still in force. */
    if (roster_by_key(a->roster, text_of(entry, "key")) == NULL ||
        json_path_equals(entry, "status", "revoked"))
        return 0;
    return roster_preview_revocation(o->preview, a, text_of(entry, "name"), err);
}

/* One that is on the list already does not hold the others up. */
static int run_revoke(struct authority *a, const struct options *o, struct err *err)
{
    if (o->cli->n_operands == 0 && revoke_named(a, o, err) < 0)
        return -(int)err->code;
    for (int i = 0; i < o->cli->n_operands; i++) {
        int rc = preview_certificate(a, o, o->cli->operands[i], err);
        if (rc == 0)
            rc = authority_revoke(a, o->cli->operands[i], args_now(), err);
        if (rc < 0 && (rc != -ERR_EXISTS || o->cli->n_operands == 1))
            return rc;
        printf("%s revoked%s\n", o->cli->operands[i], rc < 0 ? " already" : "");
    }
    printf("to distribute the revocation list, run: %s\n",
           SHELL("skein cert publish --directory %s", o->directory));
    return 0;
}

static int run_renew_crl(struct authority *a, const struct options *o, struct err *err)
{
    int rc = authority_renew_crl(a, args_now(), err);
    if (rc == 0)
        printf("to distribute the renewed list, run: %s\n",
               SHELL("skein cert publish --directory %s", o->directory));
    return rc;
}

static int check_rotate(const struct cli *cli, const struct options *o)
{
    return o->from == NULL ? cli_usage(cli, "--from is missing") : 0;
}

static int try_renewal(struct wait_loop *loop, struct err *err)
{
    return renew(loop->arg, err);
}

static int run_rotate(struct authority *a _unused_, const struct options *o, struct err *err)
{
    struct renewal renewal = {.out = o->directory != NULL ? o->directory : "/etc/pki",
                              .from = o->from,
                              .new_keys = o->new_keys,
                              .now = args_now()};
    /* An issuer drops its connections when it loads its own renewed certificate. */
    struct wait_loop loop = {.arg = &renewal,
                             .outage = ROTATE_RETRY_MS,
                             .retried = WAIT_CODE(ERR_TLS) | WAIT_CODE(ERR_UNAVAILABLE)};
    int rc = wait_run(&loop, try_renewal, err);
    if (rc == 0)
        printf("certificates in %s are renewed; send SIGHUP to the agent to load them\n",
               renewal.out);
    return rc;
}

struct pki_keys args_root_keys(void)
{
    return (struct pki_keys){args_ask_passphrase, getenv("SKEIN_ROOT_PASSPHRASE_FILE")};
}

static const struct verb {
    const char *name, *command;
    int (*check)(const struct cli *cli, const struct options *o); /* 2: wrong usage, said */
    int (*run)(struct authority *a, const struct options *o, struct err *err);
    bool on_host; /* it has no authority's directory */
    bool keys;    /* it signs by the roots' */
    bool updates; /* it changes or copies the roster or the revocation list */
    int max_files;
} verbs[] = {
    {"issue", "cert issue", check_issue, run_issue, .keys = true, .updates = true},
    {"issuer", "cert issuer", check_issuer, run_issuer, .keys = true},
    {"list", "cert list", NULL, run_list, .max_files = INT_MAX},
    {"revoke", "cert revoke", check_revoke, run_revoke, .keys = true, .updates = true,
     .max_files = INT_MAX},
    {"renew-crl", "cert renew-crl", NULL, run_renew_crl, .keys = true, .updates = true},
    {"rotate", "cert rotate", check_rotate, run_rotate, .on_host = true},
};

static CLI_COMMAND(
    run_verb, struct options, o,
    (.name = FIND_VERB(argv[0])->command, .formats = CLI_JSON, .max = FIND_VERB(argv[0])->max_files,
     .column = 33),
    "usage: skein cert issue --directory DIR --host NAME [--dns NAME]... [--ip ADDRESS]... --out "
    "OUT\n"
    "                  [--qemu-group GROUP | --agent-only] [--days N]\n"
    "       skein cert issue --directory DIR --person NAME --roles ROLE[,ROLE]... --out OUT\n"
    "                  [--passphrase-file FILE | --public-key FILE] [--admin NAME]\n"
    "                  [--admin-passphrase-file FILE] [--days N]\n"
    "       skein cert issuer --directory DIR --host NAME --out OUT [--days N]\n"
    "       skein cert list --directory DIR [-o json] [FILE.pem...]\n"
    "       skein cert revoke --directory DIR SERIAL | FILE.pem... | --host NAME | --person NAME\n"
    "       skein cert renew-crl --directory DIR\n"
    "       skein cert rotate --from HOST:PORT [--directory DIR] [--new-keys]\n"
    "       skein cert rotate-root --directory DIR [--retire]\n"
    "       skein cert publish --directory DIR\n\n"
    "Manage the certificates of hosts and users. Except for \"rotate\", DIR is the identity "
    "directory\n"
    "(default: from the context). For routine tasks, use skein user and skein host remove.\n\n"
    "\"issue --host\" creates keys and certificates for the agent (OUT/skein), libvirt (OUT/CA,\n"
    "OUT/libvirt) and QEMU (OUT/qemu). OUT has the same layout as /etc/pki.\n\n"
    "\"issue --person\" creates OUT/NAME.pem and OUT/NAME.key, and adds the user to the roster\n"
    "(DIR/roster.json). The context's admin, or an admin whose key is in DIR/people, signs the\n"
    "new roster. The user can connect after skein cert publish.\n\n"
    "\"issuer\" creates an intermediate CA (OUT/issuer.pem, OUT/issuer.key) under the host root "
    "CA.\n"
    "An agent uses it to issue certificates to hosts that join with a token; see issuer.cert,\n"
    "issuer.key and issuer.listen in skein-agent.conf(5). The agent keeps a copy of every\n"
    "certificate that it issues in its state directory, as issued/HOST.SERIAL.pem. Pass these\n"
    "files to \"list\" or \"revoke\". A host that has renewed its certificates has several.\n\n"
    "\"renew-crl\" extends the revocation list by ten years, without revoking anything. Like\n"
    "\"revoke\", it first adds the cluster's revocations if an agent answers.\n\n"
    "\"rotate\" runs on a host. It uses the current certificates in DIR (default: /etc/pki) to\n"
    "request new ones from an issuer. Afterwards, reload the agent (SIGHUP) and libvirtd. If\n"
    "issuer.from is set, the agent renews its certificates automatically.\n\n"
    "  --host, --person NAME          the host or user that the certificate is for\n"
    "  --dns NAME, --ip ADDRESS       a name or address at which libvirt, QEMU and API clients\n"
    "                                 reach the host (repeatable)\n",
    OPTION("--roles ROLES", o.roles, "one or more of viewer, operator, approver and admin"),
    OPTION("--days N", o.days, "validity in days (default: 365; for an issuer: 1825)"),
    OPTION("--qemu-group GROUP", o.qemu_group,
           "let this group read QEMU's keys (default: only the owner)"),
    OPTION("--agent-only", o.agent_only, "create only the agent's key, for a host without libvirt"),
    OPTION("--from HOST:PORT", o.from, "the issuer's address; HOST must be in its certificate"),
    OPTION("--new-keys", o.new_keys, "also replace the keys (default: keep them)"),
    OPTION("--force", o.force,
           "revoke a user's certificate even if high availability then stops,\n"
           "or accept that an issuer cannot be asked for a host's certificates"),
    OPTION("--passphrase-file FILE", o.passphrase_file,
           "encrypt the new user's key with the first line of FILE"),
    OPTION("--public-key FILE", o.public_key,
           "certify an existing public key (PEM), for example from a\n"
           "PKCS#11 token"),
    OPTION("--admin NAME", o.admin,
           "the admin who signs the roster (default: the only admin\n"
           "with a key in DIR/people)"),
    OPTION("--admin-passphrase-file FILE", o.admin_passphrase_file,
           "read that admin's passphrase from FILE (default: prompt)"),
    OPTION("--directory DIR", o.directory, NULL), OPTION("--host HOST", o.host, NULL),
    OPTION("--person NAME", o.person, NULL), OPTION("--out DIR", o.out, NULL),
    OPTION("--dns NAME", o.dns, NULL), OPTION("--ip ADDRESS", o.addresses, NULL),
    EXAMPLES("  skein cert issue --directory /root/dc1 --host hv1 --dns hv1 --ip 10.77.0.1 --out "
             "/tmp/hv1\n"
             "  skein cert issue --directory /root/dc1 --person bob --roles approver,operator "
             "--out /tmp/bob\n"
             "  skein cert issuer --directory /root/dc1 --host hv1 --out /tmp/hv1\n"
             "  skein cert list --directory /root/dc1 -o json\n"
             "  skein cert revoke --directory /root/dc1 5D0A63F1C2B34E55A1B2C3D4E5F60718\n"))
{
    const struct pki_keys keys = args_root_keys();
    const struct verb *verb = FIND_VERB(strchr(cli->command, ' ') + 1);
    _cleanup_(identity_dir_done) struct identity_dir dir = {
        .cli = cli, .keys = verb->keys ? &keys : NULL, .preview.to = stdout};
    int rc = 0;
    o.cli = cli;
    o.preview = &dir.preview;
    dir.preview.lets_end = o.force;
    if (!verb->on_host && (rc = cli_identity_directory(cli, &o.directory)) != 0)
        return rc;
    if (verb->check != NULL && (rc = verb->check(cli, &o)) != 0)
        return rc;
    dir.path = o.directory;
    if (verb->updates)
        rc = identity_dir_open(&dir, err);
    else if (!verb->on_host)
        rc = authority_open(o.directory, dir.keys, args_now(), &dir.a, err);
    if (rc < 0 || verb->run(&dir.a, &o, err) < 0)
        return cli_failed(err);
    return 0;
}

/* Those that need an agent have a file of their own. */
int cmd_cert(int argc, char **argv)
{
    static const struct command commands[] = {
        {"issue", NULL, run_verb},
        {"issuer", NULL, run_verb},
        {"list", NULL, run_verb},
        {"revoke", NULL, run_verb},
        {"renew-crl", NULL, run_verb},
        {"rotate", NULL, run_verb},
        {"rotate-root", NULL, cmd_cert_rotate_root},
        {"publish", NULL, cmd_cert_publish},
    };
    return commands_run("skein cert", commands, ARRAY_SIZE(commands), NULL, argc, argv);
}
