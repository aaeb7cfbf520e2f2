/* fleet_issuer.c - which host issues certificates, and how that role moves to another host. */
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/setup/fleet_priv.h"
#include "proto/json_write.h"
#include "tls/pki/handles.h"

#define ISSUER_LASTS_MS                                                                            \
    (90 * 86400000LL) /* an issuer that expires sooner gets a new certificate                      \
                       */

/* A certificate becomes invalid with its issuer's, so a host needs new ones before that happens. */
static bool needs_new_certificates(const struct fleet *f, const struct fleet_host *h)
{
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    _cleanup_(anchor_freep) struct anchor *machines = NULL;
    struct err err;
    char issuer[NAME_SIZE] = "";
    size_t len = sizeof issuer - 1;
    if (chain_read(text_of(h->facts, "certificate"), &chain, &err) < 0)
        return false;
    if (anchor_new(f->authority.machines_document, f->authority.crl, &machines, &err) == 0 &&
        anchor_revoked_at(machines, chain.crts, chain.n) != INT64_MAX)
        return true;
    return f->options->leaving != NULL && chain.n > 1 &&
           gnutls_x509_crt_get_subject_alt_name(chain.crts[1], 0, issuer, &len, NULL) >= 0 &&
           strcmp(issuer, f->options->leaving) == 0;
}

/* The host that is an issuer already. Otherwise the first host, if all hosts are new or if the
 * previous issuer has left. A cluster that was made by hand without an issuer stays so. */
static struct fleet_host *choose(const struct fleet *f, bool vacant)
{
    struct fleet_host *chosen = &f->hosts[0];
    for (size_t i = 0; i < f->n && !vacant; i++)
        chosen = f->hosts[i].member ? NULL : chosen;
    for (size_t i = f->n; i-- > 0;)
        if (json_is_true(json_object_get(f->hosts[i].facts, "issues")))
            chosen = &f->hosts[i];
    return chosen;
}

void fleet_choose_issuer(struct fleet *f)
{
    const char *name = text_of(f->notes, "issuer");
    struct fleet_host *named = FIND_BY_TEXT(f->hosts, f->n, name, name);
    bool vacant = name[0] != '\0' && named == NULL &&
                  json_object_get(json_object_get(f->notes, "hosts"), name) == NULL;
    struct fleet_host *issuer = name[0] == '\0' || vacant ? choose(f, vacant) : named;
    for (size_t i = 0; i < f->n; i++)
        f->hosts[i].member = f->hosts[i].member && !needs_new_certificates(f, &f->hosts[i]);
    if (issuer == NULL)
        return;
    json_object_set_new(f->notes, "issuer", json_string(issuer->name));
    const json_t *until = json_object_get(issuer->facts, "issues_until");
    if (!json_is_true(json_object_get(issuer->facts, "issues")) ||
        (until != NULL && json_integer_value(until) < args_now() + ISSUER_LASTS_MS))
        issuer->member = false; /* the issuer's key comes with the host's other keys */
}

void fleet_retire_issuer(json_t *notes, const char *name, const char *address)
{
    json_t *retired = json_put_array(notes, "retired_issuers");
    _cleanup_(freep) char *by_address = fleet_with_port(address, SETTINGS_ISSUER_PORT);
    json_array_append_new(retired, json_string(by_address));
    json_array_append_new(retired, json_sprintf("%s:" SETTINGS_ISSUER_PORT, name));
}
