/* redfish_chassis.c - decides which chassis describe a system. In order:
 *
 *   a chassis that the system links to     all readings
 *   one that links back, or has its Id     the readings that are still missing
 *   an enclosure around one of these       the inlet air if it is missing, fans and power supplies
 *   any other, if the BMC has one server   the CPU temperature if it is missing
 *
 * The power and the CPUs of an enclosure or of another node never count. */
#include "agent/io/bmc/redfish_sensors.h"

#define READ_ESSENTIAL (READ_INLET | READ_CPU | READ_WATTS)

struct walk {
    struct redfish *redfish;
    const struct redfish_system *system;
    FILE *out;
    unsigned found;
    json_t *visited, *enclosures; /* lists of links */
};

static bool has_link(const json_t *links, const char *path)
{
    JSON_EACH (link, links)
        if (redfish_same_path(redfish_path(link), path))
            return true;
    return false;
}

static bool links_back(const struct walk *w, const json_t *chassis)
{
    return has_link(json_at(chassis, "Links.ComputerSystems"), w->system->path);
}

static bool is_shared(const struct walk *w, const json_t *chassis)
{
    if (json_array_size(json_at(chassis, "Links.ComputerSystems")) > 1)
        return redfish_count_servers(w->redfish) > 1;
    return json_path_equals(chassis, "ChassisType", "Enclosure") && !links_back(w, chassis);
}

static void visit(struct walk *w, json_t *link, unsigned wanted)
{
    if (wanted == 0 || has_link(w->visited, redfish_path(link)))
        return;
    json_array_append(w->visited, link);
    const json_t *chassis = redfish_get_layout(w->redfish, redfish_path(link));
    w->found |= redfish_print_chassis(w->redfish, chassis, wanted, w->out);
}

static void visit_related(struct walk *w, json_t *link, unsigned wanted)
{
    const json_t *chassis = redfish_get_layout(w->redfish, redfish_path(link));
    json_t *container = json_at(chassis, "Links.ContainedBy");
    if (is_shared(w, chassis)) {
        json_array_append(w->enclosures, link);
        return;
    }
    visit(w, link, wanted);
    json_array_append(w->enclosures,
                      json_is_array(container) ? json_array_get(container, 0) : container);
}

static const json_t *list_chassis(const struct walk *w)
{
    const json_t *root = redfish_get_layout(w->redfish, REDFISH_ROOT "/");
    const char *path = redfish_path(json_at(root, "Chassis"));
    return json_at(redfish_get_layout(w->redfish, path), "Members");
}

static bool contains_visited(const struct walk *w, const json_t *chassis)
{
    JSON_EACH (link, json_at(chassis, "Links.Contains"))
        if (has_link(w->visited, redfish_path(link)))
            return true;
    return false;
}

static void visit_linking_back(struct walk *w)
{
    unsigned wanted = READ_ALL & ~w->found;
    JSON_EACH (link, list_chassis(w)) {
        const json_t *chassis = redfish_get_member_layout(w->redfish, link);
        bool names_no_system = json_array_size(json_at(chassis, "Links.ComputerSystems")) == 0;
        bool has_same_id = text_is(text_at(chassis, "Id"), text_at(w->system->resource, "Id"));
        if (links_back(w, chassis) || (names_no_system && has_same_id))
            visit_related(w, link, wanted);
        else if (contains_visited(w, chassis))
            json_array_append(w->enclosures, link);
    }
}

static void visit_unrelated(struct walk *w, unsigned wanted)
{
    if (redfish_count_servers(w->redfish) > 1)
        return;
    JSON_EACH (link, list_chassis(w)) {
        if (redfish_get_member_layout(w->redfish, link) != NULL)
            visit(w, link, wanted);
        /* Without any links, the first chassis with sensors is taken for the server. */
        if (w->found != 0)
            wanted &= READ_CPU;
    }
}

void redfish_print_sensors(struct redfish *r, const struct redfish_system *system, FILE *out)
{
    _cleanup_json_ json_t *visited = json_array(), *enclosures = json_array();
    struct walk w = {r, system, out, .visited = visited, .enclosures = enclosures};
    JSON_EACH (link, json_at(system->resource, "Links.Chassis"))
        visit_related(&w, link, READ_ALL);
    if ((w.found & READ_ESSENTIAL) != READ_ESSENTIAL)
        visit_linking_back(&w);
    if (json_array_size(visited) == 0 && r->failure.code == ERR_OK)
        visit_unrelated(&w, READ_ALL);
    JSON_EACH (link, enclosures)
        visit(&w, link, READ_FANS | ((READ_INLET | READ_SUPPLIES) & ~w.found));
    if ((w.found & READ_CPU) == 0)
        visit_unrelated(&w, READ_CPU);
}
