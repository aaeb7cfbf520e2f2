#include "agent/io/daemon/api/api_metrics.h"

#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "agent/core/api/metrics.h"
#include "agent/core/sites/sites.h"
#include "agent/io/config/libvirt_conf.h"
#include "proto/base/fd.h"
#include "proto/base/version.h"
#include "proto/canon.h"
#include "tls/pki/pki.h"

static double descriptors(void)
{
    int n = -3; /* ".", "..", and the directory's own */
    FOR_EACH_DIR_ENTRY (e, dir, "/proc/self/fd")
        n++;
    return MAX(n, 0);
}

/* The names and meanings are those of Prometheus' own client libraries. */
static void process(struct buf *b)
{
    struct rusage use;
    struct rlimit files;
    unsigned long size = 0, resident = 0;
    FILE *f = fopen("/proc/self/statm", "re");
    if (f != NULL) {
        if (fscanf(f, "%lu %lu", &size, &resident) == 2)
            metrics_single(b, "process_resident_memory_bytes", "gauge",
                           "Resident memory size in bytes.",
                           (double)resident * (double)sysconf(_SC_PAGESIZE));
        fclose(f);
    }
    if (getrusage(RUSAGE_SELF, &use) == 0)
        metrics_single(b, "process_cpu_seconds_total", "counter",
                       "Total user and system CPU time spent in seconds.",
                       (double)(use.ru_utime.tv_sec + use.ru_stime.tv_sec) +
                           (double)(use.ru_utime.tv_usec + use.ru_stime.tv_usec) / 1e6);
    metrics_single(b, "process_open_fds", "gauge", "Number of open file descriptors.",
                   descriptors());
    if (getrlimit(RLIMIT_NOFILE, &files) == 0)
        metrics_single(b, "process_max_fds", "gauge", "Maximum number of open file descriptors.",
                       (double)files.rlim_cur);
}

static void certificates(struct buf *b, const struct mesh *mesh, msec wall)
{
    msec certificate, crl;
    transport_validity(mesh_get_transport(mesh), &certificate, &crl);
    metrics_single(b, "skein_certificate_remaining_seconds", "gauge",
                   "Time until this agent's certificate expires.",
                   (double)(certificate - wall) / 1e3);
    if (crl != QUANTITY_UNKNOWN)
        metrics_single(b, "skein_crl_remaining_seconds", "gauge",
                       "Time until the certificate revocation list expires.",
                       (double)(crl - wall) / 1e3);
}

/* Until the first of the two ends; false where one cannot be read. */
static bool remaining(const char *directory, const char *server, const char *client, msec wall,
                      double *ret_seconds)
{
    _cleanup_(freep) char *one = xasprintf("%s/%s", directory, server);
    _cleanup_(freep) char *other = xasprintf("%s/%s", directory, client);
    msec end, other_end;
    if (pki_certificate_end(one, &end, NULL) < 0 ||
        pki_certificate_end(other, &other_end, NULL) < 0)
        return false;
    *ret_seconds = (double)(MIN(end, other_end) - wall) / 1e3;
    return true;
}

void api_metrics_hypervisor(struct buf *b, const char *libvirt, const char *pki, msec wall)
{
    static const char name[] = "skein_hypervisor_certificate_remaining_seconds";
    char migration[256];
    double seconds;
    _cleanup_(freep) char *own = xasprintf("%s/libvirt", pki);
    libvirt_migration_pki(libvirt, pki, migration, sizeof migration);
    metrics_family(b, name, "gauge",
                   "Time until the certificates that this host uses for migrations expire.");
    if (remaining(own, "servercert.pem", "clientcert.pem", wall, &seconds))
        metrics_sample(b, name, "use=\"libvirt\"", seconds);
    if (remaining(migration, "server-cert.pem", "client-cert.pem", wall, &seconds))
        metrics_sample(b, name, "use=\"qemu\"", seconds);
}

static void authority(struct buf *b, const char *name, const char *path, const char *labels,
                      msec wall)
{
    msec end;
    if (pki_certificate_end(path, &end, NULL) == 0)
        metrics_sample(b, name, labels, (double)(end - wall) / 1e3);
}

void api_metrics_authorities(struct buf *b, const struct config *config, msec wall)
{
    static const char name[] = "skein_authority_remaining_seconds";
    _cleanup_(freep) char *machines = xasprintf("%s/machines.pem", config->tls_directory);
    _cleanup_(freep) char *people = xasprintf("%s/people.pem", config->tls_directory);
    metrics_family(
        b, name, "gauge",
        "Time until the cluster's newest root CAs and this host's issuer certificate expire.");
    authority(b, name, machines, "of=\"machines\"", wall);
    authority(b, name, people, "of=\"people\"", wall);
    if (config->issuer_listen[0] != '\0')
        authority(b, name, config->issuer_cert, "of=\"issuer\"", wall);
}

/* Two connections to one peer can exist for a moment, so the times are collected by name. */
static bool note_round_trip(void *arg, const struct transport_link *link)
{
    if (link->peer.host[0] != '\0' && link->rtt_ms != QUANTITY_UNKNOWN)
        json_object_set_new(arg, link->peer.host, json_integer(link->rtt_ms));
    return true;
}

static void round_trips(struct buf *b, const struct mesh *mesh, const struct settings *settings)
{
    static const char name[] = "skein_peer_round_trip_seconds";
    _cleanup_json_ json_t *sites = sites_read(settings), *times = json_object();
    if (json_object_size(sites) == 0)
        return;
    transport_links(mesh_get_transport(mesh), note_round_trip, times);
    metrics_family(b, name, "gauge",
                   "Latest round-trip time to each connected agent, if the cluster has sites.");
    JSON_EACH_MEMBER (peer, ms, times) {
        _cleanup_(freep) char *labels = xasprintf("peer=\"%s\"", peer);
        metrics_sample(b, name, labels, (double)json_integer_value(ms) / 1e3);
    }
}

static void raft_snapshot(struct buf *b, const struct voter_groups *voters)
{
    struct consensus_status raft = {0};
    if (voters != NULL)
        voter_groups_status(voters, &raft);
    metrics_single(b, "skein_raft_snapshot_index", "gauge",
                   "Index of the last log entry in this voter's Raft snapshot.",
                   (double)raft.snapshot_index);
}

bool api_metrics_call(struct http *http, struct node *node, const struct mesh *mesh,
                      const struct config *config, const struct settings *settings,
                      const struct loop_meter *meter, const struct energy_metrics *energy,
                      const struct voter_groups *voters, struct moment now, uint64_t token,
                      const Skein__ApiCall *call)
{
    _cleanup_(buf_done) struct buf text = {0};
    if (strcmp(call->path, "/metrics") != 0 || strcmp(call->method, "GET") != 0)
        return false;
    _cleanup_(freep) char *of_node = node_metrics(node, now);
    metrics_family(&text, "skein_build_info", "gauge",
                   "Always 1; the version label gives the agent's version.");
    _cleanup_(freep) char *label = xasprintf("version=\"%s\"", skein_version);
    metrics_sample(&text, "skein_build_info", label, 1);
    buf_adds(&text, of_node);
    certificates(&text, mesh, now.wall);
    round_trips(&text, mesh, settings);
    api_metrics_authorities(&text, config, now.wall);
    if (config_drives_libvirt(config))
        api_metrics_hypervisor(&text, LIBVIRT_CONF_DIRECTORY, LIBVIRT_PKI_DIRECTORY, now.wall);
    raft_snapshot(&text, voters);
    metrics_single(&text, "skein_energy_saving_watts", "gauge",
                   "Power that the hosts in standby save now; 0 unless this agent is the leader.",
                   energy->saving_watts);
    metrics_single(&text, "skein_energy_saved_joules_total", "counter",
                   "Energy that hosts in standby have saved while this agent was the leader.",
                   energy->saved_joules);
    process(&text);
    int64_t longest_us = loop_meter_get_longest_us(meter, (msec)uv_now(meter->handle.loop));
    metrics_single(&text, "skein_loop_longest_turn_seconds", "gauge",
                   "CPU time of the longest turn of the main loop in the last five minutes.",
                   (double)longest_us / 1e6);
    http_answer_text(http, token, METRICS_TYPE, text.data, text.len);
    return true;
}
