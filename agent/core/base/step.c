#include "agent/core/base/step.h"

#include <stdarg.h>
#include <stdio.h>

#include "agent/core/base/future_snapshot.h"
#include "agent/core/base/memory.h"
#include "proto/base/texts.h"
#include "proto/codec.h"
#include "proto/fence.pb-c.h"

unsigned *snapshot_share(unsigned **holders)
{
    if (*holders == NULL)
        *holders = xmemdup(&(unsigned){1}, sizeof **holders);
    ++**holders;
    return *holders;
}

void snapshot_release(char *text, unsigned *holders)
{
    if (holders != NULL && --*holders > 0)
        return;
    free(text);
    free(holders);
}

void evaluation_free(struct evaluation *e)
{
    if (e == NULL)
        return;
    snapshot_release(e->snapshot, e->snapshot_holders);
    future_snapshot_release(e->future);
    free(e->policy);
    free(e->source);
    json_decref(e->request);
    free(e->request_text);
    free(e->validate);
    free(e);
}

static struct effect *effect_add(struct step *s, enum effect_kind kind, const char *key)
{
    struct effects *out = s->out;
    return ARRAY_APPEND(out->items, out->n, out->cap,
                        (struct effect){.kind = kind, .key = key != NULL ? xstrdup(key) : NULL});
}

static uint64_t token_new(struct step *s, enum owner owner)
{
    return ++*s->next_token << OWNER_BITS | owner;
}

void effect_send(struct step *s, const char *host, const Skein__Frame *frame)
{
    struct effect *e = effect_add(s, EFFECT_SEND, host);
    e->data = codec_pack(&frame->base, &e->len);
}

void effect_gossip(struct step *s, const char *host, const Skein__Frame *frame)
{
    effect_send(s, host, frame);
    s->out->items[s->out->n - 1].gossip = true;
}

uint64_t effect_request(struct step *s, enum owner owner, const char *host, Skein__Request *request)
{
    Skein__Frame frame = SKEIN__FRAME__INIT;
    CODEC_SET(request, id, token_new(s, owner));
    frame.kind_case = SKEIN__FRAME__KIND_REQUEST;
    frame.request = request;
    effect_send(s, host, &frame);
    return request->id;
}

void effect_reply(struct step *s, const char *host, uint64_t id, Skein__Reply *reply,
                  const struct err *err)
{
    Skein__Frame frame = SKEIN__FRAME__INIT;
    Skein__Reply empty = SKEIN__REPLY__INIT;
    if (reply == NULL)
        reply = &empty;
    CODEC_SET(reply, id, id);
    if (err != NULL && err->code != ERR_OK) {
        reply->code = (char *)err_name(err->code);
        reply->message = (char *)err->msg;
        reply->cause = (char *)err->cause;
    }
    frame.kind_case = SKEIN__FRAME__KIND_REPLY;
    frame.reply = reply;
    effect_send(s, host, &frame);
}

void entry_set_marks(Skein__Entry *entry)
{
    CODEC_SET(entry, with_ha_rules, true);
    CODEC_SET(entry, with_disks, true);
    CODEC_SET(entry, with_claims, true);
    CODEC_SET(entry, with_large_tables, true);
    CODEC_SET(entry, with_reserves, true);
    CODEC_SET(entry, with_stopped_vms, true);
}

uint64_t effect_propose(struct step *s, enum owner owner, Skein__Entry *entry)
{
    struct effect *e = effect_add(s, EFFECT_PROPOSE, NULL);
    CODEC_SET(entry, at_ms, (uint64_t)s->now.wall);
    if (s->cluster_version < CLUSTER_VERSION_0_8)
        entry_set_marks(entry);
    if (s->now.clock.speed_milli != 0) /* only with skein-sim; see timer.h */
        CODEC_SET(entry, speed_milli, s->now.clock.speed_milli);
    entry->proposer = (char *)s->conf->host;
    e->token = token_new(s, owner);
    e->data = codec_pack(&entry->base, &e->len);
    return e->token;
}

void effect_journal(struct step *s, const char *key, const Skein__JournalRecord *record)
{
    struct effect *e = effect_add(s, EFFECT_JOURNAL, key);
    if (record != NULL)
        e->data = codec_pack(&record->base, &e->len);
}

static bool is_refusal(const char *event)
{
    return ends_with(event, ".refused") || strcmp(event, "report.conflict") == 0;
}

void effect_audit(struct step *s, const char *event, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    json_error_t where;
    json_t *record = json_vpack_ex(&where, 0, fmt, ap);
    va_end(ap);
    if (record == NULL) /* a name that is no UTF-8 never gets this far: codec and parsers check */
        record = json_pack("{s:s}", "defect", where.text);
    json_object_set_new(record, "at", json_string(TIME_TEXT(s->now.wall)));
    json_object_set_new(record, "host", json_string(s->conf->host));
    json_object_set_new(record, "event", json_string(event));
    if (s->refusals != NULL && is_refusal(event))
        record = refusals_take(s->refusals, s->now.mono, record);
    if (record != NULL)
        effect_add(s, EFFECT_AUDIT, NULL)->record = record;
}

void effect_refusals_due(struct step *s, struct refusals *refusals)
{
    json_t *record;
    while ((record = refusals_due(refusals, s->now.mono)) != NULL)
        effect_add(s, EFFECT_AUDIT, NULL)->record = record;
}

void effect_snapshot(struct step *s, const char *digest, const char *text, size_t len)
{
    struct effect *e = effect_add(s, EFFECT_SNAPSHOT, digest);
    e->data = xmemdup(text, len);
    e->len = len;
}

uint64_t effect_job(struct step *s, enum owner owner, struct hv_job *job)
{
    struct effect *e = effect_add(s, EFFECT_JOB, NULL);
    e->token = job->id = token_new(s, owner);
    e->job = xmalloc(sizeof *job);
    *e->job = hv_job_take(job);
    return e->token;
}

uint64_t effect_evaluate(struct step *s, enum owner owner, struct evaluation *evaluation)
{
    const struct effect e = {
        .kind = EFFECT_EVALUATE, .token = token_new(s, owner), .evaluation = evaluation};
    if (evaluation->future != NULL)
        future_snapshot_emit(s, e);
    else
        ARRAY_APPEND(s->out->items, s->out->n, s->out->cap, e);
    return e.token;
}

void effect_answer_text(struct step *s, uint64_t token, unsigned status, char *text, size_t len)
{
    struct effect *e = effect_add(s, EFFECT_ANSWER, NULL);
    e->token = token;
    e->status = status;
    e->data = (uint8_t *)text;
    e->len = len;
}

void effect_answer(struct step *s, uint64_t token, unsigned status, json_t *body)
{
    char *text = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(body);
    REQUIRE(text != NULL);
    effect_answer_text(s, token, status, text, strlen(text));
}

void effect_dial(struct step *s, enum effect_kind kind, const char *key)
{
    effect_add(s, kind, key);
}

void effect_voters(struct step *s, const Skein__VoterGroups *lineage)
{
    struct effect *e = effect_add(s, EFFECT_VOTERS, NULL);
    if (lineage != NULL)
        e->data = voter_history_pack(lineage, &e->len);
}

void effect_yield(struct step *s, const char *host)
{
    effect_add(s, EFFECT_YIELD, host);
}

void effect_roll(struct step *s, const char *asker, const struct roll_task *task,
                 const Skein__RollAsk *ask)
{
    struct effect *e = effect_add(s, EFFECT_ROLL, asker);
    e->len = sizeof *task + skein__roll_ask__get_packed_size(ask);
    e->data = xmalloc(e->len);
    memcpy(e->data, task, sizeof *task);
    skein__roll_ask__pack(ask, e->data + sizeof *task);
}

static void add_line(struct step *s, enum effect_kind kind, const char *fmt, va_list ap)
{
    char line[512];
    vsnprintf(line, sizeof line, fmt, ap);
    effect_add(s, kind, line);
}

void effect_notice(struct step *s, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    add_line(s, EFFECT_NOTICE, fmt, ap);
    va_end(ap);
}

void effect_trace(struct step *s, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    add_line(s, EFFECT_TRACE, fmt, ap);
    va_end(ap);
}

void effects_clear(struct effects *effects)
{
    for (size_t i = 0; i < effects->n; i++) {
        struct effect *e = &effects->items[i];
        free(e->key);
        free(e->data);
        json_decref(e->record);
        if (e->job != NULL)
            hv_job_done(e->job);
        free(e->job);
        evaluation_free(e->evaluation);
    }
    free(effects->items);
    *effects = (struct effects){0};
}

/* Either may be NULL. */
static ProtobufCMessage *lay_over(const void *under, const void *over)
{
    if (under == NULL || over == NULL)
        return under != over ? codec_copy(under != NULL ? under : over) : NULL;
    return codec_merge(under, over);
}

/* A host without another power driver can enter standby once it has the record of its own BMC. */
static void enable_bmc_driver(Skein__HostCapability *c, const char *host)
{
    if (c == NULL || !text_is(c->power, "off") || !texts_contain_n(c->bmcs, c->n_bmcs, host))
        return;
    replace_copy(&c->power, "bmc");
    free(TAKE_PTR(c->wake_mac)); /* so that a waker with the driver "suspend" uses the BMC */
    CODEC_SET(c, can_wake, 1);
    if (!c->has_standby_allowed)
        CODEC_SET(c, standby_allowed, 1);
}

/* Only the hypervisor knows VMs, and they are nearly all of it: copied, not by way of the wire. */
Skein__HostDetail *step_own_detail(const struct step *s, const Skein__HostDetail *observed)
{
    const Skein__HostDetail *own = s->conf->own;
    Skein__HostDetail vms = *observed;
    vms.summary = NULL;
    vms.capability = NULL;
    Skein__HostDetail *detail = (Skein__HostDetail *)codec_copy(&vms.base);
    detail->summary = (Skein__HostSummary *)lay_over(observed->summary, own->summary);
    detail->capability = (Skein__HostCapability *)lay_over(observed->capability, own->capability);
    /* A simulated host boots without the machine on which its agent runs. */
    if (observed->capability != NULL && observed->capability->has_boot)
        CODEC_SET(detail->capability, boot, s->conf->boot + observed->capability->boot);
    enable_bmc_driver(detail->capability, s->conf->host);
    uint64_t own_use_mib = observed->summary != NULL ? observed->summary->memory_reserved_mib : 0;
    /* A manager has its own accounting of what its hosts need for themselves. */
    memory_account(detail, s->conf->manager.name == NULL, own_use_mib);
    return detail;
}

bool step_votes(const struct node_conf *conf, const char *host)
{
    return texts_contain_n(conf->voters, conf->n_voters, host) &&
           (conf->group.number == 0 || strcmp(host, conf->host) != 0 || conf->seated);
}

/* SplitMix64 (Steele, Lea, Flood, OOPSLA 2014). */
uint64_t step_random(struct step *s)
{
    uint64_t z = *s->rng += 0x9e3779b97f4a7c15u;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9u;
    z = (z ^ z >> 27) * 0x94d049bb133111ebu;
    return z ^ z >> 31;
}

void step_random_hex(struct step *s, char *ret, size_t digits)
{
    for (size_t i = 0; i < digits; i++)
        ret[i] = "0123456789abcdef"[step_random(s) & 15];
    ret[digits] = '\0';
}
