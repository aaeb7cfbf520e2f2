/* The rules are a JSON object with a member for each source that has any. That member maps each
 * chain to the array of its rules, as the tool prints them. */
#include "agent/setup/rule_order.h"

#include <string.h>

#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define NFT_TABLE "libvirt_network"
#define NFT_HANDLE " # handle "
/* libvirt works in the background after a signal or a restart, and reports no end. */
#define POLL_US 500000
#define QUIET_POLLS 5
#define POLLS_MAX 16

static const struct source {
    const char *name;
    const char *list[8], *change[4];
    bool is_nft; /* the name is then the table's family */
} sources[] = {
    {"iptables", {"iptables-save"}, {"iptables-restore", "--wait", "--noflush"}, false},
    {"ip6tables", {"ip6tables-save"}, {"ip6tables-restore", "--wait", "--noflush"}, false},
    {"ip", {"nft", "-a", "-s", "list", "table", "ip", NFT_TABLE}, {"nft", "-f", "-"}, true},
    {"ip6", {"nft", "-a", "-s", "list", "table", "ip6", NFT_TABLE}, {"nft", "-f", "-"}, true},
};

/* ---- reading ---- */

static void add_rule(json_t *chains, const char *chain, const char *rule)
{
    if (json_object_get(chains, chain) == NULL)
        json_object_set_new(chains, chain, json_array());
    json_array_append_new(json_object_get(chains, chain), json_string_nocheck(rule));
}

/* A chain is named "TABLE CHAIN". */
static void parse_iptables(char *text, json_t *chains)
{
    const char *table = "";
    for (char *line; (line = strsep(&text, "\n")) != NULL;) {
        if (line[0] == '*')
            table = line + 1;
        if (!starts_with(line, "-A LIBVIRT_"))
            continue;
        char *rule = line + strlen("-A ");
        _cleanup_(freep) char *chain = xasprintf("%s %s", table, strsep(&rule, " "));
        add_rule(chains, chain, or_empty(rule));
    }
}

static void parse_nft(char *text, json_t *chains)
{
    const char *chain = NULL;
    for (char *line; (line = strsep(&text, "\n")) != NULL;) {
        line += strspn(line, "\t ");
        if (starts_with(line, "chain ")) {
            line += strlen("chain ");
            chain = strsep(&line, " ");
        } else if (strcmp(line, "}") == 0) {
            chain = NULL;
        } else if (chain != NULL && strstr(line, NFT_HANDLE) != NULL) {
            add_rule(chains, chain, line);
        }
    }
}

json_t *rule_order_read(const struct rule_order_shell *shell)
{
    json_t *rules = json_object();
    for (size_t i = 0; i < ARRAY_SIZE(sources); i++) {
        _cleanup_(freep) char *text = NULL;
        _cleanup_json_ json_t *chains = json_object();
        if (shell->run(sources[i].list, NULL, &text, &(struct err){0}) < 0)
            continue;
        if (sources[i].is_nft)
            parse_nft(text, chains);
        else
            parse_iptables(text, chains);
        if (json_object_size(chains) > 0)
            json_object_set(rules, sources[i].name, chains);
    }
    return rules;
}

/* ---- restoring ---- */

/* Returns SIZE_MAX if the rule is not there. */
static size_t find_rule(const json_t *rules, const json_t *rule, size_t from)
{
    for (size_t i = from; i < json_array_size(rules); i++)
        if (json_equal(json_array_get(rules, i), rule))
            return i;
    return SIZE_MAX;
}

static bool has_order(const json_t *rules, const json_t *wanted)
{
    size_t next = 0;
    JSON_EACH (rule, wanted) {
        size_t at = find_rule(rules, rule, next);
        if (at == SIZE_MAX)
            return false;
        next = at + 1;
    }
    return true;
}

/* libvirt deletes its rules by their text, so both its rules and the user's can be moved. */
static void plan_iptables(const char *name, const json_t *before, const json_t *now,
                          struct buf *script)
{
    _cleanup_json_ json_t *kept = json_array(), *unmatched = json_deep_copy(now);
    JSON_EACH (rule, before)
        if (json_array_remove(unmatched, find_rule(unmatched, rule, 0)) == 0)
            json_array_append(kept, rule);
    if (has_order(now, kept))
        return;
    int table_len = (int)strcspn(name, " ");
    const char *chain = name + table_len + 1;
    buf_addf(script, "*%.*s\n", table_len, name);
    JSON_EACH (rule, kept)
        buf_addf(script, "-D %s %s\n", chain, json_string_value(rule));
    for (size_t i = json_array_size(kept); i-- > 0;)
        buf_addf(script, "-I %s %s\n", chain, json_string_value(json_array_get(kept, i)));
    buf_adds(script, "COMMIT\n");
}

/* libvirt deletes its rules by their handles, so only the user's may be moved. Those are the rules
 * that have kept their handle, and they go first if they preceded one of libvirt's. */
static void plan_nft(const char *family, const char *chain, const json_t *before, const json_t *now,
                     struct buf *script)
{
    bool precedes_libvirt = false;
    for (size_t i = json_array_size(before); i-- > 0;) {
        const json_t *rule = json_array_get(before, i);
        if (find_rule(now, rule, 0) == SIZE_MAX) {
            precedes_libvirt = true;
        } else if (precedes_libvirt) {
            const char *text = json_string_value(rule), *handle = strrchr(text, ' ') + 1;
            int len = (int)(handle - text) - (int)strlen(NFT_HANDLE);
            buf_addf(script, "delete rule %s " NFT_TABLE " %s handle %s\n", family, chain, handle);
            buf_addf(script, "insert rule %s " NFT_TABLE " %s %.*s\n", family, chain, len, text);
        }
    }
}

static json_t *read_when_quiet(const struct rule_order_shell *shell)
{
    json_t *rules = NULL;
    for (unsigned polls = 0, quiet = 0; polls < POLLS_MAX && quiet < QUIET_POLLS; polls++) {
        _cleanup_json_ json_t *previous = rules;
        shell->sleep_us(POLL_US);
        rules = rule_order_read(shell);
        quiet = json_equal(rules, previous) ? quiet + 1 : 0;
    }
    return rules;
}

int rule_order_restore(const struct rule_order_shell *shell, const json_t *before, struct err *err)
{
    if (json_object_size(before) == 0)
        return 0;
    _cleanup_json_ json_t *now = read_when_quiet(shell);
    int rc = 0;
    for (size_t i = 0; i < ARRAY_SIZE(sources); i++) {
        const struct source *source = &sources[i];
        _cleanup_(buf_done) struct buf script = {0};
        _cleanup_(freep) char *output = NULL;
        JSON_EACH_MEMBER (chain, rules, json_object_get(before, source->name)) {
            const json_t *present = json_object_get(json_object_get(now, source->name), chain);
            if (source->is_nft)
                plan_nft(source->name, chain, rules, present, &script);
            else
                plan_iptables(chain, rules, present, &script);
        }
        if (script.len > 0 && shell->run(source->change, script.data, &output, err) < 0)
            rc = err_wrap(err, "apply your rules that forward ports to guests again, because they "
                               "could not be put back ahead of libvirt's");
    }
    return rc;
}
