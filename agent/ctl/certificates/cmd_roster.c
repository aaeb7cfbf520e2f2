/* skein roster: the people and the gate rules of a cluster, changed by its admins' signatures. */
#include <stdio.h>

#include "agent/ctl/certificates/cmd_cert.h"
#include "agent/ctl/certificates/publication.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/user_context.h"
#include "agent/ctl/common/windows.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "tls/authority/authority.h"
#include "tls/pki/file.h"

#define GATES_FILE_MAX (256 << 10)

struct options {
    const char *directory, *threshold, *gates, *remove, *passkey, *remove_passkey, *admin, *key,
        *certificate, *passphrase_file, *one_person;
    bool resign, dry_run, takes_over, lets_end;
    bool publishes; /* false: the user runs skein cert publish */
    struct identity_dir *dir;
};

static int check_options(struct cli *cli, struct options *o)
{
    o->publishes = o->directory == NULL;
    int rc = cli_identity_directory(cli, &o->directory);
    if (rc != 0)
        return rc;
    if (o->one_person != NULL && strcmp(o->one_person, "yes") != 0 &&
        strcmp(o->one_person, "no") != 0)
        return cli_usage(cli, "--one-person %.20s: must be yes or no", o->one_person);
    if (o->certificate != NULL && o->key == NULL)
        return cli_usage(cli, "--cert requires --key");
    if (o->key != NULL && o->admin != NULL)
        return cli_usage(cli, "--admin cannot be used with --key");
    if (o->takes_over && o->lets_end)
        return cli_usage(cli, "--take-over cannot be used with --no-take-over");
    return 0;
}

static int say_done(const struct authority *a, const struct options *o, struct err *err)
{
    if (!a->waits && o->publishes) {
        if (publication_run(o->dir, NULL, err) < 0)
            return -(int)err->code;
        puts("the new roster is in effect");
        return 0;
    }
    if (a->waits)
        printf("%s/roster.next.json needs more signatures: %s; try: skein roster sign\n",
               a->directory, a->lacks);
    else
        printf("%s/roster.json is the new version of the roster; distribute it with skein cert "
               "publish\n",
               a->directory);
    return 0;
}

static int read_json(const char *path, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    size_t len;
    int rc = file_read_text(path, GATES_FILE_MAX, &text, &len, err);
    return rc < 0 ? rc : canon_parse(text, len, path, ret, err);
}

static int read_gates(const char *path, json_t **ret, struct err *err)
{
    int rc = read_json(path, ret, err);
    for (size_t i = 0; rc == 0 && i < json_array_size(*ret); i++)
        rc = windows_resolve(json_object_get(json_array_get(*ret, i), "windows"), err);
    for (size_t i = 0; rc == 0 && i < json_array_size(*ret); i++)
        rc = args_classes(json_object_get(json_array_get(*ret, i), "classes"), path, err);
    _cleanup_(gate_rules_freep) struct gate_rules *rules = NULL;
    if (rc == 0 && (rc = gate_rules_read(*ret, &rules, err)) == 0)
        rc = gate_rules_lint(rules, err);
    return rc;
}

/* Other rules do not take the word away that one person suffices. Takes gates. */
static json_t *with_persons(const struct authority *a, const struct options *o, json_t *gates)
{
    if (gates == NULL && o->one_person == NULL)
        return NULL;
    bool one =
        o->one_person != NULL ? strcmp(o->one_person, "yes") == 0 : a->roster->gates->one_person;
    json_t *all = roster_one_person(gates != NULL ? gates : a->roster->gates_json, one);
    json_decref(gates);
    return all;
}

static int run_set(struct authority *a, const struct options *o, const struct admin_request *by,
                   struct err *err)
{
    _cleanup_json_ json_t *gates = NULL, *passkey = NULL;
    struct roster_change change = {.remove = o->remove, .remove_passkey = o->remove_passkey};
    int threshold = 0, rc;
    if ((o->threshold != NULL &&
         (rc = args_number("--threshold", o->threshold, 64, &threshold, err)) < 0) ||
        (o->gates != NULL && (rc = read_gates(o->gates, &gates, err)) < 0) ||
        (o->passkey != NULL && (rc = read_json(o->passkey, &passkey, err)) < 0))
        return rc;
    change.passkey = passkey;
    change.threshold = (unsigned)threshold;
    change.gates = gates = with_persons(a, o, gates);
    if ((rc = authority_roster_change(a, &change, by, args_now(), err)) < 0)
        return rc;
    return say_done(a, o, err);
}

static int run_sign(struct authority *a, const struct options *o, const struct admin_request *by,
                    struct err *err)
{
    int rc = authority_roster_sign(a, by, args_now(), err);
    return rc < 0 ? rc : say_done(a, o, err);
}

/* Opening the directory does the work. */
static int run_reset(struct authority *a, const struct options *o,
                     const struct admin_request *by _unused_, struct err *err _unused_)
{
    printf("%s has the cluster's roster version %llu, and no unpublished roster changes\n",
           a->directory, (unsigned long long)a->roster->version);
    /* With the roster settled, only the revocation lists can still conflict. */
    struct err conflict;
    o->dir->mode = SYNC_KEEP_CHANGES;
    if (identity_dir_update(o->dir, a, &conflict) == -ERR_CONFLICT)
        printf("its revocations are not published yet; to merge them with the cluster's, run: %s\n",
               SHELL("skein cert renew-crl --directory %s", o->directory));
    return 0;
}

static int run_show(struct authority *a, const struct options *o _unused_,
                    const struct admin_request *by _unused_, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = canon_parse(a->roster_text, strlen(a->roster_text), "roster", &doc, err);
    if (rc < 0)
        return rc;
    json_dumpf(json_object_get(doc, "body"), stdout, JSON_INDENT(2) | JSON_SORT_KEYS);
    putchar('\n');
    return 0;
}

static const struct verb {
    const char *name, *command;
    int (*run)(struct authority *a, const struct options *o, const struct admin_request *by,
               struct err *err);
} verbs[] = {{"show", "roster show", run_show},
             {"set", "roster set", run_set},
             {"sign", "roster sign", run_sign},
             {"reset", "roster reset", run_reset}};

static CLI_COMMAND(
    run_verb, struct options, o, (.name = FIND_VERB(argv[0])->command),
    "usage: skein roster show [--directory DIR]\n"
    "       skein roster set [--directory DIR] [--threshold N] [--gates FILE] [--remove NAME]\n"
    "                        [--passkey FILE] [--remove-passkey ID] [--one-person yes|no] "
    "[SIGNER]\n"
    "       skein roster set [--directory DIR] --resign [SIGNER]\n"
    "       skein roster sign [--directory DIR] [SIGNER]\n"
    "       skein roster reset [--directory DIR]\n\n"
    "Show or change the roster, which lists the users, their roles and the approval rules (gate\n"
    "rules). To add or remove a user, use skein user.\n\n"
    "\"set\" writes the next version of the roster with one admin's signature, and \"sign\" adds\n"
    "another signature. A version takes effect when it has as many admin signatures as both the\n"
    "old and the new threshold require. If you give --directory, distribute the new version\n"
    "with skein cert publish. Otherwise the command uses the context's identity directory, and\n"
    "distributes the new version itself.\n\n"
    "If an agent answers, both commands start from the cluster's roster, and list what the change\n"
    "would end before they sign it.\n\n"
    "\"reset\" replaces the directory's roster with the cluster's. It discards roster changes "
    "that\n"
    "are unpublished or waiting for signatures, but keeps all revocations.\n\n"
    "SIGNER is --admin, or --key with an optional --cert. The default is the context's user.\n\n",
    OPTION("--threshold N", o.threshold,
           "the number of admin signatures that later versions require"),
    OPTION("--gates FILE", o.gates,
           "set the approval rules from a JSON list (see the manual); [] removes\n"
           "all rules"),
    OPTION("--remove NAME", o.remove, "remove this user"),
    OPTION("--passkey FILE", o.passkey, "add a user's passkey; the web console creates FILE"),
    OPTION("--remove-passkey ID", o.remove_passkey,
           "remove a passkey, given its ID or an ID prefix"),
    OPTION("--one-person yes|no", o.one_person,
           "allow or forbid users to approve their own plans; approval rules\n"
           "that require several approvers still apply"),
    OPTION("--resign", o.resign, "change nothing, and sign again with a renewed certificate"),
    OPTION("--dry-run", o.dry_run, "show what the change would end, and sign nothing"),
    HANDOVER_OPTIONS(o.takes_over, o.lets_end),
    OPTION("--admin NAME", o.admin,
           "sign with this admin's key in DIR/people (default: the only key)"),
    OPTION("--key FILE", o.key, "sign with this admin key instead"),
    OPTION("--cert FILE", o.certificate,
           "the key's certificate (default: the key's name with .pem)"),
    OPTION("--passphrase-file FILE", o.passphrase_file,
           "read the key's passphrase from FILE (default: prompt)"),
    OPTION("--directory DIR", o.directory, NULL),
    EXAMPLES("  skein roster set --directory /root/dc1 --gates gates.json\n"
             "  skein roster set --directory /root/dc1 --threshold 2 --admin alice\n"
             "  skein roster set --directory /root/dc1 --one-person yes\n"
             "  skein roster sign --directory /root/dc1 --key /media/usb/bob.key\n"
             "  skein roster set --dry-run --remove-passkey AfT3\n"
             "  skein roster reset\n"))
{
    _cleanup_(identity_dir_done) struct identity_dir dir = {.cli = cli, .preview.to = stdout};
    const struct verb *verb = FIND_VERB(strchr(cli->command, ' ') + 1);
    int rc = check_options(cli, &o);
    if (rc != 0)
        return rc;
    bool changes = o.resign || o.threshold != NULL || o.gates != NULL || o.remove != NULL ||
                   o.passkey != NULL || o.remove_passkey != NULL || o.one_person != NULL;
    if (changes != (verb->run == run_set))
        return cli_usage(cli, "%s",
                         changes ? "--threshold, --gates, --remove, --passkey and --one-person can "
                                   "only be used with skein roster set"
                                 : "specify --threshold, --gates, --remove, --passkey, "
                                   "--remove-passkey or --one-person");
    _cleanup_(freep) char *beside =
        o.key != NULL && o.certificate == NULL ? args_certificate(o.key) : NULL;
    struct admin_request by = user_make_admin_signer_args(
        o.admin, o.key, beside != NULL ? beside : o.certificate, o.passphrase_file);
    if (o.dry_run && verb->run != run_set && verb->run != run_sign)
        return cli_usage(cli, "--dry-run can only be used with set and sign");
    o.dir = &dir;
    dir.path = o.directory;
    dir.preview.mode = o.dry_run ? PREVIEW_ONLY : PREVIEW_ASK;
    dir.preview.takes_over = o.takes_over;
    dir.preview.lets_end = o.lets_end;
    dir.needs_cluster = verb->run == run_reset;
    dir.mode = verb->run == run_reset ? SYNC_DISCARD_CHANGES : SYNC_KEEP_CHANGES;
    if (args_check_passphrase(o.passphrase_file, err) < 0)
        return cli_failed(err);
    if (verb->run == run_show)
        rc = authority_open(o.directory, NULL, args_now(), &dir.a, err);
    else
        rc = identity_dir_open(&dir, err);
    if (rc < 0)
        return cli_failed(err);
    user_context_signer(cli, &dir.a, &by);
    if (verb->run(&dir.a, &o, &by, err) < 0 && !roster_preview_has_ended(&dir.preview, err))
        return cli_failed(err);
    return 0;
}

int cmd_roster(int argc, char **argv)
{
    static const struct command commands[] = {{"show", NULL, run_verb},
                                              {"set", NULL, run_verb},
                                              {"sign", NULL, run_verb},
                                              {"reset", NULL, run_verb}};
    return commands_run("skein roster", commands, ARRAY_SIZE(commands), NULL, argc, argv);
}
