/* scripted-hosts - runs many cheap hosts in one process, for tests/bench/leader.sh.
 *
 * usage: scripted-hosts N_FAILING AGENT.CONF...
 *
 * Every host that is not a voter runs the agent's real core, with its own certificate and TLS
 * links, on skein-sim. It signs its inventory, and verifies approvals and permits. It stores
 * nothing, does not gossip (relay.h), and acknowledges the cluster settings without reading them.
 * SIGUSR1 makes the last N_FAILING hosts fail. */
#include <signal.h>
#include <stdio.h>

#include "agent/core/gossip/gossip.h"
#include "agent/core/node.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/config/config.h"
#include "agent/io/daemon/cluster/mesh.h"
#include "agent/io/daemon/node_conf.h"
#include "agent/io/effects/jobs.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/base/version.h"
#include "proto/codec.h"
#include "tests/bench/scripted/relay.h"
#include "tests/lib/rng.h"
#include "tls/pki/identity.h"
#include "tls/signed/voucher.h"

#define TICK_MS 100
#define STARTS_PER_TICK 3
#define OBSERVE_EVERY_MS 26000 /* a host of a large fleet reports unchanged VMs every 50 s */
#define PING_MS 5000
#define SILENCE_MS 60000

struct scripted_host {
    struct trust trust; /* first, so that sign_with_loaded_key() finds the host */
    const struct cluster *cluster;
    struct identity *identity;
    struct config *config;
    struct node_conf *conf;
    struct node *node;
    struct mesh *mesh;             /* NULL before the host's start and after its failure */
    struct hypervisor *hypervisor; /* owned by the jobs */
    struct jobs *jobs;
};

struct scripted_fleet {
    struct scripted_host *hosts;
    size_t n, n_started, n_failing;
};

static void on_job_done(void *host, struct hv_result *result);

static void run_job(struct scripted_host *h, struct hv_job *job)
{
    if (job->kind != HV_DEFINITION) {
        jobs_submit(h->jobs, job);
        return;
    }
    struct hv_result result; /* a simulated definition needs no I/O, and therefore no thread */
    hypervisor_call(h->hypervisor, job, &result);
    on_job_done(h, &result);
}

static void perform(struct scripted_host *h, struct effect *e)
{
    struct err ignored; /* the core repeats lost messages */
    if (e->kind == EFFECT_SEND)
        mesh_send_soon(h->mesh, e->key, e->data, e->len, &ignored);
    else if (e->kind == EFFECT_DIAL)
        transport_dial(mesh_get_transport(h->mesh), e->key, &ignored);
    else if (e->kind == EFFECT_UNDIAL)
        transport_undial(mesh_get_transport(h->mesh), e->key);
    else if (e->kind == EFFECT_JOB)
        run_job(h, e->job);
    else if (e->kind == EFFECT_NOTICE)
        log_info("%s: %s", h->config->host, e->key);
}

static void step(struct scripted_host *h, const struct event *event)
{
    struct effects out = {0};
    if (h->mesh == NULL)
        return;
    node_step(h->node, event, (struct moment){.mono = clock_mono(), .wall = clock_wall()}, &out);
    for (size_t i = 0; i < out.n; i++)
        perform(h, &out.items[i]);
    effects_clear(&out);
}

static void on_link_up(void *host, const struct transport_peer *peer)
{
    struct scripted_host *h = host;
    step(h, &(struct event){.kind = EVENT_PEER_UP, .host = peer->host});
    mesh_send_queued(h->mesh, peer->host);
}

static void on_link_down(void *host, const char *peer, const char *reason _unused_)
{
    step(host, &(struct event){.kind = EVENT_PEER_DOWN, .host = peer});
}

static void on_vms_changed(void *host)
{
    step(host, &(struct event){.kind = EVENT_CHANGED});
}

static void on_frame(void *host, const char *peer, const uint8_t *bytes, size_t len)
{
    struct scripted_host *h = host;
    _cleanup_(skein_frame_freep) Skein__Frame *frame = NULL;
    struct err err;
    if (codec_frame(bytes, len, &frame, &err) < 0)
        log_fatal("%s: %s", peer, err.msg);
    if (frame->kind_case != SKEIN__FRAME__KIND_SETTINGS) {
        step(h, &(struct event){.kind = EVENT_FRAME, .host = peer, .frame = frame});
    } else if (frame->settings->part + 1 >= frame->settings->parts) {
        CODEC_SET(h->conf->own->capability->checks, settings_ms, frame->settings->changed_ms);
        on_vms_changed(h);
    }
}

/* The simulator's definitions contain only a UUID. Real ones have some kilobytes, with identifiers
 * that do not compress. */
static void add_devices(Skein__VmDefinition *definition)
{
    struct buf xml = {0};
    buf_add(&xml, definition->xml.data, definition->xml.len - strlen("</domain>"));
    struct rng rng = {gossip_id_of(xml.data)};
    unsigned n_disks = 2 + (unsigned)(rng_next(&rng) % 8);
    buf_adds(&xml, "  <devices>\n");
    for (unsigned i = 0; i < n_disks; i++) {
        unsigned long long volume = rng_next(&rng), serial = rng_next(&rng), port = rng_next(&rng);
        buf_addf(&xml,
                 "    <disk type='network' device='disk'>\n"
                 "      <driver name='qemu' type='raw' cache='none' discard='unmap'/>\n"
                 "      <source protocol='rbd' name='volumes/volume-%016llx'/>\n"
                 "      <target dev='vd%c' bus='virtio'/>\n"
                 "      <serial>%016llx</serial>\n"
                 "    </disk>\n"
                 "    <interface type='bridge'>\n"
                 "      <source bridge='br0'/>\n"
                 "      <alias name='ua-%016llx'/>\n"
                 "      <model type='virtio'/>\n"
                 "    </interface>\n",
                 volume, (char)('a' + i), serial, port);
    }
    buf_adds(&xml, "  </devices>\n</domain>");
    free(definition->xml.data);
    definition->xml = (ProtobufCBinaryData){xml.len, (uint8_t *)xml.data};
}

static void on_job_done(void *host, struct hv_result *result)
{
    if (result->definition != NULL)
        add_devices(result->definition);
    step(host, &(struct event){.kind = EVENT_HV, .result = result});
    hv_result_done(result);
}

/* An agent loads its key for each signature, which costs more than the signature. */
static int sign_with_loaded_key(const struct trust *trust, const char *host,
                                const uint8_t digest[HASH_SIZE], msec wall, char **ret,
                                struct err *err)
{
    const struct scripted_host *h = (const struct scripted_host *)trust;
    return voucher_sign(digest, h->cluster, host, h->identity, wall, ret, err);
}

static int start_host(struct scripted_host *h, struct err *err)
{
    const struct config *config = h->config;
    struct trust_store *trust;
    _cleanup_(freep) char *certificate = xasprintf("%s/host.pem", config->tls_directory);
    _cleanup_(freep) char *key = xasprintf("%s/host.key", config->tls_directory);
    if (trust_open(config->tls_directory, clock_wall(), &trust, err) < 0 ||
        identity_load(certificate, key, NULL, NULL, &h->identity, err) < 0)
        return -(int)err->code;
    h->conf = node_conf_new(config, trust, (uint64_t)clock_wall());
    h->cluster = trust_cluster(trust);
    h->trust = *trust_of(trust);
    h->trust.sign_as_host = sign_with_loaded_key;
    h->conf->trust = &h->trust;
    h->conf->observe_every = OBSERVE_EVERY_MS;
    h->conf->stale_after += OBSERVE_EVERY_MS;
    h->conf->own->capability->checks = codec_new_message(&skein__host_checks__descriptor);
    const struct hypervisor_conf hypervisor = {.uri = config->hypervisor, .host = config->host};
    const struct jobs_conf jobs = {.query_threads = 1,
                                   .migrate_threads = MIGRATION_CONCURRENT_MAX,
                                   .query_timeout = SILENCE_MS,
                                   .done = on_job_done,
                                   .changed = on_vms_changed,
                                   .arg = h};
    const struct transport_conf transport = {.cluster = *trust_cluster(trust),
                                             .host = config->host,
                                             .listen = config->mesh_listen,
                                             .directory = config->tls_directory,
                                             .version = skein_version,
                                             .incarnation = h->conf->incarnation,
                                             .seed = gossip_id_of(config->host),
                                             .ping_ms = PING_MS,
                                             .silence_ms = SILENCE_MS,
                                             .arg = h,
                                             .on_up = on_link_up,
                                             .on_down = on_link_down,
                                             .on_frame = on_frame};
    if (node_new(h->conf, transport.seed, NULL, 0, &h->node, err) < 0 ||
        hypervisor_open(&hypervisor, &h->hypervisor, err) < 0 ||
        jobs_open(uv_default_loop(), h->hypervisor, &jobs, &h->jobs, err) < 0)
        return -(int)err->code;
    return mesh_open(uv_default_loop(), &transport, &h->mesh, err);
}

static void on_tick(uv_timer_t *timer)
{
    struct scripted_fleet *fleet = timer->data;
    struct err err;
    for (int i = 0; i < STARTS_PER_TICK && fleet->n_started < fleet->n; i++)
        if (start_host(&fleet->hosts[fleet->n_started++], &err) < 0)
            log_fatal("%s", err.msg);
    msec now = clock_mono();
    for (size_t i = 0; i < fleet->n_started; i++)
        if (node_deadline(fleet->hosts[i].node, now) <= now)
            step(&fleet->hosts[i], &(struct event){.kind = EVENT_TICK});
}

/* Each turn of the loop polls every host's socket, so a pause lets one turn serve many events. */
static void pause_loop(uv_check_t *check _unused_)
{
    uv_sleep(TICK_MS / 5);
}

static void fail_hosts(uv_signal_t *handle, int number _unused_)
{
    struct scripted_fleet *fleet = handle->data;
    for (; fleet->n_failing > 0; fleet->n_failing--) {
        struct scripted_host *h = &fleet->hosts[fleet->n - fleet->n_failing];
        relay_report_failure(h->config->host);
        mesh_close(TAKE_PTR(h->mesh));
    }
}

int main(int argc, char **argv)
{
    static struct scripted_fleet fleet;
    static uv_timer_t timer = {.data = &fleet};
    static uv_signal_t failure = {.data = &fleet};
    static uv_check_t pause;
    log_init("scripted-hosts", LOG_LEVEL_INFO);
    if (argc < 3)
        log_fatal("usage: scripted-hosts N_FAILING AGENT.CONF...");
    fleet.n_failing = strtoul(argv[1], NULL, 10);
    fleet.hosts = xcalloc((size_t)argc, sizeof *fleet.hosts);
    for (int i = 2; i < argc; i++) {
        struct config *config;
        struct err err;
        if (config_load(argv[i], &config, &err) < 0)
            log_fatal("%s", err.msg);
        relay_add_address(config->host, config->mesh_listen);
        if (!texts_contain_n(config->raft_voters, config->n_raft_voters, config->host))
            fleet.hosts[fleet.n++].config = config;
    }
    if (fleet.n_failing >= fleet.n)
        log_fatal("at least one scripted host must survive");
    signal(SIGPIPE, SIG_IGN);
    uv_timer_init(uv_default_loop(), &timer);
    uv_timer_start(&timer, on_tick, 0, TICK_MS);
    uv_check_init(uv_default_loop(), &pause);
    uv_check_start(&pause, pause_loop);
    uv_signal_init(uv_default_loop(), &failure);
    uv_signal_start(&failure, fail_hosts, SIGUSR1);
    return uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}
