#include "agent/io/daemon/node_conf.h"

#include <math.h>

#include "agent/core/fleet/view.h"
#include "agent/io/config/devices.h"
#include "agent/io/config/policy_files.h"
#include "agent/io/host/boot.h"
#include "agent/io/managers/drivers.h"
#include "planner/core/model/defects.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/codec.h"
#include "tls/transport/transport.h"

static const char **sorted_voters(const struct config *config)
{
    const char **voters = xcalloc(config->n_raft_voters, sizeof *voters);
    for (size_t i = 0; i < config->n_raft_voters; i++)
        voters[i] = config->raft_voters[i];
    qsort(voters, config->n_raft_voters, sizeof *voters, compare_texts);
    return voters;
}

/* The variable lets a test machine accept the risk for every agent.conf that is written on it. */
static void set_fixed_defects(Skein__HostCapability *c, const struct config *config)
{
    const char *emulation = defect_get(QEMU_EMULATION_LOSES_WRITES)->name;
    for (size_t i = 0; i < config->n_migration_fixed_defects; i++)
        ARRAY_PUSH(c->fixed_defects, c->n_fixed_defects,
                   xstrdup(config->migration_fixed_defects[i]));
    if (text_is(getenv("SKEIN_ACCEPT_EMULATED_WRITES"), "1") &&
        !texts_contain_n(c->fixed_defects, c->n_fixed_defects, emulation))
        ARRAY_PUSH(c->fixed_defects, c->n_fixed_defects, xstrdup(emulation));
}

/* That it can be woken is a matter of its configuration: of a driver, and of a card where packets
 * are to wake it. */
static void set_power(Skein__HostCapability *c, const struct config *config)
{
    bool command = strcmp(config->power_driver, "command") == 0;
    bool suspend = strcmp(config->power_driver, "suspend") == 0;
    /* The driver "bmc" is off until an observation finds the host's BMC (step_own_detail). */
    c->power = xstrdup(command || suspend ? config->power_driver : "off");
    CODEC_SET(c, speaks, VIEW_SPEAKS);
    CODEC_SET(c, boot, boot_identity());
    c->has_can_wake = 1;
    c->can_wake =
        command || (suspend && config->power_mac[0] != '\0' && config->power_segment[0] != '\0');
    if (command || suspend || strcmp(config->power_standby, "never") == 0)
        CODEC_SET(c, standby_allowed, strcmp(config->power_standby, "never") != 0);
    c->wake_mac = copy_or_null(null_if_empty(config->power_mac));
    c->segment = copy_or_null(null_if_empty(config->power_segment));
}

/* An agent that listens on all addresses is reached by its name. */
static char *api_url(const struct config *config)
{
    const char *listen = config->api_listen, *port = listen != NULL ? strrchr(listen, ':') : NULL;
    if (port == NULL)
        return NULL;
    bool any = strncmp(listen, "0.0.0.0:", 8) == 0 || strncmp(listen, "[::]:", 5) == 0;
    return any ? xasprintf("https://%s%s", config->host, port) : xasprintf("https://%s", listen);
}

static Skein__HostCapability *own_capability(const struct config *config, const char *address)
{
    Skein__HostCapability *c = codec_new_message(&skein__host_capability__descriptor);
    c->host = xstrdup(config->host);
    c->failure_domain = copy_or_null(null_if_empty(config->failure_domain));
    c->tags = xcalloc(config->n_tags, sizeof *c->tags);
    for (size_t i = 0; i < config->n_tags; i++)
        c->tags[c->n_tags++] = codec_new_tag(config->tags[i].key, config->tags[i].value);
    if (config->migration_bandwidth_mib_s > 0)
        CODEC_SET(c, migration_limit_mib_s, (uint32_t)config->migration_bandwidth_mib_s);
    if (config->migration_mbps > 0)
        CODEC_SET(c, migration_mbps, (uint32_t)config->migration_mbps);
    else if (config->migration_bandwidth_mib_s > 0)
        CODEC_SET(c, migration_mbps, (uint32_t)(config->migration_bandwidth_mib_s * 8.388608));
    set_power(c, config);
    c->has_issuer = c->issuer = is_nonempty(config->issuer_listen);
    c->migration_address = copy_or_null(null_if_empty(address));
    c->migration_ports = xstrdup(config->migration_ports);
    set_fixed_defects(c, config);
    c->mesh_address = xstrdup(config->mesh_listen);
    c->api_url = api_url(config);
    return c;
}

static Skein__HostSummary *own_summary(const struct config *config, uint64_t incarnation)
{
    Skein__HostSummary *s = codec_new_message(&skein__host_summary__descriptor);
    s->host = xstrdup(config->host);
    CODEC_SET(s, incarnation, incarnation);
    CODEC_SET(s, memory_reserved_mib, (uint64_t)config->capacity_reserved_mib);
    CODEC_SET(s, cpu_overcommit_milli, (uint32_t)lround(config->capacity_cpu_overcommit * 1000));
    CODEC_SET(s, memory_overcommit_milli,
              (uint32_t)lround(config->capacity_memory_overcommit * 1000));
    return s;
}

static struct node_manager manager_of(const struct config *config)
{
    const struct manager_kind *kind;
    if (config->n_manager_holders == 0 || manager_kind_find(config->manager_kind, &kind, NULL) < 0)
        return (struct node_manager){0};
    return (struct node_manager){.name = kind->name,
                                 .holders = (const char *const *)config->manager_holders,
                                 .n_holders = config->n_manager_holders,
                                 .names = (const char *const *)config->manager_hosts,
                                 .n_names = config->n_manager_hosts,
                                 .every = (msec)config->manager_every_s * 1000,
                                 .closes_hosts = kind->ops->close_host != NULL};
}

static bool is_configured(const struct config *config, const char *key)
{
    return json_object_get(config->keys_in_file, key) != NULL ||
           json_object_get(config->keys_in_cluster, key) != NULL;
}

/* Returns this host's maximum concurrency for drains, or 0 if per-host limits are configured. */
static uint32_t drain_concurrency(const struct config *config)
{
    unsigned first, last, most = MIGRATION_CONCURRENT_MAX;
    if (is_configured(config, "limits.inflow_per_host") ||
        is_configured(config, "limits.outflow_per_host"))
        return 0;
    if (is_configured(config, "limits.total"))
        most = MIN(most, (unsigned)config->limits_total);
    if (sscanf(config->migration_ports, "%5u-%5u", &first, &last) == 2)
        most = MIN(most, (last - first + 1) / 2); /* a migration with disks needs two ports */
    return most;
}

void node_conf_shared(struct node_conf *conf, const struct config *config)
{
    conf->own->capability->has_drain_concurrency = 1;
    conf->own->capability->drain_concurrency = drain_concurrency(config);
    conf->voters_wanted = (unsigned)config->raft_wanted;
    conf->limit_total = (unsigned)config->limits_total;
    conf->limit_inflow = (unsigned)config->limits_inflow_per_host;
    conf->limit_outflow = (unsigned)config->limits_outflow_per_host;
    conf->limit_per_hour = (unsigned)config->limits_moves_per_hour;
    conf->limit_gain = lround(config->limits_min_gain * 1000);
    conf->limit_min_up_s = (unsigned)config->limits_min_up_s;
    conf->evaluate_every = (msec)config->policies_evaluate_interval_s * 1000;
    conf->policy_agreement = (unsigned)config->policies_agreement;
    conf->policy_hold = (msec)config->policies_hold_s * 1000;
    conf->plan_lifetime = (msec)config->plans_lifetime_s * 1000;
}

struct node_conf *node_conf_new(const struct config *config, const struct trust_store *trust,
                                uint64_t incarnation)
{
    struct node_conf *conf = xcalloc(1, sizeof *conf);
    Skein__HostDetail *own = xmalloc(sizeof *own);
    char *address = config_migration_address(config);
    skein__host_detail__init(own);
    own->summary = own_summary(config, incarnation);
    own->capability = own_capability(config, address);
    *conf = (struct node_conf){
        .cluster = config->cluster,
        .cluster_uuid = trust_cluster(trust)->uuid,
        .host = config->host,
        .incarnation = incarnation,
        .boot = boot_identity(),
        .voters = sorted_voters(config),
        .n_voters = config->n_raft_voters,
        .own = own,
        .migration_address = address,
        .migration_ports = config->migration_ports,
        .mesh_address = config->mesh_listen,
        .source_addresses = config_source_addresses(config),
        .firewall = strcmp(config->firewall, "nft") == 0,
        .fences = true,
        .seeds = (const char *const *)config->mesh_seeds,
        .n_seeds = config->n_mesh_seeds,
        .policies = (const char *const *)config->policies_active,
        .n_policies = config->n_policies_active,
        .limit_mib_s = (uint32_t)config->migration_bandwidth_mib_s,
        .observe_every = 3000, /* events bring it forward; each costs some 10 ms of a core */
        .summary_every = 6000, /* known everywhere within 10 s: 4 s for the way */
        .detail_every = 2000,
        .policy_params = config->policies_params,
        .stale_after = 15000, /* several observations, and a timeout of one */
        .permit_lifetime = 15000,
        .reservation_lifetime = 60000,
        .request_timeout = 3000,
        .action_timeout = 600000,
        .clock_skew_limit = 2000,
        .links_max = transport_links_fit(0),
        .simulated = strncmp(config->hypervisor, "sim:", strlen("sim:")) == 0,
        .voters_patience = (msec)config->raft_replace_after_s * 1000,
        .manager = manager_of(config),
        .trust = trust_of(trust),
    };
    node_conf_shared(conf, config);
    conf->sources = policy_files_read(config, &conf->n_sources);
    return conf;
}

/* Others keep the list of names until they are told that it is another one. */
static void set_names(struct node_conf *conf, const struct voter_group *group)
{
    const char **voters = xcalloc(group->n, sizeof *voters);
    conf->group = *group;
    for (size_t i = 0; i < group->n; i++)
        voters[i] = conf->group.voters[i].host;
    free((void *)(uintptr_t)conf->voters);
    conf->voters = voters;
    conf->n_voters = group->n;
}

void node_conf_voters(struct node_conf *conf, const struct voter_groups *council)
{
    Skein__HostCapability *own = conf->own->capability;
    if (!group_same(&conf->group, voter_groups_group(council)))
        set_names(conf, voter_groups_group(council));
    voter_history_free((Skein__VoterGroups *)(uintptr_t)conf->lineage);
    conf->lineage =
        voter_history_copy(voter_groups_lineage(council)); /* the council ends before the node */
    conf->vouched = voter_groups_is_vouched(council);
    conf->store = voter_groups_store(council);
    conf->seated = voter_groups_votes(council);
    conf->begins = voter_groups_is_new(council);
    own->has_store = own->has_vouches = own->vouches = 1;
    own->store = conf->store;
}

void node_conf_free(struct node_conf *conf)
{
    if (conf == NULL)
        return;
    skein__host_detail__free_unpacked((Skein__HostDetail *)(uintptr_t)conf->own, NULL);
    voter_history_free((Skein__VoterGroups *)(uintptr_t)conf->lineage);
    free((void *)(uintptr_t)conf->voters);
    free((void *)(uintptr_t)conf->migration_address);
    free((void *)(uintptr_t)conf->source_addresses);
    policy_files_free((struct node_policy *)(uintptr_t)conf->sources, conf->n_sources);
    free(conf);
}
