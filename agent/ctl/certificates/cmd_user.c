/* skein user: changes the roster in the identity directory and publishes it, in one step. */

#include "agent/ctl/certificates/cmd_cert.h"
#include "agent/ctl/certificates/handover.h"
#include "agent/ctl/certificates/invitation.h"
#include "agent/ctl/certificates/publication.h"
#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/finding.h"
#include "agent/ctl/common/user_context.h"
#include "agent/ctl/show/table.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "tls/authority/authority_users.h"
#include "tls/pki/file.h"

#define PEM_MAX 65536
#define INVITATION_SECONDS 3600
#define INVITATION_SECONDS_MAX 86400

struct job {
    struct cli cli;
    struct sign_args sign;
    const char *name, *directory, *roles_text, *out, *days_text, *new_passphrase_file, *public_key;
    const char *console, *expires_text;
    int64_t expires_seconds;
    roles roles;
    int days;
    struct identity_dir dir;
    char only_admin[NAME_SIZE]; /* what `name` points to if no user was named */
    struct admin_request by;
    json_t *result;  /* for -o json */
    FILE *to;        /* for progress and advice */
    bool unattended; /* never prompt for the passphrase of the root keys */
    bool dry_run, takes_over, lets_end;
};

/* ---- list, show ---- */

static void add_expiry(json_t *user, const json_t *issued)
{
    const char *latest = NULL;
    JSON_EACH (crt, issued) {
        const char *end = text_of(crt, "not_after");
        if (json_path_equals(crt, "key", text_or(user, "key", "?")) &&
            !json_path_equals(crt, "status", "revoked") &&
            (latest == NULL || strcmp(end, latest) > 0))
            latest = end;
    }
    if (latest != NULL)
        json_object_set_new(user, "expires_at", json_string(latest));
}

static char *roles_cell(const json_t *user)
{
    const json_t *list = json_at(user, "roles");
    return json_array_size(list) > 0 ? json_join(list, ",") : xstrdup("-");
}

static const struct table_column columns[] = {
    {"NAME", .path = "name", .absent = "?"},
    {"ROLES", .cell = roles_cell},
    {"EXPIRES", .path = "expires_at", .most = 10},
    {"KEY", .path = "key", .most = 12},
};

/* Prints the roster, with certificate expiry times if they are known. directory may be NULL. */
static int user_list(const struct cli *cli, const char *directory, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *issued = NULL;
    _cleanup_(authority_done) struct authority a = {0};
    struct err offline;
    int rc = cli_get(cli, "/v1/users", &doc, err);
    if (rc < 0)
        return rc;
    if (directory != NULL && authority_open(directory, NULL, args_now(), &a, &offline) == 0)
        authority_list(&a, args_now(), &issued, &offline);
    const json_t *users = json_object_get(doc, "users");
    JSON_EACH (user, users) {
        add_expiry(user, issued);
        if (cli->format == CLI_NAME)
            puts(text_or(user, "name", "?"));
    }
    const json_t *one =
        cli->n_operands > 0 ? json_find_object_by_string(users, "name", cli->operands[0]) : NULL;
    if (cli->n_operands > 0 && one == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no user \"%.64s\"; try: skein user list",
                       cli->operands[0]);
    if (cli->format == CLI_JSON)
        cli_print_json(one != NULL ? one : doc);
    else if (one != NULL)
        table_print_details(stdout, columns, ARRAY_SIZE(columns), one);
    else if (cli->format != CLI_NAME)
        table_print_all(stdout, columns, ARRAY_SIZE(columns), json_at(doc, "users"), false);
    if (a.roster != NULL && (int64_t)a.roster->version > number_at(doc, "roster_version"))
        fprintf(stderr, "warning: %s contains a newer roster; run: skein cert publish\n",
                directory);
    if (a.roster != NULL)
        identity_dir_warn_of_waiting_roster(&a);
    return 0;
}

/* ---- shared steps ---- */

static const struct roster_person *find_user(const struct job *j, struct err *err)
{
    const struct roster_person *p = roster_by_name(j->dir.a.roster, j->name);
    if (p == NULL)
        err_set(err, ERR_NOT_FOUND, "user %s is not in the roster; try: skein user list", j->name);
    return p;
}

/* Publishes the roster that was just written, unless it needs more signatures. */
static int publish(struct job *j, const char *done, struct err *err)
{
    json_object_set_new(j->result, "effective", json_boolean(!j->dir.a.waits));
    if (j->dir.a.waits) {
        fprintf(j->to,
                "the change needs the signature of another admin (%s)\n"
                "to finish, run: %s\n"
                "and then: %s\n",
                j->dir.a.lacks, SHELL("skein roster sign --directory %s --key FILE", j->directory),
                SHELL("skein cert publish --directory %s", j->directory));
        return 0;
    }
    if (publication_run(&j->dir, NULL, err) < 0)
        return -(int)err->code;
    fprintf(j->to, "%s %s\n", done, j->name);
    return 0;
}

static int certify(const struct job *j, roles set, struct user_credentials *ret, struct err *err)
{
    _cleanup_(args_wipep) char *passphrase = NULL;
    _cleanup_(freep) char *public_key = NULL;
    int rc;
    if ((j->new_passphrase_file != NULL &&
         (rc = args_passphrase(j->new_passphrase_file, &passphrase, err)) < 0) ||
        (j->public_key != NULL &&
         (rc = file_read_text(j->public_key, PEM_MAX, &public_key, NULL, err)) < 0))
        return rc;
    const struct person_request request = {.name = j->name,
                                           .roles = set,
                                           .days = j->days,
                                           .passphrase = passphrase,
                                           .public_key = public_key};
    return authority_certify_user(&j->dir.a, &request, args_now(), ret, err);
}

/* The directory that is handed to the user, not yet saved. */
static struct context *bundle_for(const struct job *j)
{
    _cleanup_(freep) char *usual = xasprintf("%s-%s", j->name, j->dir.a.cluster.name);
    _cleanup_json_ json_t *hosts = NULL;
    struct context *c = context_new_in(j->out != NULL ? j->out : usual, &j->dir.a.cluster, j->name);
    struct err err;
    user_context_servers(c, &j->cli, &j->dir.a);
    if (cli_call(&j->cli, "/v1/hosts", NULL, &hosts, &err) == 0)
        context_learn(c, json_object_get(hosts, "hosts"));
    json_object_set_new(j->result, "directory", json_string(c->directory));
    return c;
}

static int check_bundle_is_free(const struct context *c, struct err *err)
{
    _cleanup_(context_freep) struct context *old = NULL;
    struct err none;
    if (context_read(c->directory, &old, &none) < 0 ||
        (strcmp(context_text(old, "user"), context_text(c, "user")) == 0 &&
         strcmp(context_text(old, "cluster_uuid"), context_text(c, "cluster_uuid")) == 0))
        return 0;
    return err_set(err, ERR_EXISTS,
                   "%s contains the files of another user or cluster; choose another --out",
                   c->directory);
}

static void say_how_to_import(const struct job *j, const struct context *c)
{
    fprintf(j->to, "give the directory %s to %s, who then runs: %s\n", c->directory, j->name,
            SHELL("skein context import %s", c->name));
}

/* ---- add, set, remove ---- */

static int run_add(struct job *j, struct err *err)
{
    _cleanup_(user_credentials_done) struct user_credentials user = {0};
    if (roster_by_name(j->dir.a.roster, j->name) != NULL)
        return err_set(err, ERR_EXISTS,
                       "user %s already exists; use skein user renew for a new certificate, or "
                       "skein user set for other roles",
                       j->name);
    _cleanup_(context_freep) struct context *c = bundle_for(j);
    if (j->public_key == NULL && file_exists(c->key))
        return err_set(err, ERR_EXISTS,
                       "%s already exists, and keys are never overwritten; choose another --out",
                       c->key);
    int rc;
    if ((rc = check_bundle_is_free(c, err)) < 0 ||
        (rc = authority_check_admin(&j->dir.a, &j->by, err)) < 0 ||
        (rc = certify(j, j->roles, &user, err)) < 0 ||
        (rc = context_save(c, j->dir.a.machines_document, user.certificate, user.key, err)) < 0 ||
        (rc = authority_roster_change(&j->dir.a, &(struct roster_change){.person = &user.person},
                                      &j->by, args_now(), err)) < 0 ||
        (rc = publish(j, "added user", err)) < 0)
        return rc;
    say_how_to_import(j, c);
    if (j->dir.a.roster->gates->one_person && (j->roles & (ROLE_APPROVER | ROLE_ADMIN)) != 0)
        fprintf(j->to, "users may approve their own plans; to require a second user, run: skein "
                       "roster set --one-person no\n");
    return 0;
}

/* A new roster needs the signature of one of its own admins. */
static int check_not_own_role(const struct job *j, const struct roster_person *p, struct err *err)
{
    _cleanup_(identity_freep) struct identity *admin = NULL;
    int rc = authority_open_admin(&j->dir.a, &j->by, &admin, err);
    if (rc < 0 || strcmp(identity_key(admin), p->key) != 0)
        return rc;
    return err_set(err, ERR_DENIED,
                   "%s cannot remove their own admin role; another admin must run this command",
                   p->name);
}

static int run_set(struct job *j, struct err *err)
{
    const struct roster_person *old = find_user(j, err);
    if (old == NULL)
        return -(int)err->code;
    struct roster_person person = *old;
    int rc;
    person.roles = j->roles;
    if ((j->roles & ROLE_ADMIN) == 0 && check_not_own_role(j, old, err) < 0)
        return -(int)err->code;
    rc = authority_roster_change(&j->dir.a, &(struct roster_change){.person = &person}, &j->by,
                                 args_now(), err);
    return rc < 0 ? rc : publish(j, "changed the roles of", err);
}

static int run_remove(struct job *j, struct err *err)
{
    /* An interrupted removal may have changed the identity directory, but not the cluster. */
    _cleanup_json_ json_t *held = fetch_optional(&j->cli, "/v1/users");
    if (roster_by_name(j->dir.a.roster, j->name) == NULL && !j->dry_run &&
        json_find_object_by_string(json_at(held, "users"), "name", j->name) != NULL)
        return publish(j, "removed user", err);
    const struct roster_person *p = find_user(j, err);
    if (p == NULL || check_not_own_role(j, p, err) < 0)
        return -(int)err->code;
    int rc = authority_roster_change(&j->dir.a, &(struct roster_change){.remove = j->name}, &j->by,
                                     args_now(), err);
    return rc < 0 ? rc : publish(j, "removed user", err);
}

/* ---- invite ---- */

/* The roster can change while the command waits, so the identity directory is read again. */
static int reopen_for_invited(struct job *j, struct err *err)
{
    const struct roster_person *user = roster_by_name(j->dir.a.roster, j->name), nobody = {0};
    const struct roster_person before = user != NULL ? *user : nobody;
    if (identity_dir_open(&j->dir, err) < 0)
        return -(int)err->code;
    user = roster_by_name(j->dir.a.roster, j->name);
    const struct roster_person after = user != NULL ? *user : nobody;
    if (after.roles != before.roles || strcmp(after.key, before.key) != 0)
        return err_set(err, ERR_CONFLICT,
                       "user %s was changed during the invitation; invite the user again", j->name);
    return 0;
}

static int add_invited(struct job *j, const struct invitation *inv, struct err *err)
{
    struct roster_person person = {.roles = j->roles};
    struct roster_change change = {.passkey = inv->passkey};
    if (reopen_for_invited(j, err) < 0)
        return -(int)err->code;
    if (roster_by_name(j->dir.a.roster, j->name) == NULL) {
        roster_make_placeholder_key(j->name, person.key);
        snprintf(person.name, sizeof person.name, "%s", j->name);
        change.person = &person;
    }
    return authority_roster_change(&j->dir.a, &change, &j->by, args_now(), err);
}

static int run_invite(struct job *j, struct err *err)
{
    _cleanup_(invitation_done) struct invitation inv = {
        .cli = &j->cli, .user = j->name, .to = j->to};
    const struct roster_person *old = roster_by_name(j->dir.a.roster, j->name);
    bool exists = old != NULL;
    if (exists && j->roles_text != NULL && j->roles != old->roles)
        return err_set(err, ERR_EXISTS,
                       "user %s already exists with other roles; omit --roles to add a passkey, or "
                       "use skein user set",
                       j->name);
    if (authority_check_admin(&j->dir.a, &j->by, err) < 0)
        return -(int)err->code;

    _cleanup_json_ json_t *role_list = roles_json(exists ? old->roles : j->roles);
    _cleanup_(freep) char *role_names = json_join(role_list, ", ");
    fprintf(j->to, "Inviting the %s user %s (%s).\n", exists ? "existing" : "new", j->name,
            role_names);
    identity_dir_unlock(&j->dir);
    if (invitation_open(&inv, j->console, j->expires_seconds * 1000, err) < 0)
        return -(int)err->code;
    if (invitation_confirm(&inv, err) < 0 || add_invited(j, &inv, err) < 0) {
        invitation_close(&inv, err->code == ERR_EXPIRED ? "expired" : "refused");
        return -(int)err->code;
    }
    int rc = publish(j, exists ? "added a passkey for" : "added user", err);
    invitation_close(&inv, rc == 0 && !j->dir.a.waits ? "accepted" : "pending");
    return rc;
}

/* ---- renew ---- */

static bool certifies_same_key(const char *path, const char *certificate)
{
    _cleanup_(freep) char *text = NULL;
    return path != NULL && file_read(path, PEM_MAX, &text, NULL, NULL) == 0 &&
           user_same_key(text, certificate);
}

static int run_renew(struct job *j, struct err *err)
{
    _cleanup_(user_credentials_done) struct user_credentials user = {0};
    _cleanup_(freep) char *path = xasprintf("%s/people/%s.pem", j->directory, j->name);
    _cleanup_(context_freep) struct context *own = context_find(j->dir.a.cluster.uuid, j->name);
    int rc;
    if (find_user(j, err) == NULL)
        return -(int)err->code;
    if ((rc = authority_renew_user(&j->dir.a, j->name, j->days, args_now(), &user, err)) < 0 ||
        (rc = user_context_refresh(&j->dir.a, err)) < 0)
        return rc;
    /* The old certificate may have expired, so the rest of this command uses the new one. */
    if (certifies_same_key(j->by.certificate, user.certificate))
        j->by.certificate = path;
    if (certifies_same_key(j->cli.tls_certificate, user.certificate))
        j->cli.tls_certificate = path;
    if (own == NULL || j->out != NULL) {
        _cleanup_(context_freep) struct context *c = bundle_for(j);
        if ((rc = check_bundle_is_free(c, err)) < 0 ||
            (rc = context_save(c, j->dir.a.machines_document, user.certificate, NULL, err)) < 0)
            return rc;
        say_how_to_import(j, c);
    }
    if ((user.person.roles & ROLE_ADMIN) == 0) {
        json_object_set_new(j->result, "effective", json_true());
        fprintf(j->to, "renewed the certificate of %s\n", j->name);
        return 0;
    }
    /* With an expired certificate, the command could not read the cluster's roster until now. */
    if (!j->dir.is_connected && identity_dir_open(&j->dir, err) < 0)
        return -(int)err->code;
    /* The cluster watches the certificates that signed the roster. */
    rc = authority_roster_change(&j->dir.a, &(struct roster_change){0}, &j->by, args_now(), err);
    return rc < 0 ? rc : publish(j, "renewed the certificate of", err);
}

/* ---- recover ---- */

static int recovered_context(const struct job *j, struct context **ret, struct err *err)
{
    struct context *c = context_find(j->dir.a.cluster.uuid, j->name);
    int rc = c == NULL ? context_new(NULL, &j->dir.a.cluster, j->name, &c, err) : 0;
    if (rc < 0)
        return rc;
    json_object_del(c->doc, "key");
    json_object_del(c->doc, "passphrase_file");
    free(c->key);
    c->key = xasprintf("%s/%s.key", c->directory, j->name);
    if (j->new_passphrase_file != NULL && args_is_regular_file(j->new_passphrase_file))
        context_set_path(c, "passphrase_file", j->new_passphrase_file);
    context_set_path(c, "identity_directory", j->directory);
    user_context_servers(c, &j->cli, &j->dir.a);
    *ret = c;
    return 0;
}

/* The rest of the command connects with the new key. */
static void connect_as(struct job *j, struct context *c)
{
    const char *first = text_at(json_array_get(json_object_get(c->doc, "servers"), 0), "url");
    bool other_socket = strcmp(j->cli.socket, CLI_SOCKET) != 0;
    j->cli.context = c;
    j->cli.tls_ca = c->ca;
    j->cli.tls_certificate = c->certificate;
    j->cli.tls_key = c->key;
    j->cli.passphrase_file = j->new_passphrase_file;
    if (j->cli.fails_over || (j->cli.url == NULL && !other_socket)) {
        j->cli.url = first != NULL ? "https://" : NULL; /* the context's servers are tried */
        j->cli.fails_over = first != NULL;
    }
}

/* The new key is valid only from the new roster on, so it cannot take anything over earlier. */
static int restore_protection(struct job *j, const struct admin_request *by, struct err *err)
{
    _cleanup_(identity_freep) struct identity *admin = NULL;
    _cleanup_json_ json_t *ha = NULL, *doc = NULL, *orders = json_array(), *steps = json_array();
    if (authority_open_admin(&j->dir.a, by, &admin, err) < 0 ||
        cli_call(&j->cli, "/v1/ha?host=-", NULL, &ha, err) < 0 ||
        cli_call(&j->cli, "/v1/orders", NULL, &doc, err) < 0)
        return -(int)err->code;
    bool has_enabled_ha = json_path_equals(ha, "consent.person", j->name);
    _cleanup_json_ json_t *consents = json_pack("[O*]", json_at(ha, "consent"));
    if (has_enabled_ha)
        handover_high_availability(steps, consents);
    JSON_EACH (order, json_at(doc, "orders"))
        if (json_path_equals(order, "person", j->name) && json_path_is_true(order, "until_revoked"))
            json_array_append(orders, order);
    handover_orders(steps, orders);
    _cleanup_(sign_closep) struct signer *signer =
        sign_borrow_identity(&j->dir.a.cluster, admin, "signed again with a recovered key");
    if (batch_post(&j->cli, signer, steps, err) < 0)
        return -(int)err->code;
    if (has_enabled_ha)
        fputs("enabled high availability again with the new key\n", j->to);
    JSON_EACH (order, orders)
        fprintf(j->to, "made policy %s automatic again with the new key\n",
                text_of(order, "policy"));
    return 0;
}

static int run_recover(struct job *j, struct err *err)
{
    _cleanup_(user_credentials_done) struct user_credentials user = {0};
    _cleanup_(context_freep) struct context *c = NULL;
    _cleanup_(freep) char *path = xasprintf("%s/people/%s.pem", j->directory, j->name);
    const struct roster_person *p = find_user(j, err);
    int rc;
    if (p == NULL)
        return -(int)err->code;
    if ((p->roles & ROLE_ADMIN) == 0)
        return err_set(err, ERR_INVALID,
                       "%s is not an admin; an admin can remove this user, and add the user again "
                       "with a new key",
                       j->name);
    if ((rc = authority_roster_free(&j->dir.a, err)) < 0 ||
        (rc = recovered_context(j, &c, err)) < 0 || (rc = certify(j, p->roles, &user, err)) < 0 ||
        (rc = context_save(c, j->dir.a.machines_document, user.certificate, user.key, err)) < 0 ||
        (rc = context_use(c->name, err)) < 0)
        return rc;
    fprintf(j->to, "saved the new key of %s in context %s\n", j->name, c->name);
    const struct admin_request by =
        user_make_admin_signer_args(NULL, c->key, c->certificate, j->new_passphrase_file);
    if ((rc = authority_recover_admin(&j->dir.a, &user.person, &by, args_now(), err)) < 0 ||
        (rc = user_context_link_key(c, &j->dir.a, err)) < 0 ||
        (rc = file_write_world_readable(path, user.certificate, err)) < 0)
        return rc;
    connect_as(j, c);
    bool has_previewed = j->dir.is_connected;
    if ((rc = publish(j, "replaced the key of", err)) < 0)
        return rc;
    if (!j->dir.a.waits && !j->lets_end && restore_protection(j, &by, err) < 0)
        return err_wrap(err, "the key is replaced, but high availability and automatic policies "
                             "may have stopped (try: skein ha status, skein policy list)");
    if (has_previewed)
        return 0;
    finding_warn(&j->cli, "SKEIN_HA_INEFFECTIVE", NULL);
    finding_warn(&j->cli, "SKEIN_ORDER_INEFFECTIVE", NULL);
    return 0;
}

/* ---- the command ---- */

static const struct verb {
    const char *name, *command;
    int (*run)(struct job *j, struct err *err);
    int min, max;
    bool root_keys; /* it issues a certificate */
    bool connects;  /* the caller's credentials work before the change */
} verbs[] = {
    {"list", "user list", NULL, 0, 0, false, true},
    {"show", "user show", NULL, 1, 1, false, true},
    {"add", "user add", run_add, 1, 1, true, true},
    {"invite", "user invite", run_invite, 1, 1, false, true},
    {"set", "user set", run_set, 1, 1, false, true},
    {"remove", "user remove", run_remove, 1, 1, false, true},
    {"renew", "user renew", run_renew, 0, 1, true, false},
    {"recover", "user recover", run_recover, 0, 1, true, false},
};

static int check_options(struct job *j, const struct verb *verb)
{
    struct err err;
    bool add = verb->run == run_add, new_key = add || verb->run == run_recover;
    if (verb->run == run_set && j->roles_text == NULL)
        return cli_usage(&j->cli, "--roles is missing");
    bool invite = verb->run == run_invite;
    if (j->roles_text != NULL && !add && !invite && verb->run != run_set)
        return cli_usage(&j->cli, "--roles can only be used with add, invite and set");
    if (!invite && (j->console != NULL || j->expires_text != NULL))
        return cli_usage(&j->cli, "--console and --expires can only be used with invite");
    if (invite && (j->out != NULL || j->days_text != NULL))
        return cli_usage(&j->cli, "invite issues no certificate, so --out and --days do not apply");
    if (j->dry_run && verb->run != run_set && verb->run != run_remove)
        return cli_usage(&j->cli, "--dry-run can only be used with set and remove");
    if (j->takes_over && j->lets_end)
        return cli_usage(&j->cli, "--take-over cannot be used with --no-take-over");
    j->expires_seconds = INVITATION_SECONDS;
    if (j->expires_text != NULL &&
        duration_parse("--expires", j->expires_text, INVITATION_SECONDS_MAX, &j->expires_seconds,
                       &err) < 0)
        return cli_usage(&j->cli, "%s", err.msg);
    if (j->public_key != NULL && (!add || j->new_passphrase_file != NULL))
        return cli_usage(&j->cli, "--public-key can only be used with add, and without "
                                  "--new-passphrase-file");
    if (j->new_passphrase_file != NULL && !new_key)
        return cli_usage(&j->cli, "--new-passphrase-file can only be used with add and recover");
    if (roles_parse(j->roles_text != NULL ? j->roles_text : "viewer", &j->roles, &err) < 0 ||
        (j->name != NULL && name_check("user", j->name, &err) < 0))
        return cli_usage(&j->cli, "%s", err.msg);
    j->days = PKI_LEAF_DAYS;
    int rc = cli_quantity(&j->cli, "--days", j->days_text, UNIT_DAYS, PKI_ROOT_DAYS, &j->days);
    return rc != 0 ? rc : cli_identity_directory(&j->cli, &j->directory);
}

/* Without a name: the context's user, or else the only admin. */
static int choose_user(struct job *j, struct err *err)
{
    const struct roster *roster = j->dir.a.roster;
    if (j->name == NULL && j->cli.context != NULL &&
        strcmp(context_text(j->cli.context, "cluster_uuid"), j->dir.a.cluster.uuid) == 0)
        j->name = context_text(j->cli.context, "user");
    if (j->name != NULL)
        return 0;
    for (size_t i = 0; i < roster->n_people; i++) {
        if ((roster->people[i].roles & ROLE_ADMIN) == 0)
            continue;
        if (j->name != NULL)
            return err_set(err, ERR_INVALID, "the cluster has several admins; name the user");
        snprintf(j->only_admin, sizeof j->only_admin, "%s", roster->people[i].name);
        j->name = j->only_admin;
    }
    return 0;
}

static int change(struct job *j, const struct verb *verb, struct err *err)
{
    struct pki_keys keys = args_root_keys();
    if (j->unattended && keys.user == NULL)
        keys.ask = NULL;
    sign_defaults(&j->cli, &j->sign);
    _cleanup_(freep) char *beside = j->sign.key != NULL ? args_certificate(j->sign.key) : NULL;
    j->by = user_make_admin_signer_args(NULL, j->sign.key,
                                        j->sign.certificate != NULL ? j->sign.certificate : beside,
                                        j->sign.passphrase_file);
    j->dir = (struct identity_dir){.cli = &j->cli,
                                   .path = j->directory,
                                   .keys = verb->root_keys ? &keys : NULL,
                                   .needs_cluster = verb->connects,
                                   .preview = {.to = j->to,
                                               .takes_over = j->takes_over,
                                               .lets_end = j->lets_end,
                                               .restores_ha = verb->run == run_recover}};
    if (j->unattended)
        j->dir.preview.mode = PREVIEW_UNATTENDED;
    if (j->dry_run)
        j->dir.preview.mode = PREVIEW_ONLY;
    int rc = identity_dir_open(&j->dir, err);
    if (rc == 0)
        rc = choose_user(j, err);
    if (rc == 0) {
        json_object_set_new(j->result, "user", json_string(j->name));
        rc = verb->run(j, err);
    }
    if (rc < 0 && roster_preview_has_ended(&j->dir.preview, err)) {
        json_object_set_new(j->result, "effective", json_false());
        rc = 0;
    }
    json_object_set(j->result, "preview", j->dir.preview.result);
    identity_dir_done(&j->dir);
    return rc;
}

int user_add_set_or_remove(const struct cli *cli, const struct sign_args *sign,
                           const char *directory, const json_t *request, json_t **ret,
                           struct err *err)
{
    const char *verb = text_of(request, "verb");
    struct job j = {.cli = *cli,
                    .sign = *sign,
                    .name = text_of(request, "name"),
                    .directory = directory,
                    .days = PKI_LEAF_DAYS,
                    .to = stderr,
                    .dry_run = json_path_is_true(request, "dry_run"),
                    .takes_over = json_path_is_true(request, "take_over"),
                    .unattended = true};
    if (strcmp(verb, "add") != 0 && strcmp(verb, "set") != 0 && strcmp(verb, "remove") != 0)
        return err_set(err, ERR_INVALID, "\"verb\" must be add, set or remove");
    if (name_check("user", j.name, err) < 0 ||
        roles_parse(text_or(request, "roles", "viewer"), &j.roles, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *result = j.result = json_object();
    int rc = change(&j, FIND_VERB(verb), err);
    if (rc == 0)
        *ret = TAKE_PTR(result);
    return rc;
}

static CLI_COMMAND(
    run_verb, struct job, j,
    (.name = FIND_VERB(argv[0])->command,
     .formats = FIND_VERB(argv[0])->max == 0 ? CLI_JSON | CLI_NAME : CLI_JSON,
     .min = FIND_VERB(argv[0])->min, .max = FIND_VERB(argv[0])->max),
    "usage: skein user list [-o json|name]\n"
    "       skein user show [-o json] NAME\n"
    "       skein user invite [--roles ROLES] [--console URL] [OPTION]... NAME\n"
    "       skein user add [--roles ROLES] [--out DIR] [OPTION]... NAME\n"
    "       skein user set --roles ROLES [OPTION]... NAME\n"
    "       skein user renew [--out DIR] [OPTION]... [NAME]\n"
    "       skein user remove [OPTION]... NAME\n"
    "       skein user recover [OPTION]... [NAME]\n\n"
    "Manage the users of the cluster. A change takes effect on all reachable hosts before the\n"
    "command returns. A change requires the identity directory and a quorum. The command starts\n"
    "from the cluster's roster, and lists what the change would end before it signs.\n\n"
    "\"remove\" and \"set\" offer to take over the user's high availability, automatic policies,\n"
    "settings, tags, holds and freezes. Without a terminal, automatic policies, holds and\n"
    "freezes require --take-over or --no-take-over, and the rest is taken over by default.\n\n"
    "\"invite\" prints a link to the web console, and waits. The user opens the link, creates a\n"
    "passkey and tells you a code, which you enter. An existing user gets another passkey.\n\n"
    "\"add\" writes a directory with the user's key, certificate and client configuration. The\n"
    "user installs it with skein context import.\n\n"
    "\"renew\" issues a new certificate for the user's existing key, also after the old one has\n"
    "expired. Automatic policies keep running. Without NAME, it renews your own certificate.\n\n"
    "\"recover\" gives an admin a new key if the old key is lost. The user root CA signs the\n"
    "roster in place of the lost key, and every host records that in its audit log.\n\n",
    OPTION("--roles ROLES", j.roles_text,
           "one or more of viewer, operator, approver and admin, separated\n"
           "by commas (default: viewer)"),
    OPTION("--dry-run", j.dry_run, "show what set or remove would end, and sign nothing"),
    HANDOVER_OPTIONS(j.takes_over, j.lets_end),
    OPTION("--console URL", j.console,
           "the console's address (default: the setting notices.console)"),
    OPTION("--expires TIME", j.expires_text,
           "how long the link is valid (default: 1h, at most 24h)"),
    OPTION("--out DIR", j.out, "write the user's files to DIR (default: ./NAME-CLUSTER)"),
    OPTION("--days N", j.days_text, "the certificate's validity in days (default: 365)"),
    OPTION("--new-passphrase-file FILE", j.new_passphrase_file,
           "encrypt the new key with the first line of FILE"),
    OPTION("--public-key FILE", j.public_key,
           "certify this public key (PEM) instead of creating a key"),
    OPTION("--directory DIR", j.directory, "the identity directory (default: from the context)"),
    HELP_TEXT("  --key FILE, --cert FILE     your admin key and certificate (default: from the "
              "context)\n"),
    OPTION("--passphrase-file FILE", j.sign.passphrase_file,
           "read the passphrase of your key from FILE (default: prompt)"),
    OPTION("--key FILE", j.sign.key, NULL), OPTION("--cert FILE", j.sign.certificate, NULL),
    EXAMPLES("  skein user invite --roles operator,approver carla\n"
             "  skein user add --roles operator,approver bob\n"
             "  skein user renew\n"
             "  skein user remove --dry-run bob\n"
             "  skein user remove bob\n"
             "  skein user recover --directory /media/usb/skein-identity admin\n"))
{
    const struct verb *verb = FIND_VERB(strchr(cli->command, ' ') + 1);
    int rc;
    j.cli = *cli;
    if (verb->run == NULL) {
        if (j.directory == NULL && j.cli.context != NULL)
            j.directory = text_at(j.cli.context->doc, "identity_directory");
        return user_list(&j.cli, j.directory, err) < 0 ? cli_failed(err) : 0;
    }
    j.name = j.cli.n_operands > 0 ? j.cli.operands[0] : NULL;
    if ((rc = check_options(&j, verb)) != 0)
        return rc;
    j.to = j.cli.format == CLI_JSON ? stderr : stdout;
    j.result = json_object();
    rc = change(&j, verb, err);
    if (rc == 0 && j.cli.format == CLI_JSON)
        cli_print_json(j.result);
    json_decref(j.result);
    return rc < 0 ? cli_failed(err) : 0;
}

int cmd_user(int argc, char **argv)
{
    static const struct command commands[] = {
        {"list", NULL, run_verb},    {"show", NULL, run_verb},   {"add", NULL, run_verb},
        {"set", NULL, run_verb},     {"renew", NULL, run_verb},  {"remove", NULL, run_verb},
        {"recover", NULL, run_verb}, {"invite", NULL, run_verb},
    };
    return commands_run("skein user", commands, ARRAY_SIZE(commands), NULL, argc, argv);
}
