#include "planner/core/model/site_map.h"

#include <stdio.h>

#define DIRECTORY_OFFER "directory:"

static const struct {
    const char *key;
    size_t offset, size;
} lists[] = {

#define LIST(key, member)                                                                          \
    {                                                                                              \
        key, offsetof(struct site_map, member), sizeof(((struct site_map *)NULL)->member)          \
    }
    LIST("map_networks", networks),
    LIST("map_pools", pools),
    LIST("map_directories", directories),
    LIST("replicated", replicated),
#undef LIST
};

static const char *list_of(const struct site_map *map, size_t i)
{
    return (const char *)map + lists[i].offset;
}

/* ---- lists ---- */

static void copy_name(const char *text, size_t n, char ret[SITE_MAP_NAME_SIZE])
{
    for (; n > 0 && text[0] == ' '; n--)
        text++;
    while (n > 0 && (text[n - 1] == ' ' || (n > 1 && text[n - 1] == '/')))
        n--;
    snprintf(ret, SITE_MAP_NAME_SIZE, "%.*s", (int)n, text);
}

bool site_map_next(const char **list, char from[SITE_MAP_NAME_SIZE], char to[SITE_MAP_NAME_SIZE])
{
    const char *item = *list != NULL ? *list + strspn(*list, ", ") : "";
    size_t n = strcspn(item, ","), left = strcspn(item, ",=");
    if (n == 0)
        return false;
    *list = item + n;
    copy_name(item, left, from);
    if (left < n)
        copy_name(item + left + 1, n - left - 1, to);
    else
        copy_name(item, left, to);
    return true;
}

static bool next_rule(const char **list, bool reversed, char *source, char *destination)
{
    return reversed ? site_map_next(list, destination, source)
                    : site_map_next(list, source, destination);
}

bool site_map_find(const char *list, bool reversed, const char *name, char *ret)
{
    char from[SITE_MAP_NAME_SIZE], to[SITE_MAP_NAME_SIZE];
    while (next_rule(&list, reversed, from, to)) {
        if (strcmp(from, name) != 0)
            continue;
        if (ret != NULL)
            memcpy(ret, to, strlen(to) + 1);
        return true;
    }
    return false;
}

static int check_name(enum site_map_kind kind, const char *name, struct err *err)
{
    if (name[0] == '\0' || strchr(name, '=') != NULL || strlen(name) >= SITE_MAP_NAME_SIZE - 1)
        return err_set(err, ERR_INVALID,
                       "expected pairs that are separated by commas, such as a=b,c=d, with names "
                       "of 1 to %d bytes",
                       SITE_MAP_NAME_SIZE - 2);
    if (kind == SITE_MAP_POOLS && strchr(name, '/') != NULL &&
        (name[0] != '/' || name[1] == '\0' || strncmp(name, "/dev/", 5) == 0 ||
         strstr(name, "//") != NULL || strstr(name, "/../") != NULL || strstr(name, "/./") != NULL))
        return err_set(err, ERR_INVALID,
                       "\"%.64s\" is neither a pool's name nor the absolute path of a directory "
                       "for disk images",
                       name);
    return 0;
}

int site_rules_normalise(enum site_map_kind kind, const char *text, bool swap, char **ret,
                         struct err *err)
{
    _cleanup_(buf_done) struct buf all = {0};
    char from[SITE_MAP_NAME_SIZE], to[SITE_MAP_NAME_SIZE];
    bool has_pairs = kind == SITE_MAP_NETWORKS || kind == SITE_MAP_POOLS;
    for (const char *item = text; next_rule(&text, swap, from, to); item = text) {
        bool is_pair = memchr(item, '=', (size_t)(text - item)) != NULL;
        if (kind == SITE_MAP_POLICIES && (is_pair || strchr(from, ' ') != NULL))
            return err_set(err, ERR_INVALID, "expected policy names that are separated by commas");
        if (is_pair && !has_pairs)
            return err_set(err, ERR_INVALID,
                           "expected pool names or mount points that are separated by commas; "
                           "replicated storage must have the same paths in both sites");
        if (check_name(kind, is_pair == has_pairs ? from : "", err) < 0 ||
            check_name(kind, to, err) < 0)
            return -(int)err->code;
        if (!has_pairs && site_map_find(all.data, false, from, NULL))
            continue;
        bool repeats_from = site_map_find(all.data, false, from, NULL);
        if (repeats_from || site_map_find(all.data, true, to, NULL))
            return err_set(err, ERR_INVALID,
                           "\"%.64s\" appears twice for one site; the mapping must be one-to-one, "
                           "so that VMs can migrate back",
                           repeats_from ? from : to);
        buf_addf(&all, "%s%s%s%s", all.len > 0 ? "," : "", from, has_pairs ? "=" : "",
                 has_pairs ? to : "");
    }
    if (all.len == 0)
        return err_set(err, ERR_INVALID, "the list is empty; to remove it, use skein config unset");
    *ret = buf_take(&all);
    return 0;
}

/* ---- the map of one migration ---- */

/* to is NULL for an item without a right side. */
static int add_item(char *list, size_t size, const char *from, const char *to, const char *cause,
                    struct err *err)
{
    size_t used = strlen(list);
    bool has_separator = strpbrk(from, ",=") != NULL || (to != NULL && strpbrk(to, ",=") != NULL);
    if (has_separator)
        return err_set_cause(err, ERR_INCOMPATIBLE, cause,
                             "%s cannot be mapped, because a name or path contains a comma or an "
                             "equals sign",
                             from);
    if ((size_t)snprintf(list + used, size - used, "%s%s%s%s", used > 0 ? "," : "", from,
                         to != NULL ? "=" : "", to != NULL ? to : "") >= size - used)
        return err_set_cause(err, ERR_INCOMPATIBLE, cause,
                             "the mappings that apply to the VM are longer than %zu bytes",
                             size - 1);
    return 0;
}

/* A network that keeps its name must not be the counterpart of another network. */
static int map_networks(const struct site_rules *rules, const struct site_map_move *move,
                        struct site_map *map, struct err *err)
{
    char from[SITE_MAP_NAME_SIZE], to[SITE_MAP_NAME_SIZE];
    for (const char *at = rules->networks; next_rule(&at, rules->reversed, from, to);) {
        if (move->uses(move->vm, SITE_MAP_NETWORKS, to) &&
            !site_map_find(rules->networks, rules->reversed, to, NULL))
            return err_set_cause(err, ERR_INCOMPATIBLE, "NETWORK",
                                 "network %s has no mapping, and the network of that name on %s "
                                 "corresponds to network %s",
                                 to, move->to.name, from);
        if (move->uses(move->vm, SITE_MAP_NETWORKS, from) &&
            add_item(map->networks, sizeof map->networks, from, to, "NETWORK", err) < 0)
            return -(int)err->code;
    }
    return 0;
}

/* One side of a rule, as a host has it. An unknown part is "". */
struct location {
    char pool[SITE_MAP_NAME_SIZE], directory[SITE_MAP_NAME_SIZE];
    bool lists_directories; /* the simulator lists none */
};

static const char *split_offer(const char *offer, char pool[SITE_MAP_NAME_SIZE])
{
    size_t n = strlen(DIRECTORY_OFFER);
    const char *path = strncmp(offer, DIRECTORY_OFFER, n) == 0 ? strstr(offer, " /") : NULL;
    if (path == NULL)
        return NULL;
    copy_name(offer + n, (size_t)(path - offer) - n, pool);
    return path + 1;
}

const char *site_map_directory_of(const struct site_map_host *host, const char *pool)
{
    char name[SITE_MAP_NAME_SIZE];
    for (size_t i = 0; i < host->n_offers; i++) {
        const char *directory = split_offer(host->offers[i], name);
        if (directory != NULL && strcmp(name, pool) == 0)
            return directory;
    }
    return NULL;
}

static struct location locate(const struct site_map_host *host, const char *side)
{
    struct location found = {0};
    copy_name(side, strlen(side), side[0] == '/' ? found.directory : found.pool);
    for (size_t i = 0; i < host->n_offers; i++) {
        struct location offered = {.lists_directories = true};
        const char *directory = split_offer(host->offers[i], offered.pool);
        if (directory == NULL)
            continue;
        copy_name(directory, strlen(directory), offered.directory);
        if (strcmp(side, side[0] == '/' ? offered.directory : offered.pool) == 0)
            return offered;
        found.lists_directories = true;
    }
    return found;
}

static int map_pool(const struct site_map_move *move, const char *from, const char *to,
                    struct site_map *map, struct err *err)
{
    const struct location a = locate(&move->from, from), b = locate(&move->to, to);
    /* The planner does not know which VMs have disks in a directory without a pool. */
    if (a.pool[0] != '\0' && !move->uses(move->vm, SITE_MAP_POOLS, a.pool))
        return 0;
    if (a.directory[0] == '\0' && a.lists_directories)
        return err_set_cause(err, ERR_INCOMPATIBLE, "STORAGE",
                             "pool %s on %s cannot be mapped, because it is not a directory", from,
                             move->from.name);
    bool is_missing = b.pool[0] == '\0' || (b.directory[0] == '\0' && a.directory[0] != '\0');
    /* The agents know the paths of the disks, and refuse a VM that needs the missing pool. */
    if (is_missing && a.pool[0] == '\0' && !move->uses(move->vm, SITE_MAP_POOLS, a.directory))
        return 0;
    if (is_missing)
        return err_set_cause(err, ERR_INCOMPATIBLE, "STORAGE",
                             "%s is mapped to %s, but %s has no such active directory pool", from,
                             to, move->to.name);
    if (add_item(map->pools, sizeof map->pools, a.pool[0] != '\0' ? a.pool : a.directory, b.pool,
                 "STORAGE", err) < 0)
        return -(int)err->code;
    return a.directory[0] == '\0' ? 0
                                  : add_item(map->directories, sizeof map->directories, a.directory,
                                             b.directory, "STORAGE", err);
}

int site_map_make(const struct site_rules *rules, const struct site_map_move *move,
                  struct site_map *ret, struct err *err)
{
    char from[SITE_MAP_NAME_SIZE], to[SITE_MAP_NAME_SIZE];
    struct site_map map = {0};
    if (map_networks(rules, move, &map, err) < 0)
        return -(int)err->code;
    for (const char *at = rules->pools; next_rule(&at, rules->reversed, from, to);)
        if (move->copies_disks && map_pool(move, from, to, &map, err) < 0)
            return -(int)err->code;
    for (const char *at = rules->replicated; site_map_next(&at, from, to);)
        if (move->uses(move->vm, SITE_MAP_REPLICATED, from) &&
            add_item(map.replicated, sizeof map.replicated, from, NULL, "STORAGE", err) < 0)
            return -(int)err->code;
    *ret = map;
    return 0;
}

bool site_map_equal(const struct site_map *a, const struct site_map *b)
{
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        if (strcmp(list_of(a, i), list_of(b, i)) != 0)
            return false;
    return true;
}

bool site_map_is_empty(const struct site_map *map)
{
    static const struct site_map empty;
    return site_map_equal(map, &empty);
}

/* ---- applying a map ---- */

char *site_map_path(const struct site_map *map, const char *path)
{
    char to[SITE_MAP_NAME_SIZE];
    const char *name = strrchr(path, '/');
    if (map == NULL || name == NULL)
        return xstrdup(path);
    _cleanup_(freep) char *directory = xasprintf("%.*s", (int)(name - path), path);
    return site_map_find(map->directories, false, directory, to) ? xasprintf("%s%s", to, name)
                                                                 : xstrdup(path);
}

bool need_has_kind(const char *need, const char *kind)
{
    return strcspn(need, "@:") == strlen(kind) && strncmp(need, kind, strlen(kind)) == 0;
}

/* A mapping states that two networks correspond, so their VLAN tags and isolation may differ. */
char *site_map_need(const struct site_map *map, const char *need)
{
    static const char *const of_networks[] = {"network", "segment", "portgroup", "port", "mtu"};
    char from[SITE_MAP_NAME_SIZE], to[SITE_MAP_NAME_SIZE];
    const char *value = strchr(need, ':'), *list = need_has_kind(need, "pool") ? map->pools : NULL;
    bool is_whole =
        list != NULL || need_has_kind(need, "network"); /* otherwise more words follow */
    for (size_t i = 0; i < ARRAY_SIZE(of_networks); i++)
        list = need_has_kind(need, of_networks[i]) ? map->networks : list;
    while (value != NULL && site_map_next(&list, from, to)) {
        size_t n = strlen(from);
        if (strncmp(value + 1, from, n) != 0 || value[n + 1] != (is_whole ? '\0' : ' '))
            continue;
        if (need_has_kind(need, "segment"))
            return xstrdup("");
        return xasprintf("%.*s:%s%s", (int)(value - need), need, to, value + n + 1);
    }
    return NULL;
}

/* ---- as JSON ---- */

void site_map_write(const struct site_map *map, json_t *parameters)
{
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        if (list_of(map, i)[0] != '\0')
            json_object_set_new(parameters, lists[i].key, json_string(list_of(map, i)));
}

int site_map_read(const json_t *parameters, const char *place, struct site_map *ret,
                  struct err *err)
{
    struct site_map map = {0};
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        const json_t *value = json_object_get(parameters, lists[i].key);
        if (value == NULL)
            continue;
        if (!json_is_string(value) || json_string_length(value) >= lists[i].size)
            return err_set(err, ERR_INVALID, "%s.%s: must be a string of at most %zu bytes", place,
                           lists[i].key, lists[i].size - 1);
        memcpy((char *)&map + lists[i].offset, json_string_value(value), json_string_length(value));
    }
    *ret = map;
    return 0;
}
