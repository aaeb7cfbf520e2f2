#include "agent/ctl/certificates/roster_preview.h"

#include <unistd.h>

#include "agent/ctl/certificates/handover.h"
#include "agent/ctl/common/batch.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"
#include "tls/signed/succession.h"

#define ROOTS_MAX (64 << 10)
#define ANY_SIGNER (ROLE_OPERATOR | ROLE_APPROVER | ROLE_ADMIN)
#define HIGH_AVAILABILITY "high-availability"
#define STANDING_ORDER "standing-order"

/* ---- what users have signed ---- */

static bool has_no_problem(const json_t *entry)
{
    return text_at(entry, "problem") == NULL;
}

static bool is_scheduled(const json_t *order)
{
    return has_no_problem(order) && json_at(order, "start_at") != NULL;
}

static bool is_standing(const json_t *order)
{
    return has_no_problem(order) && text_at(order, "policy_digest") != NULL;
}

/* The order of a site drain or a rolling update. */
static bool is_for_one_job(const json_t *order)
{
    return has_no_problem(order) && !is_standing(order) && !is_scheduled(order);
}

static bool is_unfinished(const json_t *roll)
{
    return !json_path_is_true(roll, "over");
}

static bool is_open(const json_t *token)
{
    return json_path_equals(token, "status", "open");
}

static bool is_users_freeze(const json_t *freeze)
{
    return !json_path_is_true(freeze, "shutdown");
}

/* One kind of stored command whose effect depends on its signer. */
static const struct kind {
    const char *name;
    const char *route, *member; /* the member of the response is one entry, or a list */
    bool (*is_in_force)(const json_t *entry); /* NULL: all entries are */
    const char *label;                        /* the entry's member that names it; NULL: none */
    const char *signer; /* the entry's member that has "person"; NULL: the entry itself */
    roles needs;
    const char *what;             /* follows "this change ends" */
    const char *consequence;      /* with the remedy */
    bool stays;                   /* the entry stays in force on the current hosts */
    handover_function *hand_over; /* NULL: another admin cannot take it over */
    bool needs_consent; /* a stolen key may have signed it, so a script must say what it wants */
} kinds[] = {
    {HIGH_AVAILABILITY, "/v1/ha", "consent", has_no_problem, .needs = ROLE_ADMIN,
     .consequence = "all fencing and restarts until an admin runs skein ha enable again (skein ha "
                    "status shows the options)",
     .hand_over = handover_high_availability},
    {STANDING_ORDER, "/v1/orders", "orders", is_standing, "name", .needs = ROLE_ADMIN,
     .what = "standing orders",
     .consequence = "their plans need approval until an admin repeats skein policy auto or skein "
                    "order add",
     .hand_over = handover_orders, .needs_consent = true},
    {STANDING_ORDER, "/v1/orders", "orders", is_for_one_job, "name", .needs = ROLE_ADMIN,
     .what = "standing orders", .consequence = "their plans need approval"},
    {"scheduled-drain", "/v1/orders", "orders", is_scheduled, "name", .needs = ROLE_ADMIN,
     .what = "scheduled drains", .consequence = "schedule them again with skein drain --at"},
    {"rolling-update", "/v1/roll", "roll", is_unfinished, "id", .needs = ROLE_ADMIN,
     .what = "rolling update", .consequence = "cancel it, and run skein roll start again"},
    {"exception", "/v1/exceptions", "exceptions", NULL, "vm", .needs = ROLE_ADMIN,
     .what = "exceptions", .consequence = "grant them again with skein vm except"},
    {"token", "/v1/tokens", "tokens", is_open, "host", "created", ROLE_ADMIN, .what = "join tokens",
     .consequence = "create new ones with skein token create"},
    {"hold", "/v1/holds", "holds", NULL, "vm", .needs = ANY_SIGNER, .what = "holds",
     .consequence = "the VMs can migrate until you run skein vm hold again",
     .hand_over = handover_holds, .needs_consent = true},
    {"freeze", "/v1/freezes", "freezes", is_users_freeze, "id", .needs = ANY_SIGNER,
     .what = "freezes", .consequence = "plans can start until you run skein freeze again",
     .hand_over = handover_freezes, .needs_consent = true},
    {"setting", "/v1/config", "settings", NULL, "key", .needs = ROLE_ADMIN, .what = "settings",
     .consequence = "set them again with skein config set", .stays = true,
     .hand_over = handover_settings},
    {"tag", "/v1/tags", "tags", NULL, "key", .needs = ROLE_OPERATOR | ROLE_ADMIN, .what = "tags",
     .consequence = "set them again with skein vm tag or skein host tag", .stays = true,
     .hand_over = handover_tags},
};

/* ---- whose signatures end ---- */

struct change {
    const struct authority *a;
    const struct roster *next;
    const struct anchor *next_people; /* the user root CAs after the change; NULL: the same */
    const char *revoked;              /* the user whose certificates are revoked, or NULL */
    const struct identity *admin;     /* who signs the change; NULL for a revocation */
};

enum effect {
    EFFECT_NONE,
    EFFECT_POSSIBLE, /* the agent does not say with which key or passkey the user signed */
    EFFECT_CERTAIN,
};

static bool loses_passkey(const struct change *c, const char *user)
{
    for (size_t i = 0; i < c->a->roster->n_passkeys; i++) {
        const struct passkey *p = &c->a->roster->passkeys[i];
        if (strcmp(p->person, user) == 0 && roster_passkey(c->next, p->id) == NULL)
            return true;
    }
    return false;
}

static bool loses_root_ca(const struct change *c, const char *certificate)
{
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    struct subject subject;
    struct err err;
    if (c->next_people == NULL || chain_read(certificate, &chain, &err) < 0)
        return false;
    msec last_valid = (msec)gnutls_x509_crt_get_expiration_time(chain.crts[0]) * 1000 - 1000;
    return anchor_verify(c->next_people, chain.crts, chain.n, c->a->cluster.name, USE_PERSON,
                         last_valid, &subject, &err) == -ERR_UNAUTHENTICATED;
}

static enum effect effect_on(const struct change *c, const json_t *signer, roles needs)
{
    const char *user = text_of(signer, "person");
    const struct roster_person *before = roster_by_name(c->a->roster, user);
    const struct roster_person *after = roster_by_name(c->next, user);
    /* The signature has ended already. */
    if (before == NULL || (before->roles & needs) == 0)
        return EFFECT_NONE;
    if (after == NULL || (after->roles & needs) == 0 || text_is(c->revoked, user))
        return EFFECT_CERTAIN;

    const char *passkey = text_at(signer, "passkey");
    if (passkey != NULL)
        return roster_passkey(c->next, passkey) == NULL ? EFFECT_CERTAIN : EFFECT_NONE;
    if (strcmp(before->key, after->key) != 0)
        return EFFECT_CERTAIN;
    if (text_at(signer, "certificate") != NULL)
        return loses_root_ca(c, text_at(signer, "certificate")) ? EFFECT_CERTAIN : EFFECT_NONE;
    bool is_known = json_object_get(signer, "passkey") != NULL;
    return !is_known && loses_passkey(c, user) ? EFFECT_POSSIBLE : EFFECT_NONE;
}

/* The admin's signatures must be valid both before and after the change. */
static bool can_take_over(const struct change *c)
{
    const struct roster_person *admin =
        c->admin != NULL ? roster_by_key(c->a->roster, identity_key(c->admin)) : NULL;
    if (admin == NULL || (admin->roles & ROLE_ADMIN) == 0)
        return false;
    _cleanup_json_ json_t *signer = json_pack("{s:s, s:s}", "person", admin->name, "certificate",
                                              identity_certificate(c->admin));
    return effect_on(c, signer, ROLE_ADMIN) == EFFECT_NONE;
}

/* ---- the list of what ends ---- */

/* What a change affects, with one list for each row of `kinds`. */
struct affected {
    json_t *entries[ARRAY_SIZE(kinds)]; /* as the API lists them */
    json_t *items[ARRAY_SIZE(kinds)];   /* {"kind", "name", "user", "certain"} */
    struct err failure;                 /* why the lists are incomplete */
};

static void affected_done(struct affected *affected)
{
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        json_decref(affected->entries[i]);
        json_decref(affected->items[i]);
    }
}

static void list_kind(const struct change *c, const struct kind *kind, const json_t *response,
                      json_t *affected_entries, json_t *items)
{
    json_t *member = json_at(response, kind->member);
    _cleanup_json_ json_t *entries =
        json_is_object(member) ? json_pack("[O]", member) : json_incref(member);
    JSON_EACH (entry, entries) {
        const json_t *signer = kind->signer != NULL ? json_at(entry, kind->signer) : entry;
        if (kind->is_in_force != NULL && !kind->is_in_force(entry))
            continue;
        enum effect effect = effect_on(c, signer, kind->needs);
        if (effect == EFFECT_NONE)
            continue;
        json_array_append(affected_entries, entry);
        json_array_append_new(
            items, json_pack("{s:s, s:s, s:s, s:b}", "kind", kind->name, "name",
                             kind->label != NULL ? text_of(entry, kind->label) : "", "user",
                             text_of(signer, "person"), "certain", effect == EFFECT_CERTAIN));
    }
}

static void list_affected(const struct cli *cli, const struct change *c, struct affected *ret)
{
    if (cli == NULL) {
        err_set(&ret->failure, ERR_UNAVAILABLE, "no agent of the cluster answers");
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        _cleanup_json_ json_t *response = NULL;
        struct err err;
        if (cli_call(cli, kinds[i].route, NULL, &response, &err) < 0) {
            ret->failure = err;
            return;
        }
        ret->entries[i] = json_array();
        ret->items[i] = json_array();
        list_kind(c, &kinds[i], response, ret->entries[i], ret->items[i]);
    }
}

/* Returns the first affected item of a kind that can be taken over, or NULL. */
static const json_t *find_item(const struct affected *affected, const char *kind)
{
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        if (kinds[i].hand_over != NULL && strcmp(kinds[i].name, kind) == 0)
            return json_array_get(affected->items[i], 0);
    return NULL;
}

/* ---- the preview ---- */

static void warn(const struct kind *kind, const char *user, const json_t *items)
{
    _cleanup_(freep) char *names = text_join_names(items, "name", TEXT_NAMES_SHOWN);
    bool is_certain = true;
    JSON_EACH (item, items)
        is_certain = is_certain && json_path_is_true(item, "certain");
    if (kind->what == NULL)
        fprintf(stderr, "warning: %s enabled high availability, so this change %s %s\n", user,
                is_certain ? "stops" : "may stop", kind->consequence);
    else if (kind->stays)
        fprintf(stderr, "warning: new hosts %s reject the %s that %s signed (%s); %s\n",
                is_certain ? "will" : "may", kind->what, user, names, kind->consequence);
    else
        fprintf(stderr, "warning: this change %s the %s that %s signed (%s); %s\n",
                is_certain ? "ends" : "may end", kind->what, user, names, kind->consequence);
}

static void announce(FILE *to, const struct kind *kind, const char *user, const json_t *items)
{
    _cleanup_(freep) char *names = text_join_names(items, "name", TEXT_NAMES_SHOWN);
    if (kind->what == NULL)
        fprintf(to, "you take over high availability, which %s enabled\n", user);
    else
        fprintf(to, "you take over the %s that %s signed (%s)\n", kind->what, user, names);
    fflush(to);
}

static bool has_terminal(const struct roster_preview *preview)
{
    return preview->mode != PREVIEW_UNATTENDED && isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

/* Prints the affected items, and appends each of them to one of the two lists. */
static void show(const struct roster_preview *preview, const struct affected *affected,
                 bool has_heir, json_t *ends, json_t *taken_over)
{
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        bool is_taken = has_heir && kinds[i].hand_over != NULL;
        _cleanup_json_ json_t *by_user = json_object();
        JSON_EACH (item, affected->items[i]) {
            json_array_append(is_taken ? taken_over : ends, item);
            json_array_append_new(json_put_array(by_user, text_of(item, "user")),
                                  text_sanitize_json_copy(item));
        }
        JSON_EACH_MEMBER (user, items, by_user) {
            if (is_taken)
                announce(preview->to, &kinds[i], user, items);
            else
                warn(&kinds[i], user, items);
        }
    }
    if (affected->failure.code != ERR_OK)
        fprintf(stderr,
                "warning: cannot list what this change ends, such as high availability or "
                "standing orders (%s); check skein status afterwards\n",
                affected->failure.msg);
}

/* ---- the handover ---- */

static int confirm_handover(const struct roster_preview *preview, const struct affected *affected,
                            struct err *err)
{
    if (preview->takes_over)
        return 0;
    if (has_terminal(preview) && !confirm("Take these over?"))
        return err_set(err, ERR_CANCELLED,
                       "nothing was signed; to let all of it end, add --no-take-over");
    for (size_t i = 0; i < ARRAY_SIZE(kinds) && !has_terminal(preview); i++)
        if (kinds[i].needs_consent && json_array_size(affected->items[i]) > 0)
            return err_set(err, ERR_CONFLICT,
                           "nothing was signed, because this change would end the %s of %s; run "
                           "skein user or skein roster with --take-over to keep them under your "
                           "key, or with --no-take-over to let everything end",
                           kinds[i].what, text_of(json_array_get(affected->items[i], 0), "user"));
    return 0;
}

/* This precedes the roster's change, so that the VMs are protected throughout. */
static int take_over(const struct roster_preview *preview, const struct change *c,
                     const struct affected *affected, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer =
        sign_borrow_identity(&c->a->cluster, c->admin, "taken over before a change of the roster");
    _cleanup_json_ json_t *steps = json_array();
    int rc = 0;
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        if (kinds[i].hand_over == NULL || json_array_size(affected->entries[i]) == 0)
            continue;
        if (kinds[i].hand_over == handover_settings)
            rc = handover_reveal_settings(preview->cli, signer, affected->entries[i], err);
        kinds[i].hand_over(steps, affected->entries[i]);
    }
    if (rc < 0 || batch_post(preview->cli, signer, steps, err) < 0)
        return err_wrap(err, "the roster is unchanged, because the handover has failed (run the "
                             "command again, or add --no-take-over)");
    return 0;
}

/* For a change that invalidates the signing admin's own key or certificate. */
static int confirm_without_heir(const struct roster_preview *preview,
                                const struct affected *affected, struct err *err)
{
    if (find_item(affected, HIGH_AVAILABILITY) == NULL || preview->restores_ha)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "nothing was signed, because high availability would stop; first run skein ha "
                   "enable with a key and a certificate that stay valid");
}

/* Without the lists, any admin may be the one who has enabled high availability. */
static bool may_stop_ha_unseen(const struct change *c, const struct affected *affected)
{
    if (affected->failure.code == ERR_OK)
        return false;
    for (size_t i = 0; i < c->a->roster->n_people; i++) {
        _cleanup_json_ json_t *signer = json_pack("{s:s}", "person", c->a->roster->people[i].name);
        if (effect_on(c, signer, ROLE_ADMIN) != EFFECT_NONE)
            return true;
    }
    return false;
}

/* Shows what the change affects, and takes it over. Adds "ends" and "taken_over" to the result. */
static int settle(struct roster_preview *preview, const struct change *c,
                  const struct affected *affected, struct err *err)
{
    bool has_heir = !preview->lets_end && can_take_over(c);
    json_t *ends = json_put_array(preview->result, "ends");
    json_t *taken_over = json_put_array(preview->result, "taken_over");
    show(preview, affected, has_heir, ends, taken_over);
    if (affected->failure.code != ERR_OK && json_array_size(ends) == 0)
        json_object_set_new(preview->result, "ends", json_null());
    if (preview->mode == PREVIEW_ONLY) {
        fputs("nothing was signed, because this is a dry run\n", preview->to);
        return err_set(err, ERR_CANCELLED, "this is a dry run");
    }
    if (preview->lets_end)
        return 0;
    if (!preview->restores_ha && may_stop_ha_unseen(c, affected))
        return err_set(err, ERR_UNAVAILABLE,
                       "nothing was signed, because this change may stop high availability; run "
                       "the command where an agent answers, or add --no-take-over and run skein ha "
                       "enable again afterwards");
    if (!has_heir)
        return confirm_without_heir(preview, affected, err);
    /* A working agent can list what there is to take over at the next attempt. */
    if (affected->failure.code != ERR_OK && preview->cli != NULL)
        return err_set(err, ERR_UNAVAILABLE,
                       "nothing was signed, because the agent has not said what this change ends; "
                       "run the command again, or add --no-take-over");
    if (json_array_size(taken_over) == 0)
        return 0;
    if (confirm_handover(preview, affected, err) < 0)
        return -(int)err->code;
    return take_over(preview, c, affected, err);
}

/* ---- the roster itself ---- */

/* A rule that nobody can meet blocks its plans for good, which may be intended. */
static void warn_of_rules(const struct roster *next)
{
    for (size_t i = 0; i < next->gates->n; i++) {
        const struct gate_rule *rule = &next->gates->rules[i];
        unsigned n = 0;
        for (size_t k = 0; k < next->n_people; k++)
            n += (next->people[k].roles & (ROLE_APPROVER | ROLE_ADMIN)) != 0 &&
                 gate_rule_names_person(rule, next->people[k].name);
        if (n < rule->approvers && !rule->orders)
            fprintf(stderr,
                    "warning: approval rule %s requires %u approvers, but the roster has only %u "
                    "eligible; plans that match this rule can never start\n",
                    rule->name, rule->approvers, n);
    }
}

/* Returns the user root CAs that the roster introduces, or NULL if they stay the same. */
static struct anchor *load_next_people(const struct authority *a, const struct roster *next)
{
    _cleanup_(freep) char *document = NULL;
    struct anchor *anchor = NULL;
    struct err ignored;
    if (strcmp(next->people_root, a->roster->people_root) != 0 &&
        file_read_in_dir(a->directory, "people.next.pem", ROOTS_MAX, &document, &ignored) == 0)
        anchor_new(document, NULL, &anchor, &ignored);
    return anchor;
}

static bool withdraws_access(const struct change *c)
{
    _cleanup_json_ json_t *withdrawn = json_object();
    succession_record(withdrawn, c->a->roster, c->next);
    return json_object_size(withdrawn) > 0 || c->next_people != NULL;
}

int roster_preview_change(void *arg, const struct authority *a, const struct roster *next,
                          const struct identity *admin, struct err *err)
{
    struct roster_preview *preview = arg;
    _cleanup_(anchor_freep) struct anchor *next_people = load_next_people(a, next);
    const struct change change = {.a = a, .next = next, .next_people = next_people, .admin = admin};
    json_t *changes = succession_describe(a->roster, next);
    _cleanup_(freep) char *text = json_join(changes, ", ");
    unsigned signers = authority_count_signers(a, next);
    fprintf(preview->to, "roster version %llu %s\n", (unsigned long long)next->version,
            text[0] != '\0' ? text : "changes nothing but the signatures");
    fprintf(preview->to, "%u admin%s can sign later changes, and %u must\n", signers,
            signers == 1 ? "" : "s", next->threshold);
    fflush(preview->to);
    warn_of_rules(next);
    json_decref(preview->result);
    preview->result =
        json_pack("{s:I, s:o, s:i, s:i}", "roster_version", (json_int_t)next->version, "changes",
                  changes, "signers", (int)signers, "threshold", (int)next->threshold);
    _cleanup_(affected_done) struct affected affected = {0};
    if (withdraws_access(&change))
        list_affected(preview->cli, &change, &affected);
    return settle(preview, &change, &affected, err);
}

int roster_preview_revocation(struct roster_preview *preview, const struct authority *a,
                              const char *user, struct err *err)
{
    const struct change change = {.a = a, .next = a->roster, .revoked = user};
    _cleanup_(affected_done) struct affected affected = {0};
    _cleanup_json_ json_t *ends = json_array();
    if (roster_by_name(a->roster, user) == NULL)
        return 0;
    list_affected(preview->cli, &change, &affected);
    show(preview, &affected, false, ends, NULL);
    if (preview->lets_end)
        return 0;
    if (may_stop_ha_unseen(&change, &affected))
        return err_set(err, ERR_UNAVAILABLE,
                       "nothing was revoked, because this may stop high availability; run the "
                       "command where an agent answers, or add --force and run skein ha enable "
                       "again afterwards");
    if (find_item(&affected, HIGH_AVAILABILITY) == NULL)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "nothing was revoked, because high availability would stop; first take it over "
                   "with skein user remove or skein ha enable, or add --force");
}
