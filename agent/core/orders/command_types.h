/* command_types.h - one row for each type of signed command.
 *
 * The API's routes, the checks of roles and members, the dispatch in the API and in the
 * replicated state, and each family's enum derive from these rows. The columns are:
 *
 *   verb     the constant in the family's enum
 *   type     the command's member "type"
 *   route    the only path that accepts the command by POST; "*" stands for the plan's ID
 *   roles    the signer needs one of these roles
 *   members  the list of typed members in command_members.c
 *
 * Voters of all versions must judge a command identically. If you add a row, or a member to a
 * released row, the family's admit function must call state_require_cluster_version() for it. */
#ifndef SKEIN_AGENT_CORE_ORDERS_COMMAND_TYPES_H
#define SKEIN_AGENT_CORE_ORDERS_COMMAND_TYPES_H

#include "agent/core/base/trust.h"

#define BY_ADMIN TRUST_ADMIN
#define BY_APPROVER (TRUST_APPROVER | TRUST_ADMIN)
#define BY_OPERATOR (TRUST_OPERATOR | TRUST_ADMIN)
#define BY_ANY_SIGNER (TRUST_OPERATOR | TRUST_APPROVER | TRUST_ADMIN)

// clang-format off

#define GATE_VERBS(X) \
    X(GATE_APPROVE, "approve", "/v1/plans/*/approvals", BY_APPROVER, approve_members) \
    X(GATE_REJECT, "reject", "/v1/plans/*/approvals", BY_APPROVER, plan_members) \
    X(GATE_CANCEL, "cancel", "/v1/plans/*/cancel", BY_ANY_SIGNER, plan_members) \
    X(GATE_MIGRATE, "migrate", "/v1/migrations", BY_OPERATOR, migrate_members) \
    X(GATE_ORDER, "order", "/v1/orders", BY_ADMIN, order_members) \
    X(GATE_ORDER_REMOVE, "order-remove", "/v1/orders", BY_APPROVER, order_remove_members) \
    X(GATE_PAUSE, "pause", "/v1/plans/*/pause", BY_ANY_SIGNER, plan_members) \
    X(GATE_RESUME, "resume", "/v1/plans/*/resume", BY_ANY_SIGNER, plan_members) \
    X(GATE_ROLLBACK, "rollback", "/v1/plans/*/rollback", BY_OPERATOR, rollback_members) \
    X(GATE_DRILL, "drill", "/v1/drills", BY_OPERATOR, host_members) \
    X(GATE_WAKE, "wake", "/v1/power", BY_OPERATOR, host_members) \
    X(GATE_STANDBY, "standby", "/v1/power", BY_OPERATOR, host_members) \
    X(GATE_SPREAD, "spread", "/v1/migrations", BY_OPERATOR, spread_members)

/* The commands of GATE_VERBS, plus those that have no verb of their own, because they are signed
 * as standing orders. */
#define GATE_COMMANDS(X) \
    GATE_VERBS(X) \
    X(GATE_ORDER, "site-drain", "/v1/orders", BY_ADMIN, site_drain_members) \
    X(GATE_ORDER, "drain-schedule", "/v1/orders", BY_ADMIN, drain_schedule_members)

#define ADMIN_COMMANDS(X) \
    X(ADMIN_CORDON, "cordon", "/v1/maintenance", BY_OPERATOR, hosts_members) \
    X(ADMIN_UNCORDON, "uncordon", "/v1/maintenance", BY_OPERATOR, hosts_members) \
    X(ADMIN_DRAIN, "drain", "/v1/maintenance", BY_OPERATOR, drain_members) \
    X(ADMIN_MAINTENANCE, "maintenance", "/v1/maintenance", BY_OPERATOR, maintenance_members) \
    X(ADMIN_RESTORE, "restore", "/v1/maintenance", BY_OPERATOR, restore_members) \
    X(ADMIN_FREEZE, "freeze", "/v1/freezes", BY_ANY_SIGNER, freeze_members) \
    X(ADMIN_UNFREEZE, "unfreeze", "/v1/freezes", BY_ANY_SIGNER, unfreeze_members) \
    X(ADMIN_HOLD, "hold", "/v1/holds", BY_ANY_SIGNER, hold_members) \
    X(ADMIN_RELEASE, "release", "/v1/holds", BY_ANY_SIGNER, vm_members) \
    X(ADMIN_RELEASE_ALL, "release-all", "/v1/holds", BY_ANY_SIGNER, release_all_members) \
    X(ADMIN_EXCEPT, "except", "/v1/exceptions", BY_ADMIN, except_members) \
    X(ADMIN_INCLUDE, "include", "/v1/exceptions", BY_ADMIN, vm_members)

/* Any role may revert a policy, as that can only restore a version that an admin had promoted. */
#define LIBRARY_COMMANDS(X) \
    X(LIBRARY_SHADOW, "policy-shadow", "/v1/policies", BY_OPERATOR, policy_shadow_members) \
    X(LIBRARY_PROMOTE, "policy-promote", "/v1/policies", BY_ADMIN, policy_promote_members) \
    X(LIBRARY_REVERT, "policy-revert", "/v1/policies", BY_ANY_SIGNER, policy_revert_members) \
    X(LIBRARY_SWITCH, "policy-switch", "/v1/policies", BY_ANY_SIGNER, policy_switch_members) \
    X(LIBRARY_PAUSE, "policy-pause", "/v1/policies", BY_ANY_SIGNER, no_members) \
    X(LIBRARY_RESUME, "policy-resume", "/v1/policies", BY_ANY_SIGNER, no_members)

#define RULEBOOK_COMMANDS(X) \
    X(RULEBOOK_ADD, "rule-add", "/v1/rules", BY_OPERATOR, rule_add_members) \
    X(RULEBOOK_REMOVE, "rule-remove", "/v1/rules", BY_OPERATOR, rule_remove_members) \
    X(RULEBOOK_SET, "rule-set", "/v1/rules", BY_OPERATOR, rule_set_members)

#define TOKENS_COMMANDS(X) \
    X(TOKENS_CREATE, "token-create", "/v1/tokens", BY_ADMIN, token_members) \
    X(TOKENS_REVOKE, "token-revoke", "/v1/tokens", BY_ADMIN, token_revoke_members) \
    X(TOKENS_APPROVE, "token-approve", "/v1/tokens", BY_ADMIN, token_members)

#define ROLL_COMMANDS(X) \
    X(ROLL_START, "roll", "/v1/roll", BY_ADMIN, roll_start_members) \
    X(ROLL_PAUSE, "roll-pause", "/v1/roll", BY_ANY_SIGNER, roll_members) \
    X(ROLL_RESUME, "roll-resume", "/v1/roll", BY_OPERATOR, roll_resume_members) \
    X(ROLL_CANCEL, "roll-cancel", "/v1/roll", BY_ANY_SIGNER, roll_members)

#define HA_COMMANDS(X) \
    X(HA_ENABLE, "ha-enable", "/v1/ha", BY_ADMIN, ha_enable_members) \
    X(HA_DISABLE, "ha-disable", "/v1/ha", BY_ADMIN, no_members) \
    X(HA_DRILL, "ha-drill", "/v1/ha", BY_ADMIN, host_members) \
    X(HA_CONFIRM, "ha-confirm", "/v1/ha", BY_OPERATOR, ha_confirm_members) \
    X(HA_RESTART, "ha-restart", "/v1/ha", BY_OPERATOR, ha_restart_members) \
    X(HA_ACKNOWLEDGE, "ha-acknowledge", "/v1/ha", BY_OPERATOR, ha_acknowledge_members)

/* An operator may change tags and close the circuit breaker. Other settings need an admin. */
#define SETTINGS_COMMANDS(X) \
    X(SETTINGS_SET, "config-set", "/v1/config", BY_OPERATOR, config_set_members)

#define ALARM_COMMANDS(X) \
    X(ALARM_ACKNOWLEDGE, "alarm-acknowledge", "/v1/alarms", BY_OPERATOR, \
      alarm_acknowledge_members) \
    X(ALARM_UNACKNOWLEDGE, "alarm-unacknowledge", "/v1/alarms", BY_OPERATOR, alarm_members)

/* An approver may shut the cluster down, so that a UPS needs no admin key. */
#define CLUSTER_COMMANDS(X) \
    X(CLUSTER_BACKUP, "cluster-backup", "/v1/cluster", BY_ADMIN, no_members) \
    X(CLUSTER_RESTORE, "cluster-restore", "/v1/cluster", BY_ADMIN, cluster_restore_members) \
    X(CLUSTER_ACCEPT_LOSS, "cluster-accept-loss", "/v1/cluster", BY_ADMIN, no_members) \
    X(CLUSTER_SHUTDOWN, "cluster-shutdown", "/v1/cluster", BY_APPROVER, cluster_shutdown_members) \
    X(CLUSTER_START, "cluster-start", "/v1/cluster", BY_ANY_SIGNER, no_members)

/* The I/O layer of one agent executes these commands, which are never replicated.
 * /v1/config/test also accepts a "config-set", whose values it tests without storing them. */
#define SHELL_COMMANDS(X) \
    X(SHELL_TEST_SETTINGS, "config-test", "/v1/config/test", BY_OPERATOR, config_test_members) \
    X(SHELL_ARCHIVE_AUDIT, "audit-archive", "/v1/audit/archive", BY_ADMIN, audit_archive_members) \
    X(SHELL_RELEASE_LEFTOVER, "leftover-release", "/v1/leftovers/release", BY_OPERATOR, \
      leftover_release_members)

/* Lists the command families. The columns are the family, its table of commands, its admit function
 * in api/command.c, and its apply function in state/. The admit function parses a command, checks
 * the command against the cluster, and prepares the response. */
#define COMMAND_FAMILIES(X) \
    X(FAMILY_GATE, GATE_COMMANDS, admit_vote, apply_plan_command) \
    X(FAMILY_ADMIN, ADMIN_COMMANDS, admit_admin, apply_admin) \
    X(FAMILY_LIBRARY, LIBRARY_COMMANDS, admit_policy, apply_policy) \
    X(FAMILY_RULEBOOK, RULEBOOK_COMMANDS, admit_rule, apply_rule) \
    X(FAMILY_TOKENS, TOKENS_COMMANDS, admit_token, apply_token) \
    X(FAMILY_ROLL, ROLL_COMMANDS, admit_roll, state_apply_roll) \
    X(FAMILY_HA, HA_COMMANDS, admit_ha, state_apply_ha) \
    X(FAMILY_SETTINGS, SETTINGS_COMMANDS, admit_settings, apply_settings) \
    X(FAMILY_ALARM, ALARM_COMMANDS, admit_alarm, state_apply_alarm_command) \
    X(FAMILY_CLUSTER, CLUSTER_COMMANDS, admit_cluster, state_apply_cluster_command) \
    X(FAMILY_SHELL, SHELL_COMMANDS, NULL, NULL)

/* Expands a row to its first column, to generate an enum from a table. */
#define COMMAND_CONSTANT(constant, ...) constant,

enum command_family { COMMAND_FAMILIES(COMMAND_CONSTANT) FAMILY_COUNT };
enum gate_verb { GATE_VERBS(COMMAND_CONSTANT) };
enum admin_verb { ADMIN_COMMANDS(COMMAND_CONSTANT) };
enum library_verb { LIBRARY_COMMANDS(COMMAND_CONSTANT) };
enum rulebook_verb { RULEBOOK_COMMANDS(COMMAND_CONSTANT) };
/* TOKENS_USE is not a signed command, because the token's secret authenticates the request. */
enum tokens_verb { TOKENS_COMMANDS(COMMAND_CONSTANT) TOKENS_USE };
enum roll_verb { ROLL_COMMANDS(COMMAND_CONSTANT) };
enum ha_verb { HA_COMMANDS(COMMAND_CONSTANT) };
enum settings_verb { SETTINGS_COMMANDS(COMMAND_CONSTANT) };
enum alarm_verb { ALARM_COMMANDS(COMMAND_CONSTANT) };
enum cluster_verb { CLUSTER_COMMANDS(COMMAND_CONSTANT) };
enum shell_verb { SHELL_COMMANDS(COMMAND_CONSTANT) };

// clang-format on

#endif
