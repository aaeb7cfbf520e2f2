/* reporter.c - the requests to the leader, and this host's claims. */
#include <stdio.h>

#include "agent/core/inventory/reporter_priv.h"
#include "agent/core/sites/sites.h"
#include "proto/base/order.h"
#include "proto/base/sorted.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* In a large fleet, the leader holds a series of settings back for up to a minute (leader/tell.c).
 */
#define TAGS_LAG_MS 90000
#define REQUEST_TIMEOUT_MS 3000
#define RETRY_MS 250 /* doubles with each failure, except while a claim waits */
#define RETRY_MAX_MS 30000
#define REPEAT_MS 30000 /* reports that were applied without effect, as in a full inventory */
/* The revision covers only records that name this host. The others are requested this often. */
#define FOREIGN_REFRESH_MS 60000

struct reporter *reporter_new(const struct view *view)
{
    struct reporter *r = xcalloc(1, sizeof *r);
    r->view = view;
    r->outdated = true;
    return r;
}

void reporter_free(struct reporter *r)
{
    if (r == NULL)
        return;
    reporter_vms_free(r);
    skein__inventory_synced__free_unpacked(r->synced, NULL);
    free(r->consent);
    free(r->gate_list);
    buf_done(&r->all_protected);
    for (size_t i = 0; i < r->n_claims; i++)
        disk_keys_done(&r->claims[i].disks);
    free(r->site);
    free(r->claims);
    free(r);
}

/* ---- what the leader has answered ---- */

bool reporter_is_synced(const struct reporter *r)
{
    return r->synced != NULL;
}

bool reporter_is_current(const struct reporter *r)
{
    return !r->outdated && r->request == 0;
}

const struct ha_consent *reporter_consent(const struct reporter *r)
{
    return r->consent;
}

const Skein__Vote *reporter_get_ha_enable_command(const struct reporter *r)
{
    return r->consent != NULL ? r->synced->consent : NULL;
}

const Skein__Vote *reporter_get_ha_disable_command(const struct reporter *r)
{
    return r->synced != NULL ? r->synced->disable_command : NULL;
}

const char *reporter_consent_problem(const struct reporter *r)
{
    bool refused = r->synced != NULL && r->synced->consent != NULL && r->consent == NULL;
    return refused ? r->consent_problem.msg : NULL;
}

const Skein__ClusterPower *reporter_get_cluster_shutdown_or_start(const struct reporter *r)
{
    return r->synced != NULL ? r->synced->power : NULL;
}

DEFINE_TEXT_ORDER(compare_records, Skein__VmRecord *, ->uuid)

size_t reporter_records(const struct reporter *r, Skein__VmRecord *const **ret)
{
    *ret = r->synced != NULL ? r->synced->vms : NULL;
    return r->synced != NULL ? r->synced->n_vms : 0;
}

const Skein__VmRecord *reporter_record(const struct reporter *r, const char *uuid)
{
    Skein__VmRecord *const *records;
    size_t n = reporter_records(r, &records);
    size_t at = LOWER_BOUND(i, n, strcmp(records[i]->uuid, uuid) < 0);
    return at < n && strcmp(records[at]->uuid, uuid) == 0 ? records[at] : NULL;
}

static bool names_host(const Skein__VmRecord *record, const char *host)
{
    return strcmp(record->host, host) == 0 || ha_holder(record, host) != NULL ||
           ha_is_superseded(record, host);
}

/* The UUIDs of this host's VMs whose records the leader would not send unasked. ret may be NULL. */
static size_t list_foreign(const struct reporter *r, const char *host, char **ret)
{
    size_t n = 0;
    for (size_t i = 0; i < r->n_vms; i++) {
        const Skein__VmRecord *record = reporter_record(r, r->vms[i].uuid);
        if (r->vms[i].detail == NULL || (record != NULL && names_host(record, host)))
            continue;
        if (ret != NULL)
            ret[n] = r->vms[i].uuid;
        n++;
    }
    return n;
}

static void verify_consent(struct reporter *r, struct step *s)
{
    free(TAKE_PTR(r->consent));
    r->consent_trust = s->conf->trust_number;
    if (r->synced->consent == NULL)
        return;
    r->consent = xcalloc(1, sizeof *r->consent);
    if (ha_consent_verify(s->conf->trust, s->conf->cluster_uuid, r->synced->consent, s->now.wall,
                          r->consent, &r->consent_problem) < 0)
        free(TAKE_PTR(r->consent));
}

static bool is_well_formed(const Skein__InventorySynced *m)
{
    for (size_t i = 0; i < m->n_vms; i++)
        if (!ha_record_is_complete(m->vms[i]))
            return false;
    return m->host != NULL;
}

/* Without this list, the gate of a host whose agent is down would accept any VM of another host.
 * Returns false if the list is outdated and must be requested. */
static bool take_all_protected(struct reporter *r, const Skein__InventorySynced *m)
{
    bool needed = m->has_protected_revision;
    if (needed && (r->request_is_statement || m->protected_revision == r->all_revision))
        return m->protected_revision == r->all_revision;
    buf_done(&r->all_protected);
    r->all_revision = needed ? m->protected_revision : 0;
    for (size_t i = 0; needed && i < m->n_protected_uuids; i++)
        if (uuid_is_valid(m->protected_uuids[i])) {
            buf_adds(&r->all_protected, m->protected_uuids[i]);
            buf_adds(&r->all_protected, "\n");
        }
    for (size_t i = 0; needed && i < m->n_protected_disks; i++)
        disk_key_append(&r->all_protected, m->protected_disks[i], '\n');
    return true;
}

static void take_synced(struct reporter *r, struct step *s, const Skein__InventorySynced *m)
{
    bool same_consent = r->consent != NULL && m->consent != NULL &&
                        codec_equal(&m->consent->base, &r->synced->consent->base);
    skein__inventory_synced__free_unpacked(r->synced, NULL);
    r->synced = (Skein__InventorySynced *)codec_copy(&m->base);
    if (m->n_vms > 0)
        qsort(r->synced->vms, m->n_vms, sizeof(Skein__VmRecord *), compare_records);
    if (!same_consent) {
        verify_consent(r, s);
        r->consent_number++;
        r->tags_due_by = s->now.mono + TAGS_LAG_MS;
    }
    r->synced_at = s->now.mono;
    r->has_foreign = !r->request_is_statement || list_foreign(r, s->conf->host, NULL) == 0;
    r->outdated = !take_all_protected(r, m) || !r->has_foreign || r->announced > m->revision;
    r->announced = 0;
    r->backoff = 0;
}

/* ---- claims ---- */

static struct claim *find_claim(const struct reporter *r, uint64_t handle)
{
    return FIND_BY_VALUE(r->claims, r->n_claims, handle, handle);
}

static struct claim *waiting_claim(const struct reporter *r)
{
    for (size_t i = 0; i < r->n_claims; i++)
        if (r->claims[i].state == CLAIM_WAITING && !r->claims[i].ended)
            return &r->claims[i];
    return NULL;
}

static struct claim *add_claim(struct reporter *r, const char *uuid, Skein__ClaimKind kind)
{
    ARRAY_RESERVE(r->claims, r->cap_claims, r->n_claims + 1);
    struct claim *c = &r->claims[r->n_claims++];
    *c = (struct claim){.handle = ++r->last_handle, .kind = kind};
    snprintf(c->uuid, sizeof c->uuid, "%s", uuid);
    return c;
}

uint64_t reporter_claim(struct reporter *r, struct step *s, const char *uuid, Skein__ClaimKind kind,
                        uint64_t fingerprint)
{
    add_claim(r, uuid, kind)->fingerprint = fingerprint;
    reporter_tick(r, s);
    return r->last_handle;
}

uint64_t reporter_claim_start(struct reporter *r, struct step *s, const char *uuid,
                              const struct disk_keys *disks)
{
    struct claim *c = add_claim(r, uuid, HA_CLAIM(START));
    for (size_t i = 0; i < disks->n; i++)
        disk_keys_add(&c->disks, disks->items[i]);
    reporter_tick(r, s);
    return r->last_handle;
}

uint64_t reporter_claim_boot_start(struct reporter *r, struct step *s, const char *uuid)
{
    const struct local_vm *vm = reporter_vms_find(r, uuid);
    struct claim *c = add_claim(r, uuid, HA_CLAIM(START));
    c->at_boot = true;
    for (size_t i = 0; vm != NULL && i < vm->disks.n; i++)
        disk_keys_add(&c->disks, vm->disks.items[i]);
    reporter_tick(r, s);
    return r->last_handle;
}

Skein__WrittenDisks reporter_describe_disks(const struct reporter *r, const struct disk_keys *keys)
{
    Skein__WrittenDisks disks = SKEIN__WRITTEN_DISKS__INIT;
    disks.keys = keys->items;
    disks.n_keys = keys->n;
    disks.site = r->site;
    return disks;
}

int reporter_claim_result(const struct reporter *r, uint64_t handle, struct err *err)
{
    const struct claim *c = find_claim(r, handle);
    REQUIRE(c != NULL);
    if (c->state != CLAIM_REFUSED)
        return c->state == CLAIM_GRANTED;
    *err = c->refusal;
    return -(int)err->code;
}

void reporter_claim_end(struct reporter *r, uint64_t handle)
{
    struct claim *c = find_claim(r, handle);
    if (c == NULL || c->ended)
        return;
    c->ended = true;
    c->ended_in = r->begun;
}

void reporter_gate_stored(struct reporter *r, const char *list)
{
    replace_copy(&r->gate_list, list);
    r->dirty = true;
}

/* ---- requests ---- */

static void send_request(struct reporter *r, struct step *s, Skein__InventorySync *sync)
{
    Skein__Request request = SKEIN__REQUEST__INIT;
    request.kind_case = SKEIN__REQUEST__KIND_INVENTORY;
    request.inventory = sync;
    r->request = effect_request(s, OWNER_INVENTORY, r->leader, &request);
    r->request_is_statement = sync->statement != NULL;
    r->request_deadline = s->now.mono + REQUEST_TIMEOUT_MS;
}

static void send_query(struct reporter *r, struct step *s)
{
    Skein__InventorySync sync = SKEIN__INVENTORY_SYNC__INIT;
    _cleanup_(freep) char **uuids = xcalloc(r->n_vms + 1, sizeof *uuids);
    CODEC_SET(&sync, protected_revision, r->all_revision);
    sync.uuids = uuids;
    sync.n_uuids = list_foreign(r, s->conf->host, uuids);
    r->request_claim = 0;
    send_request(r, s, &sync);
}

static void retry_later(struct reporter *r, struct step *s, const char *why)
{
    effect_trace(s, "inventory: %s", why);
    r->request = 0;
    r->outdated = true;
    r->backoff = MIN(MAX(2 * r->backoff, (msec)RETRY_MS), (msec)RETRY_MAX_MS);
    r->next_at = s->now.mono + r->backoff;
    r->claim_next_at = s->now.mono + RETRY_MS;
}

static void send_statement(struct reporter *r, struct step *s, Skein__HostStatement *m)
{
    struct err err;
    Skein__InventorySync sync = SKEIN__INVENTORY_SYNC__INIT;
    CODEC_SET(m, sequence, r->synced->host->sequence + 1);
    CODEC_SET(m, boot, r->observed != 0 ? r->boot : s->conf->boot);
    if (host_signed_make(s->conf->trust, s->conf->host, &m->base, s->now.wall, &sync.statement,
                         &err) < 0) {
        retry_later(r, s, err.msg);
        return;
    }
    send_request(r, s, &sync);
    host_signed_free(sync.statement);
}

static void send_claim(struct reporter *r, struct step *s, struct claim *c)
{
    Skein__VmClaim claim = SKEIN__VM_CLAIM__INIT, *claims[] = {&claim};
    Skein__HostStatement m = SKEIN__HOST_STATEMENT__INIT;
    Skein__WrittenDisks disks = reporter_describe_disks(r, &c->disks);
    if (disks.n_keys > 0)
        claim.disks = &disks;
    claim.uuid = c->uuid;
    CODEC_SET(&claim, kind, c->kind);
    CODEC_SET(&claim, fingerprint, c->fingerprint);
    claim.has_at_boot = claim.at_boot = c->at_boot;
    m.claims = claims;
    m.n_claims = 1;
    r->request_claim = c->handle;
    r->request_digest = 0;
    send_statement(r, s, &m);
}

/* The voters may have lost the records of the hosts that joined last (ha/whole.h). */
static void name_known_hosts(const struct reporter *r, const struct step *s,
                             Skein__HostStatement *m)
{
    /* A new agent's view still lacks the silent hosts that it remembers. */
    _cleanup_json_ json_t *remembered = view_hosts(r->view, s->conf->host, s->now);
    JSON_EACH (host, json_object_get(remembered, "hosts"))
        ARRAY_PUSH(m->known_hosts, m->n_known_hosts, xstrdup(text_of(host, "name")));
}

/* A statement without reports closes this host's loss. */
static void send_reports(struct reporter *r, struct step *s)
{
    Skein__HostStatement *m = xmalloc(sizeof *m);
    skein__host_statement__init(m);
    reporter_vms_report(r, s, m);
    if (r->synced->host->unheard)
        name_known_hosts(r, s, m);
    r->dirty = false;
    r->request_claim = 0;
    r->request_digest = reporter_digest(&m->base);
    bool repeated = r->request_digest == r->applied_digest && s->now.mono < r->repeat_at;
    if (m->n_vms == 0)
        r->applied_digest = 0;
    if ((m->n_vms > 0 && !repeated) || ha_is_lost(r->synced->host) || r->synced->host->unheard)
        send_statement(r, s, m);
    skein__host_statement__free_unpacked(m, NULL);
}

/* True if the answer would be the same the next time. */
static bool is_refusal(enum err_code code)
{
    return code == ERR_CONFLICT || code == ERR_EXISTS || code == ERR_DENIED || code == ERR_LIMIT ||
           code == ERR_INVALID;
}

void reporter_reply(struct reporter *r, struct step *s, const char *from, const Skein__Reply *reply)
{
    if (r->request == 0 || reply->id != r->request || strcmp(from, r->leader) != 0)
        return;
    struct claim *claim = find_claim(r, r->request_claim);
    enum err_code code = reply->code != NULL ? err_from_name(reply->code) : ERR_OK;
    const char *message = reply->message != NULL ? reply->message : "the reply is malformed";
    r->request = 0;
    r->dirty = true;
    if (claim != NULL && is_refusal(code)) {
        claim->state = CLAIM_REFUSED;
        err_set(&claim->refusal, code, "%s", message);
    } else if (reply->kind_case != SKEIN__REPLY__KIND_INVENTORY ||
               !is_well_formed(reply->inventory)) {
        retry_later(r, s, message);
    } else {
        if (claim != NULL)
            claim->state = CLAIM_GRANTED;
        if (r->request_is_statement) {
            r->applied_digest = r->request_digest;
            r->repeat_at = s->now.mono + REPEAT_MS;
        }
        take_synced(r, s, reply->inventory);
    }
    reporter_tick(r, s);
}

/* ---- events ---- */

void reporter_leader(struct reporter *r, const char *leader)
{
    snprintf(r->leader, sizeof r->leader, "%s", leader);
    r->request = r->announced = r->applied_digest = 0;
    r->backoff = r->next_at = r->claim_next_at = 0;
    r->outdated = true;
}

void reporter_revision(struct reporter *r, uint64_t revision)
{
    if (r->synced != NULL && revision <= r->synced->revision)
        return;
    if (revision > r->announced)
        r->next_at = 0;
    r->announced = revision;
    r->outdated = r->outdated || revision > 0;
}

/* If the voters have lost their state, the log index (the revision) restarts from zero. Reset the
 * cached revisions in that case, or every new revision would look outdated. */
void reporter_on_leader_update(struct reporter *r, const Skein__Bulletin *bulletin)
{
    if (r->synced != NULL && bulletin->index < r->synced->revision) {
        r->synced->revision = r->all_revision = r->announced = r->applied_digest = 0;
        r->outdated = true;
    }
    reporter_revision(r, bulletin->inventory_revision);
}

void reporter_observation_begins(struct reporter *r)
{
    r->begun++;
}

void reporter_observed(struct reporter *r, struct step *s)
{
    size_t kept = 0;
    if (s->conf->trust->sign_as_host == NULL)
        return;
    r->observed = r->begun;
    r->dirty = true;
    _cleanup_json_ json_t *sites = sites_read(s->conf->settings);
    replace_copy(&r->site, sites_of_host(sites, r->view, s->conf->host));
    if (s->now.mono >= r->tags_due_by)
        r->tags_due_by = 0;
    reporter_vms_observe(r, s);
    for (size_t i = 0; i < r->n_claims; i++) {
        const struct claim *c = &r->claims[i];
        if (!c->ended || c->ended_in >= r->observed)
            r->claims[kept++] = *c;
        else
            disk_keys_done(&r->claims[i].disks);
    }
    r->n_claims = kept;
    if (r->synced != NULL && r->consent_trust != s->conf->trust_number)
        verify_consent(r, s);
    /* The first query may have been sent before any VM was known. */
    if (r->synced != NULL && (!r->compared || s->now.mono - r->synced_at >= FOREIGN_REFRESH_MS) &&
        list_foreign(r, s->conf->host, NULL) > 0) {
        r->outdated = true;
        r->has_foreign = r->has_foreign && r->compared;
    }
    r->compared = true;
    reporter_tick(r, s);
}

msec reporter_deadline(const struct reporter *r)
{
    if (r->request != 0)
        return r->request_deadline;
    if (r->leader[0] == '\0')
        return INT64_MAX;
    if (waiting_claim(r) != NULL)
        return r->claim_next_at;
    return r->observed != 0 && (r->outdated || r->dirty) ? r->next_at : INT64_MAX;
}

void reporter_tick(struct reporter *r, struct step *s)
{
    if (r->request != 0 && s->now.mono >= r->request_deadline)
        retry_later(r, s, "the leader did not answer in time");
    if (r->dirty && r->synced != NULL) {
        reporter_ends_ask(r, s);
        reporter_vms_read(r, s);
    }
    if (r->request != 0 || s->now.mono < reporter_deadline(r))
        return;
    struct claim *claim = waiting_claim(r);
    if (r->outdated)
        send_query(r, s);
    else if (claim != NULL)
        send_claim(r, s, claim);
    else
        send_reports(r, s);
}
