#include <stdlib.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/run.h"
#include "agent/ctl/setup/fleet_priv.h"
#include "agent/ctl/setup/identity.h"
#include "agent/setup/settings.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_write.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"

#define LASTS_MS (30 * 86400000LL)        /* a certificate that expires sooner is reissued */
#define ISSUER_LASTS_MS (90 * 86400000LL) /* likewise for the certificate of an issuer */
#define VOTERS_MAX 5

/* ---- who is who ---- */

/* "hv1" of "hv1.example.com"; a member keeps its name. */
static int name_of(const struct fleet *f, struct fleet_host *h, struct err *err)
{
    const json_t *member = json_object_get(h->facts, "member");
    const char *own = text_of(h->facts, "name");
    if (json_is_object(member) && !json_path_equals(member, "cluster", f->authority.cluster.uuid))
        return err_set(
            err, ERR_CONFLICT,
            "%s belongs to another cluster, %s. Specify that cluster's identity directory with "
            "--directory, or remove the host from that cluster with --undo",
            h->to->name, text_of(member, "name"));
    h->member =
        json_is_object(member) && json_integer_at_path(member, "until") > args_now() + LASTS_MS;
    h->name =
        json_is_object(member) ? xstrdup(text_of(member, "host")) : strndup(own, strcspn(own, "."));
    if (strcmp(h->name, "localhost") == 0 || h->name[0] == '\0')
        return err_set(err, ERR_INVALID,
                       "%s has no unique host name; set one with: hostnamectl hostname NAME",
                       h->to->name);
    return name_check("host", h->name, err);
}

static const char *address_in(const json_t *facts, const char *network)
{
    JSON_EACH (one, json_object_get(facts, "addresses"))
        if (strncmp(json_string_value(one), network, strlen(network)) == 0)
            return json_string_value(one);
    return "";
}

/* Where ssh arrived, unless that is the host's loopback: from the host itself, or by a tunnel. */
static const char *reached(const json_t *facts)
{
    const char *at = text_of(facts, "reached");
    return at[0] != '\0' && address_in(facts, at)[0] != '\0' ? at : "";
}

/* Of its addresses the one that is most like those by which the others were reached. */
static const char *like_the_others(const struct fleet *f, const json_t *facts)
{
    const char *best = address_in(facts, "");
    size_t longest = 0;
    for (size_t i = 0; i < f->n; i++)
        JSON_EACH (one, json_object_get(facts, "addresses")) {
            const char *own = json_string_value(one), *other = reached(f->hosts[i].facts);
            size_t same = 0;
            while (own[same] != '\0' && own[same] == other[same])
                same++;
            best = same > longest ? own : best;
            longest = MAX(longest, same);
        }
    return best;
}

/* In the network that is wanted, else as the fleet knows it, or as ssh got there. */
static int address_of(const struct fleet *f, struct fleet_host *h, struct err *err)
{
    const char *network = f->options->network;
    const char *known = json_string_by_key(json_object_get(f->notes, "hosts"), h->name);
    const char *address = network != NULL    ? address_in(h->facts, network)
                          : known[0] != '\0' ? known
                                             : reached(h->facts);
    if (address[0] == '\0' && network == NULL)
        address = like_the_others(f, h->facts);
    if (address[0] == '\0')
        return err_set(err, ERR_NOT_FOUND, "%s has no address%s%s", h->to->name,
                       network != NULL ? " that begins with " : "", network != NULL ? network : "");
    h->address = xstrdup(address);
    return 0;
}

static int check_twice(const struct fleet *f, size_t at, struct err *err)
{
    for (size_t i = 0; i < at; i++)
        if (strcmp(f->hosts[i].name, f->hosts[at].name) == 0)
            return err_set(err, ERR_CONFLICT, "%s and %s both have the host name %s: %s",
                           f->hosts[i].to->name, f->hosts[at].to->name, f->hosts[at].name,
                           "rename one of them with hostnamectl");
    return 0;
}

/* A host with a certificate of this authority that is not among these; a cluster made by hand. */
static int check_unknown(const struct fleet *f, struct err *err)
{
    _cleanup_json_ json_t *issued = NULL;
    if (authority_list(&f->authority, args_now(), &issued, err) < 0)
        return -(int)err->code;
    JSON_EACH (one, issued) {
        const char *name = text_of(one, "name");
        if (json_path_equals(one, "use", use_name(USE_AGENT)) &&
            json_path_equals(one, "status", "valid") &&
            FIND_BY_TEXT(f->hosts, f->n, name, name) == NULL)
            return err_set(err, ERR_CONFLICT,
                           "cluster %s already has hosts, and the new hosts need their addresses; "
                           "list the existing hosts too (%s)",
                           f->authority.cluster.name,
                           SHELL("skein setup %s %s", name, f->hosts[0].to->name));
    }
    return 0;
}

/* Has one of these hosts left the cluster? */
static bool has_left(const struct fleet *f, const json_t *names)
{
    JSON_EACH (name, names)
        if (json_object_get(json_object_get(f->notes, "hosts"), json_string_value(name)) == NULL)
            return true;
    return false;
}

/* Those of a cluster that runs. Of a new one the first hosts; a single voter is safer than two, of
 * which both would be needed. */
static int choose_voters(struct fleet *f, struct err *err)
{
    json_t *voters = json_object_get(f->notes, "voters");
    size_t n = f->n >= VOTERS_MAX ? VOTERS_MAX : f->n >= 3 ? 3 : 1;
    /* A new host cannot verify signatures of earlier voters whose certificates are revoked. */
    bool current = json_array_size(voters) == 0 || has_left(f, voters);
    for (size_t i = 0; i < f->n && current; i++) {
        json_t *reported = json_object_get(f->hosts[i].facts, "voters");
        if (json_array_size(reported) == 0)
            continue;
        json_array_clear(voters);
        json_array_extend(voters, reported);
        break;
    }
    if (json_array_size(voters) > 0)
        return 0;
    for (size_t i = 0; i < n; i++)
        json_array_append_new(voters, json_string(f->hosts[i].name));
    return json_object_get(f->notes, "ssh") == NULL ? check_unknown(f, err) : 0;
}

/* A certificate becomes invalid with its issuer's, so a host needs new ones before that happens. */
static bool needs_new_certificates(const struct fleet *f, const struct fleet_host *h)
{
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    _cleanup_(anchor_freep) struct anchor *machines = NULL;
    struct err err;
    char issuer[NAME_SIZE] = "";
    size_t len = sizeof issuer - 1;
    if (json_path_is_true(h->facts, "lacks_certificates")) /* those of libvirt or QEMU */
        return true;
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
static struct fleet_host *find_issuer(const struct fleet *f, bool vacant)
{
    struct fleet_host *chosen = &f->hosts[0];
    for (size_t i = 0; i < f->n && !vacant; i++)
        chosen = f->hosts[i].member ? NULL : chosen;
    for (size_t i = f->n; i-- > 0;)
        if (json_is_true(json_object_get(f->hosts[i].facts, "issues")))
            chosen = &f->hosts[i];
    return chosen;
}

/* Records the issuer in the notes, and clears "member" of hosts that need new certificates. */
static void choose_issuer(struct fleet *f)
{
    const char *wanted = f->options->issuer;
    bool is_reached = wanted != NULL && FIND_BY_TEXT(f->hosts, f->n, name, wanted) != NULL;
    if (is_reached && !json_path_equals(f->notes, "issuer", wanted)) {
        fleet_retire_issuer(f->notes);
        json_put_string(f->notes, "issuer", wanted);
    }
    const char *name = text_of(f->notes, "issuer");
    struct fleet_host *named = FIND_BY_TEXT(f->hosts, f->n, name, name);
    bool vacant = name[0] != '\0' && named == NULL &&
                  json_object_get(json_object_get(f->notes, "hosts"), name) == NULL;
    struct fleet_host *issuer = name[0] == '\0' || vacant ? find_issuer(f, vacant) : named;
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

static bool is_witness(const struct fleet *f, const struct fleet_host *h)
{
    const char *named = f->options->witness;
    return json_path_is_true(h->facts, "witness") ||
           (named != NULL && strcmp(h->to->name, named) == 0);
}

int fleet_meet(struct fleet *f, struct err *err)
{
    for (size_t i = 0; i < f->n; i++) {
        struct fleet_host *h = &f->hosts[i];
        if (!json_path_is_true(h->facts, "libvirt") && !is_witness(f, h))
            return err_set(err, ERR_UNSUPPORTED,
                           "libvirt is not installed on %s; install libvirt, exclude the host with "
                           "--limit, or make the host a witness with --witness",
                           h->to->name);
        if (name_of(f, h, err) < 0 || address_of(f, h, err) < 0 || check_twice(f, i, err) < 0)
            return -(int)err->code;
    }
    if (choose_voters(f, err) < 0)
        return -(int)err->code;
    choose_issuer(f);
    for (size_t i = 0; i < f->n; i++)
        json_put_string(json_object_get(f->notes, "hosts"), f->hosts[i].name, f->hosts[i].address);
    return 0;
}

/* ---- certificates ---- */

char *fleet_with_port(const char *address, const char *port)
{
    return strchr(address, ':') != NULL ? xasprintf("[%s]:%s", address, port)
                                        : xasprintf("%s:%s", address, port);
}

static bool issues(const struct fleet *f, const struct fleet_host *h)
{
    return json_path_equals(f->notes, "issuer", h->name);
}

static int issue(const struct fleet *f, const struct fleet_host *h, const char *folder,
                 struct err *err)
{
    _cleanup_(freep) char *skein = xasprintf("%s/skein", folder);
    const char *full = text_of(h->facts, "name"), *dialled = h->to->name;
    bool named = strspn(dialled, "0123456789.:abcdefABCDEF") != strlen(dialled) &&
                 strcmp(dialled, full) != 0 && strcmp(dialled, h->name) != 0;
    const char *dns[] = {h->name, strcmp(full, h->name) != 0 ? full : dialled, dialled};
    const struct pki_request request = {.name = h->name,
                                        .dns = dns,
                                        .n_dns = 1u + (strcmp(full, h->name) != 0) + named,
                                        .addresses = (const char *const[]){h->address},
                                        .n_addresses = 1,
                                        .days = PKI_LEAF_DAYS};
    int rc = authority_issue_host(&f->authority, &request, folder, FILE_ANY_GROUP, args_now(), err);
    return rc == 0 && issues(f, h) ? authority_make_issuer(&f->authority, h->name, PKI_ISSUER_DAYS,
                                                           skein, args_now(), err)
                                   : rc;
}

static int make_files(const struct fleet *f, const struct fleet_host *h, json_t **ret,
                      struct err *err)
{
    char folder[] = "/dev/shm/skein-setup-XXXXXX"; /* keys that come to no disk here */
    if (mkdtemp(folder) == NULL)
        return err_set(err, ERR_IO, "%s: %m", folder);
    int rc = issue(f, h, folder, err);
    if (rc == 0)
        rc = identity_read(folder, ret, err);
    run_succeeds((const char *const[]){"rm", "-rf", "--", folder, NULL});
    return rc;
}

/* ---- the order ---- */

/* Of hosts whose libvirt has certificates of somebody else's: all others believe and admit it. */
static void add_others(const struct fleet *f, json_t *order)
{
    _cleanup_(freep) char *own = xasprintf("O=%s,OU=libvirt,", f->authority.cluster.name);
    _cleanup_(buf_done) struct buf authorities = {0};
    json_t *members = json_put_array(order, "members");
    for (size_t i = 0; i < f->n; i++) {
        const char *client = text_of(f->hosts[i].facts, "client");
        buf_adds(&authorities, text_of(f->hosts[i].facts, "authorities"));
        if (client[0] != '\0' && strncmp(client, own, strlen(own)) != 0)
            json_array_append_new(members, json_string(client));
    }
    json_put_string(order, "authorities", authorities.data != NULL ? authorities.data : "");
}

int fleet_order(const struct fleet *f, const struct fleet_host *h, bool certificates, json_t **ret,
                struct err *err)
{
    const json_t *hosts = json_object_get(f->notes, "hosts");
    const char *issuer = json_string_by_key(hosts, text_of(f->notes, "issuer"));
    json_t *seeds = json_array(), *files = NULL;
    JSON_EACH_MEMBER (name, address, hosts) {
        _cleanup_(freep) char *seed =
            fleet_with_port(json_string_value(address), SETTINGS_MESH_PORT);
        if (strcmp(name, h->name) != 0)
            json_array_append_new(seeds, json_string(seed));
    }
    _cleanup_(freep) char *door =
        issuer[0] != '\0' ? fleet_with_port(issuer, SETTINGS_ISSUER_PORT) : NULL;
    _cleanup_json_ json_t *order =
        json_pack("{s:s, s:s, s:s, s:s, s:o, s:O, s:O, s:b, s:s?}", "schema", "skein.setup/1",
                  "cluster", f->authority.cluster.name, "host", h->name, "address", h->address,
                  "seeds", seeds, "voters", json_object_get(f->notes, "voters"), "hosts", hosts,
                  "issues", (int)issues(f, h), "issuer", door);
    add_others(f, order);
    if (is_witness(f, h))
        json_object_set_new(order, "witness", json_true());
    if (json_object_get(f->notes, "retired_issuers") != NULL)
        json_object_set(order, "retired_issuers", json_object_get(f->notes, "retired_issuers"));
    if (!h->member && !certificates)
        files = json_pack("{s:s}", "skein/machines.pem", f->authority.machines_document);
    else if (!h->member && make_files(f, h, &files, err) < 0)
        return -(int)err->code;
    if (files != NULL)
        json_object_set_new(order, "files", files);
    *ret = TAKE_PTR(order);
    return 0;
}
