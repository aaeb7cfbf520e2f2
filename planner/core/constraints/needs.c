#include "planner/core/constraints/needs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "planner/core/constraints/physical_memory.h"
#include "planner/core/model/network.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

struct kind {
    const char *name;
    enum fit_code code;
    const char *said, *remedy;
};

static const struct kind kinds[] = {

#define X(name, code, said, remedy) {name, FIT_##code, said, remedy},
    NEED_KINDS(X)
#undef X
};

static const struct kind other = {"", FIT_NEED, "{host} lacks {value}, which {vm} needs ({of})",
                                  "provide it there"};

static const struct kind *find_kind(const char *name)
{
    const struct kind *kind = FIND_BY_TEXT(kinds, ARRAY_SIZE(kinds), name, name);
    return kind != NULL ? kind : &other;
}

/* "mtu:br0 1500": one that is larger does. Both may be on one network, or of all the host. */
static bool is_larger(const char *have, const char *want)
{
    const char *a = strrchr(have, ' '), *b = strrchr(want, ' ');
    return a != NULL && b != NULL && a - have == b - want &&
           strncmp(have, want, (size_t)(a - have)) == 0 &&
           strtol(a, NULL, 10) >= strtol(b, NULL, 10);
}

/* "clock:2100000000": libvirt and KVM allow 250 millionths of the host's. */
static bool is_near(const char *have, const char *want, size_t kind)
{
    if (strncmp(have, want, kind) != 0)
        return false;
    long long a = strtoll(have + kind, NULL, 10), b = strtoll(want + kind, NULL, 10);
    return a > 0 && b > 0 && llabs(a - b) <= a / 4000;
}

static bool is_amount(const char *kind)
{
    return strcmp(kind, "mtu") == 0 || strcmp(kind, "processors") == 0 ||
           strcmp(kind, "nodes") == 0;
}

static bool lists(const struct model_host *h, const char *kind, const char *value)
{
    for (int i = 0; i < h->offers.n; i++)
        if (strncmp(h->offers.items[i], kind, strlen(kind)) == 0 &&
            strcmp(h->offers.items[i] + strlen(kind), value) == 0)
            return true;
    return false;
}

static bool has_words(const struct model_need *need)
{
    static const char *const prefixes[] = {"console:", "confinement:", "setting:", "swtpm:"};
    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
        if (starts_with(need->offer, prefixes[i]))
            return true;
    return false;
}

/* Returns the first of the need's words that the host lacks, or NULL. */
static const char *find_lacking_word(const struct model_need *need, const struct model_host *h)
{
    const char *words = strchr(need->offer, ':') + 1;
    for (int i = 0; i < h->offers.n; i++) {
        if (!starts_with(h->offers.items[i], OFFER_LACKS ":"))
            continue;
        const char *word = h->offers.items[i] + strlen(OFFER_LACKS ":");
        if (list_has_word(words, ' ', word))
            return word;
    }
    return NULL;
}

static bool is_digest(const char *kind)
{
    return strcmp(kind, "rules") == 0 || strcmp(kind, "segment") == 0 || strcmp(kind, "value") == 0;
}

/* Does the host list the "KIND:NAME" of this offer with another digest? */
static bool has_other_digest(const struct model_host *h, const char *offer)
{
    const char *digest = strrchr(offer, ' ');
    for (int i = 0; digest != NULL && i < h->offers.n; i++) {
        const char *have = h->offers.items[i];
        if (strncmp(have, offer, (size_t)(digest - offer) + 1) == 0 &&
            strrchr(have, ' ') - have == digest - offer)
            return have != offer;
    }
    return false;
}

static bool has_or_unknown(const struct model_strings *list, const char *value)
{
    return texts_contain_n(list->items, list->n, value) || list->n == 0;
}

static bool has_shared_storage(const struct model_host *h, const char *name)
{
    for (int i = 0; i < h->n_storage; i++)
        if (h->storage[i].shared != TRI_NO && strcmp(h->storage[i].name, name) == 0)
            return true;
    return !h->storage_known;
}

bool needs_storage_hangs(const struct model_host *h, const char *storage)
{
    return lists(h, "hung:", storage);
}

static bool is_same_file(const struct model_need *need)
{
    return strncmp(need->offer, "same:", 5) == 0 && strchr(need->offer, ' ') != NULL;
}

/* Whether a missing medium matters is decided by the "file" needs. */
static enum fit_code compare_file(const struct model_need *need, const struct model_host *h)
{
    const char *value = need->offer + strlen("same:"), *digest = strrchr(value, ' ') + 1;
    size_t n = (size_t)(digest - value);
    for (int i = 0; i < h->offers.n; i++) {
        const char *have = h->offers.items[i];
        if (strncmp(have, "digest:", 7) == 0 && strncmp(have + 7, value, n) == 0 &&
            strchr(have + 7 + n, ' ') == NULL)
            return needs_compare_digests(digest, have + 7 + n);
        if (strncmp(have, "absent:", 7) == 0 && strncmp(have + 7, value, n - 1) == 0 &&
            have[7 + n - 1] == '\0' && strcmp(need->kind, "same/backing") == 0)
            return FIT_FILE_DIFFERS;
    }
    return FIT_OK;
}

/* The host cannot report the properties of a network that its hook has not created yet. */
static bool is_met_on_demand(const struct model_need *need, const struct model_host *h)
{
    static const char *const of_network[] = {"network", "mtu", "port", "portgroup", NULL};
    if (h->on_demand_networks.n == 0 || !texts_contain(of_network, need->kind))
        return false;
    const char *value = need->offer + strcspn(need->offer, ":") + 1;
    _cleanup_(freep) char *name = xasprintf("%.*s", (int)strcspn(value, " "), value);
    return network_is_on_demand(h, name);
}

/* A live migration tests the value of a private secret only if the running QEMU uses it. */
static bool is_untested_secret(const struct model_need *need, const struct model_host *h)
{
    if (need->of[0] != NEED_NEXT_START)
        return false;
    if (strcmp(need->kind, "secret") == 0)
        return lists(h, "private:", need->offer + strlen("secret:"));
    return strcmp(need->kind, "unverified") == 0;
}

/* Is it there, or does the host not say anything of the kind? */
static bool is_met(const struct model_need *need, const struct model_host *h)
{
    size_t kind = strcspn(need->offer, ":") + 1;
    bool listed = false, amount = is_amount(need->kind);
    bool clock = strcmp(need->kind, "clock") == 0;
    if (is_untested_secret(need, h))
        return false;
    if (is_digest(need->kind))
        return !has_other_digest(h, need->offer);
    if (strncmp(need->offer, "stale:", kind) == 0)
        return strcmp(h->name, need->offer + kind) != 0;
    if (need->of[0] == NEED_NEXT_START) { /* a running VM has these in fields of their own */
        if (strcmp(need->kind, "network") == 0)
            return has_or_unknown(&h->networks, need->offer + kind);
        if (strcmp(need->kind, "machine") == 0)
            return has_or_unknown(&h->machines, need->offer + kind);
        if (strcmp(need->kind, "model") == 0)
            return has_or_unknown(&h->usable_models, need->offer + kind);
        if (strcmp(need->kind, "storage") == 0)
            return has_shared_storage(h, need->offer + kind);
    }
    if (is_same_file(need))
        return compare_file(need, h) == FIT_OK;
    if (has_words(need))
        return find_lacking_word(need, h) == NULL;
    if (strcmp(need->kind, NEED_WRITABLE) == 0)
        return !lists(h, OFFER_READ_ONLY ":", need->offer + kind);
    if (starts_with(need->kind, "vacant"))
        return !lists(h, "busy:", need->offer + kind);
    if (strcmp(need->kind, "present") == 0)
        return !lists(h, "absent:", need->offer + kind);
    for (int i = 0; i < h->offers.n; i++)
        if (h->offers.items[i] == need->offer ||
            (amount && is_larger(h->offers.items[i], need->offer)) ||
            (clock && is_near(h->offers.items[i], need->offer, kind)))
            return true;
    for (int i = 0; i < h->offers.n && !listed; i++)
        listed = strncmp(h->offers.items[i], need->offer, kind) == 0;
    return !listed;
}

struct names {
    const char *vm, *host, *of, *value;
};

/* Fills in the text's placeholders, such as {vm}. If `quote` is set, quotes them for a shell. */
static void expand(const char *text, const struct names *names, bool quote, char ret[FIT_TEXT_MAX])
{
    const struct {
        const char *word, *value;
    } words[] = {{"{vm}", names->vm},
                 {"{host}", names->host},
                 {"{of}", names->of},
                 {"{value}", names->value}};

    size_t n = 0;
    ret[0] = '\0';
    while (*text != '\0' && n + 1 < FIT_TEXT_MAX) {
        size_t i = 0;
        while (i < ARRAY_SIZE(words) && strncmp(text, words[i].word, strlen(words[i].word)) != 0)
            i++;
        if (i == ARRAY_SIZE(words)) {
            n += (size_t)snprintf(ret + n, FIT_TEXT_MAX - n, "%c", *text++);
            continue;
        }
        n += (size_t)snprintf(ret + n, FIT_TEXT_MAX - n, "%s",
                              quote ? SHELL("%s", words[i].value) : words[i].value);
        text += strlen(words[i].word);
    }
}

static bool is_of_next_start(const struct model_need *need)
{
    return need->of[0] == NEED_NEXT_START && strncmp(need->kind, "stale", 5) != 0;
}

enum fit_code needs_code(const struct model_need *need)
{
    return is_of_next_start(need) ? FIT_NEXT_START : find_kind(need->kind)->code;
}

/* Does the host list the path of this "file:PATH SIZE" need with another size? */
static bool has_other_file(const struct model_need *need, const struct model_host *h)
{
    const char *size = strrchr(need->offer, ' ');
    return strncmp(need->offer, "file:", 5) == 0 && size != NULL && size[1] >= '0' &&
           size[1] <= '9' && has_other_digest(h, need->offer);
}

static enum fit_code refuse(const struct model_vm *vm, const struct model_host *h,
                            const struct model_need *need, struct fit_refusal *ret)
{
    char said[FIT_TEXT_MAX], remedy[FIT_TEXT_MAX];
    bool pending = is_same_file(need) && compare_file(need, h) == FIT_CHECKSUM_PENDING;
    bool untested = is_untested_secret(need, h);
    const struct kind *kind = find_kind(pending    ? "same/pending"
                                        : untested ? "unverified"
                                                   : need->kind);
    const char *value = need->offer + strcspn(need->offer, ":") + 1;
    if (has_words(need))
        value = find_lacking_word(need, h);
    /* a file's size stands behind its path: it tells it from others, and is nothing to read */
    bool file = strncmp(need->kind, "file", 4) == 0 || is_digest(need->kind) || is_same_file(need);
    bool next = is_of_next_start(need);
    enum fit_code code = pending ? kind->code : needs_code(need);
    size_t len =
        file && strrchr(value, ' ') != NULL ? (size_t)(strrchr(value, ' ') - value) : strlen(value);
    _cleanup_(freep) char *shown = xasprintf("%.*s", (int)len, value);
    struct names names = {vm_label(vm), h->name, need->of + next, shown};
    if (ret == NULL)
        return code;
    bool differs = has_other_file(need, h);
    expand(differs ? find_kind("same")->said : kind->said, &names, false, said);
    names.vm = shell_choose_vm_name_or_uuid(vm->name, vm->id);
    bool start_fails = next && !untested && !is_same_file(need);
    expand(start_fails
               ? "provide the missing resource on {host}, change the persistent definition (virsh "
                 "edit {vm}), or use --accept-loss next-start"
               : kind->remedy,
           &names, true, remedy);
    fit_refuse(ret, code, "%s%s", start_fails && !differs ? "the VM's next start would fail: " : "",
               said);
    bool can_accept = code == FIT_NEXT_START && is_same_file(need);
    return fit_relax(ret, code, "need", QUANTITY_UNKNOWN, need->offer, "%s%s", remedy,
                     can_accept ? ", or use --accept-loss next-start" : "");
}

enum fit_code needs_check(const struct model_vm *vm, const struct model_host *h, int *item,
                          struct fit_refusal *ret)
{
    while (*item < vm->n_needs) {
        const struct model_need *need = &vm->needs[(*item)++];
        if (physical_check_node_pages(vm, h, need, ret) != FIT_OK)
            return FIT_HUGEPAGES;
        if (!is_met(need, h) && !is_met_on_demand(need, h))
            return refuse(vm, h, need, ret);
    }
    return FIT_OK;
}
