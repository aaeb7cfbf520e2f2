#include "agent/hostd/operations.h"

#include "agent/hostd/guard_priv.h"
#include "agent/hostd/hostd.h"

#define ACTION(name) (1u << PLAN_##name)
/* The mode in the signed plan decides whether the job moves the VM or only prepares a copy. */
#define SENDING (ACTION(MIGRATE) | ACTION(PREPARE_COPY))

static const struct operation operations[] = {
    /* Queries. */
    [HOSTD_OP(OBSERVE)] = {EVIDENCE_NONE, .kind = HV_OBSERVE},
    [HOSTD_OP(LOOK)] = {EVIDENCE_NONE, .kind = HV_LOOK},
    [HOSTD_OP(LOOK_REMOTE)] = {EVIDENCE_NONE, .kind = HV_LOOK_REMOTE},
    [HOSTD_OP(PRECHECK)] = {EVIDENCE_NONE, .kind = HV_PRECHECK},
    [HOSTD_OP(EXAMINE)] = {EVIDENCE_NONE, .kind = HV_EXAMINE},
    [HOSTD_OP(BASELINE)] = {EVIDENCE_NONE, .kind = HV_BASELINE},
    [HOSTD_OP(PROGRESS)] = {EVIDENCE_NONE, .kind = HV_PROGRESS},
    [HOSTD_OP(PROVE)] = {EVIDENCE_NONE, .kind = HV_PROVE},
    [HOSTD_OP(DESCRIBE)] = {EVIDENCE_NONE, .kind = HV_DESCRIBE},
    [HOSTD_OP(DISK_LOOK)] = {EVIDENCE_NONE, .kind = HV_DISK_LOOK},
    [HOSTD_OP(READ_DEFINITION)] = {EVIDENCE_NONE, .kind = HV_DEFINITION},
    [HOSTD_OP(ADMIT_START)] = {EVIDENCE_NONE, .kind = HV_ADMIT, .build = guard_build_admit_start},
    [HOSTD_OP(TELL)] = {EVIDENCE_NONE, .kind = HV_TELL, .build = guard_build_tell},

    /* Migrations. One without TLS also requires an admin's exception for the VM. */
    [HOSTD_OP(ADMIT)] = {EVIDENCE_ACTION, .kind = HV_ADMIT, .actions = SENDING,
                         .side = SIDE_DESTINATION, .build = guard_build_admit},
    [HOSTD_OP(OPEN_FIREWALL)] = {EVIDENCE_GRANT, .kind = HV_OPEN, .actions = ACTION(MIGRATE),
                                 .side = SIDE_DESTINATION, .build = guard_build_open_firewall},
    [HOSTD_OP(CLOSE_FIREWALL)] = {EVIDENCE_NONE, .kind = HV_CLOSE},
    [HOSTD_OP(MIGRATE)] = {EVIDENCE_UNUSED_ACTION, .kind = HV_MIGRATE, .actions = SENDING,
                           .completes = true, .build = guard_build_migrate},
    [HOSTD_OP(RECOVER_POSTCOPY)] = {EVIDENCE_GRANT, .kind = HV_MIGRATE, .actions = ACTION(MIGRATE),
                                    .completes = true, .build = guard_build_recover_postcopy},
    [HOSTD_OP(TUNE)] = {EVIDENCE_GRANT, .kind = HV_TUNE, .actions = SENDING,
                        .build = guard_build_tune},
    [HOSTD_OP(POSTCOPY)] = {EVIDENCE_GRANT, .kind = HV_POSTCOPY, .actions = ACTION(MIGRATE)},
    [HOSTD_OP(ABORT)] = {EVIDENCE_GRANT, .kind = HV_ABORT, .actions = SENDING | ACTION(SUSPEND)},
    [HOSTD_OP(RESUME)] = {EVIDENCE_GRANT, .kind = HV_RESUME, .actions = ACTION(MIGRATE)},
    [HOSTD_OP(DISCARD)] = {EVIDENCE_GRANT, .kind = HV_DISCARD, .actions = ACTION(MIGRATE),
                           .build = guard_require_running_on_peer},
    [HOSTD_OP(TRANSFER)] = {EVIDENCE_GRANT, .kind = HV_TRANSFER, .actions = ACTION(MIGRATE),
                            .build = guard_build_transfer},
    [HOSTD_OP(TAKE_PROOF)] = {EVIDENCE_GRANT, .kind = HV_TAKE_PROOF, .actions = ACTION(MIGRATE),
                              .build = guard_build_take_proof},
    [HOSTD_OP(HANDOVER)] = {EVIDENCE_GRANT, .kind = HV_HANDOVER, .actions = ACTION(MIGRATE),
                            .side = SIDE_EITHER, .build = guard_build_handover},
    [HOSTD_OP(AUTOSTART)] = {EVIDENCE_GRANT, .kind = HV_AUTOSTART, .actions = ACTION(MIGRATE),
                             .side = SIDE_EITHER},
    [HOSTD_OP(TIDY)] = {EVIDENCE_GRANT, .kind = HV_TIDY, .actions = ACTION(MIGRATE) | ACTION(START),
                        .side = SIDE_EITHER, .build = guard_build_tidy},

    /* Other actions of plans. A plan of the class "wake" needs no approval by default. */
    [HOSTD_OP(START)] = {EVIDENCE_UNUSED_ACTION, .kind = HV_START, .actions = ACTION(START),
                         .completes = true, .build = guard_build_start},
    [HOSTD_OP(DEFINE_AND_START)] = {EVIDENCE_UNUSED_ACTION, .kind = HV_START,
                                    .actions = ACTION(START), .completes = true},
    [HOSTD_OP(SHUTDOWN)] = {EVIDENCE_UNUSED_ACTION, .kind = HV_SHUTDOWN,
                            .actions = ACTION(SHUTDOWN), .completes = true},
    [HOSTD_OP(REPEAT_SHUTDOWN)] = {EVIDENCE_GRANT, .kind = HV_SHUTDOWN, .actions = ACTION(SHUTDOWN),
                                   .build = guard_require_recent_shutdown},
    [HOSTD_OP(SUSPEND)] = {EVIDENCE_UNUSED_ACTION, .kind = HV_SUSPEND, .actions = ACTION(SUSPEND),
                           .completes = true},
    [HOSTD_OP(DISK_COPY)] = {EVIDENCE_UNUSED_ACTION, .kind = HV_DISK_COPY,
                             .actions = ACTION(COPY_STORAGE), .build = guard_build_disk_copy},
    [HOSTD_OP(DISK_PIVOT)] = {EVIDENCE_GRANT, .kind = HV_DISK_PIVOT,
                              .actions = ACTION(COPY_STORAGE), .completes = true},
    [HOSTD_OP(DISK_ABORT)] = {EVIDENCE_GRANT, .kind = HV_DISK_ABORT,
                              .actions = ACTION(COPY_STORAGE)},
    [HOSTD_OP(DISK_TIDY)] = {EVIDENCE_GRANT, .kind = HV_DISK_TIDY,
                             .actions = ACTION(COPY_STORAGE) | ACTION(MIGRATE), .side = SIDE_EITHER,
                             .build = guard_build_disk_tidy},
    [HOSTD_OP(STANDBY)] = {EVIDENCE_UNUSED_ACTION, .kind = HV_STANDBY, .actions = ACTION(STANDBY),
                           .build = guard_build_wake, .completes = true},
    [HOSTD_OP(WAKE)] = {EVIDENCE_ACTION, .kind = HV_WAKE, .actions = ACTION(WAKE),
                        .build = guard_build_wake},
    [HOSTD_OP(WAKE_VOTER)] = {EVIDENCE_STANDBY, .kind = HV_WAKE, .build = guard_build_wake},

    /* Signed commands. */
    [HOSTD_OP(CLUSTER_START)] = {EVIDENCE_CLUSTER_COMMAND, .kind = HV_START},
    [HOSTD_OP(CLUSTER_SHUTDOWN)] = {EVIDENCE_CLUSTER_COMMAND, .kind = HV_SHUTDOWN},
    [HOSTD_OP(POWER_OFF)] = {EVIDENCE_CLUSTER_COMMAND, .kind = HV_STANDBY,
                             .build = guard_build_power_off},
    [HOSTD_OP(RELEASE_FILE)] = {EVIDENCE_RELEASE, .kind = HV_DISK_TIDY},

    /* High availability. */
    [HOSTD_OP(DEFERRED_START)] = {EVIDENCE_DEFERRED_START, .kind = HV_START},
    [HOSTD_OP(STORE_GATE)] = {EVIDENCE_NONE, .kind = HV_GATE, .build = guard_build_store_gate},
    [HOSTD_OP(REMOVE_GATE)] = {EVIDENCE_HA_DISABLED, .kind = HV_GATE},
    [HOSTD_OP(FORGET_DEFINITION)] = {EVIDENCE_NONE, .kind = HV_FORGET,
                                     .forget = HV_FORGET_DEFINITION,
                                     .build = guard_require_defined_on_peer},
    [HOSTD_OP(FORGET_COPY)] = {EVIDENCE_HA_ENABLED, .kind = HV_FORGET, .forget = HV_FORGET_COPY,
                               .build = guard_require_running_on_peer},
    [HOSTD_OP(FORGET_LATE_COPY)] = {EVIDENCE_NONE, .kind = HV_FORGET, .forget = HV_FORGET_LATE_COPY,
                                    .build = guard_require_second_copy},
    [HOSTD_OP(FORGET_MIGRATION)] = {EVIDENCE_HA_ENABLED, .kind = HV_FORGET,
                                    .forget = HV_FORGET_MIGRATION},
    [HOSTD_OP(FORGET_PANIC)] = {EVIDENCE_HA_ENABLED, .kind = HV_FORGET, .forget = HV_FORGET_PANIC},
    [HOSTD_OP(FENCE_LIST)] = {EVIDENCE_NONE, .kind = HV_FENCE, .fence = FENCE_OP_LIST},
    [HOSTD_OP(FENCE_STATUS)] = {EVIDENCE_NONE, .kind = HV_FENCE, .fence = FENCE_OP_STATUS},
    [HOSTD_OP(FENCE_ON)] = {EVIDENCE_NONE, .kind = HV_FENCE, .fence = FENCE_OP_ON},
    [HOSTD_OP(FENCE_OFF)] = {EVIDENCE_FENCING, .kind = HV_FENCE, .fence = FENCE_OP_OFF},
    [HOSTD_OP(FENCE_PROBE)] = {EVIDENCE_NONE, .kind = HV_FENCE, .fence = FENCE_OP_PROBE},
    [HOSTD_OP(TRY_LEASE)] = {EVIDENCE_HA_ENABLED, .kind = HV_FENCE, .fence = FENCE_OP_LEASE},

    /* Requests that are not hypervisor jobs. */
    [HOSTD_OP(HELLO)] = {EVIDENCE_NONE, .serve = hostd_serve_hello},
    [HOSTD_OP(OPEN_FILE)] = {EVIDENCE_CONFIGURATION, .serve = hostd_serve_open},
    [HOSTD_OP(MARK_MEMBER)] = {EVIDENCE_NONE, .serve = hostd_serve_mark_member},
    [HOSTD_OP(SAVE_ROOTS)] = {EVIDENCE_SIGNED_CONTENT, .serve = hostd_serve_roots},
    [HOSTD_OP(SAVE_SETTINGS)] = {EVIDENCE_SIGNED_CONTENT, .serve = hostd_serve_settings},
    [HOSTD_OP(RECORD_CONSENT)] = {EVIDENCE_SIGNED_CONTENT, .serve = hostd_serve_consent},
    [HOSTD_OP(APPLY_CRLS)] = {EVIDENCE_NONE, .serve = hostd_serve_revoke},
    [HOSTD_OP(RENEW)] = {EVIDENCE_NONE, .serve = hostd_serve_renew},
    [HOSTD_OP(SIGN)] = {EVIDENCE_SIGNED_CONTENT, .serve = hostd_serve_sign},
    [HOSTD_OP(CHECK_CERTIFICATES)] = {EVIDENCE_NONE, .serve = hostd_serve_certificates},
    [HOSTD_OP(ROLL)] = {EVIDENCE_SIGNED_CONTENT, .serve = hostd_serve_roll},
    [HOSTD_OP(TAKE_GATE_EVENTS)] = {EVIDENCE_NONE, .serve = hostd_serve_gate_files},
    [HOSTD_OP(DOCTOR)] = {EVIDENCE_NONE, .serve = hostd_serve_doctor},
    [HOSTD_OP(LIST_EDITS)] = {EVIDENCE_NONE, .serve = hostd_serve_checks},
    [HOSTD_OP(GET_HUNG_MOUNT)] = {EVIDENCE_NONE, .serve = hostd_serve_hung_mount},
};

const struct operation *operation_find(unsigned number)
{
    if (number >= ARRAY_SIZE(operations) || operations[number].evidence == EVIDENCE_UNLISTED)
        return NULL;
    return &operations[number];
}
