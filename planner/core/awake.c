#include "planner/core/awake.h"

#include <stdarg.h>
#include <stdio.h>

#include "planner/core/constraints/lower.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/constraints/spare_order.h"
#include "planner/core/standby_bound.h"
#include "planner/core/wake.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define ENABLE_COMMAND "skein power enable"

static const char *const code_names[] = {
#define X(code) #code,
    AWAKE_CODES(X)
#undef X
};

/* ---- reasons ---- */

/* A refusal's text may have been cut within a character, which JSON cannot hold. */
static json_t *make_text(const char *text)
{
    for (size_t len = strlen(text);; len--) {
        json_t *string = json_stringn(text, len);
        if (string != NULL)
            return string;
    }
}

json_t *awake_reason_new(enum awake_code code, const char *format, ...)
{
    char message[2 * FIT_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    return json_pack("{s:s, s:o, s:n, s:n, s:n}", "code", code_names[code], "message",
                     make_text(message), "remedy", "command", "until");
}

json_t *awake_reason_advise(json_t *reason, const char *advice, const char *command)
{
    bool has_both = advice != NULL && command != NULL;
    _cleanup_(freep) char *remedy =
        xasprintf("%s%s%s", or_empty(advice), has_both ? ": " : "", or_empty(command));
    json_object_set_new(reason, "remedy", make_text(remedy));
    if (command != NULL)
        json_object_set_new(reason, "command", make_text(command));
    return reason;
}

json_t *awake_reason_from_refusal(enum awake_code code, const struct model_vm *vm,
                                  const struct fit_refusal *why)
{
    json_t *reason = NULL;
    if (why->code == FIT_WRITE_BUDGET)
        code = AWAKE_WRITE_BUDGET;
    if (vm != NULL)
        reason = awake_reason_new(code, "VM %s cannot leave it: %s", vm_label(vm), why->message);
    else
        reason = awake_reason_new(code, "%s", why->message);
    if (why->relax[0] == '\0')
        return reason;
    awake_reason_advise(reason, why->relax, NULL);
    /* A refusal's remedy has its command in parentheses. */
    const char *start = strstr(why->relax, "(skein "), *end = strrchr(why->relax, ')');
    if (start != NULL && end != NULL && end > start)
        json_object_set_new(reason, "command", json_stringn(start + 1, (size_t)(end - start - 1)));
    return reason;
}

enum awake_code awake_reason_code(const json_t *reason)
{
    for (size_t i = 0; i < ARRAY_SIZE(code_names); i++)
        if (json_path_equals(reason, "code", code_names[i]))
            return (enum awake_code)i;
    return AWAKE_NOT_EVALUATED;
}

/* ---- obstacles at any hour ---- */

static json_t *explain_not_allowed(const struct model_host *h)
{
    if (text_is(model_tag(&h->tags, "standby"), "never"))
        return awake_reason_advise(
            awake_reason_new(AWAKE_FORBIDDEN, "it has the tag standby=never"), "remove the tag",
            SHELL("skein host tag %s --remove standby", h->name));
    if (h->standby_allowed == TRI_YES)
        return NULL;
    if (text_is(h->stays_awake, AWAKE_ISSUER_DUTY))
        return awake_reason_advise(awake_reason_new(AWAKE_DUTY, AWAKE_ISSUER_DUTY),
                                   "tag the host with standby=prefer, and move that duty",
                                   ENABLE_COMMAND);
    if (h->stays_awake != NULL)
        return awake_reason_new(AWAKE_DUTY, "%s", h->stays_awake);
    if (h->standby_allowed == TRI_UNKNOWN)
        return awake_reason_advise(
            awake_reason_new(AWAKE_NO_DRIVER, "it has no BMC and no other power.driver"),
            "use skein power wake-on-lan, or add its BMC", "skein bmc add --help");
    return awake_reason_advise(
        awake_reason_new(AWAKE_FORBIDDEN, "power.standby is \"never\" in its agent.conf"),
        "remove that setting, and restart its agent", NULL);
}

/* While the reserve stays awake, so do all voters. */
static json_t *explain_vote(const struct model *m)
{
    json_t *reason = awake_reason_new(AWAKE_VOTER, "it is a voter");
    int n_voters = 0;
    for (int h = 0; h < m->n_hosts; h++)
        n_voters += m->hosts[h].voter == TRI_YES;
    if (n_voters > SLEEPING_RESERVE_VOTERS) {
        json_put_string(reason, "remedy", "run " ENABLE_COMMAND ", which reduces the voters");
        json_put_string(reason, "command", ENABLE_COMMAND);
        return reason;
    }
    if (n_voters == m->n_hosts)
        return awake_reason_advise(reason, "let one voter sleep", ENABLE_COMMAND);
    return reason;
}

static json_t *explain_spare_voter(const struct model_host *h, const struct model_host *spare)
{
    json_t *reason =
        awake_reason_new(AWAKE_VOTER, "it is a voter, and only voter %s may sleep", spare->name);
    if (spare_order_host_is_chosen(h) && !spare_order_host_is_chosen(spare))
        return awake_reason_advise(reason, "let it sleep instead", ENABLE_COMMAND);
    return reason;
}

/* Returns a reason if the quorum needs this voter because of another one. */
static json_t *explain_other_voter(const struct model *m, const struct model_host *h)
{
    for (const struct model_host *other = m->hosts; other < m->hosts + m->n_hosts; other++) {
        if (other == h || other->voter != TRI_YES)
            continue;
        if (other->spare_voter || other->state == HOST_STANDBY)
            return explain_spare_voter(h, other);
        if (other->state != HOST_UP && other->state != HOST_CORDONED)
            return awake_reason_new(AWAKE_VOTER, "it is a voter, and voter %s is %s", other->name,
                                    host_state_name(other->state));
    }
    return NULL;
}

json_t *awake_find_obstacle(const struct model *m, int host)
{
    const struct model_host *h = &m->hosts[host];
    struct fit_refusal pin;
    if (h->state != HOST_UP)
        return awake_reason_advise(awake_reason_new(AWAKE_OUT_OF_SERVICE,
                                                    "it is not in service (state: %s)",
                                                    host_state_name(h->state)),
                                   "return it to service", SHELL("skein restore %s", h->name));
    if (h->voter == TRI_YES && !sleeping_reserve_is_on(m))
        return explain_vote(m);

    json_t *reason = explain_not_allowed(h);
    if (reason != NULL)
        return reason;
    if (sleeping_reserve_host_has_pinned_vm(m, host, &pin))
        return awake_reason_from_refusal(AWAKE_PINNED_VM, NULL, &pin);
    if (host_vote_keeps_it_up(h))
        reason = explain_other_voter(m, h);
    if (reason != NULL)
        return reason;
    if (h->can_wake != TRI_YES)
        return awake_reason_advise(
            awake_reason_new(AWAKE_UNTESTED, "it has not passed a wake test"), "run the test",
            ENABLE_COMMAND);
    if (h->voter == TRI_YES && h->reserve_obstacle != NULL)
        return awake_reason_new(AWAKE_NO_WAKE_PATH, "it is a voter, and %s", h->reserve_obstacle);
    return NULL;
}

/* ---- capacity ---- */

json_t *awake_find_lack_of_capacity(const struct model *m, int host, int64_t n_plus)
{
    int asleep = 0;
    for (int h = 0; h < m->n_hosts; h++)
        asleep += m->hosts[h].state == HOST_STANDBY;
    /* A voter without another obstacle is not the spare voter only if the others are too small. */
    bool has_room = !host_vote_keeps_it_up(&m->hosts[host]) &&
                    standby_compute_bound(m, QUANTITY_UNKNOWN, n_plus) > asleep;
    if (has_room)
        return NULL;
    json_t *reason = NULL;
    if (n_plus > 0 && !sleeping_reserve_is_on(m))
        reason = awake_reason_new(AWAKE_CAPACITY,
                                  "the VMs and the N+%lld reserve need its memory, CPUs or vCPUs",
                                  (long long)n_plus);
    else
        reason = awake_reason_new(AWAKE_CAPACITY, "the VMs need its memory, CPUs or vCPUs");
    return awake_reason_advise(reason, "stop the VMs that are not needed at night",
                               "skein policy show office_hours");
}

/* ---- delays ---- */

static json_t *set_end(json_t *reason, msec until)
{
    json_put_string(reason, "until", TIME_TEXT(until / 1000 * 1000));
    return reason;
}

/* Returns the reason that ends later, and releases the other. Either may be NULL. */
static json_t *keep_later(json_t *a, json_t *b)
{
    bool keeps_a = b == NULL || (a != NULL && time_at(a, "until") >= time_at(b, "until"));
    json_decref(keeps_a ? b : a);
    return keeps_a ? a : b;
}

static json_t *explain_timer_of_vm(const struct model_vm *vm, const struct fit_refusal *why,
                                   msec now)
{
    bool is_held = why->code == FIT_HOLD;
    msec until = sat_add(now, why->amount);
    json_t *reason =
        awake_reason_new(is_held ? AWAKE_VM_HELD : AWAKE_VM_COOLDOWN, "its VM %s %s until %s",
                         vm_label(vm), is_held ? "is held" : "is in the cooldown after a migration",
                         TIME_TEXT(until / 1000 * 1000));
    return awake_reason_advise(
        set_end(reason, until), "wait, or release the VM",
        SHELL("skein vm release %s", shell_choose_vm_name_or_uuid(vm->name, vm->uuid)));
}

static json_t *explain_recent_wake_up(const struct model *m, int host, msec now)
{
    const struct model_host *h = &m->hosts[host];
    if (!wake_host_must_stay_up(m, host, now))
        return NULL;
    msec until = sat_add(h->woken_at, sat_mul(m->limits.min_up_seconds, 1000));
    json_t *reason =
        awake_reason_new(AWAKE_RECENTLY_WOKEN, "it was woken recently, and stays up until %s",
                         TIME_TEXT(until / 1000 * 1000));
    return awake_reason_advise(set_end(reason, until), "wait, or lower the setting limits.min_up_s",
                               NULL);
}

static json_t *find_other_work(const struct model *m, const struct model_host *h, msec now)
{
    if (h->needed_for != NULL)
        return awake_reason_advise(
            awake_reason_new(AWAKE_NEEDED, "a %s needs it", wake_describe_why_host_is_needed(h)),
            "wait for that work to end", "skein status");
    if (wake_any_drain_has_vms_to_move(m, now))
        return awake_reason_advise(awake_reason_new(AWAKE_NEEDED, "a drain may need it"),
                                   "wait for the drain to end", "skein status");
    if (h->implausible != NULL)
        return awake_reason_new(AWAKE_NO_DATA, "it reports implausible data: %s", h->implausible);
    for (const struct model_host *hot = m->hosts; hot < m->hosts + m->n_hosts; hot++)
        if (hot->thermal.air == THERMAL_AIR_HOT && (hot == h || host_sum_vm_memory_mib(m, hot) > 0))
            return awake_reason_advise(
                awake_reason_new(AWAKE_HOT_AIR, "the air at %s is too hot", hot->name),
                "restore the cooling", "skein cooling");
    return NULL;
}

json_t *awake_find_delay(const struct model *m, int host, msec now, msec cooldown_ms)
{
    const struct model_host *h = &m->hosts[host];
    json_t *work = find_other_work(m, h, now);
    if (work != NULL)
        return work;
    _cleanup_json_ json_t *timer = explain_recent_wake_up(m, host, now);
    for (int i = 0; i < h->n_vms; i++) {
        const struct model_vm *vm = &m->vms[h->vms[i]];
        struct fit_refusal why;
        if (!vm_takes_resources(vm))
            continue;
        enum fit_code code = fit_movable(m, h->vms[i], now, cooldown_ms, false, &why);
        if (code == FIT_HOLD || code == FIT_COOLDOWN)
            timer = keep_later(timer, explain_timer_of_vm(vm, &why, now));
        else if (code != FIT_OK)
            return awake_reason_from_refusal(AWAKE_VM_REFUSED, vm, &why);
    }
    return TAKE_PTR(timer);
}
