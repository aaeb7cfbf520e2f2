/* skein bmc add: checks a list of BMCs from the hosts that will use them, and stores it there. */
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/saving.h"
#include "agent/ctl/power/bmc_certificate.h"
#include "agent/ctl/power/bmc_inspection.h"
#include "agent/ctl/power/bmc_jobs.h"
#include "agent/ctl/power/commands.h"
#include "agent/setup/bmc_list.h"
#include "agent/setup/bmc_record.h"
#include "agent/survey/installed.h"
#include "proto/base/file_read.h"
#include "proto/base/names.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define PASSWORD_MAX 4096
#define WAKERS_WANTED 5 /* three voters and two successors */

struct add_args {
    struct bmc_place place;
    const char *file, *user, *password_file, *on;
    bool fence, new_certificate, no_identity_check, dry_run, yes;
    bool to_fencers; /* the fencers get the records, even without `fence` */
};

struct entry {
    const char *host;
    json_t *bmc;        /* borrowed from the list */
    char *target;       /* identifies the machine */
    json_t *holders;    /* the other hosts that get the record; one that fails is removed */
    json_t *failures;   /* the error of each removed holder */
    json_t *response;   /* the last successful result */
    json_t *inspection; /* the result of "inspect" */
    struct err error;   /* if set, the BMC is not stored */
};

struct addition {
    const struct add_args *args;
    struct bmc_session session;
    json_t *bmcs;
    json_t *owners; /* the host of each target */
    struct entry *entries;
    size_t n;
    FILE *progress;
};

static void addition_done(struct addition *a)
{
    for (struct entry *e = a->entries; e < a->entries + a->n; e++) {
        free(e->target);
        json_decref(e->holders);
        json_decref(e->failures);
        json_decref(e->response);
        json_decref(e->inspection);
    }
    free(a->entries);
    json_decref(a->bmcs);
    json_decref(a->owners);
    bmc_session_close(&a->session);
}

/* ---- the list ---- */

static int read_list(const struct cli *cli, const char *file, json_t *bmcs, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    for (int i = 0; i < cli->n_operands; i++) {
        /* "HOST ADDRESS" is accepted as two arguments, too. */
        const char *first = cli->operands[i];
        bool is_pair =
            strstr(first, "://") == NULL && strchr(first, '=') == NULL && i + 1 < cli->n_operands;
        _cleanup_(freep) char *line = xasprintf("%s %s", first, is_pair ? cli->operands[++i] : "");
        if (bmc_list_parse_line(line, bmcs, err) < 0)
            return -(int)err->code;
    }
    JSON_EACH_MEMBER (host, bmc, bmcs)
        JSON_EACH_MEMBER (key, value, json_at(bmc, "options"))
            if (fence_option_is_secret(key))
                return err_set(err, ERR_INVALID,
                               "other users can read a command line, so pass %s with "
                               "--password-file or --file",
                               key);
    if (file != NULL && file_read_text(file, BMC_INPUT_MAX, &text, NULL, err) < 0)
        return -(int)err->code;
    if (file != NULL && bmc_list_parse(text, bmcs, err) < 0)
        return err_wrap(err, "%s", file);
    return json_object_size(bmcs) > 0 ? 0 : err_set(err, ERR_INVALID, "the list has no BMC");
}

static int read_password(const char *file, char **ret, struct err *err)
{
    if (file == NULL && !isatty(STDIN_FILENO))
        return err_set(err, ERR_INVALID, "the password is missing; use --password-file");
    if (file == NULL)
        *ret = xstrdup(or_empty(getpass("Password of the BMCs: ")));
    else if (file_read_text(file, PASSWORD_MAX, ret, NULL, err) < 0)
        return -(int)err->code;
    (*ret)[strcspn(*ret, "\r\n")] = '\0';
    return 0;
}

static int complete_options(const struct add_args *args, json_t *bmcs, struct err *err)
{
    _cleanup_(freep) char *password = NULL;
    JSON_EACH_MEMBER (host, bmc, bmcs) {
        json_t *options = json_at(bmc, "options"), *defaults = json_put_object(bmc, "defaults");
        json_put_string(defaults, FENCE_OPTION_FENCING, "no");
        if (json_path_equals(bmc, "agent", "fence_ipmilan"))
            json_object_update_new(defaults,
                                   json_pack("{s:s, s:s}", "lanplus", "1", "cipher", "17"));
        if (args->fence && json_at(options, FENCE_OPTION_FENCING) == NULL)
            json_put_string(options, FENCE_OPTION_FENCING, "yes");
        if (args->no_identity_check)
            json_put_string(options, FENCE_OPTION_VERIFY, "no");
        if (json_at(options, "username") == NULL &&
            json_put_string(options, "username", args->user) < 0)
            return err_set(err, ERR_INVALID, "the BMC of %s has no user name; use --user", host);
        if (args->dry_run || json_at(options, "password") != NULL ||
            json_at(options, "password_script") != NULL)
            continue;
        if (password == NULL && read_password(args->password_file, &password, err) < 0)
            return -(int)err->code;
        if (json_put_string(options, "password", password) < 0)
            return err_set(err, ERR_INVALID, "the password is not UTF-8 text");
    }
    return 0;
}

/* ---- who stores what ---- */

static void add_once(json_t *names, const char *host)
{
    if (!json_list_contains(names, host))
        json_array_append_new(names, json_string(host));
}

/* The leader prefers these hosts when it replaces a voter. Earlier holders come first, so that the
 * credentials spread no further than necessary. */
static void add_successors(const struct addition *a, json_t *names)
{
    JSON_EACH_MEMBER (host, records, a->session.stored)
        if (json_array_size(names) < WAKERS_WANTED && json_object_size(records) > 1)
            add_once(names, host);
    JSON_EACH_MEMBER (host, records, a->session.stored)
        if (json_array_size(names) < WAKERS_WANTED)
            add_once(names, host);
}

/* skein power enable gives a vote only to a host that stores the BMCs. */
static void add_future_voters(const struct cli *cli, json_t *names)
{
    _cleanup_(model_freep) struct model *m = standby_fetch_cluster_snapshot(cli);
    if (m == NULL)
        return;
    for (struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        h->stores_bmcs = TRI_UNKNOWN;
        if (h->standby_allowed == TRI_UNKNOWN)
            h->standby_allowed = TRI_YES;
    }
    _cleanup_json_ json_t *chosen =
        installed_list_new_voters(m, &(struct installation){.voters = INSTALLED_VOTERS});
    JSON_EACH (host, chosen)
        add_once(names, json_string_value(host));
}

/* The voters stay awake, so they wake the other hosts. Returns a new list. */
static json_t *list_wakers(const struct addition *a)
{
    if (a->args->place.local)
        return json_pack("[s]", BMC_LOCAL_HOLDER);
    if (a->args->on != NULL)
        return host_list_parse(a->args->on);
    _cleanup_json_ json_t *status = fetch_optional(a->session.cli, "/v1/status");
    _cleanup_json_ json_t *fencing =
        a->args->fence || a->args->to_fencers ? fetch_optional(a->session.cli, "/v1/fence") : NULL;
    json_t *names = json_array();
    JSON_EACH (voter, json_at(status, "voters"))
        json_array_append(names, json_at(voter, "host"));
    JSON_EACH (fencer, json_at(fencing, "fencers"))
        add_once(names, text_of(fencer, "host"));
    if (json_array_size(names) == 0)
        return names;
    add_future_voters(a->session.cli, names);
    add_successors(a, names);
    return names;
}

static int check_host(const struct addition *a, const char *host, struct err *err)
{
    if (a->args->place.local || json_object_get(a->session.hosts, host) != NULL)
        return 0;
    return err_set(err, ERR_NOT_FOUND, "there is no host \"%s\"; try: skein host list", host);
}

/* A host that already has the record always gets the new one, so that no old password remains. */
static int choose_holders(const struct addition *a, const json_t *wakers, struct entry *e,
                          struct err *err)
{
    JSON_EACH (waker, wakers) { /* in this order, so that a voter makes the first login */
        const char *holder = json_string_value(waker);
        if (json_object_get(a->session.stored, holder) != NULL && !text_is(holder, e->host))
            add_once(e->holders, holder);
    }
    JSON_EACH_MEMBER (holder, records, a->session.stored) {
        const json_t *old = json_object_get(records, e->host);
        if (json_path_is_true(old, "fencing") &&
            !bmc_targets_overlap(text_of(old, "target"), e->target) &&
            json_at(e->bmc, "options." FENCE_OPTION_FENCING) == NULL)
            return err_set(err, ERR_CONFLICT,
                           "%s is fenced through %s://%s; give that address, or add --fence to "
                           "replace the fence device",
                           e->host, text_of(old, "protocol"), text_of(old, "address"));
        if (strcmp(holder, e->host) != 0 && old != NULL)
            add_once(e->holders, holder);
    }
    if (json_array_size(e->holders) == 0)
        return err_set(err, ERR_UNAVAILABLE,
                       "no other host could wake %s; name one that SSH reaches with --on", e->host);
    return 0;
}

static bool uses_redfish(const struct entry *e)
{
    return json_path_equals(e->bmc, "agent", "fence_redfish");
}

static int set_target(struct entry *e, struct err *err)
{
    _cleanup_(fence_devices_done) struct fence_devices parsed = {0};
    if (bmc_list_put_device(e->bmc, "bmc", &parsed, err) < 0)
        return -(int)err->code;
    free(e->target);
    e->target = fence_device_identify_target(&parsed.items[0]);
    return 0;
}

static int claim_target(struct addition *a, const struct entry *e, struct err *err)
{
    const char *owner = json_string_value(json_object_get(a->owners, e->target));
    if (owner != NULL && strcmp(owner, e->host) != 0)
        return err_set(err, ERR_CONFLICT, "%s and %s have the same BMC address", owner, e->host);
    json_put_string(a->owners, e->target, e->host);
    return 0;
}

static int make_entries(struct addition *a, struct err *err)
{
    _cleanup_json_ json_t *wakers = list_wakers(a);
    _cleanup_json_ json_t *machines = bmc_session_fetch_machines(&a->session);
    JSON_EACH (waker, wakers)
        if (check_host(a, json_string_value(waker), err) < 0)
            return -(int)err->code;
    a->owners = json_object();
    JSON_EACH_MEMBER (holder, records, a->session.stored)
        JSON_EACH_MEMBER (host, record, records)
            if (json_object_get(a->bmcs, host) == NULL)
                json_put_string(a->owners, text_of(record, "target"), host);
    a->entries = xcalloc(json_object_size(a->bmcs), sizeof *a->entries);
    JSON_EACH_MEMBER (host, bmc, a->bmcs) {
        struct entry *e = &a->entries[a->n++];
        *e = (struct entry){
            .host = host, .bmc = bmc, .holders = json_array(), .failures = json_object()};
        json_object_set(bmc, "machine", json_object_get(machines, host));
        json_object_set(bmc, "tags", json_at(json_object_get(a->session.hosts, host), "tags"));
        if (check_host(a, host, err) < 0 || set_target(e, err) < 0)
            return -(int)err->code;
        /* The nodes of one BMC share its address, and their identities tell them apart later. */
        bool may_select_system = uses_redfish(e) && json_at(bmc, "machine") != NULL;
        if (!may_select_system && claim_target(a, e, err) < 0)
            return -(int)err->code;
        if (choose_holders(a, wakers, e, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

/* ---- jobs ---- */

static void add_job(json_t *jobs, const json_t *holder, const struct entry *e)
{
    json_object_set(json_put_object(jobs, json_string_value(holder)), e->host, e->bmc);
}

static json_t *find_result(const json_t *results, const json_t *holder, const struct entry *e)
{
    return json_object_get(json_object_get(results, json_string_value(holder)), e->host);
}

static void drop_failed_holders(struct entry *e, const json_t *results)
{
    for (size_t i = json_array_size(e->holders); i-- > 0;) {
        const json_t *holder = json_array_get(e->holders, i);
        json_t *result = find_result(results, holder, e);
        const char *error = text_at(result, "error");
        if (error != NULL) {
            json_put_string(e->failures, json_string_value(holder), error);
            if (json_array_size(e->holders) == 1)
                err_set(&e->error, ERR_UNAVAILABLE, "on %s: %s", json_string_value(holder), error);
            json_array_remove(e->holders, i);
        } else if (result != NULL) {
            json_decref(e->response);
            e->response = json_incref(result);
        }
    }
}

/* Runs the operation on all holders of the entries that `wanted` selects. */
static void run_everywhere(struct addition *a, const char *operation,
                           bool (*wanted)(const struct entry *))
{
    _cleanup_json_ json_t *jobs = json_object();
    for (struct entry *e = a->entries; e < a->entries + a->n; e++) {
        JSON_EACH (holder, e->holders)
            if (wanted(e))
                add_job(jobs, holder, e);
    }
    _cleanup_json_ json_t *results = bmc_session_run(&a->session, operation, jobs);
    for (struct entry *e = a->entries; e < a->entries + a->n; e++) {
        drop_failed_holders(e, results);
    }
}

static bool is_usable(const struct entry *e)
{
    return e->error.code == ERR_OK;
}

static bool needs_certificate(const struct entry *e)
{
    return is_usable(e) && uses_redfish(e) && json_at(e->bmc, "options.ssl_insecure") == NULL &&
           json_at(e->bmc, "options.ssl_secure") == NULL &&
           json_at(e->bmc, "options." FENCE_OPTION_CERTIFICATE) == NULL;
}

static void pin_certificate(const struct addition *a, struct entry *e)
{
    const char *certificate = text_at(e->response, "certificate");
    if (certificate == NULL)
        return;
    _cleanup_(freep) char *fingerprint = bmc_certificate_fingerprint(certificate);
    JSON_EACH_MEMBER (holder, records, a->session.stored) {
        const json_t *old = json_object_get(records, e->host);
        if (!a->args->new_certificate && bmc_targets_overlap(text_of(old, "target"), e->target) &&
            text_at(old, "certificate") != NULL &&
            !json_path_equals(old, "certificate", certificate))
            err_set(&e->error, ERR_DENIED,
                    "its certificate has changed to %s; if you expect that, add --new-certificate",
                    fingerprint);
    }
    json_put_string(json_at(e->bmc, "options"), FENCE_OPTION_CERTIFICATE, certificate);
}

static bool falls_back_to_older_cipher(struct entry *e)
{
    if (!json_path_equals(e->bmc, "defaults.cipher", "17") ||
        json_at(e->bmc, "options.cipher") != NULL)
        return false;
    json_put_string(json_at(e->bmc, "defaults"), "cipher", "3");
    return true;
}

/* One holder logs in first, because a wrong password from all of them could lock the account.
 * Without a cipher suite, ipmitool needs 15 s for each call, so the two usual ones are tried. */
static void try_first_logins(struct addition *a)
{
    _cleanup_json_ json_t *jobs = json_object();
    for (struct entry *e = a->entries; e < a->entries + a->n; e++) {
        if (is_usable(e))
            add_job(jobs, json_array_get(e->holders, 0), e);
    }
    while (json_object_size(jobs) > 0) {
        _cleanup_json_ json_t *results = bmc_session_run(&a->session, "query", jobs);
        json_object_clear(jobs);
        for (struct entry *e = a->entries; e < a->entries + a->n; e++) {
            const json_t *holder = json_array_get(e->holders, 0),
                         *result = find_result(results, holder, e);
            const char *error = text_at(result, "error");
            bool is_up = json_object_get(a->session.stored, e->host) != NULL;
            if (error != NULL && falls_back_to_older_cipher(e))
                add_job(jobs, holder, e);
            else if (error != NULL)
                err_set(&e->error, ERR_UNAVAILABLE,
                        "on %s: %s; check the address, the user name and the password",
                        json_string_value(holder), error);
            else if (is_up && json_path_equals(result, "power", "off"))
                err_set(&e->error, ERR_CONFLICT,
                        "it reports that the power is off, so it belongs to another machine");
        }
    }
}

static void accept_inspection(struct addition *a, struct entry *e, const char *holder)
{
    const char *error = text_at(e->inspection, "error");
    if (error != NULL && !bmc_result_is_unsupported(e->inspection)) {
        err_set(&e->error, ERR_UNAVAILABLE, "on %s: %s", holder, error);
        return;
    }
    /* A BMC with one system needs no path, so the fence drill of its record stays valid. */
    json_put_text(json_at(e->bmc, "options"), "systems_uri", text_at(e->inspection, "system"));
    if (set_target(e, &e->error) == 0 && claim_target(a, e, &e->error) == 0)
        bmc_inspection_print(a->progress, e->host, e->bmc, e->inspection);
}

static void inspect(struct addition *a, enum bmc_protocol protocol)
{
    _cleanup_json_ json_t *jobs = json_object();
    for (struct entry *e = a->entries; e < a->entries + a->n; e++) {
        if (is_usable(e) && uses_redfish(e) == (protocol == BMC_REDFISH))
            add_job(jobs, json_array_get(e->holders, 0), e);
    }
    _cleanup_json_ json_t *results = bmc_session_run(&a->session, "inspect", jobs);
    for (struct entry *e = a->entries; e < a->entries + a->n; e++) {
        const json_t *holder = json_array_get(e->holders, 0);
        json_t *result = find_result(results, holder, e);
        if (result == NULL)
            continue;
        e->inspection = json_incref(result);
        accept_inspection(a, e, json_string_value(holder));
    }
}

static void check_and_store(struct addition *a)
{
    fputs("Installing any missing fence agents...\n", a->progress);
    fflush(a->progress);
    run_everywhere(a, "install", is_usable);
    fputs("Querying the BMCs...\n", a->progress);
    fflush(a->progress);
    /* fence_redfish needs the system from the inspection, whereas the inspection over IPMI needs
     * the cipher suite from the first login. */
    inspect(a, BMC_REDFISH);
    try_first_logins(a);
    inspect(a, BMC_IPMI);
    run_everywhere(a, "query", is_usable);
    /* Its own record allows a host to enter standby, and to read its sensors. */
    for (struct entry *e = a->entries; e < a->entries + a->n; e++) {
        if (json_object_get(a->session.stored, e->host) != NULL)
            json_array_append_new(e->holders, json_string(e->host));
        else if (!a->args->place.local)
            json_put_string(e->failures, e->host, "repeat this command when SSH reaches the host");
    }
    run_everywhere(a, "store", is_usable);
}

/* ---- output ---- */

static char *fingerprint_of(const struct entry *e)
{
    const char *certificate = text_at(e->bmc, "options." FENCE_OPTION_CERTIFICATE);
    return certificate != NULL ? bmc_certificate_fingerprint(certificate) : NULL;
}

/* Returns false if no BMC is left to store. */
static bool print_changes(const struct addition *a)
{
    bool any = false;
    for (struct entry *e = a->entries; e < a->entries + a->n; e++) {
        _cleanup_(freep) char *holders = json_join(e->holders, ", "),
                              *fingerprint = fingerprint_of(e);
        if (!is_usable(e))
            continue;
        any = true;
        fprintf(a->progress, "%s: %s at %s, used by %s\n", e->host, text_of(e->bmc, "agent"),
                text_of(e->bmc, "options.ip"), holders);
        if (fingerprint != NULL)
            fprintf(a->progress,
                    "  No trusted CA has signed its certificate. Skein will accept only this "
                    "SHA-256 fingerprint:\n  %s\n",
                    fingerprint);
    }
    return any;
}

/* Returns the exit status. */
static int print_outcome(const struct addition *a)
{
    _cleanup_json_ json_t *doc = json_pack("{s:b}", "dry_run", a->args->dry_run);
    size_t n_usable = 0;
    fflush(a->progress);
    for (struct entry *e = a->entries; e < a->entries + a->n; e++) {
        _cleanup_(freep) char *fingerprint = fingerprint_of(e);
        if (is_usable(e)) {
            n_usable++;
            JSON_EACH_MEMBER (holder, error, e->failures)
                fprintf(stderr, "warning: the BMC of %s is not stored on %s: %s\n", e->host, holder,
                        json_string_value(error));
        } else {
            json_array_clear(e->holders);
            fprintf(stderr, "error: the BMC of %s is not stored: %s\n", e->host, e->error.msg);
        }
        json_t *row = json_pack("{s:s, s:O, s:O, s:s?, s:s?}", "host", e->host, "holders",
                                e->holders, "failures", e->failures, "fingerprint", fingerprint,
                                "error", null_if_empty(e->error.msg));
        if (is_usable(e) && e->inspection != NULL)
            bmc_inspection_add_to_row(e->inspection, row);
        json_array_append_new(json_put_array(doc, "bmcs"), row);
    }
    if (a->args->dry_run || n_usable == 0)
        cli_print_result(a->session.cli, doc, "No BMC was stored.\n");
    else
        cli_print_result(a->session.cli, doc, "Stored %zu of %zu BMCs. Next, run: %s\n", n_usable,
                         a->n, a->args->fence ? "skein fence drill HOST" : "skein power enable");
    return n_usable == a->n ? 0 : 1;
}

static void pin_certificates(struct addition *a)
{
    run_everywhere(a, "certificate", needs_certificate);
    for (struct entry *e = a->entries; e < a->entries + a->n; e++) {
        if (needs_certificate(e))
            pin_certificate(a, e);
    }
}

static int add_without_questions(struct addition *a, struct err *err)
{
    if (complete_options(a->args, a->bmcs, err) < 0 || make_entries(a, err) < 0)
        return -(int)err->code;
    pin_certificates(a);
    if (a->args->dry_run)
        print_changes(a);
    else
        check_and_store(a);
    for (struct entry *e = a->entries; e < a->entries + a->n; e++) {
        if (!is_usable(e))
            return err_set(err, e->error.code, "the BMC of %s: %s", e->host, e->error.msg);
        JSON_EACH_MEMBER (holder, error, e->failures)
            fprintf(stderr, "warning: the BMC of %s is not stored on %s: %s\n", e->host, holder,
                    json_string_value(error));
    }
    return 0;
}

int bmc_add_list(const struct bmc_session *s, json_t *bmcs, bool dry_run, struct err *err)
{
    struct add_args args = {.place = s->place, .dry_run = dry_run};
    JSON_EACH_MEMBER (host, bmc, bmcs)
        args.to_fencers =
            args.to_fencers || fence_value_is_true(text_of(bmc, "options." FENCE_OPTION_FENCING));
    _cleanup_(addition_done) struct addition a = {
        .args = &args, .session = *s, .bmcs = json_incref(bmcs), .progress = stderr};
    int rc = add_without_questions(&a, err);
    a.session = (struct bmc_session){0}; /* the caller closes it */
    return rc;
}

CLI_COMMAND(
    cmd_bmc_add, struct add_args, args,
    (.name = "bmc add", .formats = CLI_JSON, .max = INVENTORY_HOSTS_MAX),
    "usage: skein bmc add [OPTION]... HOST=ADDRESS...\n"
    "       skein bmc add [OPTION]... --file FILE\n\n"
    "Describe the BMCs of hosts, for power saving, sensors and, with --fence, fencing. ADDRESS is\n"
    "ipmi://[USER@]NAME[:PORT] or redfish://[USER@]NAME[:PORT][/redfish/v1/Systems/ID].\n\n"
    "The command logs in to the hosts with SSH, installs the fence agents, and queries each BMC.\n"
    "It refuses a BMC with another UUID or serial number than its host, and shows the inlet "
    "sensor.\n"
    "It stores each BMC that works on its own host and on those that wake it, and pins a\n"
    "self-signed certificate. To change a password or an address, run the command again.\n\n",
    OPTION("--file FILE", args.file,
           "read lines of the form HOST ADDRESS [OPTION=VALUE]..., with\n"
           "options of the fence agent, such as username and password"),
    OPTION("--user NAME", args.user, "the user name of the BMCs"),
    OPTION("--password-file FILE", args.password_file,
           "read the password from FILE, or with - from standard input\n"
           "(default: prompt on a terminal)"),
    OPTION("--fence", args.fence, "also allow fencing through these BMCs, after skein fence drill"),
    OPTION("--on HOST,...", args.on,
           "the hosts that wake the others (default: the voters, and their\n"
           "successors up to five hosts in all)"),
    OPTION("--new-certificate", args.new_certificate,
           "replace a pinned certificate that has changed"),
    OPTION("--no-identity-check", args.no_identity_check,
           "accept BMCs whose firmware reports a wrong UUID or serial number"),
    BMC_PLACE_OPTIONS(args.place),
    OPTION("--dry-run", args.dry_run,
           "show the changes and fingerprints, without logging in to a BMC"),
    OPTION_SHORT('y', "--yes", args.yes, "do not ask for confirmation"),
    EXAMPLES("  skein bmc add --user admin hv4=ipmi://192.0.2.204 hv5=redfish://192.0.2.205\n"
             "  skein bmc add --user admin --password-file bmc-password --fence --file bmcs.txt\n"))
{
    _cleanup_(addition_done) struct addition a = {.args = &args,
                                                  .session = {.cli = cli, .place = args.place},
                                                  .bmcs = json_object(),
                                                  .progress = cli_text_stream(cli)};
    if (cli->n_operands == 0 && args.file == NULL)
        return cli_usage(cli, "specify BMCs such as hv3=ipmi://192.0.2.13, or --file");
    if (args.place.local && args.on != NULL)
        return cli_usage(cli, "--on cannot be used with --local");
    if (!args.yes && !args.dry_run && !isatty(STDIN_FILENO))
        return cli_usage(cli, "cannot ask for confirmation without a terminal; use --yes");
    if (read_list(cli, args.file, a.bmcs, err) < 0 || complete_options(&args, a.bmcs, err) < 0 ||
        bmc_session_open(&a.session, err) < 0 || make_entries(&a, err) < 0)
        return cli_failed(err);
    pin_certificates(&a);
    if (!print_changes(&a) || args.dry_run)
        return print_outcome(&a);
    if (!args.yes &&
        !confirm("Install the fence agents and store the credentials on these hosts?")) {
        fputs("No BMC was stored.\n", stderr);
        return 1;
    }
    check_and_store(&a);
    return print_outcome(&a);
}
