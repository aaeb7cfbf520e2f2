#include "agent/ctl/common/sign.h"

#include <sys/random.h>
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/cli_context.h"
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/dry_run.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/lifetime.h"
#include "agent/ctl/common/unlocked_key.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/show/local_time.h"
#include "proto/base/shell.h"
#include "proto/base/tidy.h"
#include "proto/batch_limits.h"
#include "proto/canon.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"
#include "tls/signed/envelope.h"

#define LIFETIME_S 3600
#define LIFETIME_MAX_S ((int)(ENVELOPE_LIFETIME_MAX / 1000))
#define EXPIRY_NOTICE_MS (30 * (msec)86400000)
#define LEADER_CHANGE_MS 20000 /* how long a command is retried during a leader change */

struct signer {
    const struct identity *identity;
    struct identity *loaded; /* owned; NULL: the identity is borrowed */
    struct cluster cluster;
    char name[NAME_SIZE], key_digest[HASH_HEX_SIZE];
    const char *reason; /* borrowed */
    msec lifetime, backdate;
    const struct cli *dry_run; /* if set, nothing is signed, and there may be no identity */
    bool is_lifetime_fixed;    /* by --lifetime */
    bool may_ask;              /* there is a terminal, and no --yes */
};

static const char *or_environment(const char *option, const char *variable)
{
    return null_if_empty(option != NULL ? option : getenv(variable));
}

static int longest(const struct sign_args *args)
{
    return args->lifetime_max > 0 ? args->lifetime_max : LIFETIME_MAX_S;
}

void sign_defaults(const struct cli *cli, struct sign_args *args)
{
    if (!cli->context_option) {
        args->key = or_environment(args->key, "SKEIN_KEY");
        args->certificate = or_environment(args->certificate, "SKEIN_CERT");
    }
    if (args->key == NULL && cli->context != NULL) {
        args->key = cli->context->key;
        if (args->certificate == NULL)
            args->certificate = cli->context->certificate;
    }
    if (args->passphrase_file == NULL)
        args->passphrase_file = cli_passphrase_file(cli, args->key);
}

int sign_check_values(const struct cli *cli, const struct sign_args *args)
{
    int seconds;
    return cli_quantity(cli, "--lifetime", args->lifetime, UNIT_SECONDS, longest(args), &seconds);
}

int sign_check(const struct cli *cli, struct sign_args *args)
{
    struct err err;
    sign_defaults(cli, args);
    if (args->dry_run) {
        args->yes = true;
        return sign_check_values(cli, args);
    }
    if (args->key == NULL && cli_context_check(&err) < 0)
        return cli_usage(cli, "%s", err.msg);
    if (args->key == NULL)
        return cli_usage(cli,
                         "--key (or SKEIN_KEY) is missing: this command must be signed with your "
                         "private key, and no context provides one (with --socket or SKEIN_SOCKET, "
                         "a context applies only if you name it with --context)");
    return sign_check_values(cli, args);
}

/* ---- the key ---- */

static int ask_cluster(const struct cli *cli, struct cluster *ret, struct err *err)
{
    _cleanup_json_ json_t *status = NULL;
    int rc = cli_call(cli, "/v1/status", NULL, &status, err);
    if (rc < 0)
        return rc;
    const char *name = text_or(status, "cluster", ""), *uuid = text_or(status, "cluster_uuid", "");
    if (!uuid_is_valid(uuid) || name_check("cluster", name, err) < 0)
        return err_set(err, ERR_INTERNAL, "the agent did not report a valid cluster name and UUID");
    snprintf(ret->name, sizeof ret->name, "%s", name);
    snprintf(ret->uuid, sizeof ret->uuid, "%s", uuid);
    return 0;
}

/* The key's own file is what people name: of it, and of what opens it, they are told first. */
static int check_files(const struct sign_args *args, const char *certificate, struct err *err)
{
    int rc = args_check_passphrase(args->passphrase_file, err);
    if (rc < 0)
        return rc;
    if (identity_is_url(args->key))
        return 0;
    if (!file_exists(args->key))
        return err_set(err, ERR_NOT_FOUND, "--key %s: there is no such file", args->key);
    if (args->certificate == NULL && !file_exists(certificate))
        return err_set(
            err, ERR_NOT_FOUND,
            "the key's certificate %s does not exist; specify the certificate with --cert",
            certificate);
    return 0;
}

/* The cluster does not know when a user's certificate expires, so the user is told here. */
static void inspect_certificate(struct signer *s)
{
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    struct subject subject;
    struct err err;
    if (chain_read(identity_certificate(s->identity), &chain, &err) < 0 ||
        subject_read(chain.crts[0], s->cluster.name, &subject, &err) < 0)
        return;
    memcpy(s->key_digest, subject.key, sizeof s->key_digest);
    msec left = subject.not_after - args_now();
    if (left <= 0 || left > MIN(EXPIRY_NOTICE_MS, (subject.not_after - subject.not_before) / 3))
        return;
    fprintf(stderr, "warning: your certificate expires at %s; an admin can renew it with: %s\n",
            LOCAL_TIMESTAMP(subject.not_after), SHELL("skein user renew %s", s->name));
}

/* Over HTTPS, the same key usually opens the connections too, and is decrypted only once. */
static int load_identity(const struct cli *cli, const struct sign_args *args,
                         const char *certificate, struct identity **ret, struct err *err)
{
    void *source = (void *)(uintptr_t)args->passphrase_file;
    bool is_remote = cli != NULL && cli->url != NULL;
    if (is_remote && args_is_regular_file(args->key) && key_file_is_encrypted(args->key)) {
        _cleanup_(args_wipep) char *passphrase = args_ask_passphrase(source, args->key);
        const char *unlocked = passphrase != NULL ? unlocked_key_path(args->key, passphrase) : NULL;
        if (unlocked != NULL &&
            identity_load(certificate, unlocked, NULL, NULL, ret, &(struct err){0}) == 0)
            return 0;
    }
    return identity_load(certificate, args->key, args_ask_passphrase, source, ret, err);
}

/* Loads the user's key and certificate. If `known` is NULL, asks the agent for the cluster's ID. */
static int open_signer(const struct cli *cli, const struct cluster *known,
                       const struct sign_args *args, struct signer **ret, struct err *err)
{
    _cleanup_(sign_closep) struct signer *s = xcalloc(1, sizeof *s);
    if (known != NULL)
        s->cluster = *known;
    _cleanup_(freep) char *beside = args_certificate(args->key);
    const char *certificate = args->certificate != NULL ? args->certificate : beside;
    int64_t seconds = args->lifetime_default > 0 ? args->lifetime_default : LIFETIME_S;
    int rc;
    if ((rc = check_files(args, certificate, err)) < 0 ||
        (rc = load_identity(cli, args, certificate, &s->loaded, err)) < 0 ||
        (args->lifetime != NULL &&
         (rc = duration_parse("--lifetime", args->lifetime, longest(args), &seconds, err)) < 0) ||
        (known == NULL && (rc = ask_cluster(cli, &s->cluster, err)) < 0) ||
        (rc = identity_name(s->loaded, s->cluster.name, s->name, err)) < 0)
        return rc;
    s->identity = s->loaded;
    inspect_certificate(s);
    s->reason = args->reason;
    s->may_ask = !args->yes && isatty(STDIN_FILENO);
    s->lifetime = (msec)seconds * 1000;
    s->is_lifetime_fixed = args->lifetime != NULL;
    s->backdate = (msec)args->backdate * 1000;
    *ret = TAKE_PTR(s);
    return 0;
}

int sign_open(const struct cli *cli, const struct sign_args *args, struct signer **ret,
              struct err *err)
{
    if (args->dry_run && args->key == NULL)
        *ret = xmemdup(&(struct signer){.reason = args->reason}, sizeof **ret);
    else if (open_signer(cli, NULL, args, ret, err) < 0)
        return -(int)err->code;
    (*ret)->dry_run = args->dry_run ? cli : NULL;
    return 0;
}

int sign_load_signer_without_agent(const struct cluster *cluster, const struct sign_args *args,
                                   struct signer **ret, struct err *err)
{
    return open_signer(NULL, cluster, args, ret, err);
}

struct signer *sign_borrow_identity(const struct cluster *cluster, const struct identity *identity,
                                    const char *reason)
{
    struct signer *s = xcalloc(1, sizeof *s);
    *s = (struct signer){.identity = identity,
                         .cluster = *cluster,
                         .reason = reason,
                         .lifetime = (msec)LIFETIME_S * 1000};
    identity_name(identity, cluster->name, s->name, &(struct err){0});
    snprintf(s->key_digest, sizeof s->key_digest, "%s", identity_key(identity));
    return s;
}

void sign_close(struct signer *signer)
{
    if (signer == NULL)
        return;
    identity_free(signer->loaded);
    free(signer);
}

const char *sign_name(const struct signer *signer)
{
    return signer->name;
}

const char *sign_key_digest(const struct signer *signer)
{
    return signer->key_digest;
}

bool sign_is_dry_run(const struct signer *signer)
{
    return signer->dry_run != NULL;
}

bool sign_may_ask(const struct signer *signer)
{
    return signer->may_ask;
}

msec sign_get_lifetime(const struct signer *signer, msec needed)
{
    if (signer->is_lifetime_fixed)
        return signer->lifetime;
    return MAX(signer->lifetime, MIN(needed, ENVELOPE_LIFETIME_MAX - signer->backdate));
}

bool sign_is_lifetime_fixed(const struct signer *signer)
{
    return signer->is_lifetime_fixed;
}

void sign_print_lifetime(FILE *to, const struct signer *signer, msec needed, msec forecast)
{
    msec lifetime = sign_get_lifetime(signer, needed);
    bool is_hours = lifetime % LIFETIME_HOUR_MS == 0;
    fprintf(to, "Your approval is valid for %lld %s, until %s.\n",
            (long long)(lifetime / (is_hours ? LIFETIME_HOUR_MS : 1000)), is_hours ? "h" : "s",
            LOCAL_TIMESTAMP(args_now() + lifetime));
    fflush(to);
    if (lifetime > forecast)
        return;
    fputs("warning: your approval expires before the predicted end, and nothing starts after it "
          "has expired; ",
          stderr);
    if (needed > lifetime)
        fprintf(stderr, "to avoid that, omit --lifetime, which then defaults to %lldh\n",
                (long long)(needed / LIFETIME_HOUR_MS));
    else
        fputs("the remaining work then needs a new approval\n", stderr);
}

const char *sign_cluster(const struct signer *signer)
{
    return signer->cluster.name;
}

int sign_seal(const struct signer *signer, json_t *command, char **ret, struct err *err)
{
    return sign_seal_for(signer, 0, command, ret, err);
}

static void add_reason(const struct signer *signer, json_t *command)
{
    if (signer->reason == NULL || text_at(command, "reason") != NULL)
        return;
    _cleanup_(freep) char *reason = text_label(signer->reason, SIZE_MAX / 2);
    json_object_set_new(command, "reason", json_string(reason));
}

int sign_seal_for(const struct signer *signer, msec needed, json_t *command, char **ret,
                  struct err *err)
{
    _cleanup_json_ json_t *owned = command;
    uint8_t nonce[ENVELOPE_NONCE_SIZE];
    if (getrandom(nonce, sizeof nonce, 0) != (ssize_t)sizeof nonce)
        return err_set(err, ERR_IO, "cannot get random numbers: %m");
    add_reason(signer, command);
    if (signer->dry_run != NULL) {
        _cleanup_json_ json_t *commands = json_pack("[O?]", command);
        return dry_run_end(signer->dry_run, signer, commands, NULL, err);
    }
    return envelope_sign(command, signer->identity, &signer->cluster, args_now() - signer->backdate,
                         signer->backdate + sign_get_lifetime(signer, needed), nonce, ret, err);
}

int sign_seal_batch(const struct signer *signer, const json_t *steps, char **ret, struct err *err)
{
    _cleanup_json_ json_t *commands = json_array();
    uint8_t nonces[BATCH_COMMANDS_MAX * ENVELOPE_NONCE_SIZE];
    msec lifetimes[BATCH_COMMANDS_MAX];
    JSON_EACH (step, steps) {
        add_reason(signer, json_at(step, "command"));
        json_array_append(commands, json_at(step, "command"));
    }
    if (signer->dry_run != NULL)
        return dry_run_end(signer->dry_run, signer, commands, NULL, err);
    if (json_array_size(steps) > BATCH_COMMANDS_MAX)
        return err_set(err, ERR_LIMIT, "a batch has at most %d commands", BATCH_COMMANDS_MAX);
    if (getrandom(nonces, sizeof nonces, 0) != (ssize_t)sizeof nonces)
        return err_set(err, ERR_IO, "cannot get random numbers: %m");
    JSON_EACH_AT (i, step, steps)
        lifetimes[i] = signer->backdate + sign_get_lifetime(signer, number_at(step, "needed_ms"));
    return envelope_sign_batch(commands, signer->identity, &signer->cluster,
                               args_now() - signer->backdate, lifetimes, nonces, ret, err);
}

int sign_post_signed_command(const struct cli *cli, const char *path, const char *envelope,
                             json_t **ret, struct err *err)
{
    const struct wait_loop loop = {.outage = LEADER_CHANGE_MS,
                                   .retried = WAIT_CODE(ERR_NOT_LEADER)};
    int rc = wait_call(loop, cli, path, envelope, ret, err);
    if (rc == 0 &&
        text_at(*ret, "person") != NULL) /* a receipt, and not a document such as a backup */
        json_object_set_new(*ret, "changed", json_true());
    return rc;
}

int sign_post(const struct cli *cli, const struct signer *signer, json_t *command, const char *path,
              json_t **ret, struct err *err)
{
    return sign_post_for(cli, signer, 0, command, path, ret, err);
}

int sign_post_for(const struct cli *cli, const struct signer *signer, msec needed, json_t *command,
                  const char *path, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *envelope = NULL;
    int rc = sign_seal_for(signer, needed, command, &envelope, err);
    return rc < 0 ? rc : sign_post_signed_command(cli, path, envelope, ret, err);
}

/* With -o json, prints "changed": false for a command that the cluster's state has refused. */
static void print_conflict(const struct cli *cli, const struct err *err)
{
    if (cli->format != CLI_JSON || (err->code != ERR_EXISTS && err->code != ERR_CONFLICT))
        return;
    _cleanup_json_ json_t *result = json_pack("{s:b, s:{s:s, s:s}}", "changed", false, "error",
                                              "code", err_name(err->code), "message", err->msg);
    cli_print_json(result);
}

int sign_command(const struct cli *cli, const struct sign_args *args, json_t *command,
                 const char *path, json_t **ret, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    int rc = sign_open(cli, args, &signer, err);
    if (rc < 0) {
        json_decref(command);
        return rc;
    }
    rc = command_post_if_changed(cli, signer, command, path, ret, err);
    if (rc < 0)
        print_conflict(cli, err);
    return rc;
}

int sign_by_name(const struct cli *cli, const struct sign_args *args, const char *path,
                 const char *type, const char *key, const char *done)
{
    _cleanup_json_ json_t *answer = NULL;
    struct err err = {0};
    json_t *order = json_pack("{s:s, s:s}", "type", type, key, cli->operands[0]);
    if (order == NULL)
        return cli_usage(cli, "the name is not valid UTF-8 text");
    if (sign_command(cli, args, order, path, &answer, &err) < 0)
        return cli_failed(&err);
    if (cli->format == CLI_JSON)
        cli_print_json(answer);
    else if (done != NULL)
        printf("%s %s %s.\n", done, key, cli->operands[0]);
    return 0;
}

bool confirm(const char *format, ...)
{
    char line[64] = "";
    va_list args;
    fflush(stdout);
    va_start(args, format);
    local_time_vprintf(stderr, format, args);
    va_end(args);
    fputs(" [y/N] ", stderr);
    fflush(stderr);
    if (fgets(line, sizeof line, stdin) == NULL)
        return false;
    text_trim(line);
    return strcasecmp(line, "y") == 0 || strcasecmp(line, "yes") == 0;
}

int sign_prompt_for_confirmation(const struct cli *cli, const struct sign_args *sign,
                                 const char *question)
{
    if (sign->yes)
        return 0;
    if (!isatty(STDIN_FILENO))
        return cli_usage(cli, "cannot ask for confirmation without a terminal; use --yes");
    if (confirm("%s", question))
        return 0;
    fputs("Nothing was signed.\n", stderr);
    return 1;
}
