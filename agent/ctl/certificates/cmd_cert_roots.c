/* skein cert rotate-root and publish: what the authority's directory says, given to a cluster that
 * runs, and followed until all hosts have it. */
#include <stdio.h>

#include "agent/ctl/certificates/cmd_cert.h"
#include "agent/ctl/certificates/publication.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/user_context.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"
#include "tls/authority/authority.h"
#include "tls/pki/handles.h"

#define WAIT_S 300
#define WAIT_MAX_S 86400

struct args {
    const char *directory, *wait, *admin, *key, *certificate, *passphrase_file;
    const char *without[CLI_MANY_MAX + 1];
    bool retire, force;
    const struct cli *cli; /* provides the connection and the default signer */
};

static void add(struct buf *to, const char *name, const char *why)
{
    buf_addf(to, "%s%s%s", to->len > 0 ? ", " : "", name, why);
}

/* ---- what would be left behind ---- */

/* What people signed by certificates of the old root counts no more without it. */
struct signers {
    const struct authority *a;
    const struct args *args;
    struct anchor *anchor; /* of the new root alone */
    struct buf *old;
};

static void check_signer(const struct signers *s, const json_t *vote, const char *name,
                         const char *what)
{
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    struct subject subject;
    struct err why;
    if (!texts_contain(s->args->without, name) &&
        (chain_read(text_of(vote, "certificate"), &chain, &why) < 0 ||
         anchor_verify(s->anchor, chain.crts, chain.n, s->a->cluster.name, USE_PERSON, args_now(),
                       &subject, &why) < 0))
        add(s->old, name, what);
}

static int check_orders(const struct signers *s, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_call(s->args->cli, "/v1/orders", NULL, &doc, err);
    JSON_EACH (order, json_object_get(doc, "orders"))
        check_signer(s, order, text_or(order, "name", "?"), " (standing order)");
    return rc;
}

static int check_plan(const struct signers *s, const char *id, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_http_get_json(s->args->cli, &doc, err, "/v1/plans/%s", id);
    JSON_EACH (vote, json_object_get(doc, "approvals"))
        if (json_path_equals(vote, "verdict", "approve"))
            check_signer(s, vote, id, " (plan)");
    return rc;
}

static int check_plans(const struct signers *s, struct err *err)
{
    static const char *const lives[] = {"APPROVED", "ONGOING", "PAUSED", "ROLLING_BACK"};
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_call(s->args->cli, "/v1/plans", NULL, &doc, err);
    JSON_EACH (plan, json_object_get(doc, "plans"))
        if (rc == 0 && texts_contain_n(lives, ARRAY_SIZE(lives), text_of(plan, "state")))
            rc = check_plan(s, text_or(plan, "id", "?"), err);
    return rc;
}

static int check_signers(const struct args *args, const struct authority *a, struct buf *old,
                         struct err *err)
{
    _cleanup_(anchor_freep) struct anchor *anchor = NULL;
    _cleanup_(freep) char *root = pki_crt_pem(a->people.crt);
    int rc = anchor_new(root, NULL, &anchor, err);
    if (rc < 0)
        return rc;
    const struct signers s = {a, args, anchor, old};
    return (rc = check_orders(&s, err)) < 0 ? rc : check_plans(&s, err);
}

static int check_retire(const struct args *args, struct publication *p, struct err *err)
{
    _cleanup_(buf_done) struct buf old = {0};
    if (publication_send(p, err) < 0 || publication_list_unrenewed(p, &old, err) < 0 ||
        check_signers(args, &p->dir->a, &old, err) < 0)
        return -(int)err->code;
    if (old.len == 0)
        return 0;
    text_tidy(old.data);
    return err_set(err, ERR_CONFLICT,
                   "the old root CAs are still needed by: %.300s. Renew the hosts (skein cert "
                   "rotate) and standing orders (skein policy auto, skein order add), let the "
                   "plans finish, or use --without NAME",
                   old.data);
}

/* ---- the steps ---- */

/* 1: the roster waits for other admins. */
static int sign(const struct args *args, struct identity_dir *dir,
                int (*step)(struct authority *a, const struct admin_request *by, msec now,
                            struct err *err),
                struct err *err)
{
    struct authority *a = &dir->a;
    _cleanup_(freep) char *beside = args->key != NULL ? args_certificate(args->key) : NULL;
    struct admin_request by = user_make_admin_signer_args(
        args->admin, args->key, args->certificate != NULL ? args->certificate : beside,
        args->passphrase_file);
    user_context_signer(args->cli, a, &by);
    int rc = step(a, &by, args_now(), err);
    if (rc < 0)
        return rc;
    if (!a->waits) {
        authority_done(a); /* the root CA keys may be others now */
        return authority_open(dir->path, dir->keys, args_now(), a, err);
    }
    printf("%s/roster.next.json needs more signatures: %s; run skein roster sign, then repeat this "
           "command\n",
           args->directory, a->lacks);
    return 1;
}

static int tell_people(const struct authority *a, struct err *err)
{
    _cleanup_json_ json_t *names = NULL;
    int rc = authority_renew_people(a, args_now(), &names, err);
    if (rc < 0)
        return rc;
    printf("give these new certificates to their users:");
    JSON_EACH (name, names)
        printf(" %s/people/%s.pem", a->directory, json_string_value(name));
    puts("");
    return 0;
}

static int replace(const struct args *args, struct publication *p, struct err *err)
{
    const struct authority *a = &p->dir->a;
    int rc = a->overlap ? 0 : sign(args, p->dir, authority_replace_roots, err);
    if (rc != 0)
        return rc;
    printf("roster version %llu lists both the old and the new root CAs\n",
           (unsigned long long)a->roster->version);
    if ((rc = tell_people(a, err)) < 0 || (rc = user_context_refresh(a, err)) < 0 ||
        (rc = publication_send(p, err)) < 0 ||
        (rc = publication_wait(p, HOSTS_HAVE_RENEWED, err)) < 0)
        return rc;
    printf("all hosts have renewed their certificates\nafter all users have received their new "
           "certificates, remove the old root CAs with --retire\n");
    return 0;
}

static int publish(const struct args *args, struct publication *p, struct err *err)
{
    /* A roster of unknown origin may have held a change that the update has replaced. */
    if (p->dir->was_outdated)
        return err_set(err, ERR_STALE,
                       "%s was outdated, and now has the cluster's roster; repeat any change of "
                       "the roster that you meant to publish, and run this command again",
                       args->directory);
    int rc = publication_send(p, err);
    return rc < 0 ? rc : publication_wait(p, HOSTS_HOLD_DOCUMENTS, err);
}

static int retire(const struct args *args, struct publication *p, struct err *err)
{
    const struct authority *a = &p->dir->a;
    int rc = 0;
    if (!a->overlap && a->roster->machines_root[0] == '\0')
        return err_set(
            err, ERR_NOT_FOUND,
            "%s has no old root CAs to retire; run skein cert rotate-root without --retire first",
            args->directory);
    if (a->overlap && ((rc = check_retire(args, p, err)) < 0 ||
                       (rc = sign(args, p->dir, authority_retire_roots, err)) != 0))
        return rc;
    printf("roster version %llu lists only the new root CAs\n",
           (unsigned long long)a->roster->version);
    if (publication_send(p, err) < 0 || publication_wait(p, HOSTS_HOLD_DOCUMENTS, err) < 0)
        return -(int)err->code;
    return user_context_refresh(a, err);
}

static int run(struct cli *cli, struct args *args,
               int (*what)(const struct args *args, struct publication *p, struct err *err))
{
    const struct pki_keys keys = args_root_keys();
    _cleanup_(identity_dir_done) struct identity_dir dir = {
        .cli = cli, .keys = what == replace ? &keys : NULL, .preview.to = stdout};
    _cleanup_(publication_done) struct publication p = {
        .dir = &dir, .without = args->without, .is_forced = args->force, .seconds = WAIT_S};
    struct err err = {0};
    args->cli = cli;
    if (cli_identity_directory(cli, &args->directory) != 0)
        return 2;
    if (args->wait != NULL &&
        args_quantity("--wait", args->wait, UNIT_SECONDS, WAIT_MAX_S, &p.seconds, &err) < 0)
        return cli_usage(cli, "%s", err.msg);
    if (args->key != NULL && args->admin != NULL)
        return cli_usage(cli, "--admin cannot be used with --key");
    dir.path = args->directory;
    if (identity_dir_open(&dir, &err) < 0 || what(args, &p, &err) < 0)
        return cli_failed(&err);
    return 0;
}

CLI_COMMAND(
    cmd_cert_rotate_root, struct args, a, (.name = "cert rotate-root"),
    "usage: skein cert rotate-root [--directory DIR] [--retire] [--without NAME]... [OPTION]...\n\n"
    "Replace both root CAs of a running cluster, in two steps.\n\n"
    "The first step creates new root CAs, adds them to the roster, and distributes them.\n"
    "The cluster then trusts both the old and the new CAs. Issuers receive new\n"
    "certificates automatically, and hosts with issuer.from renew theirs. For other hosts, run\n"
    "skein cert issue. Users keep their keys; give each user the new certificate from\n"
    "DIR/people/NAME.pem.\n\n"
    "The second step, --retire, removes the old root CAs. It is refused while a host, a standing\n"
    "order or a running plan still depends on an old certificate.\n\n"
    "You can interrupt either step. Run the same command again to continue.\n"
    "The new root keys get the passphrase of the old ones. If you store machines.key and "
    "people.key\n"
    "elsewhere, copy them back for the first step only, and then move the new keys out.\n\n",
    OPTION("--directory DIR", a.directory, "the identity directory (default: from the context)"),
    OPTION("--retire", a.retire, "stop trusting the old root CAs"),
    OPTION("--without NAME", a.without,
           "do not wait for this host, standing order or plan (repeatable)"),
    OPTION("--wait SECONDS", a.wait, "how long to wait for all hosts (default: 300)"),
    OPTION("--admin NAME", a.admin,
           "sign with this admin's key in DIR/people (default: the only key)"),
    HELP_TEXT("  --key FILE, --cert FILE sign with this admin key and certificate instead\n"),
    OPTION("--passphrase-file FILE", a.passphrase_file,
           "read the key's passphrase from FILE (default: prompt)"),
    OPTION("--key FILE", a.key, NULL), OPTION("--cert VALUE", a.certificate, NULL),
    EXAMPLES("  skein cert rotate-root --directory /media/usb/dc1\n"
             "  skein cert rotate-root --directory /media/usb/dc1 --retire --without hv7\n"))
{
    return run(cli, &a, a.retire ? retire : replace);
}

CLI_COMMAND(
    cmd_cert_publish, struct args, a, (.name = "cert publish", .column = 26),
    "usage: skein cert publish [--directory DIR] [--wait SECONDS] [--force]\n\n"
    "Distribute the revocation list and the roster from the identity directory to the cluster.\n"
    "The command waits until all hosts hold exactly these documents. It fails if they were not\n"
    "derived from the cluster's, because they would then undo other changes.\n\n",
    OPTION("--directory DIR", a.directory, "the identity directory (default: from the context)"),
    OPTION("--wait SECONDS", a.wait, "how long to wait for all hosts (default: 300)"),
    OPTION("--force", a.force, "even if the quorum or an absent host's VM definitions are lost"),
    EXAMPLES("  skein cert revoke --directory /media/usb/dc1 5D0A63F1C2B34E55A1B2C3D4E5F60718\n"
             "  skein cert publish --directory /media/usb/dc1\n"))
{
    return run(cli, &a, publish);
}
