/* skein init: make a cluster's roots, its first admin and its roster. */
#include <stdio.h>

#include "agent/ctl/certificates/cmd_cert.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "tls/authority/authority.h"

struct options {
    const char *cluster, *directory, *admin, *passphrase_file, *root_passphrase_file, *root_keys;
    bool one_person;
};

static int run(const struct options *o, struct err *err)
{
    _cleanup_(args_wipep) char *passphrase = NULL, *root = NULL;
    struct cluster cluster = {0};
    int rc;
    if ((o->passphrase_file != NULL &&
         (rc = args_passphrase(o->passphrase_file, &passphrase, err)) < 0) ||
        (o->root_passphrase_file != NULL &&
         (rc = args_passphrase(o->root_passphrase_file, &root, err)) < 0))
        return rc;
    const struct authority_custody roots = {
        .passphrase = root, .directory = o->root_keys, .one_person = o->one_person};
    if ((rc = cluster_new(o->cluster, &cluster, err)) < 0 ||
        (rc = authority_create(o->directory, &cluster, o->admin, passphrase, &roots, args_now(),
                               err)) < 0)
        return rc;
    printf("cluster %s (%s) created in %s; its admin is %s\n", cluster.name, cluster.uuid,
           o->directory, o->admin);
    if (o->root_keys != NULL)
        printf("the root CA keys (machines.key and people.key) are stored only in %s\n",
               o->root_keys);
    return 0;
}

CLI_COMMAND(
    cmd_init, struct options, o, (.name = "init", .column = 26),
    "usage: skein init --cluster NAME --directory DIR [--admin NAME] [--passphrase-file FILE]\n"
    "                  [--one-person]\n"
    "                  [--root-passphrase-file FILE [--root-keys DIR]]\n\n"
    "Create the identity directory of a new cluster. DIR receives a root CA for hosts, a root CA "
    "for\n"
    "users, an empty revocation list, the first admin's certificate and key (DIR/people), and a\n"
    "roster that lists this admin. Existing files are never overwritten.\n\n"
    "Do not store DIR on the cluster's hosts: anyone who has its keys can add hosts and "
    "admins.\n\n",
    OPTION("--cluster NAME", o.cluster,
           "the cluster name: lower-case letters, digits, '.', '_' and '-'"),
    OPTION("--directory DIR", o.directory,
           "the identity directory; it is created if it does not exist"),
    OPTION_OR("--admin NAME", o.admin, "admin", "the first admin's name (default: admin)"),
    OPTION("--passphrase-file FILE", o.passphrase_file,
           "encrypt the admin's key with the first line of FILE (default: no\n"
           "encryption)"),
    OPTION("--one-person", o.one_person,
           "let users approve their own plans, for a cluster with one\n"
           "operator; skein roster set changes this later"),
    OPTION("--root-passphrase-file FILE", o.root_passphrase_file,
           "encrypt the root CA keys (machines.key, people.key) with the first\n"
           "line of FILE; later commands read the passphrase from\n"
           "SKEIN_ROOT_PASSPHRASE_FILE or prompt for it"),
    OPTION("--root-keys DIR", o.root_keys,
           "write the root CA keys only to this directory, for example on\n"
           "removable media; copy them to the identity directory when you issue or\n"
           "revoke certificates or replace the root CAs"),
    EXAMPLES(
        "  skein init --cluster dc1 --directory /root/dc1-authority\n"
        "  skein init --cluster dc1 --directory /media/usb/dc1 --admin alice --passphrase-file pw\n"
        "  skein init --cluster dc1 --directory /root/dc1 --root-passphrase-file pw \\\n"
        "      --root-keys /media/safe/dc1\n"))
{
    if (o.cluster == NULL || o.directory == NULL)
        return cli_usage(cli, "--%s is missing", o.cluster == NULL ? "cluster" : "directory");
    if (o.root_keys != NULL && o.root_passphrase_file == NULL)
        return cli_usage(cli, "--root-keys requires --root-passphrase-file, because keys outside "
                              "the identity directory must be encrypted");
    return run(&o, err) < 0 ? cli_failed(err) : 0;
}
