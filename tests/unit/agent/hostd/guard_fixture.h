/* guard_fixture.h - the guard of hv1, with a hypervisor that only records its jobs, and with a
 * trust that believes every well-formed envelope and every host's signature. */
#ifndef SKEIN_TESTS_UNIT_AGENT_HOSTD_GUARD_FIXTURE_H
#define SKEIN_TESTS_UNIT_AGENT_HOSTD_GUARD_FIXTURE_H

#include <fcntl.h>

#include "agent/core/orders/settings.h"
#include "agent/hostd/guard.h"
#include "agent/io/hostd/job_codec.h"
#include "proto/base/fd.h"
#include "proto/json_read.h"
#include "tests/lib/plans.h"

#define RESOLVED_ADDRESS "198.51.100.2"
#define OLD_DISK "/pool/vm1.qcow2"

static struct {
    struct guard guard;
    struct hypervisor hv;
    struct settings *settings;
    Skein__HostDetail own;
    char ledger[32];
    /* What the hypervisor answers. */
    struct hv_seen here, there;
    enum err_code fails_with;
    /* The last job that changed something. */
    unsigned changes;
    struct hv_move move;
    enum hv_kind kind;
    bool power_off, has_vm;
    char mac[HV_MAC_SIZE];
    char definition[64];
} host;

static void record_job(const struct hv_job *job, struct hv_result *ret)
{
    if (job->kind == HV_LOOK || job->kind == HV_LOOK_REMOTE) {
        ret->seen = job->kind == HV_LOOK ? host.here : host.there;
    } else if (job->kind == HV_DISK_LOOK) {
        snprintf(ret->disk.path, sizeof ret->disk.path, OLD_DISK);
    } else if (job->kind != HV_OBSERVE) {
        host.changes++;
        host.move = job->move;
        host.kind = job->kind;
        host.power_off = job->power_off;
        host.has_vm = job->vm != NULL;
        memcpy(host.mac, job->mac, sizeof host.mac);
        snprintf(host.definition, sizeof host.definition, "%s", or_empty(job->definition));
        if (host.fails_with != ERR_OK)
            err_set(&ret->err, host.fails_with, "the hypervisor fails");
    }
}

static int verify_envelope(void *arg, const uint8_t *envelope, size_t len, msec wall,
                           struct trust_command *ret, struct err *err)
{
    _cleanup_json_ json_t *e = NULL;
    const char *person, *nonce;
    int issued_at, expires_at;
    json_t *command;
    if (canon_parse((const char *)envelope, len, "envelope", &e, err) < 0 ||
        json_unpack(e, "{s:s, s:s, s:i, s:i, s:o}", "person", &person, "nonce", &nonce, "issued_at",
                    &issued_at, "expires_at", &expires_at, "command", &command) < 0 ||
        !json_is_object(command) ||
        json_integer_value(json_object_get(e, "issued_at")) != issued_at ||
        json_integer_value(json_object_get(e, "expires_at")) != expires_at)
        return err_set(err, ERR_INVALID, "the envelope is malformed");
    return test_verify(arg, envelope, len, wall, ret, err);
}

static int sign_as_host(const struct trust *trust _unused_, const char *name _unused_,
                        const uint8_t digest[HASH_SIZE] _unused_, msec wall _unused_, char **ret,
                        struct err *err _unused_)
{
    *ret = xstrdup("signed");
    return 0;
}

static int verify_host(const struct trust *trust _unused_, const char *name _unused_,
                       const uint8_t digest[HASH_SIZE] _unused_, const char *document _unused_,
                       size_t len _unused_, msec wall _unused_, struct err *err _unused_)
{
    return 0;
}

static const struct trust host_trust = {.verify = verify_envelope,
                                        .gates = test_gates,
                                        .sign_as_host = sign_as_host,
                                        .verify_host = verify_host};

/* A valid seal is "sealed ADDRESS". */
static int open_seal(const struct trust_store *store _unused_, const char *seal,
                     const char *name _unused_, msec wall _unused_, char **ret, struct err *err)
{
    if (!starts_with(seal, "sealed "))
        return err_set(err, ERR_UNAUTHENTICATED, "the seal is forged");
    *ret = xstrdup(seal + strlen("sealed "));
    return 0;
}

static bool resolves_to(const char *name _unused_, const char *address)
{
    return strcmp(address, RESOLVED_ADDRESS) == 0;
}

static inline void host_init(void)
{
    static const struct hypervisor_ops ops = {.scheme = "test", .forward = record_job};
    static const struct address_proofs proofs = {open_seal, resolves_to};
    memset(&host, 0, sizeof host);
    snprintf(host.ledger, sizeof host.ledger, "/dev/shm/skein-ledger-XXXXXX");
    REQUIRE(mkdtemp(host.ledger) != NULL);
    /* The start gate is installed. The link keeps its list in the same directory. */
    _cleanup_(closep) int directory = open(host.ledger, O_DIRECTORY);
    REQUIRE(symlinkat(".", directory, "start-gate") == 0);
    close(openat(directory, "protected", O_CREAT | O_WRONLY, 0600));
    skein__host_detail__init(&host.own);
    host.hv.ops = &ops;
    host.settings = settings_new();
    host.guard = (struct guard){.hv = &host.hv,
                                .proofs = &proofs,
                                .state_dir = host.ledger,
                                .lock = PTHREAD_MUTEX_INITIALIZER,
                                .conf = {.host = "hv1",
                                         .cluster_uuid = "dc1",
                                         .own = &host.own,
                                         .trust = &host_trust,
                                         .settings = host.settings},
                                .ledger = host.ledger};
}

static inline void host_done(void)
{
    FOR_EACH_DIR_ENTRY (e, dir, host.ledger)
        unlinkat(dirfd(dir), e->d_name, 0);
    rmdir(host.ledger);
    settings_free(host.settings);
}

#endif
