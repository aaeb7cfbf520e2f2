/* pair.c - one VM, one host: state and compatibility. What a VM needs and the host does not state
 * is a refusal. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "planner/check/connectivity.h"
#include "planner/check/site_pairs.h"
#include "planner/check/world.h"
#include "proto/base/names.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/json_read.h"

static const char *text(const json_t *o, const char *key)
{
    return json_string_value(json_object_get(o, key));
}

static bool has_all(const json_t *have, const json_t *want)
{
    JSON_EACH (v, want)
        if (!json_list_contains(have, json_string_value(v)))
            return false;
    return true;
}

/* Each line of processors, oldest first, between bars. */
static const char *const lines[] = {
    "|EPYC|EPYC-Rome|EPYC-Milan|EPYC-Genoa|EPYC-Turin|",
    "|Opteron_G1|Opteron_G2|Opteron_G3|",
    "|Opteron_G4|Opteron_G5|",
    "|Conroe|Penryn|Nehalem|Westmere|SandyBridge|IvyBridge|Haswell|Broadwell|Skylake-Server|"
    "Cascadelake-Server|Icelake-Server|SapphireRapids|GraniteRapids|",
    "|Skylake-Client|Icelake-Client|",
};

/* Without the variants that libvirt appends. */
static void base_of(const char *model, char ret[64])
{
    static const char *const variants[] = {"-noTSX", "-IBRS", "-IBPB", "-v1", "-v2",
                                           "-v3",    "-v4",   "-v5",   "-v6"};
    snprintf(ret, 64, "%s", model);
    for (bool cut = true; cut;) {
        cut = false;
        for (size_t i = 0; i < ARRAY_SIZE(variants); i++) {
            size_t n = strlen(ret), k = strlen(variants[i]);
            if (n > k && strcmp(ret + n - k, variants[i]) == 0) {
                ret[n - k] = '\0';
                cut = true;
            }
        }
    }
}

static bool later(const char *have, const char *want)
{
    char a[64], b[64], ka[68], kb[68];
    if (strcmp(want, "qemu64") == 0 || strcmp(want, "kvm64") == 0) /* before all lines */
        return true;
    base_of(have, a);
    base_of(want, b);
    snprintf(ka, sizeof ka, "|%s|", a);
    snprintf(kb, sizeof kb, "|%s|", b);
    if (strstr(have, "noTSX") != NULL && strstr(want, "noTSX") == NULL)
        return false;
    for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
        const char *x = strstr(lines[i], ka), *y = strstr(lines[i], kb);
        if (x != NULL && y != NULL)
            return x > y;
    }
    return false;
}

/* The VM was given its host's processor, whatever that is. */
static bool is_hosts_own(const char *want)
{
    return strcmp(want, "host-passthrough") == 0 || strcmp(want, "host-model") == 0 ||
           strcmp(want, "maximum") == 0;
}

/* Has `have` all that the guest sees: what its home's processor has but for `without`? */
static bool sees_all(const json_t *have, const json_t *home, const json_t *without)
{
    if (!json_is_array(have) || !json_is_array(home))
        return false;
    JSON_EACH (v, home) {
        const char *word = json_string_value(v);
        if (word != NULL && !json_list_contains(without, word) && !json_list_contains(have, word))
            return false;
    }
    return true;
}

static bool named_runs(const json_t *vm, const json_t *cpu, const char *want)
{
    const json_t *usable = json_object_get(cpu, "usable_models");
    const char *have = text(cpu, "model");
    bool usual = json_is_array(usable)
                     ? json_list_contains(usable, want)
                     : have != NULL && (strcmp(have, want) == 0 || later(have, want));
    return usual && has_all(json_object_get(cpu, "features"), json_object_get(vm, "cpu_features"));
}

int world_processor(const struct world *w, int h)
{
    const json_t *cpu = json_object_get(w->hosts[h].json, "cpu");
    const json_t *mine = json_object_get(cpu, "features");
    const char *model = text(cpu, "model");
    for (int i = 0; i < h && model != NULL; i++) {
        const json_t *other = json_object_get(w->hosts[i].json, "cpu");
        const json_t *its = json_object_get(other, "features");
        if (w->hosts[i].processor == i && text_is(model, text(other, "model")) &&
            (json_equal(mine, its) || (sees_all(mine, its, NULL) && sees_all(its, mine, NULL))))
            return json_is_array(mine) ? i : h;
    }
    return h;
}

/* Returns true if the text begins with a version such as "10.1.2" that is 10.1 or later. */
static bool is_10_1_or_later(const char *version)
{
    char *end;
    long major = strtol(version, &end, 10);
    return *end == '.' && (major > 10 || (major == 10 && strtol(end + 1, NULL, 10) >= 1));
}

/* Returns a copy of the host's "cpu", with the features that QEMU 10.1 and later give to older
 * machine types on AMD hosts without listing them. */
static json_t *cpu_for(const json_t *vm, const json_t *host)
{
    static const char *const newer[] = {"-questing", "-resolute", "-rhel9.8", "-rhel10.2"};
    json_t *cpu = json_object_get(host, "cpu");
    const char *model = or_empty(text(cpu, "model")), *machine = or_empty(text(vm, "machine"));
    bool is_amd = starts_with(model, "EPYC") || starts_with(model, "Opteron");
    bool is_old = starts_with(machine, "pc-") && !is_10_1_or_later(strrchr(machine, '-') + 1);
    for (size_t i = 0; i < ARRAY_SIZE(newer); i++)
        is_old = is_old && strstr(machine, newer[i]) == NULL;
    if (!is_amd || !is_old || !is_10_1_or_later(or_empty(text(host, "qemu"))))
        return json_incref(cpu);
    cpu = json_deep_copy(cpu);
    _cleanup_(json_decrefp) json_t *hidden =
        json_pack("[s, s, s, s, s, s, s]", "arch-capabilities", "gds-no", "mds-no",
                  "pschange-mc-no", "rdctl-no", "rfds-no", "skip-l1dfl-vmentry");
    json_array_extend(json_object_get(cpu, "features"), hidden);
    return cpu;
}

/* home: where the VM was at first; from: where it would come from. */
static bool cpu_runs(const json_t *vm, const json_t *host, const json_t *from, const json_t *home)
{
    const char *want = text(vm, "cpu_model");
    _cleanup_(json_decrefp) json_t *cpu = cpu_for(vm, host);
    const json_t *other = json_object_get(from, "cpu");
    const json_t *here = json_object_get(cpu, "features");
    const json_t *there = json_object_get(other, "features");
    const json_t *without = json_object_get(vm, "cpu_without");
    const char *have = text(cpu, "model"), *had = text(other, "model");
    if (want == NULL)
        return has_all(here, json_object_get(vm, "cpu_features"));
    if (is_hosts_own(want) && text_is(text(vm, "state"), "stopped"))
        return true;
    if (is_hosts_own(want))
        return text_is(have, had) &&
               (here == NULL || there == NULL || sees_all(here, there, NULL)) &&
               has_all(here, json_object_get(vm, "cpu_features"));
    const json_t *at_home = json_object_get(json_object_get(home, "cpu"), "features");
    return (json_is_array(without) && sees_all(here, at_home, without)) ||
           named_runs(vm, cpu, want);
}

static const char *storage_name(const json_t *v)
{
    return json_is_string(v) ? json_string_value(v) : text(v, "name");
}

static const json_t *find_storage(const json_t *host, const char *name)
{
    JSON_EACH (v, json_object_get(host, "storage")) {
        if (storage_name(v) != NULL && strcmp(storage_name(v), name) == 0)
            return v;
    }
    return NULL;
}

static bool has_volume_in(const json_t *vm, const char *pool)
{
    JSON_EACH (item, json_object_get(vm, "needs")) {
        const char *need = json_string_value(item);
        const char *colon = need != NULL ? strchr(need, ':') : NULL;
        if (colon != NULL && strcmp(colon + 1, pool) == 0 &&
            (strncmp(need, "pool@", 5) == 0 || strncmp(need, "volume@", 7) == 0))
            return true;
    }
    return false;
}

/* Finds the same export under another name of its server. */
static const json_t *find_by_address(const json_t *host, const json_t *own)
{
    const char *address = text_or(own, "mount_by_address", text(own, "mount"));
    JSON_EACH (storage, json_object_get(host, "storage"))
        if (text_is(text_or(storage, "mount_by_address", text(storage, "mount")), address))
            return storage;
    return NULL;
}

/* What a host has of another's storage: by the file system that is mounted, else by its name. A
 * volume is always opened in the pool of that name. */
static const json_t *find_same(const json_t *vm, const json_t *host, const json_t *from,
                               const char *name)
{
    const json_t *same = find_storage(host, name);
    const char *mount = text(find_storage(from, name), "mount"), *there = text(same, "mount");
    if (mount == NULL || (there != NULL && strcmp(mount, there) == 0))
        return same;
    const json_t *mounted =
        json_find_object_by_string(json_object_get(host, "storage"), "mount", mount);
    if (mounted == NULL && texts_equal(text(host, "site"), text(from, "site")))
        mounted = find_by_address(host, find_storage(from, name));
    if (same != NULL && there == NULL && (mounted == NULL || has_volume_in(vm, name)))
        return same;
    return mounted;
}

static bool is_local(const json_t *host, const char *name)
{
    return json_is_false(json_object_get(find_storage(host, name), "shared"));
}

static double number(const json_t *o, const char *key)
{
    const json_t *v = json_object_get(o, key);
    return json_is_number(v) ? json_number_value(v) : -1;
}

static const char *storage_problem(const json_t *vm, const json_t *host, const json_t *from,
                                   bool copy)
{
    bool local = number(vm, "local_disk_mib") > 0;
    JSON_EACH (v, json_object_get(vm, "storage")) {
        const char *name = storage_name(v);
        if (name == NULL)
            return "a storage pool of the VM has no name";
        if (is_local(from, name))
            local = true;
        else if (find_same(vm, host, from, name) == NULL ||
                 json_is_false(json_object_get(find_same(vm, host, from, name), "shared")))
            return "a storage pool that the VM needs is missing on the destination, or is not "
                   "shared";
    }
    if (!local)
        return NULL;
    if (!copy)
        return "the VM has a local disk and the action does not copy it";
    return number(vm, "local_disk_mib") < 0 ? "the size of the local disk is not known" : NULL;
}

int world_copy_target(const json_t *vm, const json_t *storages)
{
    int best = -1;
    double most = -1;
    const json_t *mapped = json_object_get(vm, "mapped_pools");
    JSON_EACH (need, json_array_size(mapped) > 0 ? mapped : json_object_get(vm, "storage")) {
        const char *name = storage_name(need);
        JSON_EACH_AT (i, s, storages) {
            if (json_is_false(json_object_get(s, "shared")) && text_is(storage_name(s), name))
                return (int)i;
        }
    }
    JSON_EACH_AT (i, s, storages) {
        const json_t *room = json_object_get(s, "free_mib");
        double free_mib = json_is_number(room) ? json_number_value(room) : 0;
        if (json_is_false(json_object_get(s, "shared")) && free_mib > most) {
            most = free_mib;
            best = (int)i;
        }
    }
    return best;
}

int world_find_target_pool(const json_t *file, const json_t *host)
{
    const char *path = text(file, "path"), *pool = text(file, "pool");
    const char *name = path != NULL ? strrchr(path, '/') : NULL;
    JSON_EACH_AT (i, s, json_object_get(host, "storage")) {
        if (name == NULL || storage_name(s) == NULL || !json_is_false(json_object_get(s, "shared")))
            continue;
        _cleanup_(freep) char *directory =
            xasprintf("directory:%s %.*s", storage_name(s), (int)(name - path), path);
        if (pool != NULL ? strcmp(pool, storage_name(s)) == 0
                         : json_list_contains(json_object_get(host, "offers"), directory))
            return (int)i;
    }
    return -1;
}

static bool numa_fits(const json_t *vm, const json_t *host)
{
    const json_t *want = json_object_get(vm, "numa"), *have = json_object_get(host, "numa");
    double nodes = json_is_array(want) ? (double)json_array_size(want) : number(vm, "numa");
    double fitting = 0;
    if (nodes <= 0)
        return true;
    JSON_EACH (n, have) {
        if (number(n, "cores") * nodes >= number(vm, "vcpus") &&
            number(n, "free_mib") * nodes >= number(vm, "memory_mib") && number(n, "free_mib") >= 0)
            fitting++;
    }
    return fitting >= nodes;
}

static bool pages_known(const struct w_vm *vm, const json_t *host)
{
    if (vm->pages == 0)
        return true;
    JSON_EACH (p, json_object_get(host, "hugepages")) {
        if ((int64_t)number(p, "size_kib") == vm->page_kib)
            return number(p, "free") >= 0;
    }
    return false;
}

/* "mtu:br0 1500": one that is larger does. */
static bool is_larger(const char *have, const char *want)
{
    const char *a = strrchr(have, ' '), *b = strrchr(want, ' ');
    bool amount = strncmp(want, "mtu:", 4) == 0 || strncmp(want, "processors:", 11) == 0 ||
                  strncmp(want, "nodes:", 6) == 0;
    return amount && a != NULL && b != NULL && a - have == b - want &&
           strncmp(have, want, (size_t)(a - have)) == 0 && atoi(a) >= atoi(b);
}

/* "clock:2100000000": one within 250 millionths of the host's does. */
static bool is_near(const char *have, const char *want)
{
    if (strncmp(have, "clock:", 6) != 0 || strncmp(want, "clock:", 6) != 0)
        return false;
    long long a = strtoll(have + 6, NULL, 10), b = strtoll(want + 6, NULL, 10);
    return a > 0 && b > 0 && llabs(a - b) <= a / 4000;
}

/* "KIND@OF:VALUE" against "KIND:VALUE"; a host that lists none of that kind is not held to it. */
static bool is_offered(const json_t *offers, const char *need)
{
    char want[512];
    size_t kind = strcspn(need, "/@:");
    bool listed = false;
    snprintf(want, sizeof want, "%.*s%s", (int)kind, need, strchrnul(need, ':'));
    JSON_EACH (v, offers) {
        const char *have = json_string_value(v);
        if (have == NULL)
            continue;
        if (strcmp(have, want) == 0 || is_larger(have, want) || is_near(have, want))
            return true;
        listed = listed || strncmp(have, want, kind + 1) == 0;
    }
    return !listed;
}

/* "rules:NAME DIGEST": the host has that digest for NAME, or does not have NAME. */
static bool digest_agrees(const json_t *offers, const char *need)
{
    char want[512];
    snprintf(want, sizeof want, "%.*s%s", (int)strcspn(need, "@:"), need, strchrnul(need, ':'));
    const char *digest = strrchr(want, ' ');
    JSON_EACH (v, offers) {
        const char *have = json_string_value(v);
        if (have != NULL && digest != NULL && strlen(have) == strlen(want) &&
            strncmp(have, want, (size_t)(digest - want) + 1) == 0)
            return strcmp(have, want) == 0;
    }
    return true;
}

static bool hook_creates(const json_t *host, const char *network)
{
    JSON_EACH (pattern, json_object_get(host, "on_demand_networks"))
        if (host_pattern_matches(or_empty(json_string_value(pattern)), network))
            return !json_list_contains(json_object_get(host, "networks"), network);
    return false;
}

static bool has_networks(const json_t *host, const json_t *vm)
{
    JSON_EACH (network, json_object_get(vm, "networks")) {
        const char *name = or_empty(json_string_value(network));
        if (!json_list_contains(json_object_get(host, "networks"), name) &&
            !hook_creates(host, name))
            return false;
    }
    return true;
}

static bool lacks_any(const json_t *offers, const char *words)
{
    JSON_EACH (v, offers) {
        const char *have = or_empty(json_string_value(v));
        if (starts_with(have, "lacks:") && list_has_word(words, ' ', have + strlen("lacks:")))
            return true;
    }
    return false;
}

static bool need_met(const struct w_vm *vm, const json_t *host, const char *need)
{
    const json_t *offers = json_object_get(host, "offers");
    const char *colon = strchr(need, ':'), *name = text(host, "name");
    if (starts_with(need, "stale/"))
        return colon == NULL || name == NULL || strcmp(colon + 1, name) != 0;
    bool next_start = starts_with(need + strcspn(need, "@:"), "@+");
    if (next_start && json_list_contains(vm->accepted, "next-start"))
        return true;
    if (starts_with(need, "rules"))
        return (!next_start && json_list_contains(vm->accepted, "network-filters")) ||
               digest_agrees(offers, need);
    if (starts_with(need, "segment"))
        return (!next_start && json_list_contains(vm->accepted, "networks")) ||
               digest_agrees(offers, need);
    if (starts_with(need, "console") && json_list_contains(vm->accepted, "console"))
        return true;
    if (starts_with(need, "confinement") && json_list_contains(vm->accepted, "confinement"))
        return true;
    static const char *const with_words[] = {"console@", "confinement:", "setting:", "swtpm"};
    for (size_t i = 0; i < ARRAY_SIZE(with_words) && colon != NULL; i++)
        if (starts_with(need, with_words[i]))
            return !lacks_any(offers, colon + 1);
    if (starts_with(need, "writable:")) {
        _cleanup_(freep) char *read_only = xasprintf("read-only%s", colon);
        return !json_list_contains(offers, read_only);
    }
    if (starts_with(need, "value"))
        return digest_agrees(offers, need);
    if (colon != NULL && (starts_with(need, "mtu") || starts_with(need, "port"))) {
        _cleanup_(freep) char *network = xasprintf("%.*s", (int)strcspn(colon + 1, " "), colon + 1);
        if (hook_creates(host, network))
            return true;
    }
    return is_offered(offers, need);
}

/* Returns true if need ("file/KIND@OF:PATH SIZE") is a read-only file that a disk copy sends. */
static bool is_sent(const struct w_vm *vm, const json_t *host, const char *need)
{
    const char *path = strchrnul(need, ':'), *size = strrchr(path, ' ');
    if (!starts_with(need, "file") || size == NULL ||
        !json_list_contains(json_object_get(host, "offers"), "accepts:files"))
        return false;
    JSON_EACH (file, json_object_get(vm->json, "files")) {
        const char *own = text(file, "path");
        if (json_is_true(json_object_get(file, "read_only")) && own != NULL &&
            strlen(own) == (size_t)(size - path - 1) && starts_with(path + 1, own))
            return world_find_target_pool(file, host) >= 0;
    }
    return false;
}

static bool needs_met(const struct w_vm *vm, const json_t *host, bool copy)
{
    JSON_EACH (v, json_object_get(vm->json, "needs")) {
        if (json_is_string(v) && !need_met(vm, host, json_string_value(v)) &&
            !(copy && is_sent(vm, host, json_string_value(v))))
            return false;
    }
    return true;
}

/* The code "NEXT_START" belongs to the item "next-start". */
static bool is_accepted(const struct w_vm *vm, const char *blocker)
{
    char item[64];
    snprintf(item, sizeof item, "%.*s", (int)strcspn(blocker, ":"), blocker);
    for (char *c = item; *c != '\0'; c++)
        *c = (char)(*c == '_' ? '-' : tolower((unsigned char)*c));
    return json_list_contains(vm->accepted, item);
}

bool world_is_blocked(const struct w_vm *vm)
{
    JSON_EACH (v, json_object_get(vm->json, "blockers")) {
        if (!json_is_string(v) || !is_accepted(vm, json_string_value(v)))
            return true;
    }
    return false;
}

static const char *libvirt_problem(const json_t *vm, const json_t *host, const json_t *from)
{
    const char *locks = text(host, "lock_manager"), *locks_from = text(from, "lock_manager");
    if (text(vm, "carrier") != NULL)
        return NULL;
    if (text_is(text(host, "host_uuid"), text(from, "host_uuid")))
        return "both hosts have the same host UUID";
    if (locks != NULL && locks_from != NULL && strcmp(locks, locks_from) != 0)
        return "the hosts use different lock managers";
    if (json_list_contains(json_object_get(host, "saved_images"), text(vm, "name")))
        return "the destination has an old managed save image of the VM";
    return NULL;
}

static double memory_on_arrival(const json_t *vm, double maximum)
{
    const double qemu_own_mib = 40;
    double used = number(vm, "memory_used_mib"), growth = number(vm, "memory_growth_mib");
    if (growth < 0)
        return MIN(used, maximum);
    return MIN(MAX(used, 0) + growth, maximum) + qemu_own_mib;
}

/* running is the version of the VM's process, or NULL if it is that of `from`. */
static const char *version_problem(const char *running, const json_t *host, const json_t *from)
{
    const char *a = text(from, "qemu"), *b = text(host, "qemu");
    const char *arch = text(from, "arch"), *arch_there = text(host, "arch");
    unsigned am, an, bm, bn;
    if (arch != NULL && (arch_there == NULL || strcmp(arch, arch_there) != 0))
        return "the hosts' CPU architectures differ or are not known";
    if (a == NULL)
        return NULL;
    if (running != NULL)
        a = running;
    if (b == NULL || sscanf(a, "%u.%u", &am, &an) != 2 || sscanf(b, "%u.%u", &bm, &bn) != 2)
        return "the QEMU version of one of the hosts is not known";
    return bm < am || (bm == am && bn < an) ? "QEMU is older on the destination" : NULL;
}

/* More vCPUs than cores, and fewer of those than its own host has. */
static bool is_too_wide(const struct world *w, const struct w_vm *vm, const json_t *there)
{
    double cores = number(json_object_get(there, "cpu"), "cores");
    double home =
        vm->home >= 0 ? number(json_object_get(w->hosts[vm->home].json, "cpu"), "cores") : 0;
    return (double)vm->vcpus > cores && !(home > 0 && home <= cores);
}

/* A manager's VM stays on its hosts, and no other VM comes to these from elsewhere. */
static bool crosses_managers(const json_t *vm, const json_t *there, const json_t *from)
{
    const char *own = text(vm, "carrier"), *host = text(there, "carrier");
    return own != NULL ? !text_is(own, host)
                       : host != NULL && !text_is(host, text(from, "carrier"));
}

bool world_site_allows(const struct world *w, int source, int host, bool restart)
{
    const json_t *from = w->hosts[source].json;
    const char *site = text(w->hosts[host].json, "site");
    if (site == NULL)
        return text(from, "site") == NULL;
    return text_is(site, text(from, "site")) ||
           (restart && text_is(site, text(from, "failover_site")));
}

bool world_link_has_budget(const struct world *w, int source, int host)
{
    const char *from = text(w->hosts[source].json, "site"), *to = text(w->hosts[host].json, "site");
    JSON_EACH (link, json_object_get(w->doc, "site_links")) {
        const char *a = text(link, "a"), *b = text(link, "b");
        if ((text_is(from, a) && text_is(to, b)) || (text_is(from, b) && text_is(to, a)))
            return number(link, "mbps") > 0;
    }
    return false;
}

static bool is_stopped(const struct w_vm *vm)
{
    return text_is(text(vm->json, "state"), "stopped");
}

/* Returns why the VM can never run on host h, whatever the host's state and load, or NULL. */
static const char *lasting_problem(const struct world *w, const struct w_vm *vm, int source, int h,
                                   bool copy)
{
    const struct w_host *host = &w->hosts[h];
    const json_t *o = vm->json, *there = host->json, *from = w->hosts[source].json;
    if (crosses_managers(o, there, from))
        return "the VM and the host do not belong to the same manager";
    const char *problem = version_problem(source == vm->home ? text(o, "qemu") : NULL, there, from);
    if (problem == NULL)
        problem = libvirt_problem(o, there, from);
    if (problem == NULL)
        problem = storage_problem(o, there, from, copy);
    if (problem != NULL)
        return problem;
    bool alike = text(o, "cpu_model") != NULL && host->processor == w->hosts[source].processor;
    if (!alike && !cpu_runs(o, there, from, vm->home >= 0 ? w->hosts[vm->home].json : from))
        return "the host's CPU cannot run the VM's CPU model";
    bool stopped = is_stopped(vm);
    if (!stopped && !has_networks(there, o))
        return "the destination lacks a network that the VM needs";
    const char *machine = text(o, "machine");
    if (machine != NULL && !json_list_contains(json_object_get(there, "machines"), machine))
        return "the destination does not support the VM's machine type";
    if (!stopped && is_too_wide(w, vm, there))
        return "the VM has more vCPUs than the host has cores";
    if (!needs_met(vm, there, copy))
        return "the destination lacks a file, device or other resource that the VM needs";
    return stopped ? NULL : connectivity_problem(vm, from, there);
}

static const char *pair_problem(const struct world *w, const struct w_vm *vm, int source, int h,
                                bool copy)
{
    const struct w_host *host = &w->hosts[h];
    const json_t *o = vm->json, *there = host->json;
    if (host->state == NULL || strcmp(host->state, "up") != 0)
        return "the destination host is not up";
    if (!host->plausible)
        return "the destination host reports implausible capacity or usage";
    if (host->memory < 0 || host->vcpus < 0)
        return "the destination's memory size or core count is not known";
    if (h == source) /* it runs there */
        return NULL;
    const char *problem = lasting_problem(w, vm, source, h, copy);
    if (problem != NULL || is_stopped(vm)) /* a shut-off VM takes no memory of any kind */
        return problem;
    const json_t *memory = json_object_get(there, "memory");
    if (vm->counts && vm->page_kib == 0 && number(memory, "overcommit") > 1 &&
        number(memory, "used_mib") >= 0 &&
        memory_on_arrival(o, (double)vm->memory) >
            number(memory, "total_mib") - number(memory, "used_mib"))
        return "the destination has less free physical memory than the VM uses";
    if (!numa_fits(o, there))
        return "the VM does not fit into the destination's NUMA nodes";
    return pages_known(vm, there)
               ? NULL
               : "the destination has no known huge pages of the size that the VM needs";
}

const char *world_incompatible(const struct world *w, int v, int source, int h, bool copy)
{
    json_t *translated = site_pairs_translate(w, world_describe_vm(w, v), source, h);
    if (translated == NULL)
        return pair_problem(w, &w->vms[v], source, h, copy);
    struct w_vm vm = w->vms[v];
    vm.json = translated;
    const char *problem = pair_problem(w, &vm, source, h, copy);
    const json_t *pools = json_object_get(translated, "mapped_pools");
    for (size_t i = 0; problem == NULL && copy && i < json_array_size(pools); i++)
        if (!is_local(w->hosts[h].json, json_string_value(json_array_get(pools, i))))
            problem = "the destination lacks the local pool to which a pool of the VM is mapped";
    json_decref(translated);
    return problem;
}
