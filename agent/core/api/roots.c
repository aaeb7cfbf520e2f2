/* api/roots.c - publishes a roster and a revocation list. The voters store a publication before any
 * host uses it, so only one of two concurrent publications can succeed. */
#include "agent/core/leader/roots.h"
#include "agent/core/api/api_priv.h"
#include "agent/core/leader/revocation_check.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/trust_digest.h"

int api_read_publication(const uint8_t *body, size_t len, struct publication *ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    struct publication p = {0};
    if (canon_parse((const char *)body, len, "roots", &doc, err) < 0)
        return -(int)err->code;
    if (json_unpack(doc, "{s:s, s:s, s:s, s:s, s?o !}", "machines", &p.roots.machines, "people",
                    &p.roots.people, "crl", &p.roots.crl, "roster", &p.roots.roster, "ancestors",
                    &p.ancestors) < 0 ||
        (p.ancestors != NULL && !json_is_array(p.ancestors)))
        return err_set(err, ERR_INVALID,
                       "the request needs the string fields machines, people, crl and roster, and "
                       "may have the list ancestors");
    p.doc = TAKE_PTR(doc);
    *ret = p;
    return 0;
}

json_t *api_publication_answer(const struct trust_roots *roots)
{
    return json_pack("{s:I, s:I}", "roster_version", (json_int_t)roots->roster_version,
                     "revocations", (json_int_t)roots->revocations);
}

int api_publish_roots(struct api *api, struct api_context *c, const struct caller *caller,
                      const struct api_request *r, struct err *err)
{
    _cleanup_(publication_done) struct publication p = {0};
    if (api_read_publication(r->body, r->body_len, &p, err) < 0)
        return -(int)err->code;
    if (!api_leads(c))
        return api_hand_on(api, c, caller, r, false, err);
    if (api_wait_for_roster(api, c, caller, r))
        return 0;
    if (leader_check_publication(c->step, c->view, c->state, &p.roots, p.ancestors, err) < 0 ||
        !api_can_wait(api, err))
        return -(int)err->code;
    _cleanup_(freep) char *force = api_query_text(r->query, "force");
    if (!text_is(force, "1") &&
        revocation_check_definitions(c->step->conf->trust, c->view, state_ha(c->state), &p.roots,
                                     c->step->now.wall, err) < 0)
        return -(int)err->code;
    if (trust_digest(p.roots.roster, p.roots.crl) == state_roots(c->state)->digest) {
        api_answer(c, caller, 200, api_publication_answer(&p.roots));
        return 0;
    }
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    entry.kind_case = SKEIN__ENTRY__KIND_ROOTS;
    entry.roots = leader_make_roots_entry(c->state, &p.roots);
    struct call call = {
        .stage = CALL_PROPOSED, .caller = *caller, .answer = api_publication_answer(&p.roots)};
    call.key = effect_propose(c->step, OWNER_API, &entry);
    api_add_call(api, &call);
    skein__roots__free_unpacked(entry.roots, NULL);
    return 0;
}

void api_check_rosters(const struct api_context *c, json_t *health)
{
    const struct node_conf *conf = c->step->conf;
    const struct trust_roots *agreed = state_roots(c->state);
    if (agreed == NULL || conf->trust_digest == 0)
        return;
    FOR_EACH_VIEW_HOST (host, c->view) {
        const Skein__HostSummary *s = host->summary;
        if (s == NULL || !s->has_trust_digest || !view_reachable(host))
            continue;
        /* A host with lower numbers is about to receive the documents. */
        if (s->trust < agreed->roster_version + agreed->revocations)
            continue;
        if (s->trust_digest != agreed->digest)
            api_add_finding(health, CHECK_ROSTER_DIFFERS, host->name,
                            json_sprintf("%s uses a roster or revocation list that the voters "
                                         "have not accepted",
                                         host->name));
    }
}
