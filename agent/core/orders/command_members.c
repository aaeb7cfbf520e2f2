/* command_members.c - the typed members of each row of command_types.h.
 * After a change, update docs/openapi.json: build/tests/test_agent_core_openapi --write */
#include "agent/core/base/hv.h"
#include "agent/core/orders/admin_vms.h"
#include "agent/core/orders/cluster_command.h"
#include "agent/core/orders/command_schema.h"
#include "agent/core/orders/gate.h"
#include "agent/core/orders/library.h"
#include "agent/core/orders/rulebook.h"
#include "agent/core/orders/start_request.h"
#include "agent/core/orders/tokens.h"
#include "planner/core/model/rule_types.h"
#include "planner/core/model/sites.h"
#include "planner/core/model/tag_key.h"
#include "planner/core/plan_request.h"
#include "planner/core/site_waves.h"
#include "proto/backup_limit.h"
#include "proto/base/endpoint.h"
#include "proto/canon.h"
#include "proto/finding.h"

#define NAME_BYTES 255
#define DIGEST_BYTES (HASH_HEX_SIZE - 1)
#define DAY_S 86400
#define ORDER_BYTES(field) (sizeof((struct order *)NULL)->field - 1)

static int parse_time(const char *text, struct err *err)
{
    msec at;
    if (time_parse(text, &at, NULL) < 0)
        return err_set(err, ERR_INVALID, "expected a time in RFC 3339 format");
    return 0;
}

static int parse_window(const char *text, struct err *err)
{
    struct window window;
    return window_parse(text, &window, err);
}

static int parse_address(const char *text, struct err *err)
{
    return address_is_ip(text) ? 0
                               : err_set(err, ERR_INVALID, "\"%.60s\" is not an IP address", text);
}

// clang-format off

static const struct text_format
    any_text = {0},
    date_time = {.name = "date-time", .parse = parse_time},
    time_window = {.name = "time-window", .parse = parse_window},
    ip_address = {.name = "ip-address", .parse = parse_address},
    uuid = {"a UUID in lower case", .pattern = "^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$"},
    digest = {"a valid digest of 64 hexadecimal digits", .pattern = "^[0-9a-f]{64}$"},
    host_name = {"a valid host name", .pattern = "^[A-Za-z0-9_][A-Za-z0-9._-]*$"},
    new_host_name = {"a valid host name", .pattern = "^[A-Za-z0-9][A-Za-z0-9._-]*$"},
    dns_name = {"a DNS name", .pattern = "^[A-Za-z0-9._-]+$"},
    site_name = {"a valid site name", .pattern = "^[A-Za-z0-9_-]+$"},
    policy_name = {"a valid policy name", .pattern = "^[A-Za-z][A-Za-z0-9_-]*$"},
    rule_name = {"a valid rule name", .pattern = "^[A-Za-z0-9_][A-Za-z0-9._-]*$"},
    disk_target = {"a disk target such as vda", .pattern = "^[A-Za-z0-9]+$"};

/* Each row has a name and a description, and then any other field of struct command_member. */
#define TEXT(name, ...) {name, MEMBER_TEXT, .description = __VA_ARGS__}
#define FLAG(name, ...) {name, MEMBER_FLAG, .description = __VA_ARGS__}
#define COUNT(name, limit, ...) {name, MEMBER_COUNT, .max = (int64_t)(limit), .description = __VA_ARGS__}
#define NUMBER(name, ...) {name, MEMBER_NUMBER, .description = __VA_ARGS__}
#define OBJECT(name, ...) {name, MEMBER_OBJECT, .description = __VA_ARGS__}
#define TEXTS(name, ...) {name, MEMBER_TEXTS, .description = __VA_ARGS__}
#define OBJECTS(name, ...) {name, MEMBER_OBJECTS, .description = __VA_ARGS__}
#define REQUIRED .required = true
#define MEMBERS(list, ...) static const struct command_member list[] = {__VA_ARGS__, {0}}

#define AS_WORD(constant, text, ...) " " text
#define AS_ITEM(constant, text, ...) "'" text "', "
#define AS_LOSS(id, name, description, live, copy, offline, pool, code, acceptable, ...) IF_##acceptable("'" name "', ")
#define IF_true(text) text
#define IF_false(text)

const struct command_member command_common_members[] = {
    TEXT("type", "The type of the command.", REQUIRED),
    TEXT("cluster", "The cluster's UUID, which the payload already has."),
    TEXT("reason", "One line for the history and the audit log.", .max = COMMAND_REASON_MAX - 1),
    {0},
};

static const struct command_member no_members[] = {{0}};

/* ---- members that several commands have ---- */

#define HOST TEXT("host", "The host's name.", REQUIRED, .max = NAME_BYTES)
#define HOST_NAMES .format = &host_name, .item_max = NAME_BYTES
#define HOSTS(limit) TEXTS("hosts", "The hosts' names.", REQUIRED, HOST_NAMES, .min = 1, .max = (limit))
#define VM_UUID TEXT("uuid", "The VM's UUID.", REQUIRED, .max = UUID_SIZE - 1, .format = &uuid)
#define VM TEXT("vm", "The VM's name, for messages.", .max = NAME_BYTES), VM_UUID
#define DURATION(limit) COUNT("seconds", limit, "The duration, counted from issued_at.", REQUIRED, .min = 1)
#define EXPECTED \
    TEXT("expected", "The revision from POST /v1/commands/check. The command is refused if its subject has changed since.", \
         .max = DIGEST_BYTES)
#define WINDOWS(limit) \
    TEXTS("windows", "Time windows such as \"mon-fri 22:00-06:00\", in UTC or followed by an offset.", \
          .max = (limit), .format = &time_window)
#define FALLBACK(checks) \
    TEXT("fallback", "What happens to a VM that cannot migrate (default: wait).", \
         .choices = "wait skip restart shutdown suspend", .reader_checks = (checks))

MEMBERS(fallback_members,
    TEXT("vm", "The VM's name.", REQUIRED, .max = NAME_BYTES),
    VM_UUID,
    FALLBACK(NULL));

#define FALLBACKS(checks) \
    OBJECTS("fallbacks", "The fallbacks of single VMs on these hosts, each VM once.", .max = FALLBACKS_MAX, \
            .members = fallback_members, .reader_checks = (checks))

MEMBERS(host_members, HOST);
MEMBERS(vm_members, VM);

/* ---- plans ---- */

#define PLAN \
    TEXT("plan", "The plan's ID, as in the path.", REQUIRED, .max = PLAN_ID_SIZE - 1), \
    TEXT("digest", "The plan's digest, from GET /v1/plans/{id}.", REQUIRED, .max = DIGEST_BYTES), \
    TEXT("ticket", "A change ticket, if an approval rule requires one.", .max = GATES_TICKET_MAX)

MEMBERS(plan_members, PLAN);

MEMBERS(later_plans_members,
    TEXT("class", "The class of the plans.", REQUIRED, .choices = "drain restore"),
    HOSTS(0));

MEMBERS(approve_members,
    PLAN,
    FLAG("rollback", "Also approve a rollback of the plan."),
    OBJECT("later_plans", "Also approve the later plans of the same drain or restore.",
           .members = later_plans_members));

MEMBERS(rollback_members,
    PLAN,
    OBJECTS("moves", "The VMs to return, each with its uuid, and its original host in to."));

MEMBERS(spread_move_members,
    VM_UUID,
    TEXT("to", "The destination host.", REQUIRED, .max = NAME_BYTES));

MEMBERS(spread_members,
    OBJECTS("moves", "The migrations from a preview of the kind spread. The plan omits those that are no longer possible.",
            REQUIRED, .min = 1, .max = PLAN_SPREAD_MOVES_MAX, .members = spread_move_members),
    FLAG("copy_storage", "Copy local disks, unless storage.local is stay."),
    FLAG("start", "Start these shut-off VMs on their destinations instead. The plan has all of them, or is refused."));

MEMBERS(parameters_members,
    TEXT("mode", "The migration mode. storage requires pool and one disk. prepare only copies the disks, and requires bandwidth_mib_s.", .choices = &(MIGRATE_MODES(AS_WORD))[1]),
    FLAG("tls", "Encrypt the migration (default: true)."),
    FLAG("auto_converge", "Throttle the guest if the migration does not converge."),
    COUNT("parallel", UINT8_MAX, "The number of connections."),
    COUNT("bandwidth_mib_s", UINT32_MAX, "The speed limit in MiB/s."),
    COUNT("downtime_ms", UINT32_MAX, "The permitted downtime."),
    COUNT("deadline_s", MIGRATION_DEADLINE_MAX_S, "The time limit of the migration."),
    TEXT("compression", "The compression method.", .choices = "xbzrle"),
    TEXT("copy_storage", "Copy local disks.", .choices = "all incremental"),
    TEXT("pool", "Only for the mode storage: the new pool.", .max = MIGRATION_POOL_SIZE - 1),
    TEXTS("disks", "The disks to copy, such as vda. Requires copy_storage or the mode storage.",
          .format = &disk_target, .item_max = MIGRATION_DISKS_SIZE - 2),
    TEXTS("accept_loss", "The parts of the VM that may be lost.",
          .reader_checks = "'items': {'enum': [" INVENTORY(AS_LOSS) "]}"),
    FLAG("rdma", "Migrate over RDMA. tls must be false."));

MEMBERS(migrate_members,
    VM,
    TEXT("to", "The destination host.", REQUIRED, .max = NAME_BYTES),
    OBJECT("parameters", "The migration settings (default: chosen by Skein).", .members = parameters_members),
    FLAG("start", "Start the VM on the destination instead. Excludes parameters and with.",
         .reader_checks = "'enum': [true]"),
    NUMBER("run_for_seconds", "With start: how long no policy stops the VM (default: until its next stop).",
           .max = START_RUN_FOR_MAX_S),
    TEXT("source", "With start and placement: the domain XML of a new VM. Requires the admin role.",
         .format = &any_text),
    OBJECT("placement", "With source: the VM as in POST /v1/placements, including its uuid."),
    TEXTS("with", "The UUIDs of other VMs that move to the same host, live and without disks or accept_loss.",
          .format = &uuid, .min = 1, .max = GATE_GROUP_MAX),
    FLAG("privileged", "The new VM may access the host's files or devices."));

/* ---- standing orders ---- */

MEMBERS(order_members,
    TEXT("name", "The order's name.", REQUIRED, .max = ORDER_BYTES(name)),
    TEXT("policy", "The policy whose plans are approved.", REQUIRED, .max = ORDER_BYTES(policy)),
    TEXT("policy_digest", "The digest of the policy's version.", REQUIRED, .max = DIGEST_BYTES, .format = &digest),
    TEXTS("classes", "Approve only plans of these classes. The word emergency selects the emergency plans of a thermal policy.",
          .max = ORDER_CLASSES_MAX, .item_max = ORDER_BYTES(classes[0])),
    TEXTS("hosts", "Approve only migrations between these hosts.", .max = ORDER_HOSTS_MAX,
          .item_max = ORDER_BYTES(hosts[0])),
    COUNT("max_actions", PLAN_MOVES_MAX, "Approve only plans with at most this many actions."),
    COUNT("moves_per_hour", ORDER_MOVES_MAX, "The hourly limit. It must be at least 1 without alerts_from."),
    WINDOWS(ORDER_WINDOWS_MAX),
    FLAG("rollback", "Also approve rollbacks of the plans."),
    TEXT("alerts_from", "The user whose alerts the policy receives.", .max = ORDER_BYTES(alerts_from)),
    FLAG("activate", "Also activate this version, and switch the policy on. Send the source of a new version beside the payload."),
    EXPECTED,
    FLAG("until_revoked", "The order does not expire, and expires_at must be 9999-12-31T23:59:59Z."));

MEMBERS(order_remove_members,
    TEXT("order", "The order's ID or digest, from GET /v1/orders.", REQUIRED, .max = DIGEST_BYTES));

MEMBERS(forecast_members,
    NUMBER("waves", "The number of waves."),
    NUMBER("vms", "The number of VMs."),
    NUMBER("mib", "The amount of data."),
    NUMBER("seconds", "The duration."));

MEMBERS(site_drain_members,
    TEXT("site", "The site to empty.", REQUIRED, .max = SITE_NAME_MAX, .format = &site_name),
    TEXT("to_site", "Another site, the destination.", REQUIRED, .max = SITE_NAME_MAX, .format = &site_name),
    HOSTS(0),
    TEXTS("to_hosts", "The destination hosts.", REQUIRED, HOST_NAMES, .min = 1),
    COUNT("wave_size", SITE_WAVE_SIZE_MAX, "The number of VMs in one wave."),
    TEXT("together", "VMs with the same value of this tag move in one wave.", .max = TAG_KEY_MAX),
    OBJECT("forecast", "The forecast that the signer saw, for reports.", .members = forecast_members));

/* ---- hosts, freezes and holds ---- */

MEMBERS(hosts_members, HOSTS(ADMIN_COMMAND_HOSTS));

MEMBERS(maintenance_members,
    HOSTS(ADMIN_COMMAND_HOSTS),
    FLAG("force", "Continue even if a host is silent, or the quorum needs it."));

#define DRAIN \
    HOSTS(ADMIN_COMMAND_HOSTS), \
    COUNT("concurrency", 1000, "The maximum number of simultaneous migrations."), \
    COUNT("deadline_seconds", ADMIN_FREEZE_MAX_S, "Raise a health warning if the drain takes longer."), \
    FALLBACK(NULL), \
    FALLBACKS(NULL)

MEMBERS(drain_members,
    DRAIN,
    FLAG("delete_copies", "Delete the kept copies on the hosts. The drain succeeds only when they are gone."));

MEMBERS(drain_schedule_members,
    DRAIN,
    TEXT("start_at", "The earliest start, in RFC 3339 format. The drain's plans are approved until expires_at. "
         "The command replaces a waiting schedule of the same hosts.", REQUIRED, .format = &date_time),
    WINDOWS(ORDER_WINDOWS_MAX));

MEMBERS(restore_members,
    HOSTS(ADMIN_COMMAND_HOSTS),
    FLAG("no_return", "Leave the drained VMs where they are."),
    FLAG("force", "Continue even if the script of a rolling update may be running."));

MEMBERS(freeze_members,
    DURATION(ADMIN_FREEZE_MAX_S),
    FLAG("keep_ha", "Fencing and restarts continue."));

MEMBERS(unfreeze_members, TEXT("freeze", "The freeze's ID (default: all).", .max = DIGEST_BYTES));

#define WITH(items) \
    OBJECTS("with", "Further VMs, each once. The command applies to all its VMs, or to none.", .min = 1, \
            .max = ADMIN_WITH_MAX, .members = (items))

MEMBERS(hold_members, VM, DURATION(ADMIN_HOLD_MAX_S), WITH(vm_members), EXPECTED);

#define RELEASED_VM \
    VM, \
    COUNT("seconds", ADMIN_HOLD_MAX_S, "How long the release is stored (at least one day)."), \
    TEXT("metadata_until", "The end of the hold in the VM's metadata.", .format = &date_time)

MEMBERS(released_vm_members, RELEASED_VM);

MEMBERS(release_all_members, RELEASED_VM, WITH(released_vm_members), EXPECTED);

MEMBERS(except_members,
    VM,
    DURATION(ADMIN_HOLD_MAX_S),
    TEXTS("without", "The protections to waive. This requires a reason.", REQUIRED,
          .choices = &(ADMIN_WITHOUT(AS_WORD))[1], .min = 1, .reader_checks = "'uniqueItems': true"));

/* ---- policies ---- */

#define POLICY_VERSION \
    EXPECTED, \
    TEXT("policy", "The policy's name.", REQUIRED, .max = LIBRARY_NAME_SIZE - 1, .format = &policy_name), \
    TEXT("digest", "The hexadecimal SHA-256 of the text skein.policy/1, a NUL byte and the source.", \
         REQUIRED, .max = DIGEST_BYTES, .format = &digest)

MEMBERS(policy_shadow_members,
    POLICY_VERSION,
    TEXT("source", "The Lua source.", REQUIRED, .max = LIBRARY_SOURCE_MAX, .format = &any_text));

MEMBERS(policy_promote_members,
    POLICY_VERSION,
    TEXT("source", "The Lua source, unless the version is stored.", .max = LIBRARY_SOURCE_MAX, .format = &any_text));

MEMBERS(policy_revert_members,
    POLICY_VERSION,
    FLAG("shadow", "Remove the shadow version instead of the active one."));

MEMBERS(policy_switch_members,
    TEXT("policy", "The name of a stored policy.", REQUIRED, .max = LIBRARY_NAME_SIZE - 1),
    TEXT("to", "The new state. manual is like on, but also ends the policy's standing orders. An operator cannot switch a policy on.",
         REQUIRED, .choices = "on manual off shadow"),
    TEXT("digest", "First activate this version, which requires the admin role, or with the state shadow, make it the shadow version. "
         "Send the source of a new version beside the payload.", .max = DIGEST_BYTES, .format = &digest),
    EXPECTED);

/* ---- placement rules ---- */

#define TAG_MAP .reader_checks = "'additionalProperties': {'type': 'string'}"

MEMBERS(rule_members,
    TEXT("name", "The rule's name.", REQUIRED, .max = RULEBOOK_NAME_SIZE - 1, .format = &rule_name),
    TEXT("type", "The type of the rule.", REQUIRED, .reader_checks = "'enum': [" RULE_TYPES(AS_ITEM) "]"),
    TEXT("enforcement", "The default is must.", .reader_checks = "'enum': ['must', 'should']"),
    NUMBER("weight", "The weight of a preference (default: 1).", .reader_checks = "'minimum': 0"),
    TEXT("scope", "What the rule compares.", .reader_checks = "'enum': ['host', 'failure_domain']"),
    NUMBER("level", "Compare only this many parts of failure domains.", .reader_checks = "'minimum': 1"),
    NUMBER("minimum", "Required for spread: the lowest number of hosts or failure domains.",
           .reader_checks = "'minimum': 0"),
    NUMBER("maximum", "Required for at-most: the highest number of hosts or failure domains.",
           .reader_checks = "'minimum': 1"),
    TEXTS("vms", "The VMs' UUIDs, instead of select and without_tags. Required for depends-on.", .format = &uuid),
    TEXTS("hosts", "For run-on and not-on: the hosts' names."),
    OBJECT("select", "All VMs with these tags.", TAG_MAP),
    OBJECT("select_hosts", "Instead of hosts: all hosts with these tags.", TAG_MAP),
    TEXTS("without_tags", "Only VMs without these tag keys."),
    TEXTS("hosts_without_tags", "Instead of hosts: only hosts without these tag keys."),
    OBJECT("apart_from", "Required for separate: the tags of the second group.", TAG_MAP),
    TEXT("each", "For anti-affinity, affinity, spread, at-most and exclusive: apply the rule separately to each "
         "owner or tag:KEY.", .reader_checks = "'pattern': '^(owner|tag:[^\\\\x00- ,=\\\\x7f]+)$'"),
    {"description", MEMBER_ANY, .description = "A comment."});

#define RULE OBJECT("rule", "The placement rule, of at most 8 KiB.", REQUIRED, .members = rule_members)

#define RESTART_FORCE FLAG("force", "Continue even if protected VMs could then not be restarted.")

MEMBERS(rule_add_members, RULE, RESTART_FORCE);

MEMBERS(rule_set_members,
    RULE,
    RESTART_FORCE,
    EXPECTED,
    TEXT("suspend", "Suspend the rule, or make it a preference.", .choices = "off should"),
    COUNT("seconds", RULEBOOK_SUSPEND_MAX_S, "With suspend: its duration (default: no end)."));

MEMBERS(rule_remove_members,
    EXPECTED,
    TEXT("rule", "The rule's name.", REQUIRED, .max = RULEBOOK_NAME_SIZE - 1, .format = &rule_name));

/* ---- join tokens ---- */

MEMBERS(token_members,
    TEXT("hash", "The hash that identifies the token's secret.", REQUIRED, .max = DIGEST_BYTES, .format = &digest),
    TEXT("host", "The host's name.", REQUIRED, .max = TOKENS_NAME_SIZE - 1, .format = &new_host_name),
    TEXT("role", "The role of the certificate.", REQUIRED, .choices = "host agent"),
    TEXTS("dns", "Further DNS names for the certificate.", .max = TOKENS_NAMES_MAX, .format = &dns_name, .item_max = 253),
    TEXTS("addresses", "IP addresses for the certificate.", .max = TOKENS_NAMES_MAX, .format = &ip_address),
    FLAG("replace", "The host may already exist."));

MEMBERS(token_revoke_members,
    TEXT("token", "The token's ID.", REQUIRED, .max = TOKENS_ID_SIZE - 1, .reader_checks = "'pattern': '^[0-9a-f]{12}$'"));

/* ---- rolling updates ---- */

#define ROLL TEXT("roll", "The rolling update's ID.", REQUIRED, .max = ROLL_ID_SIZE - 1)

#define NO_SKIP "'enum': ['wait', 'restart', 'shutdown', 'suspend']"

MEMBERS(roll_start_members,
    TEXTS("hosts", "The hosts' names.", REQUIRED, HOST_NAMES, .min = 1, .max = ROLL_HOSTS_MAX,
          .reader_checks = "'uniqueItems': true"),
    TEXT("program", "The name of a file in each host's hooks/roll directory.", REQUIRED,
         .max = ROLL_PROGRAM_SIZE - 1, .reader_checks = "'pattern': '^[A-Za-z0-9_-]+$'"),
    COUNT("parallel", ROLL_HOSTS_MAX, "The number of hosts at a time (default: 1)."),
    COUNT("n_plus", ROLL_N_PLUS_MAX, "The number of host failures to keep capacity for."),
    WINDOWS(ROLL_WINDOWS_MAX),
    COUNT("timeout_seconds", DAY_S, "The program's time limit."),
    COUNT("away_seconds", DAY_S, "How long a host may be unreachable."),
    COUNT("settle_seconds", DAY_S, "How long a host must be healthy afterwards."),
    FALLBACK(NO_SKIP),
    FALLBACKS("'items': {'properties': {'fallback': {" NO_SKIP "}}}"));

MEMBERS(roll_members, ROLL);
MEMBERS(roll_resume_members, ROLL, FLAG("skip", "Skip the host that failed."));

/* ---- high availability, with the limits of ha/command.h ---- */

MEMBERS(ha_enable_members,
    FLAG("until_revoked", "Must be true, and expires_at must be 9999-12-31T23:59:59Z.", REQUIRED,
         .reader_checks = "'enum': [true]"),
    TEXTS("tags", "Protect the VMs with one of these tags, each KEY or KEY=VALUE (default: all).",
          .max = 16, .item_max = NAME_BYTES),
    TEXTS("fencers", "The hosts that may fence.", .max = 16, .item_max = NAME_BYTES),
    COUNT("fence_timeout_s", 3600, "How long a running host must be unreachable before it is fenced."),
    COUNT("fences_per_hour", 100, "The hourly limit of fenced hosts (default: 1)."),
    EXPECTED,
    FLAG("power_on", "Switch a fenced host on again."));

MEMBERS(ha_confirm_members,
    HOST,
    COUNT("loss", CANON_NUMBER_MAX, "The number of the loss, from GET /v1/ha.", REQUIRED, .min = 1),
    FLAG("force", "Continue even if the host's BMC reports that the power is on."));

#define HA_VMS .max = 200, .item_max = UUID_SIZE - 1

MEMBERS(ha_restart_members, TEXTS("uuids", "The VMs' UUIDs.", REQUIRED, HA_VMS, .min = 1));

MEMBERS(ha_acknowledge_members,
    TEXTS("uuids", "The VMs' UUIDs. Required without host.", HA_VMS),
    TEXT("host", "A host's name, instead of uuids.", .max = NAME_BYTES),
    FLAG("force", "Delete the stored definition of a VM that its host no longer has."));

/* ---- settings and the cluster ---- */

#define ONE_LINE "'pattern': '^[^\\\\x00-\\\\x1f\\\\x7f]*$'"

#define ALARM \
    TEXT("code", "The finding's health code.", REQUIRED, .max = NAME_BYTES), \
    TEXT("about", "The finding's subject, if it has one.", .format = &any_text)

MEMBERS(alarm_members, ALARM);

#define ACKNOWLEDGED_ALARM \
    ALARM, \
    COUNT("extent", INT32_MAX, "The finding's extent, if it has one. The alarm returns above this value.")

MEMBERS(acknowledged_alarm_members, ACKNOWLEDGED_ALARM);

MEMBERS(alarm_acknowledge_members,
    ACKNOWLEDGED_ALARM,
    DURATION(FINDING_ACKNOWLEDGED_MAX_S),
    OBJECTS("with", "Further alarms. The command acknowledges all its alarms, or none.", .min = 1,
            .max = ADMIN_WITH_MAX, .members = acknowledged_alarm_members));

MEMBERS(config_set_members,
    RESTART_FORCE,
    EXPECTED,
    OBJECT("values", "A string for each key, or null to remove it. A tag has the key tag.host.NAME/KEY "
           "or tag.vm.UUID/KEY. All other keys require the admin role.", REQUIRED,
           .reader_checks = "'minProperties': 1, 'propertyNames': {'minLength': 1, 'maxLength': 255, " ONE_LINE "}, "
               "'additionalProperties': {'type': ['string', 'null'], 'maxLength': 2048, " ONE_LINE "}"));

MEMBERS(config_test_members, TEXT("version", "The version of the settings, from GET /v1/config."));

MEMBERS(cluster_restore_members,
    TEXT("source", "The next part of the backup file. It must end within size.", REQUIRED, .format = &any_text),
    COUNT("offset", CLUSTER_BACKUP_BYTES_MAX, "The part's offset in bytes."),
    COUNT("size", CLUSTER_BACKUP_BYTES_MAX, "The file's size in bytes.", REQUIRED, .min = 1),
    TEXTS("hosts", "The names of all current hosts.", HOST_NAMES),
    FLAG("replace", "Overwrite an existing configuration."),
    FLAG("unverified", "Skip the check of the backup's signature."));

MEMBERS(cluster_shutdown_members,
    COUNT("timeout_seconds", CLUSTER_TIMEOUT_MAX_S, "The time limit for a VM's shutdown.", REQUIRED, .min = 1),
    FLAG("power_off", "Also power off the hosts."),
    FLAG("force", "Stop the VMs that exceed the time limit."));

MEMBERS(audit_archive_members,
    HOST,
    COUNT("records", INT32_MAX, "The number of the last record to archive.", REQUIRED),
    TEXT("root", "The log's root hash at that record.", REQUIRED, .max = DIGEST_BYTES));

MEMBERS(leftover_release_members,
    HOST,
    TEXT("path", "The file to delete, from GET /v1/leftovers.", REQUIRED, .max = HV_PATH_MAX - 1),
    VM_UUID,
    COUNT("since_ms", TIME_MAX, "The time at which the file was left.", REQUIRED, .min = 1),
    TEXT("runs_on", "The VM's current host.", REQUIRED, .max = NAME_BYTES));

// clang-format on

#define ROW(verb, type, route, roles, members) {verb, type, route, roles, members},
#define FAMILY(family, ROWS, admit, apply) [family] = (const struct command_row[]){ROWS(ROW){0}},

/* The table of each command family. A row with a NULL type ends each table. */
static const struct command_row *const families[] = {COMMAND_FAMILIES(FAMILY)};

const struct command_row *command_get_verb_table(enum command_family family)
{
    REQUIRE((size_t)family < ARRAY_SIZE(families));
    return families[family];
}
