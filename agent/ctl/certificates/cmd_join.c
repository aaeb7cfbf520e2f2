/* skein join: a new host's keys are made here, and its certificates come from an issuer. */
#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/certificates/cmd_cert.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "proto/json_read.h"
#include "proto/token.h"
#include "tls/authority/ask.h"
#include "tls/authority/join.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"
#include "tls/pki/layout.h"
#include "tls/pki/pki.h"

#define OUT "/etc/pki"
#define LINE_MAX_BYTES 4096

struct join_args {
    const char *token, *from, *host, *out, *qemu_group;
    bool agent_only;
};

static int read_token(const char *text, struct token *ret, struct err *err)
{
    char line[LINE_MAX_BYTES];
    if (strcmp(text, "-") != 0)
        return token_parse(text, ret, err);
    if (fgets(line, sizeof line, stdin) == NULL)
        return err_set(err, ERR_INVALID, "cannot read the token: standard input is empty");
    line[strcspn(line, "\r\n")] = '\0';
    int rc = token_parse(line, ret, err);
    explicit_bzero(line, sizeof line);
    return rc;
}

/* Nothing of a member is overwritten by mistake; what others gave libvirt and QEMU stays
 * (layout.h). */
static int check_new(const struct join_args *a, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/skein/host.pem", a->out);
    return file_exists(path)
               ? err_set(err, ERR_EXISTS, "%s already exists; nothing was changed", path)
               : 0;
}

/* That nothing can be written is said before the token is spent. */
static int check_writable(const char *out, const char *below, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", out, below);
    while (access(path, F_OK) < 0 && errno == ENOENT) {
        char *slash = strrchr(path, '/');
        if (slash == NULL)
            return access(".", W_OK) < 0 ? err_set(err, ERR_IO, "%s: %m", out) : 0;
        slash[slash == path] = '\0';
    }
    return access(path, W_OK | X_OK) < 0
               ? err_set(err, ERR_IO, "cannot write to %s: %m; the token was not used", path)
               : 0;
}

static int check_out(const struct join_args *a, struct err *err)
{
    static const char *const folders[] = {"skein", "CA", "libvirt/private", "qemu"};
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < (a->agent_only ? 1 : ARRAY_SIZE(folders)); i++)
        rc = check_writable(a->out, folders[i], err);
    return rc;
}

struct keys {
    gnutls_x509_privkey_t of[JOIN_USES]; /* owned; NULL: not wanted */
};

static void keys_done(struct keys *k)
{
    for (size_t i = 0; i < JOIN_USES; i++)
        key_freep(&k->of[i]);
}

static int make_keys(const struct join_args *a, struct keys *ret, struct err *err)
{
    int rc = 0;
    for (enum identity_use use = 0; rc == 0 && use < JOIN_USES; use++)
        if (use == USE_AGENT || !a->agent_only)
            rc = pki_key_generate(use, &ret->of[use], err);
    return rc;
}

static int put(const struct join_args *a, gid_t group, const struct keys *keys,
               const struct join_answer *answer, struct err *err)
{
    struct layout layout = {
        .out = a->out,
        .qemu_group = group,
        .cluster = &answer->cluster,
        .machines = answer->machines,
        .people = answer->people,
        .crl = answer->crl,
        .roster = answer->roster,
        .issuer = answer->issuer,
    };
    int rc = layout_put_rest(&layout, err);
    for (unsigned i = JOIN_USES; rc == 0 && i-- > 0;) /* the agent's last: it makes the host */
        if (keys->of[i] != NULL)
            rc = layout_put(&layout, (enum identity_use)i, answer->certificates[i], keys->of[i],
                            err);
    return rc;
}

static void print_list(const char *key, const json_t *list)
{
    printf("%s = [", key);
    JSON_EACH_AT (i, item, list)
        printf("%s \"%s\"", i > 0 ? "," : "", json_string_value(item));
    printf(" ];");
}

/* What stands in agent.conf of the others, as this host should have it too. */
static void tell(const struct join_args *a, const struct join_answer *answer)
{
    printf("host %s: certificates in %s\n"
           "cluster = \"%s\";\nhost = \"%s\";\nmesh = { ",
           a->host, a->out, answer->cluster.name, a->host);
    print_list("seeds", answer->peers);
    printf(" };\nraft = { ");
    print_list("voters", answer->voters);
    printf(" };\n");
}

static int join(const struct join_args *a, const struct token *token, gid_t group, struct err *err)
{
    _cleanup_(keys_done) struct keys keys = {0};
    _cleanup_(join_answer_done) struct join_answer answer = {0};
    _cleanup_(args_wipep) char *request = NULL;
    _cleanup_(freep) char *text = NULL;
    struct ask question = {
        .address = a->from, .cluster = token->cluster, .root = token->machines, .now = args_now()};
    size_t len;
    int rc;
    if ((rc = make_keys(a, &keys, err)) < 0 ||
        (rc = join_request_write(a->host, token->secret, keys.of, NULL, &request, err)) < 0 ||
        (rc = ask(&question, "/v1/join", request, JOIN_ANSWER_MAX, &text, &len, err)) < 0 ||
        (rc = join_answer_read(text, len, &answer, err)) < 0 ||
        (rc = join_answer_check(&answer, token->machines, token->cluster, a->host, keys.of,
                                args_now(), err)) < 0 ||
        (rc = join_answer_check_people(&answer, token->people, args_now(), err)) < 0 ||
        (rc = put(a, group, &keys, &answer, err)) < 0)
        return rc;
    tell(a, &answer);
    return 0;
}

static int run(const struct join_args *a, struct err *err)
{
    struct token token;
    gid_t group = FILE_ANY_GROUP;
    struct group *g = a->qemu_group != NULL ? getgrnam(a->qemu_group) : NULL;
    if (a->qemu_group != NULL && g == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no group \"%s\"", a->qemu_group);
    if (g != NULL)
        group = g->gr_gid;
    int rc = read_token(a->token, &token, err);
    if (rc == 0 && (rc = check_new(a, err)) == 0 && (rc = check_out(a, err)) == 0)
        rc = join(a, &token, group, err);
    explicit_bzero(&token, sizeof token);
    return rc;
}

CLI_COMMAND(
    cmd_join, struct join_args, a, (.name = "join", .max = 1, .column = 26),
    "usage: skein join TOKEN --from HOST:PORT --host NAME [--out DIR] [--qemu-group GROUP]\n"
    "                  [--agent-only]\n\n"
    "Join this host to a cluster. The private keys are generated locally and never leave the\n"
    "host. The certificates come from the issuer at HOST:PORT (its issuer.listen address). The\n"
    "issuer is trusted only if it presents the root CAs that the token identifies. The files for\n"
    "the agent, libvirt and QEMU are written below DIR.\n\n"
    "Create the token with skein token create. A token can be used only once.\n"
    "It is used up before a certificate is issued, so a lost response requires a new token.\n"
    "Existing files are never overwritten.\n\n"
    "  TOKEN                   the token, or - to read it from standard input\n",
    OPTION("--from HOST:PORT", a.from, "the issuer's address; HOST must be in its certificate"),
    OPTION("--host NAME", a.host, "this host's name, as given when the token was created"),
    OPTION_OR("--out DIR", a.out, OUT, "the output directory (default: " OUT ")"),
    OPTION("--qemu-group GROUP", a.qemu_group,
           "let this group read QEMU's keys (default: only the owner)"),
    OPTION("--agent-only", a.agent_only,
           "create only the agent's key, for a host without libvirt; requires\n"
           "a token with the role agent"),
    EXAMPLES("  skein join - --from hv1:7444 --host hv4 --qemu-group libvirt-qemu </run/token\n"))
{
    if (cli->n_operands == 0)
        return cli_usage(cli, "the token is missing");
    if (a.from == NULL || a.host == NULL)
        return cli_usage(cli, "--%s is missing", a.from == NULL ? "from" : "host");
    if (a.agent_only && a.qemu_group != NULL)
        return cli_usage(cli, "--qemu-group cannot be used with --agent-only");
    a.token = cli->operands[0];
    return run(&a, err) < 0 ? cli_failed(err) : 0;
}
