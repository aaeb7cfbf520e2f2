#include "agent/io/definition/xml_settings.h"

#include "agent/io/definition/xml_priv.h"

bool xml_settings_need_migratable_xml(const char *text)
{
    return strstr(text, "<graphics ") != NULL || strstr(text, " tls='") != NULL;
}

static void require(Skein__VmDetail *vm, const char *kind, guarantee_set set)
{
    _cleanup_(buf_done) struct buf words = {0};
    for (enum guarantee g = 0; g < GUARANTEE_COUNT; g++)
        if (set & (UINT64_C(1) << g))
            buf_addf(&words, "%s%s", words.len > 0 ? " " : "", guarantee_word(g));
    if (set != 0)
        xml_string_list_append_printf(&vm->needs, &vm->n_needs, "%s:%s", kind, words.data);
}

static bool has_attribute(node_t n, const char *name)
{
    _xml_text_ value = xml_attr(n, name);
    return value != NULL;
}

/* ---- consoles ---- */

static const struct console {
    const char *type, *need;
    guarantee_set always, password, address;
} consoles[] = {
    {"vnc", "console@vnc", GIVES(VNC_SASL) | GIVES(VNC_TLS) | GIVES(VNC_VERIFY),
     GIVES(VNC_PASSWORD), GUARANTEES_OF_VNC_ADDRESS},
    {"spice", "console@spice", GIVES(SPICE_SASL) | GIVES(SPICE_TLS), GIVES(SPICE_PASSWORD),
     GUARANTEES_OF_SPICE_ADDRESS},
    {"rdp", "console@rdp", 0, GIVES(RDP_PASSWORD), GIVES(RDP_LOOPBACK) | GIVES(RDP_SPECIFIC)},
};

static bool has_own_address(node_t graphics)
{
    node_t listen = xml_child(graphics, "listen");
    if (listen == NULL)
        return has_attribute(graphics, "listen") || has_attribute(graphics, "socket");
    return !xml_attr_is(listen, "type", "address") || has_attribute(listen, "address");
}

static guarantee_set find_inherited(const struct console *console, node_t graphics)
{
    guarantee_set set = console->always;
    if (!has_attribute(graphics, "passwd"))
        set |= console->password;
    if (!has_own_address(graphics))
        set |= console->address;
    return set;
}

/* n is a device, or the backend of a random number generator. */
static guarantee_set find_inherited_by_chardev(node_t n, guarantee_set has)
{
    node_t source = xml_child(n, "source");
    if (!xml_attr_is(n, "type", "tcp") || xml_attr_is(source, "tls", "no"))
        return 0;
    if (xml_attr_is(source, "tls", "yes"))
        return GIVES(CHARDEV_VERIFY);
    return (has & GIVES(CHARDEV_TLS)) ? GIVES(CHARDEV_TLS) | GIVES(CHARDEV_VERIFY) : 0;
}

static void require_consoles(node_t root, guarantee_set has, Skein__VmDetail *vm)
{
    guarantee_set chardevs = 0;
    foreach (device, xml_child(root, "devices"), ANY_ELEMENT) {
        chardevs |= find_inherited_by_chardev(device, has);
        chardevs |= find_inherited_by_chardev(xml_child(device, "backend"), has);
        for (const struct console *c = consoles; c < consoles + ARRAY_SIZE(consoles); c++)
            if (xml_is(device, "graphics") && xml_attr_is(device, "type", c->type))
                require(vm, c->need, has & find_inherited(c, device));
    }
    require(vm, "console@serial", has & chardevs);
}

/* ---- the process ---- */

static guarantee_set find_inherited_confinement(node_t root)
{
    node_t devices = xml_child(root, "devices");
    guarantee_set set = GIVES(USER) | GIVES(GROUP) | GIVES(DRIVER) | GIVES(CONFINED) |
                        GIVES(SECCOMP) | GIVES(NAMESPACE) | GIVES(CGROUP) | GIVES(DEVICE_ACL) |
                        GIVES(SCHED_CORE);
    foreach (label, root, "seclabel") {
        bool is_dac = xml_attr_is(label, "model", "dac");
        if (is_dac && xml_attr_is(label, "type", "static"))
            set &= ~(GIVES(USER) | GIVES(GROUP));
        if (!is_dac && xml_attr_is(label, "type", "none"))
            set &= ~(GIVES(DRIVER) | GIVES(CONFINED));
    }
    if (xml_child(devices, "interface") != NULL)
        set |= GIVES(MAC_FILTER);
    if (xml_child(devices, "tpm") != NULL)
        set |= GIVES(SWTPM_USER);
    return set;
}

/* The NBD server either requires TLS or lacks it. */
static guarantee_set find_inherited_by_disks(node_t root)
{
    foreach (disk, xml_child(root, "devices"), "disk") {
        node_t source = xml_child(disk, "source");
        if (xml_attr_is(source, "protocol", "nbd") && !has_attribute(source, "tls"))
            return GIVES(NBD_TLS) | GIVES(NBD_PLAIN);
    }
    return 0;
}

void xml_settings_require_all(const char *text, guarantee_set has, Skein__VmDetail *vm)
{
    _cleanup_(xmlFreeDocp) xmlDoc *doc = NULL;
    struct err ignored;
    if (xml_parse("domain", text, "domain", &doc, &ignored) < 0)
        return;
    node_t root = xmlDocGetRootElement(doc);
    require_consoles(root, has, vm);
    require(vm, "confinement", has & find_inherited_confinement(root));
    require(vm, "setting", has & find_inherited_by_disks(root));
}
