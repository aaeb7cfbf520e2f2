/* pacemaker.c - which VMs of this host are resources of Pacemaker's. It leaves no trace in
 * their definitions. Its configuration is a file on each of its hosts, which this agent may not be
 * allowed to read; and for each VM that it runs here, its agent for them keeps a file. */
#include <stdio.h>
#include <sys/stat.h>

#include "agent/io/definition/xml_priv.h"
#include "agent/io/libvirt/host/host.h"
#include "proto/base/fd.h"
#include "proto/base/file_read.h"
#include "proto/base/texts.h"

#define CIB "/var/lib/pacemaker/cib/cib.xml"
#define STATES "/run/resource-agents"

/* The resource's file says which VM it is; without it the file's own name does. */
static char *name_of(const char *config)
{
    struct err err;
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    _cleanup_(freep) char *text = NULL;
    if (file_read(config, LIBVIRT_XML_MAX, &text, NULL, &err) == 0 &&
        xml_parse("domain", text, "domain", &doc, &err) == 0)
        return xml_clean_content(xml_child(xmlDocGetRootElement(doc), "name"));
    const char *file = strrchr(config, '/') != NULL ? strrchr(config, '/') + 1 : config;
    size_t n = strlen(file), end = n > 4 && strcmp(file + n - 4, ".xml") == 0 ? n - 4 : n;
    _cleanup_(freep) char *name = xasprintf("%.*s", (int)end, file);
    return xml_clean(name);
}

static void read_resource(node_t primitive, struct pacemaker *p)
{
    foreach (set, primitive, "instance_attributes")
        foreach (pair, set, "nvpair") {
            _xml_text_ value = xml_attr(pair, "value");
            _cleanup_(freep) char *name =
                value != NULL && xml_attr_is(pair, "name", "config") ? name_of(value) : NULL;
            if (name != NULL)
                strings_add(&p->vms, &p->n, name);
        }
}

/* Resources stand alone, in groups, or in clones. */
static void read_resources(node_t n, struct pacemaker *p, int depth)
{
    for (n = n != NULL ? n->children : NULL; n != NULL && depth < 8; n = n->next)
        if (xml_is(n, "primitive") && xml_attr_is(n, "type", "VirtualDomain"))
            read_resource(n, p);
        else if (n->type == XML_ELEMENT_NODE)
            read_resources(n, p, depth + 1);
}

void pacemaker_parse(const char *cib, struct pacemaker *p)
{
    struct err err;
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    if (xml_parse("cib", cib, "cib", &doc, &err) == 0)
        read_resources(
            xml_child(xml_child(xmlDocGetRootElement(doc), "configuration"), "resources"), p, 0);
}

void pacemaker_done(struct pacemaker *p)
{
    texts_free(p->vms, p->n);
    *p = (struct pacemaker){0};
}

/* "VirtualDomain-web1-emu.state" */
static void read_states(struct pacemaker *p)
{
    static const char start[] = "VirtualDomain-", end[] = "-emu.state";
    FOR_EACH_DIR_ENTRY (e, dir, STATES) {
        size_t n = strlen(e->d_name), around = sizeof start + sizeof end - 2;
        if (n <= around || strncmp(e->d_name, start, sizeof start - 1) != 0 ||
            strcmp(e->d_name + n - sizeof end + 1, end) != 0)
            continue;
        xml_string_list_append_printf(&p->vms, &p->n, "%.*s", (int)(n - around),
                                      e->d_name + sizeof start - 1);
    }
}

static int64_t changed_at(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 ? (int64_t)st.st_mtim.tv_sec * 1000000000 + st.st_mtim.tv_nsec : 0;
}

void pacemaker_read(struct pacemaker *p)
{
    int64_t cib = changed_at(CIB), states = changed_at(STATES);
    if (cib == p->cib && states == p->states)
        return;
    pacemaker_done(p);
    p->cib = cib;
    p->states = states;
    _cleanup_(freep) char *text = NULL;
    if (cib != 0 && file_read(CIB, LIBVIRT_XML_MAX, &text, NULL, NULL) == 0)
        pacemaker_parse(text, p);
    read_states(p);
}
