#include "agent/core/orders/rulebook.h"

#include "agent/core/base/messages.h"
#include "planner/core/model/model.h"
#include "proto/base/shell.h"
#include "proto/base/sorted.h"
#include "proto/canon.h"
#include "proto/codec.h"

struct rulebook {
    Skein__Rule **items; /* sorted by name */
    size_t n, cap;
};

/* ---- commands ---- */

/* Never like those of the planner's own rules ("back-off: ..."). */
static bool name_ok(const char *name)
{
    return consists_of(name, LETTERS DIGITS "_-.", RULEBOOK_NAME_SIZE - 1) && name[0] != '-' &&
           name[0] != '.';
}

static int check_vms(const json_t *rule, struct err *err)
{
    JSON_EACH_AT (i, vm, json_object_get(rule, "vms")) {
        const char *uuid = json_string_value(vm);
        if (uuid == NULL || !uuid_is_valid(uuid))
            return err_set(err, ERR_INVALID, "command: rule.vms[%zu] is not a valid VM UUID", i);
    }
    return 0;
}

static int read_rule(const json_t *command, struct rulebook_command *c, struct err *err)
{
    const json_t *rule = json_object_get(command, "rule");
    if (c->verb == RULEBOOK_REMOVE)
        return command_text(command, "rule", true, c->name, sizeof c->name, err);
    if (!json_is_object(rule))
        return err_set(err, ERR_INVALID, "command: \"rule\" is not an object");
    if (command_part(command, "rule-add", "rule", err) < 0 ||
        command_text(rule, "name", true, c->name, sizeof c->name, err) < 0 ||
        check_vms(rule, err) < 0 || canon_dump(rule, &c->rule, &c->rule_len, err) < 0)
        return -(int)err->code;
    if (c->rule_len > RULEBOOK_RULE_MAX)
        return err_set(err, ERR_LIMIT, "the rule has %zu bytes, but the limit is %d", c->rule_len,
                       RULEBOOK_RULE_MAX);
    return 0;
}

static int read_suspension(const struct trust_command *t, struct rulebook_command *c,
                           struct err *err)
{
    int64_t seconds;
    if (command_text(t->command, "suspend", false, c->suspend, sizeof c->suspend, err) < 0 ||
        command_number(t->command, "seconds", RULEBOOK_SUSPEND_MAX_S, &seconds, err) < 0)
        return -(int)err->code;
    if (c->suspend[0] == '\0' && seconds == 0)
        return 0;
    if (strcmp(c->suspend, "off") != 0 && strcmp(c->suspend, "should") != 0)
        return err_set(err, ERR_INVALID, "command: \"suspend\" must be off or should");
    c->until = seconds > 0 ? t->issued_at + seconds * 1000 : 0;
    return 0;
}

int rulebook_read(const struct trust_command *t, struct rulebook_command *ret, struct err *err)
{
    _cleanup_(rulebook_command_done) struct rulebook_command c = {.roles = t->roles,
                                                                  .expires_at = t->expires_at};
    memcpy(c.person, t->person, sizeof c.person);
    memcpy(c.key, t->key, sizeof c.key);
    int verb = command_validate(t, FAMILY_RULEBOOK, c.reason, err);
    if (verb < 0)
        return verb;
    c.verb = (enum rulebook_verb)verb;
    if (read_rule(t->command, &c, err) < 0 || read_suspension(t, &c, err) < 0)
        return -(int)err->code;
    if (!name_ok(c.name))
        return err_set(err, ERR_INVALID, "command: \"%.64s\" is not a valid rule name", c.name);
    *ret = c;
    c.rule = NULL;
    return 0;
}

void rulebook_command_done(struct rulebook_command *c)
{
    free(TAKE_PTR(c->rule));
}

/* The planner's own reader is asked, with a snapshot that holds nothing else. */
int rulebook_check(const struct rulebook_command *c, struct err *err)
{
    struct model *model = NULL;
    if (c->rule == NULL)
        return 0;
    _cleanup_(freep) char *text =
        xasprintf("{\"schema\":\"skein.snapshot/1\",\"cluster\":\"-\",\"taken_at\":"
                  "\"2000-01-01T00:00:00Z\",\"seed\":1,\"hosts\":[],\"vms\":[],\"rules\":[%.*s]}",
                  (int)c->rule_len, c->rule);
    int rc = model_parse(text, strlen(text), &model, err);
    model_free(model);
    static const char place[] = "snapshot: rules[0]: "; /* the user has supplied no snapshot */
    if (rc < 0 && strncmp(err->msg, place, strlen(place)) == 0)
        memmove(err->msg, err->msg + strlen(place), strlen(err->msg) - strlen(place) + 1);
    return rc < 0 ? err_wrap(err, "rule %s", c->name) : 0;
}

/* ---- what is held ---- */

struct rulebook *rulebook_new(void)
{
    return xcalloc(1, sizeof(struct rulebook));
}

void rulebook_free(struct rulebook *b)
{
    if (b == NULL)
        return;
    codec_free_message_list(b->items, b->n);
    free(b);
}

size_t rulebook_rules(const struct rulebook *b, Skein__Rule *const **ret)
{
    *ret = b->items;
    return b->n;
}

/* Where the rule of this name is, or would be. */
static size_t place(const struct rulebook *b, const char *name, bool *ret_found)
{
    size_t at = LOWER_BOUND(i, b->n, strcmp(b->items[i]->name, name) < 0);
    *ret_found = at < b->n && strcmp(b->items[at]->name, name) == 0;
    return at;
}

const Skein__Rule *rulebook_find_rule(const struct rulebook *b, const char *name)
{
    bool found;
    size_t i = place(b, name, &found);
    return found ? b->items[i] : NULL;
}

const char *rulebook_get_rule_suspension_mode(const Skein__Rule *r, msec wall)
{
    if (r->has_suspended_until_ms && (msec)r->suspended_until_ms <= wall)
        return NULL;
    return r->suspended_to;
}

json_t *rulebook_get_effective_rule(const Skein__Rule *r, msec wall)
{
    const char *suspension = rulebook_get_rule_suspension_mode(r, wall);
    if (suspension != NULL && strcmp(suspension, "off") == 0)
        return NULL;
    json_t *rule = json_loadb((const char *)r->rule.data, r->rule.len, 0, NULL);
    if (suspension != NULL)
        json_object_set_new(rule, "enforcement", json_string("should"));
    return rule;
}

static Skein__Rule *rule_new(const struct rulebook_command *c, const ProtobufCBinaryData *envelope,
                             msec at)
{
    Skein__Rule r = SKEIN__RULE__INIT;
    Skein__Vote v = command_vote(command_get_verb_table(FAMILY_RULEBOOK)[c->verb].type,
                                 COMMAND_BY(c), envelope, at);
    r.name = (char *)c->name;
    CODEC_SET(&r, rule, (ProtobufCBinaryData){.len = c->rule_len, .data = (uint8_t *)c->rule});
    r.vote = &v;
    r.suspended_to = c->suspend[0] != '\0' ? (char *)c->suspend : NULL;
    r.has_suspended_until_ms = c->until != 0;
    r.suspended_until_ms = (uint64_t)c->until;
    return CODEC_COPY(&r);
}

int rulebook_apply(struct rulebook *b, const struct rulebook_command *c,
                   const ProtobufCBinaryData *envelope, msec at, struct err *err)
{
    bool found;
    size_t i = place(b, c->name, &found);
    if (c->verb != RULEBOOK_ADD && !found)
        return err_set(err, ERR_NOT_FOUND, "there is no rule \"%s\"; try: skein rule list",
                       c->name);
    if (c->verb == RULEBOOK_SET) {
        skein__rule__free_unpacked(b->items[i], NULL);
        b->items[i] = rule_new(c, envelope, at);
        return 0;
    }
    if (c->verb == RULEBOOK_REMOVE) {
        messages_remove(b->items, &b->n, i);
        return 0;
    }
    if (found)
        return err_set(err, ERR_EXISTS,
                       "rule \"%s\" already exists; it was added by %s; to change it, use: %s",
                       c->name, b->items[i]->vote->person, SHELL("skein rule set %s", c->name));
    if (b->n >= RULEBOOK_RULES_MAX)
        return err_set(err, ERR_LIMIT, "the limit of %d placement rules is reached",
                       RULEBOOK_RULES_MAX);
    ARRAY_INSERT(b->items, b->n, b->cap, i, rule_new(c, envelope, at));
    return 0;
}

/* ---- the image ---- */

void rulebook_image(const struct rulebook *b, Skein__StateImage *image)
{
    image->rules = messages_copy(b->items, b->n, &image->n_rules);
}

static bool is_whole(const Skein__Rule *r)
{
    return r->name != NULL && name_ok(r->name) && r->has_rule && r->vote != NULL &&
           r->vote->person != NULL && r->vote->reason != NULL;
}

int rulebook_restore(struct rulebook *b, const Skein__StateImage *image, struct err *err)
{
    REQUIRE(b->n == 0);
    for (size_t i = 0; i < image->n_rules; i++) {
        const Skein__Rule *r = image->rules[i];
        if (!is_whole(r) || b->n >= RULEBOOK_RULES_MAX ||
            (b->n > 0 && strcmp(b->items[b->n - 1]->name, r->name) >= 0))
            return err_set(err, ERR_INVALID, "rules[%zu]", i);
        ARRAY_APPEND(b->items, b->n, b->cap, CODEC_COPY(r));
    }
    return 0;
}
