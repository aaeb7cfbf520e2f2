/* skein cert rotate-root and publish: what the authority's directory says, given to a cluster that
 * runs, and followed until all hosts have it. */
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/certificates/cmd_cert.h"
#include "agent/ctl/certificates/user_context.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/finding.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"
#include "tls/authority/authority.h"
#include "tls/pki/handles.h"

#define WAIT_S 300
#define WAIT_REACHABLE_S 60
#define WAIT_MAX_S 86400
#define RETRIES 5

struct args {
    const char *directory, *wait, *admin, *key, *certificate, *passphrase_file;
    const char *without[CLI_MANY_MAX + 1];
    bool retire;
    bool keys;             /* the roots' are needed */
    bool reachable_only;   /* unreachable hosts are not waited for */
    FILE *to;              /* for progress */
    const struct cli *cli; /* provides the connection and the default signer */
    int seconds;
    json_t *issued; /* owned by run(): the authority's list */
};

/* Nobody speaks with a host again whose certificates were all revoked: it will never say that it
 * holds anything. */
static bool is_out(const struct args *a, const char *host)
{
    bool revoked = false;
    JSON_EACH (one, a->issued) {
        if (!json_path_equals(one, "name", host) || !json_path_equals(one, "use", "agent"))
            continue;
        if (json_path_equals(one, "status", "valid"))
            return false;
        revoked = revoked || json_path_equals(one, "status", "revoked");
    }
    return revoked;
}

/* ---- the cluster ---- */

/* An agent refuses HTTPS requests for a moment while it replaces its certificate. Publishing the
 * same documents twice is harmless. */
static int call_patiently(const struct cli *cli, const char *path, const char *body, json_t **ret,
                          struct err *err)
{
    int rc = cli_call(cli, path, body, ret, err);
    for (int n = 0; n < RETRIES && cli->url != NULL && (rc == -ERR_UNAVAILABLE || rc == -ERR_IO);
         n++) {
        sleep(1);
        rc = cli_call(cli, path, body, ret, err);
    }
    return rc;
}

/* *ret: by which number hosts say that they hold it. */
static int publish(const struct cli *cli, const struct authority *a, int64_t *ret, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    _cleanup_json_ json_t *doc =
        json_pack("{s:s, s:s, s:s, s:s}", "machines", a->machines_document, "people",
                  a->people_document, "crl", a->crl, "roster", a->roster_text);
    _cleanup_(freep) char *text = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
    int rc = call_patiently(cli, "/v1/roots", text, &answer, err);
    if (rc == 0)
        *ret = number_at(answer, "roster_version") + number_at(answer, "revocations");
    return rc;
}

/* What one look at the hosts shows. */
struct seen {
    size_t hosts, hold, renewed;
    bool has_sleepers;       /* that lack the update */
    struct buf lacking, old; /* names, with why */
};

static void seen_done(struct seen *s)
{
    buf_done(&s->lacking);
    buf_done(&s->old);
}

static void add(struct buf *to, const char *name, const char *why)
{
    buf_addf(to, "%s%s%s", to->len > 0 ? ", " : "", name, why);
}

static int look(const struct args *args, int64_t number, struct seen *s, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = call_patiently(args->cli, "/v1/hosts", NULL, &doc, err);
    if (rc < 0)
        return rc;
    text_tidy_json(&doc);
    JSON_EACH (host, json_object_get(doc, "hosts")) {
        const char *name = text_or(host, "name", "?");
        bool alive = json_path_is_true(host, "alive");
        const char *why = alive ? "" : " (unreachable)";
        bool is_in_standby = json_path_equals(host, "state", "standby");
        if (is_in_standby)
            why = " (in standby)";
        if (texts_contain(args->without, name) ||
            (!alive && (args->reachable_only || is_out(args, name))))
            continue;
        bool holds = number_at(host, "trust.number") >= number;
        bool renewed = holds && json_path_is_true(host, "trust.renewed");
        s->hosts++;
        s->has_sleepers |= is_in_standby && !holds;
        s->hold += holds;
        s->renewed += renewed;
        if (!holds)
            add(&s->lacking, name, why);
        if (!renewed)
            add(&s->old, name, why);
    }
    return 0;
}

/* Until all hosts are so far; a line where something has changed. */
static int follow(const struct args *args, int64_t number, bool renewal, struct err *err)
{
    _cleanup_(freep) char *said = NULL;
    for (int second = 0;; second++) {
        _cleanup_(seen_done) struct seen s = {.hosts = 0};
        int rc = look(args, number, &s, err);
        if (rc < 0)
            return rc;
        const struct buf *missing = renewal ? &s.old : &s.lacking;
        _cleanup_(freep) char *line =
            renewal
                ? xasprintf("%zu of %zu hosts have the update, %zu have renewed their certificates",
                            s.hold, s.hosts, s.renewed)
                : xasprintf("%zu of %zu hosts have the update", s.hold, s.hosts);
        bool quiet = args->reachable_only && said == NULL && (second < 5 || missing->len == 0);
        if (!quiet && (said == NULL || strcmp(said, line) != 0))
            fprintf(args->to, "%s%s%s\n", line, missing->len > 0 ? "; waiting for: " : "",
                    missing->len > 0 ? missing->data : "");
        if (second == 0 && s.has_sleepers)
            fputs("hosts in standby receive the update when they wake; to wake them now, run: "
                  "skein host wake --all\n",
                  args->to);
        fflush(args->to);
        if (missing->len == 0)
            return 0;
        if (second >= args->seconds)
            return err_set(
                err, ERR_TIMEOUT,
                "timed out after %d s while waiting for %s; run the same command again to continue",
                args->seconds, missing->data);
        free(said);
        said = quiet ? NULL : TAKE_PTR(line);
        sleep(1);
    }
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

static int check_retire(const struct args *args, const struct authority *a, struct err *err)
{
    _cleanup_(seen_done) struct seen s = {.hosts = 0};
    int64_t number;
    int rc;
    if ((rc = publish(args->cli, a, &number, err)) < 0 || (rc = look(args, number, &s, err)) < 0 ||
        (rc = check_signers(args, a, &s.old, err)) < 0)
        return rc;
    if (s.old.len == 0)
        return 0;
    text_tidy(s.old.data);
    return err_set(err, ERR_CONFLICT,
                   "the old root CAs are still needed by: %.300s. Renew the hosts (skein cert "
                   "rotate) and standing orders (skein policy auto, skein order add), let the "
                   "plans finish, or use --without NAME",
                   s.old.data);
}

/* ---- the steps ---- */

static int open_authority(const struct args *args, struct authority *a, struct err *err)
{
    const struct pki_keys keys = args_root_keys();
    authority_done(a);
    return authority_open(args->directory, args->keys ? &keys : NULL, args_now(), a, err);
}

/* 1: the roster waits for other admins. */
static int sign(const struct args *args, struct authority *a,
                int (*step)(struct authority *a, const struct admin_request *by, msec now,
                            struct err *err),
                struct err *err)
{
    _cleanup_(freep) char *beside = args->key != NULL ? args_certificate(args->key) : NULL;
    struct admin_request by = user_make_admin_signer_args(
        args->admin, args->key, args->certificate != NULL ? args->certificate : beside,
        args->passphrase_file);
    user_context_signer(args->cli, a, &by);
    int rc = step(a, &by, args_now(), err);
    if (rc < 0)
        return rc;
    if (!a->waits)
        return open_authority(args, a, err);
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

static int replace(const struct args *args, struct authority *a, struct err *err)
{
    int64_t number;
    int rc = a->overlap ? 0 : sign(args, a, authority_replace_roots, err);
    if (rc != 0)
        return rc;
    printf("roster version %llu lists both the old and the new root CAs\n",
           (unsigned long long)a->roster->version);
    if ((rc = tell_people(a, err)) < 0 || (rc = user_context_refresh(a, err)) < 0 ||
        (rc = publish(args->cli, a, &number, err)) < 0 ||
        (rc = follow(args, number, true, err)) < 0)
        return rc;
    printf("all hosts have renewed their certificates\nafter all users have received their new "
           "certificates, remove the old root CAs with --retire\n");
    return 0;
}

static int publish_and_follow(const struct args *args, struct authority *a, struct err *err)
{
    int64_t number;
    int rc = publish(args->cli, a, &number, err);
    if (rc == 0 && (rc = follow(args, number, false, err)) == 0)
        finding_warn(args->cli, "SKEIN_APPROVAL_RULE_UNMATCHED", NULL);
    return rc;
}

static int retire(const struct args *args, struct authority *a, struct err *err)
{
    int rc = 0;
    if (!a->overlap && a->roster->machines_root[0] == '\0')
        return err_set(
            err, ERR_NOT_FOUND,
            "%s has no old root CAs to retire; run skein cert rotate-root without --retire first",
            args->directory);
    if (a->overlap && ((rc = check_retire(args, a, err)) < 0 ||
                       (rc = sign(args, a, authority_retire_roots, err)) != 0))
        return rc;
    printf("roster version %llu lists only the new root CAs\n",
           (unsigned long long)a->roster->version);
    rc = publish_and_follow(args, a, err);
    return rc < 0 ? rc : user_context_refresh(a, err);
}

static int run(struct cli *cli, struct args *args,
               int (*what)(const struct args *args, struct authority *a, struct err *err))
{
    _cleanup_(authority_done) struct authority a = {0};
    struct err err = {0};
    args->seconds = WAIT_S;
    args->to = stdout;
    args->cli = cli;
    if (cli_identity_directory(cli, &args->directory) != 0)
        return 2;
    if (args->wait != NULL &&
        args_quantity("--wait", args->wait, UNIT_SECONDS, WAIT_MAX_S, &args->seconds, &err) < 0)
        return cli_usage(cli, "%s", err.msg);
    if (args->key != NULL && args->admin != NULL)
        return cli_usage(cli, "--admin cannot be used with --key");
    int rc = open_authority(args, &a, &err);
    if (rc == 0)
        rc = authority_list(&a, args_now(), &args->issued, &err);
    if (rc == 0)
        rc = what(args, &a, &err);
    json_decref(args->issued);
    return rc < 0 ? cli_failed(&err) : 0;
}

int cert_publish(const struct cli *cli, const char *directory, const char *without, FILE *to,
                 struct err *err)
{
    _cleanup_(authority_done) struct authority a = {0};
    const struct args args = {.directory = directory,
                              .without = {without},
                              .reachable_only = true,
                              .to = to,
                              .cli = cli,
                              .seconds = WAIT_REACHABLE_S};
    int rc = open_authority(&args, &a, err);
    return rc < 0 ? rc : publish_and_follow(&args, &a, err);
}

static bool lists_same_keys(const json_t *users, const struct roster *roster)
{
    bool same = json_array_size(users) == roster->n_people;
    for (size_t i = 0; same && i < roster->n_people; i++)
        same = json_path_equals(json_array_get(users, i), "key", roster->people[i].key);
    return same;
}

int cert_check_directory(const struct cli *cli, const struct authority *a, bool required,
                         struct err *err)
{
    _cleanup_json_ json_t *status = NULL, *doc = NULL;
    struct err ignored;
    int rc = cli_call(cli, "/v1/status", NULL, &status, required ? err : &ignored);
    if (rc < 0)
        return required ? rc : 0;
    if (!json_path_equals(status, "cluster_uuid", a->cluster.uuid))
        return required ? err_set(err, ERR_CONFLICT,
                                  "%s is the identity directory of cluster %s, but this command is "
                                  "connected to another cluster; try: skein context list",
                                  a->directory, a->cluster.name)
                        : 0;
    if (cli_call(cli, "/v1/users", NULL, &doc, &ignored) < 0) /* an older agent */
        return 0;
    int64_t version = number_at(doc, "roster_version"), own = (int64_t)a->roster->version;
    if (version < own ||
        (version == own && lists_same_keys(json_object_get(doc, "users"), a->roster)))
        return 0;
    return err_set(err, ERR_STALE,
                   "%s is an outdated copy of the identity directory; use the current copy, or "
                   "replace its roster.json and crl.pem with those in /etc/pki/skein on a host",
                   a->directory);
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
    "You can interrupt either step. Run the same command again to continue.\n\n",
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
    a.keys = !a.retire;
    return run(cli, &a, a.retire ? retire : replace);
}

CLI_COMMAND(
    cmd_cert_publish, struct args, a, (.name = "cert publish", .column = 26),
    "usage: skein cert publish [--directory DIR] [--wait SECONDS]\n\n"
    "Distribute the revocation list and the roster from the identity directory to the cluster.\n"
    "The command waits until all hosts have received them.\n\n",
    OPTION("--directory DIR", a.directory, "the identity directory (default: from the context)"),
    OPTION("--wait SECONDS", a.wait, "how long to wait for all hosts (default: 300)"),
    EXAMPLES("  skein cert revoke --directory /media/usb/dc1 5D0A63F1C2B34E55A1B2C3D4E5F60718\n"
             "  skein cert publish --directory /media/usb/dc1\n"))
{
    return run(cli, &a, publish_and_follow);
}
