/* api/ha_protection.c - reports whether the protected VMs could restart after a host failure. */
#include "agent/core/api/ha.h"
#include "agent/core/api/metrics.h"
#include "agent/core/leader/protection.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/wake_test.h"

#define NAMED_VMS 10 /* in one finding */
#define FINDINGS_MAX 10

/* Returns why the VM could not restart, JSON null if it could, or NULL if it was not checked. */
static json_t *verdict_of(const struct protection *p, const Skein__VmRecord *vm)
{
    if (p == NULL || !protection_covers(vm))
        return NULL;
    json_t *shortfall = json_object_get(p->vms, vm->uuid);
    if (shortfall != NULL)
        return shortfall;
    size_t at = LOWER_BOUND(i, json_array_size(p->checked),
                            strcmp(json_string_value(json_array_get(p->checked, i)), vm->uuid) < 0);
    return text_is(json_string_value(json_array_get(p->checked, at)), vm->uuid) ? json_null()
                                                                                : NULL;
}

/* Returns the host that is out of service for a wake test, or NULL. */
static const char *find_host_in_wake_test(const struct state *state)
{
    Skein__HostAdmin *const *orders;
    for (size_t i = 0, n = admin_hosts(state_admin(state), &orders); i < n; i++) {
        const Skein__HostAdmin *order = orders[i];
        if (order->state == SKEIN__HOST_STATE__HOST_UP || order->vote == NULL)
            continue;
        if (starts_with(or_empty(order->vote->reason), WAKE_TEST_DRAIN_REASON))
            return order->host;
    }
    return NULL;
}

/* Returns a new reference. The planner does not know that a host in a wake test returns by itself,
 * so it would ask the operator to interrupt the test. */
static json_t *correct_remedy(json_t *shortfall, const char *tested)
{
    static const char *const capacity_codes[] = {"MEMORY", "VCPUS", "HOST_STATE", "NO_HOST"};
    const char *code = text_of(shortfall, "code");
    if (tested == NULL || !texts_contain_n(capacity_codes, ARRAY_SIZE(capacity_codes), code))
        return json_incref(shortfall);
    json_t *corrected = json_copy(shortfall);
    json_object_set_new(corrected, "remedy",
                        json_sprintf("wait for the wake test of %s to finish; if it was "
                                     "interrupted, run: skein power enable",
                                     tested));
    return corrected;
}

/* Returns a new list of the predicted restart failures, limited to running, protected VMs. */
static json_t *list_shortfalls(const struct api_context *c, const struct protection *p)
{
    const json_t *all = json_object_get(p->outcome, "shortfalls");
    const char *tested = find_host_in_wake_test(c->state);
    json_t *list = json_array();
    JSON_EACH (shortfall, all) {
        const Skein__VmRecord *vm = ha_vm(state_ha(c->state), text_of(shortfall, "uuid"));
        if (vm != NULL && protection_covers(vm))
            json_array_append_new(list, correct_remedy(shortfall, tested));
    }
    return list;
}

/* ---- GET /v1/ha ---- */

static void put_vm(const struct api_context *c, const struct protection *p, json_t *o)
{
    const Skein__VmRecord *vm = ha_vm(state_ha(c->state), text_of(o, "uuid"));
    json_t *verdict = vm != NULL ? verdict_of(p, vm) : NULL;
    json_t *order = p != NULL ? json_object_get(p->orders, text_of(o, "uuid")) : NULL;
    json_object_update_new(o,
                           json_pack("{s:o?, s:O?, s:O?}", "restartable",
                                     verdict != NULL ? json_boolean(json_is_null(verdict)) : NULL,
                                     "shortfall", verdict, "start_after", order));
}

/* Returns true if a protected VM has not been checked yet and the next check is expected soon. */
static bool is_pending(const struct api_context *c, const struct protection *p)
{
    if (p->is_slow || p->failure.code != ERR_OK)
        return false;
    Skein__VmRecord *const *vms = NULL;
    for (size_t i = ha_vms(state_ha(c->state), &vms); i-- > 0;)
        if (protection_covers(vms[i]) && verdict_of(p, vms[i]) == NULL)
            return true;
    return false;
}

static json_t *capacity_json(const struct api_context *c, const struct protection *p)
{
    json_t *shortfalls = list_shortfalls(c, p);
    return json_pack("{s:b, s:b, s:s?, s:I, s:I, s:o, s:O*}", "sufficient",
                     json_array_size(shortfalls) == 0, "pending", is_pending(c, p), "checked_at",
                     p->outcome != NULL ? TIME_TEXT(p->at) : NULL, "hosts",
                     json_integer_at_path(p->outcome, "hosts"), "hosts_checked",
                     json_integer_at_path(p->outcome, "hosts_checked"), "shortfalls", shortfalls,
                     "waits_for", json_object_get(p->outcome, "waits_for"));
}

void api_add_ha_restart_forecast(const struct api_context *c, json_t *ha)
{
    const struct protection *p = leader_get_ha_restart_forecast(c->duty, c->state);
    JSON_EACH (vm, json_object_get(ha, "vms"))
        put_vm(c, p, vm);
    json_object_set_new(ha, "capacity", p != NULL ? capacity_json(c, p) : json_null());
}

/* ---- findings and metrics ---- */

/* Builds the finding for the host of shortfalls[*at], and advances *at past that host's entries. */
static json_t *host_finding(const json_t *shortfalls, size_t *at)
{
    const json_t *first = json_array_get(shortfalls, *at);
    const char *host = text_of(first, "host");
    _cleanup_(buf_done) struct buf text = {0};
    size_t n = 0;
    buf_addf(&text, "if %s fails, ", host);
    for (; *at < json_array_size(shortfalls); ++*at) {
        const json_t *shortfall = json_array_get(shortfalls, *at);
        if (strcmp(text_of(shortfall, "host"), host) != 0)
            break;
        if (n++ < NAMED_VMS)
            buf_addf(&text, "%s%s", n > 1 ? ", " : "", text_of(shortfall, "vm"));
    }
    if (n > NAMED_VMS)
        buf_addf(&text, " and %zu more VMs", n - NAMED_VMS);
    buf_adds(&text, " cannot be restarted");
    if (n > 1)
        buf_addf(&text, "; for %s", text_of(first, "vm"));
    buf_addf(&text, ": %s", text_of(first, "reason"));
    json_t *finding = health_finding(CHECK_HA_SHORTFALL, host, api_text(text.data));
    json_object_set_new(finding, "extent", json_integer((json_int_t)n));
    if (text_of(first, "remedy")[0] != '\0')
        json_object_set(finding, "remedy", json_object_get(first, "remedy"));
    return finding;
}

static void check_shortfalls(const json_t *shortfalls, json_t *health)
{
    size_t at = 0, n = json_array_size(shortfalls);
    for (int findings = 0; at < n && findings < FINDINGS_MAX; findings++)
        json_array_append_new(health, host_finding(shortfalls, &at));
    if (at < n)
        api_add_finding(health, CHECK_HA_SHORTFALL, "hosts",
                        json_sprintf("%zu more VMs cannot be restarted if their host "
                                     "fails",
                                     n - at));
}

static void check_orders(const struct api_context *c, const struct protection *p, json_t *health)
{
    int findings = 0;
    JSON_EACH_MEMBER (uuid, order, p->orders) {
        const Skein__VmRecord *vm = ha_vm(state_ha(c->state), uuid);
        const char *problem = text_at(order, "problem");
        if (vm != NULL && problem != NULL && findings++ < FINDINGS_MAX)
            api_add_finding(health, CHECK_START_ORDER, vm->name,
                            json_sprintf("VM %s: %s", vm->name, problem));
    }
}

void api_add_ha_risk_findings(const struct api_context *c, json_t *summary, json_t *health)
{
    const struct protection *p = leader_get_ha_restart_forecast(c->duty, c->state);
    _cleanup_json_ json_t *shortfalls = p != NULL ? list_shortfalls(c, p) : NULL;
    json_object_set_new(summary, "at_risk", json_integer((json_int_t)json_array_size(shortfalls)));
    if (p == NULL)
        return;
    check_shortfalls(shortfalls, health);
    check_orders(c, p, health);
    if (p->failure.code == ERR_OK)
        return;
    _cleanup_(freep) char *text = xasprintf(
        "the leader cannot check whether the protected VMs would restart: %s", p->failure.msg);
    api_add_finding(health, CHECK_HA_UNCHECKED, "", api_text(text));
}

void api_write_ha_risk_metrics(const struct api_context *c, struct buf *b)
{
    const struct protection *p = leader_get_ha_restart_forecast(c->duty, c->state);
    _cleanup_json_ json_t *shortfalls = p != NULL ? list_shortfalls(c, p) : NULL;
    if (api_leads(c))
        metrics_single(b, "skein_ha_at_risk_vms", "gauge",
                       "Number of protected VMs that would not restart if their host failed. Only "
                       "the leader reports this metric.",
                       (double)json_array_size(shortfalls));
}
