#include "agent/core/plan/work.h"

#include "agent/core/plan/plan.h"

/* docs/reference/plan-classes.md is generated from these rows. */
static const struct work kinds[WORK_KINDS] = {
    [WORK_RECOVERY] = {.name = "recovery",
                       .class = "recovery",
                       .purpose = "Restart the VMs of a failed host",
                       .priority = 1,
                       .reserved_plans = 7,
                       .approval = APPROVAL_HA,
                       .overrides_holds = true,
                       .passes_ha_freeze = true,
                       .passes_breaker = true,
                       .never_waits = true},
    [WORK_MAKE_ROOM] = {.name = "make-room",
                        .class = "make-room",
                        .purpose = "Migrate VMs so that the VMs of a failed host can restart",
                        .priority = 1,
                        .reserved_plans = 1,
                        .approval = APPROVAL_HA},
    [WORK_WAKE] = {.name = "wake",
                   .class = "wake",
                   .purpose = "Wake hosts from standby without a policy",
                   .priority = 1,
                   .reserved_plans = 4,
                   .approval = APPROVAL_STANDBY,
                   .passes_breaker = true,
                   .never_waits = true},
    [WORK_EMERGENCY] = {.name = "emergency",
                        .class = "thermal",
                        .purpose = "Respond to a cooling failure",
                        .priority = 1,
                        .reserved_plans = 4,
                        .approval = APPROVAL_USER,
                        .scope = SCOPE_HOSTS,
                        .hourly_limit = HOURLY_OWN_CLASS,
                        .passes_breaker = true,
                        .protects = true},
    [WORK_SAFETY] = {.name = "safety",
                     .class = "safety",
                     .purpose =
                         "Repair rule violations, or return a guest that has stopped answering",
                     .priority = 2,
                     .reserved_plans = 2,
                     .approval = APPROVAL_USER,
                     .scope = SCOPE_POLICY,
                     .overrides_holds = true,
                     .skips_debouncing = true,
                     .protects = true},
    [WORK_DRAIN] = {.name = "drain",
                    .class = "drain",
                    .purpose = "Empty hosts",
                    .priority = 3,
                    .reserved_plans = 5,
                    .approval = APPROVAL_USER,
                    .scope = SCOPE_DRAIN,
                    .overrides_holds = true,
                    .skips_debouncing = true},
    [WORK_THERMAL] = {.name = "thermal",
                      .class = "thermal",
                      .purpose = "Cool hot hosts",
                      .priority = 4,
                      .reserved_plans = 2,
                      .approval = APPROVAL_USER,
                      .scope = SCOPE_HOSTS,
                      .hourly_limit = HOURLY_OWN_CLASS,
                      .protects = true},
    [WORK_USER] = {.name = "user",
                   .class = "user",
                   .purpose = "Migrate or start a VM at a user's request",
                   .priority = 5,
                   .approval = APPROVAL_REQUEST,
                   .overrides_holds = true,
                   .passes_breaker = true,
                   .skips_debouncing = true},
    [WORK_ROLLBACK] = {.name = "rollback",
                       .class = "rollback",
                       .purpose = "Undo a plan",
                       .priority = 5,
                       .approval = APPROVAL_REQUEST,
                       .passes_breaker = true},
    [WORK_DRILL] = {.name = "drill",
                    .class = "drill",
                    .purpose = "Test that a host wakes from standby",
                    .priority = 5,
                    .approval = APPROVAL_REQUEST,
                    .passes_breaker = true},
    [WORK_RESTORE] = {.name = "restore",
                      .class = "restore",
                      .purpose = "Return VMs to a host after a drain",
                      .priority = 5,
                      .reserved_plans = 2,
                      .approval = APPROVAL_USER},
    [WORK_START] =
        {.name = "start",
         .class = "start",
         .purpose =
             "Start VMs again after a drain, the end of their policy, or the return of their host",
         .priority = 5,
         .reserved_plans = 1,
         .approval = APPROVAL_SHUTDOWN,
         .passes_breaker = true},
    [WORK_RELIEF] = {.name = "relief",
                     .class = "optimise",
                     .purpose = "Relieve an urgent or saturated host, or wake a host",
                     .priority = 6,
                     .reserved_plans = 2,
                     .approval = APPROVAL_USER,
                     .scope = SCOPE_POLICY,
                     .hourly_limit = HOURLY_ALL,
                     .is_preference = true},
    [WORK_VM_POWER] = {.name = "vm-power",
                       .class = "optimise",
                       .purpose = "Stop or start VMs for a policy",
                       .priority = 6,
                       .reserved_plans = 1,
                       .approval = APPROVAL_USER,
                       .scope = SCOPE_POLICY,
                       .passes_breaker = true},
    [WORK_OPTIMISE] = {.name = "optimise",
                       .class = "optimise",
                       .purpose = "Balance load or save energy",
                       .priority = 7,
                       .reserved_plans = 1,
                       .approval = APPROVAL_USER,
                       .scope = SCOPE_POLICY,
                       .hourly_limit = HOURLY_ALL,
                       .is_preference = true},
};

const struct work *work_get(enum work_kind kind)
{
    return &kinds[kind];
}

bool work_is_urgent(enum work_kind kind)
{
    return kinds[kind].priority < kinds[WORK_USER].priority;
}

enum work_kind work_kind_of_class(const char *class)
{
    /* If two kinds share a class, the less urgent one is the ordinary kind. */
    for (unsigned kind = WORK_KINDS; kind-- > 0;)
        if (strcmp(kinds[kind].class, class) == 0)
            return (enum work_kind)kind;
    return WORK_OPTIMISE;
}

enum work_kind work_kind_of(const struct plan_body *body)
{
    if (body->emergency)
        return WORK_EMERGENCY;
    enum work_kind kind = work_kind_of_class(body->class);
    if (kind == WORK_OPTIMISE && body->vm_power)
        return WORK_VM_POWER;
    bool relieves = (body->urgent || body->has_wake) && !body->has_standby;
    if (kind == WORK_OPTIMISE && relieves)
        return WORK_RELIEF;
    return kind;
}

const struct work *work_of(const struct plan_body *body)
{
    return &kinds[work_kind_of(body)];
}
