/* skein context: the clusters that this client works with. */
#include <unistd.h>

#include "agent/ctl/certificates/cmd_cert.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/user_context.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"

#define PEM_MAX (1 << 20)

struct options {
    const char *name, *directory, *passphrase_file;
};

/* ---- list, use, remove ---- */

static json_t *summary(const char *name, const char *current)
{
    _cleanup_(context_freep) struct context *c = NULL;
    struct err err;
    char expires[TIME_TEXT_SIZE] = "";
    msec end;
    json_t *o = json_pack("{s:s, s:b}", "name", name, "current", text_is(current, name));
    if (context_open(name, &c, &err) < 0) {
        fprintf(stderr, "warning: %s\n", err.msg);
        return o;
    }
    if (pki_certificate_end(c->certificate, &end, &err) == 0)
        time_format(end, expires);
    json_object_update_new(
        o, json_pack("{s:s, s:s, s:O, s:s, s:s?, s:s?}", "cluster", context_text(c, "cluster"),
                     "user", context_text(c, "user"), "servers", json_object_get(c->doc, "servers"),
                     "directory", c->directory, "expires_at", expires[0] ? expires : NULL,
                     "identity_directory", text_at(c->doc, "identity_directory")));
    return o;
}

static char *current_cell(const json_t *context)
{
    return xstrdup(json_path_is_true(context, "current") ? "*" : "");
}

static char *hosts_cell(const json_t *context)
{
    const json_t *servers = json_at(context, "servers");
    struct buf hosts = {0};
    JSON_EACH_AT (i, s, servers)
        buf_addf(&hosts, "%s%s", i > 0 ? "," : "", text_or(s, "host", text_of(s, "url")));
    return hosts.len > 0 ? buf_take(&hosts) : xstrdup("-");
}

static const struct table_column columns[] = {
    {"CURRENT", .cell = current_cell},
    {"NAME", .path = "name", .absent = ""},
    {"CLUSTER", .path = "cluster"},
    {"USER", .path = "user"},
    {"EXPIRES", .path = "expires_at", .most = 10},
    {"HOSTS", .cell = hosts_cell, .cut = true},
};

static int run_list(struct cli *cli, const struct options *o _unused_, struct err *err _unused_)
{
    _cleanup_json_ json_t *names = context_names(), *list = json_array();
    _cleanup_(freep) char *current = context_current();
    JSON_EACH (item, names) {
        const char *name = json_string_value(item);
        if (cli->format == CLI_NAME)
            puts(name);
        else
            json_array_append_new(list, summary(name, current));
    }
    if (cli->format == CLI_JSON) {
        _cleanup_json_ json_t *doc = json_pack("{s:O}", "contexts", list);
        cli_print_json(doc);
    } else if (cli->format != CLI_NAME) {
        text_tidy_json(&list);
        table_print_all(stdout, columns, ARRAY_SIZE(columns), list, false);
        if (json_array_size(list) == 0)
            puts("no contexts; create one with skein setup, skein context import or skein context "
                 "add");
    }
    return 0;
}

static int use(const char *name, struct err *err)
{
    static const char *const overriding[] = {"SKEIN_CONTEXT", "SKEIN_URL", "SKEIN_SOCKET",
                                             "SKEIN_KEY"};
    int rc = context_use(name, err);
    if (rc < 0)
        return rc;
    printf("the current context is %s\n", name);
    for (size_t i = 0; i < ARRAY_SIZE(overriding); i++)
        if (is_nonempty(getenv(overriding[i])))
            fprintf(stderr, "warning: the variable %s overrides the context; unset it\n",
                    overriding[i]);
    return 0;
}

static int run_use(struct cli *cli, const struct options *o _unused_, struct err *err)
{
    return use(cli->operands[0], err);
}

static int run_remove(struct cli *cli, const struct options *o _unused_, struct err *err)
{
    _cleanup_(context_freep) struct context *c = NULL;
    _cleanup_(freep) char *current = context_current();
    const char *name = cli->operands[0];
    int rc = context_open(name, &c, err);
    if (rc < 0)
        return rc;
    _cleanup_(freep) char *removed = xasprintf("%s/removed", context_home());
    _cleanup_(freep) char *to = xasprintf("%s/%s-%lld", removed, name, (long long)args_now());
    _cleanup_(freep) char *marker = xasprintf("%s/current", context_home());
    if ((rc = file_make_directory(removed, 0700, err)) < 0)
        return rc;
    if (rename(c->directory, to) < 0)
        return err_set(err, ERR_IO, "%s: %m", to);
    if (current != NULL && strcmp(current, name) == 0)
        unlink(marker);
    printf("removed context %s; its files, including the private key, are now in %s\n", name, to);
    return 0;
}

/* ---- import, add, set ---- */

static int apply_options(struct context *c, const struct options *o, struct err *err)
{
    if (o->directory != NULL) {
        _cleanup_(freep) char *path = xasprintf("%s/cluster.json", o->directory);
        struct cluster cluster;
        if (cluster_load(path, &cluster, err) < 0)
            return err_wrap(err, "--directory");
        if (strcmp(cluster.uuid, context_text(c, "cluster_uuid")) != 0)
            return err_set(err, ERR_CONFLICT, "%s is the identity directory of another cluster",
                           o->directory);
        context_set_path(c, "identity_directory", o->directory);
    }
    if (o->passphrase_file != NULL && !args_is_regular_file(o->passphrase_file))
        return err_set(err, ERR_INVALID, "--passphrase-file %s is not a regular file",
                       o->passphrase_file);
    if (o->passphrase_file != NULL)
        context_set_path(c, "passphrase_file", o->passphrase_file);
    return 0;
}

/* Copies the three files into the context, and makes it current. key NULL: the key stays. */
static int install(struct context *c, const char *ca_path, const char *certificate_path,
                   const char *key_path, struct err *err)
{
    _cleanup_(freep) char *ca = NULL, *certificate = NULL, *old = NULL;
    _cleanup_(args_wipep) char *key = NULL;
    bool token = key_path != NULL && identity_is_url(key_path);
    int rc;
    if ((rc = file_read(ca_path, PEM_MAX, &ca, NULL, err)) < 0 ||
        (rc = file_read(certificate_path, PEM_MAX, &certificate, NULL, err)) < 0 ||
        (key_path != NULL && !token && (rc = file_read(key_path, PEM_MAX, &key, NULL, err)) < 0))
        return rc;
    if (key_path == NULL && (file_read(c->certificate, PEM_MAX, &old, NULL, err) < 0 ||
                             !user_same_key(old, certificate)))
        return err_set(err, ERR_NOT_FOUND,
                       "%s comes without a private key, and no context has its key; name your key "
                       "with --tls-key",
                       certificate_path);
    if (token)
        json_object_set_new(c->doc, "key", json_string(key_path));
    else if (key_path != NULL)
        json_object_del(c->doc, "key");
    if ((rc = context_save(c, ca, certificate, key, err)) < 0)
        return rc;
    printf("saved the context of user %s in cluster %s to %s\n", context_text(c, "user"),
           context_text(c, "cluster"), c->directory);
    return use(c->name, err);
}

static int run_import(struct cli *cli, const struct options *o, struct err *err)
{
    _cleanup_(context_freep) struct context *from = NULL;
    _cleanup_(context_freep) struct context *c = NULL;
    struct cluster cluster;
    int rc = context_read(cli->operands[0], &from, err);
    if (rc < 0)
        return err_wrap(err, "%s is not a directory that skein user add wrote", cli->operands[0]);
    snprintf(cluster.name, sizeof cluster.name, "%s", context_text(from, "cluster"));
    snprintf(cluster.uuid, sizeof cluster.uuid, "%s", context_text(from, "cluster_uuid"));
    if (o->name == NULL)
        c = context_find(cluster.uuid, context_text(from, "user"));
    if ((c == NULL &&
         (rc = context_new(o->name, &cluster, context_text(from, "user"), &c, err)) < 0) ||
        (rc = apply_options(c, o, err)) < 0)
        return rc;
    const json_t *servers = json_object_get(from->doc, "servers");
    JSON_EACH (server, servers)
        context_add_server(c, text_at(server, "host"), text_or(server, "url", ""));
    bool has_key = text_at(from->doc, "key") == NULL && file_exists(from->key);
    if ((rc = install(c, from->ca, from->certificate, has_key ? from->key : cli->tls_key, err)) < 0)
        return rc;
    if (has_key)
        printf("%s contains a copy of your private key; delete that directory\n", from->directory);
    return 0;
}

static int run_add(struct cli *cli, const struct options *o, struct err *err)
{
    _cleanup_json_ json_t *status = NULL, *hosts = NULL;
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    _cleanup_(context_freep) struct context *c = NULL;
    struct cluster cluster;
    struct subject user;
    int rc;
    if (cli->url == NULL)
        return err_set(err, ERR_INVALID, "--url is missing: give the HTTPS address of one host");
    if ((rc = cli_call(cli, "/v1/status", NULL, &status, err)) < 0 ||
        (rc = cli_call(cli, "/v1/hosts", NULL, &hosts, err)) < 0)
        return rc;
    snprintf(cluster.name, sizeof cluster.name, "%s", text_or(status, "cluster", ""));
    snprintf(cluster.uuid, sizeof cluster.uuid, "%s", text_or(status, "cluster_uuid", ""));
    if ((rc = crt_load(cli->tls_certificate, &crt, err)) < 0 ||
        (rc = subject_read(crt, cluster.name, &user, err)) < 0 ||
        (rc = context_new(cli->operands[0], &cluster, user.name, &c, err)) < 0 ||
        (rc = apply_options(c, o, err)) < 0)
        return rc;
    context_add_server(c, text_at(status, "host"), cli->url);
    context_learn(c, json_object_get(hosts, "hosts"));
    return install(c, cli->tls_ca, cli->tls_certificate, cli->tls_key, err);
}

static int run_set(struct cli *cli, const struct options *o, struct err *err)
{
    _cleanup_(context_freep) struct context *c = NULL;
    int rc = context_open(cli->n_operands > 0 ? cli->operands[0] : cli->context_name, &c, err);
    if (rc < 0)
        return rc;
    if (c == NULL)
        return err_set(err, ERR_NOT_FOUND, "no context is current; try: skein context list");
    if (cli->url == NULL && o->directory == NULL && o->passphrase_file == NULL)
        return err_set(err, ERR_INVALID, "specify --url, --directory or --passphrase-file");
    json_t *servers = json_object_get(c->doc, "servers");
    if (cli->url != NULL && json_array_size(servers) >= CONTEXT_SERVERS_MAX)
        json_array_remove(servers, json_array_size(servers) - 1);
    if (cli->url != NULL)
        context_add_server(c, NULL, cli->url);
    if ((rc = apply_options(c, o, err)) < 0 || (rc = context_save(c, NULL, NULL, NULL, err)) < 0)
        return rc;
    printf("updated context %s\n", c->name);
    return 0;
}

static const struct verb {
    const char *name, *command;
    int (*run)(struct cli *cli, const struct options *o, struct err *err);
    int min, max;
} verbs[] = {
    {"list", "context list", run_list, 0, 0},       {"use", "context use", run_use, 1, 1},
    {"import", "context import", run_import, 1, 1}, {"add", "context add", run_add, 1, 1},
    {"set", "context set", run_set, 0, 1},          {"remove", "context remove", run_remove, 1, 1},
};

static CLI_COMMAND(
    run_verb, struct options, o,
    (.name = FIND_VERB(argv[0])->command,
     .formats = FIND_VERB(argv[0])->run == run_list ? CLI_JSON | CLI_NAME : 0, .local = true,
     .min = FIND_VERB(argv[0])->min, .max = FIND_VERB(argv[0])->max),
    "usage: skein context list [-o json|name]\n"
    "       skein context use NAME\n"
    "       skein context import [--name NAME] DIR\n"
    "       skein context add [--directory DIR] [--passphrase-file FILE] NAME\n"
    "       skein context set [--directory DIR] [--passphrase-file FILE] [NAME]\n"
    "       skein context remove NAME\n\n"
    "A context contains the hosts of one cluster, its CA certificate, and your certificate and\n"
    "key. Commands use the current context, unless options or variables override it. If a host\n"
    "does not answer, they use the next host. Contexts are stored in ~/.config/skein\n"
    "(SKEIN_CONFIG), and skein setup creates the first one.\n\n"
    "\"import\" installs a directory that skein user add or skein user renew wrote for you.\n"
    "\"add\" creates a context from --url, --tls-cert, --tls-key and --tls-ca, or from their\n"
    "variables. Both commands make the context current. \"set\" changes a context, and adds the\n"
    "host in --url to it. \"remove\" moves a context and its key to the subdirectory "
    "\"removed\".\n\n",
    OPTION("--name NAME", o.name, "the name of the new context (default: the cluster's name)"),
    OPTION("--directory DIR", o.directory, "the cluster's identity directory, if you have it"),
    OPTION("--passphrase-file FILE", o.passphrase_file,
           "always read your key's passphrase from FILE"),
    EXAMPLES("  skein context list\n"
             "  skein context use dc2\n"
             "  skein --context dc1 status\n"
             "  skein context import bob-dc1\n"
             "  skein context add dc1 --url https://hv1:7443 --tls-ca machines.pem --tls-cert "
             "bob.pem \\\n"
             "      --tls-key bob.key\n"
             "  skein context set --directory /media/usb/skein-identity\n"))
{
    const struct verb *verb = FIND_VERB(strchr(cli->command, ' ') + 1);
    return verb->run(cli, &o, err) < 0 ? cli_failed(err) : 0;
}

int cmd_context(int argc, char **argv)
{
    static const struct command commands[] = {
        {"list", NULL, run_verb}, {"use", NULL, run_verb}, {"import", NULL, run_verb},
        {"add", NULL, run_verb},  {"set", NULL, run_verb}, {"remove", NULL, run_verb},
    };
    if (argc == 1)
        return run_verb(1, (char *[]){(char *)"list", NULL});
    return commands_run("skein context", commands, ARRAY_SIZE(commands), NULL, argc, argv);
}
