/* impostor - takes the place of a lab host's agent, and asks skein-hostd for one thing.
 *
 *   impostor sign BODY REQUESTER APPROVER  print a migration plan with the signatures of two users,
 *                                          whose files are NAME.key and NAME.pem
 *   impostor command USER JSON             print a signed command
 *   impostor seal ADDRESS                  print a seal that is signed with the agent's key
 *   impostor token-hash SECRET             print what an admin signs to create a join token
 *   impostor join-request SECRET           print a request of the host hv9, with a new key
 *   impostor issue REQUEST COMMAND         ask for certificates, under a signed "token-create"
 *   impostor open PATH                     ask for a file
 *   impostor roll FILE                     ask for a script, under the first signature in FILE
 *   impostor JOB UUID [OPTION...]          ask for a job: see `kinds`
 *     to=HOST  left=PATH  xml=FILE  forget=definition|copy|panic|migration
 *     plan=FILE (the output of sign)  command=FILE  address=ADDRESS  seal=FILE
 *   For a start with a command, the impostor signs the definition with the agent's key.
 *
 * Prints "done" after any seal of the result, or "refused: REASON". */
#include <fcntl.h>
#include <stdio.h>

#include "agent/core/ha/signed.h"
#include "agent/core/plan/plan.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/hostd/client.h"
#include "proto/base/clock.h"
#include "proto/base/file_read.h"
#include "proto/base/log.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/json_read.h"
#include "tls/authority/join.h"
#include "tls/authority/join_token.h"
#include "tls/pki/pki.h"
#include "tls/signed/envelope.h"
#include "tls/signed/seal.h"

#define FILE_MAX (1 << 20)

static const struct {
    const char *name;
    enum hv_kind kind;
} kinds[] = {{"look", HV_LOOK},         {"migrate", HV_MIGRATE},     {"start", HV_START},
             {"shutdown", HV_SHUTDOWN}, {"suspend", HV_SUSPEND},     {"forget", HV_FORGET},
             {"tidy", HV_TIDY},         {"disk-tidy", HV_DISK_TIDY}, {"standby", HV_STANDBY},
             {"admit", HV_ADMIT},       {"open-firewall", HV_OPEN},  {"gate", HV_GATE}};

static const struct {
    const char *name;
    enum hv_forget what;
} forgets[] = {{"definition", HV_FORGET_DEFINITION},
               {"copy", HV_FORGET_COPY},
               {"panic", HV_FORGET_PANIC},
               {"migration", HV_FORGET_MIGRATION}};

static struct err err;

static void must(int rc)
{
    if (rc < 0)
        log_fatal("%s", err.msg);
}

static ProtobufCBinaryData bytes_of(const json_t *text)
{
    return (ProtobufCBinaryData){json_string_length(text),
                                 (uint8_t *)xstrdup(json_string_value(text))};
}

static struct plan_body *parse(const char *text)
{
    struct plan_body *body;
    must(plan_body_parse((const uint8_t *)text, strlen(text), &body, &err));
    return body;
}

static json_t *signed_by(const char *user, json_t *command)
{
    const uint8_t nonce[ENVELOPE_NONCE_SIZE] = {0};
    struct identity *identity;
    struct cluster cluster;
    char *envelope;
    must(cluster_load("/etc/pki/skein/cluster.json", &cluster, &err));
    must(identity_load(xasprintf("%s.pem", user), xasprintf("%s.key", user), NULL, NULL, &identity,
                       &err));
    must(envelope_sign(command, identity, &cluster, clock_wall(), 1800000, nonce, &envelope, &err));
    return json_string(envelope);
}

static int sign(const char *path, const char *requester, const char *approver)
{
    char *text;
    must(canon_dump(json_load_file(path, 0, NULL), &text, NULL, &err));
    const struct plan_body *body = parse(text);
    const struct plan_move *m = body->moves;
    json_t *request = json_pack("{s:s, s:s, s:s, s:s}", "type", "migrate", "vm", m->vm, "uuid",
                                m->uuid, "to", m->to);
    json_t *approval =
        json_pack("{s:s, s:s, s:s}", "type", "approve", "plan", body->id, "digest", body->digest);
    return json_dumpf(json_pack("{s:s, s:[o, o]}", "body", text, "approvals",
                                signed_by(requester, request), signed_by(approver, approval)),
                      stdout, 0);
}

static int sign_command(const char *user, const char *command)
{
    return fputs(json_string_value(signed_by(user, json_loads(command, 0, NULL))), stdout);
}

static int forge_seal(const char *address)
{
    struct identity *identity;
    char *seal;
    must(hostd_connect(&err));
    must(identity_load("/etc/pki/skein/host.pem", "/etc/pki/skein/host.key", NULL, NULL, &identity,
                       &err));
    must(seal_sign_address(address, identity, clock_wall(), &seal, &err));
    return fputs(seal, stdout);
}

static void add_command(struct hv_job *job, const char *path)
{
    ProtobufCBinaryData envelope;
    must(file_read(path, FILE_MAX, (char **)&envelope.data, &envelope.len, &err));
    hv_job_attach_signed_command(job, &envelope, clock_wall());
}

static void sign_definition(struct hv_job *job)
{
    Skein__VmDefinition d = SKEIN__VM_DEFINITION__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    struct trust_store *store;
    vm.uuid = job->move.uuid;
    d.vm = &vm;
    CODEC_SET(&d, xml, (ProtobufCBinaryData){strlen(job->definition), (uint8_t *)job->definition});
    must(trust_open("/etc/pki/skein", clock_wall(), &store, &err));
    must(host_signed_make(trust_of(store), "hv1", &d.base, clock_wall(), &job->action->definition,
                          &err));
}

/* Each call makes up a new permit. */
static Skein__StartAction *action_of(const char *path)
{
    const json_t *doc = json_load_file(path, 0, NULL);
    Skein__StartAction *a = codec_new_message(&skein__start_action__descriptor);
    CODEC_SET(a, body, bytes_of(json_object_get(doc, "body")));
    a->approvals = xcalloc(2, sizeof *a->approvals);
    JSON_EACH (envelope, json_object_get(doc, "approvals"))
        a->approvals[a->n_approvals++] = bytes_of(envelope);
    struct plan_body *body = parse((const char *)a->body.data);
    Skein__Permit *p = a->permit = codec_new_message(&skein__permit__descriptor);
    p->id = xasprintf("%032llx", (unsigned long long)clock_wall());
    p->plan = body->id;
    p->digest = body->digest;
    p->action = body->moves->id;
    p->source = body->moves->from;
    p->destination = body->moves->to;
    CODEC_SET(p, issued_at_ms, (uint64_t)clock_wall());
    CODEC_SET(p, expires_at_ms, p->issued_at_ms + 5000);
    return a;
}

static void take_option(struct hv_job *job, const char *option)
{
    const char *value = strchr(option, '=') + 1;
    if (starts_with(option, "to="))
        snprintf(job->move.to, sizeof job->move.to, "%s", value);
    else if (starts_with(option, "left="))
        snprintf(job->move.left, sizeof job->move.left, "%s", value);
    else if (starts_with(option, "xml="))
        must(file_read(value, FILE_MAX, &job->definition, NULL, &err));
    else if (starts_with(option, "forget="))
        job->move.forget = FIND_BY_TEXT(forgets, ARRAY_SIZE(forgets), name, value)->what;
    else if (starts_with(option, "command="))
        add_command(job, value);
    else if (starts_with(option, "address="))
        snprintf(job->kind == HV_OPEN ? job->move.sources : job->move.migration_address,
                 HV_NAME_MAX, "%s", value);
    else if (starts_with(option, "seal="))
        must(file_read(value, FILE_MAX, &job->address_seal, NULL, &err));
    else
        job->action = action_of(value);
}

static void ask_for_job(int argc, char **argv)
{
    struct hypervisor *hv;
    struct hv_result result = {0};
    struct hv_job job = {.kind = FIND_BY_TEXT(kinds, ARRAY_SIZE(kinds), name, argv[1])->kind,
                         .move = {.vm = "prey", .privileged = true, .timeout_ms = 86400000}};
    job.power_off = job.kind == HV_STANDBY;
    job.vm = codec_new_message(&skein__vm_detail__descriptor);
    job.vm->name = job.move.vm;
    job.vm->uuid = job.move.uuid;
    CODEC_SET(job.vm, vcpus, 1);
    CODEC_SET(job.vm, memory_mib, 32);
    snprintf(job.move.uuid, sizeof job.move.uuid, "%s", argv[2]);
    for (int i = 3; i < argc; i++)
        take_option(&job, argv[i]);
    if (job.command != NULL && job.action != NULL && job.definition != NULL)
        sign_definition(&job);
    must(hostd_open_hypervisor(&(struct config){.host = argv[0]}, NULL, &hv, &err));
    hv->ops->forward(&job, &result);
    err = result.err;
    if (result.address_seal != NULL)
        puts(result.address_seal);
}

static void ask_for_roll(const char *path)
{
    static struct hv_findings findings;
    Skein__RollAsk ask = SKEIN__ROLL_ASK__INIT;
    Skein__Vote vote = SKEIN__VOTE__INIT;
    size_t len;
    CODEC_SET(&vote, envelope, action_of(path)->approvals[0]);
    CODEC_SET(&vote, at_ms, (uint64_t)clock_wall());
    CODEC_SET(&ask, works, 1);
    ask.roll = &vote;
    const uint8_t *packed = codec_pack(&ask.base, &len);
    hostd_run_rolling_update_task(packed, len, &(struct roll_task){0}, &findings, &err);
}

static int print_token_hash(const char *secret)
{
    char proof[HASH_HEX_SIZE], hash[HASH_HEX_SIZE];
    must(join_token_derive_proof(secret, proof, &err));
    return token_hash(proof, hash) ? puts(hash) : -1;
}

static int print_join_request(const char *secret)
{
    gnutls_x509_privkey_t keys[JOIN_USES] = {0};
    char *request = NULL;
    must(pki_key_generate(USE_AGENT, &keys[USE_AGENT], &err));
    must(join_request_write("hv9", secret, keys, NULL, &request, &err));
    return fputs(request, stdout);
}

static void ask_for_certificates(const char *request_path, const char *command_path)
{
    char *request = NULL, *envelope = NULL;
    json_t *result = NULL;
    must(file_read(request_path, FILE_MAX, &request, NULL, &err));
    must(file_read(command_path, FILE_MAX, &envelope, NULL, &err));
    const struct issuer_order order = {.request = request,
                                       .len = strlen(request),
                                       .spent = json_pack("{s:s}", "envelope", envelope)};
    hostd_sign_certs(&order, &result, &err);
}

int main(int argc, char **argv)
{
    if (argc == 5 && strcmp(argv[1], "sign") == 0)
        _exit(sign(argv[2], argv[3], argv[4]) < 0 || fflush(stdout) != 0);
    if (argc == 4 && strcmp(argv[1], "command") == 0)
        _exit(sign_command(argv[2], argv[3]) < 0 || fflush(stdout) != 0);
    if (argc == 3 && strcmp(argv[1], "seal") == 0)
        _exit(forge_seal(argv[2]) < 0 || fflush(stdout) != 0);
    if (argc == 3 && strcmp(argv[1], "token-hash") == 0)
        _exit(print_token_hash(argv[2]) < 0 || fflush(stdout) != 0);
    if (argc == 3 && strcmp(argv[1], "join-request") == 0)
        _exit(print_join_request(argv[2]) < 0 || fflush(stdout) != 0);
    if (argc < 3)
        log_fatal("see the comment at the top of impostor.c");
    must(hostd_connect(&err));
    if (strcmp(argv[1], "roll") == 0)
        ask_for_roll(argv[2]);
    else if (argc == 4 && strcmp(argv[1], "issue") == 0)
        ask_for_certificates(argv[2], argv[3]);
    else if (strcmp(argv[1], "open") != 0)
        ask_for_job(argc, argv);
    else if (file_open(argv[2], O_RDONLY) < 0)
        err_set(&err, ERR_DENIED, "%m");
    printf("%s%s\n", err.code == ERR_OK ? "done" : "refused: ", err.msg);
    fflush(stdout);
    _exit(0);
}
