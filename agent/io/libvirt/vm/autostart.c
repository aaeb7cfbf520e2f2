#include "agent/io/libvirt/vm/autostart.h"

#include "agent/io/definition/xml_priv.h"
#include "agent/io/libvirt/libvirt.h"

int autostart_suspend(virDomainPtr dom, struct err *err)
{
    int is_set = 0;
    if (virDomainGetAutostart(dom, &is_set) < 0)
        return libvirt_error(err, "cannot read the autostart flag of VM %s", virDomainGetName(dom));
    if (!is_set)
        return 0;
    /* The record comes first, so that an interruption cannot lose the flag. */
    if (virDomainSetMetadata(dom, VIR_DOMAIN_METADATA_ELEMENT, "<suspended/>", "skein-autostart",
                             XML_AUTOSTART_URI, VIR_DOMAIN_AFFECT_CONFIG) < 0 ||
        virDomainSetAutostart(dom, 0) < 0)
        return libvirt_error(err, "cannot suspend the autostart of VM %s", virDomainGetName(dom));
    return 0;
}

int autostart_resume(virDomainPtr dom, const char *xml, struct err *err)
{
    if (strstr(xml, XML_AUTOSTART_URI) == NULL || virDomainIsPersistent(dom) <= 0)
        return 0;
    if (virDomainSetAutostart(dom, 1) < 0 ||
        virDomainSetMetadata(dom, VIR_DOMAIN_METADATA_ELEMENT, NULL, NULL, XML_AUTOSTART_URI,
                             VIR_DOMAIN_AFFECT_LIVE | VIR_DOMAIN_AFFECT_CONFIG) < 0)
        return libvirt_error(err, "cannot restore the autostart of VM %s", virDomainGetName(dom));
    return 0;
}
