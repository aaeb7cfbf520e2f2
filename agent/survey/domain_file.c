#include "agent/survey/domain_file.h"

#include <stdio.h>
#include <sys/random.h>

#include "agent/io/base/module.h"
#include "agent/io/definition/xml.h"
#include "agent/io/definition/xml_placement.h"
#include "agent/io/definition/xml_privileges.h"
#include "tls/pki/file.h"

/* A version 4 UUID (RFC 4122), to be freed. */
static int random_uuid(char **ret, struct err *err)
{
    uint16_t w[8];
    if (getrandom(w, sizeof w, 0) != (ssize_t)sizeof w)
        return err_set(err, ERR_IO, "cannot generate a UUID: no random numbers are available");
    *ret = xasprintf("%04x%04x-%04x-4%03x-%04x-%04x%04x%04x", w[0], w[1], w[2], w[3] & 0xfffU,
                     0x8000U | (w[4] & 0x3fffU), w[5], w[6], w[7]);
    return 0;
}

int domain_file_read(const char *path, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *text = NULL, *uuid = NULL;
    xml_placement_reader *read_xml;
    int rc = file_read_text(path, LIBVIRT_XML_MAX, &text, NULL, err);
    if (rc < 0 || (rc = random_uuid(&uuid, err)) < 0 ||
        (rc = module_symbol(LIBVIRT_MODULE, "xml_placement_read", (void **)&read_xml, err)) < 0)
        return rc;
    return read_xml(text, uuid, ret, err) < 0 ? err_wrap(err, "%s", path) : 0;
}

int domain_list_host_access(const char *definition, json_t *found, struct err *err)
{
    xml_host_access_checker *check;
    int rc = module_symbol(LIBVIRT_MODULE, "xml_check_host_access", (void **)&check, err);
    return rc < 0 ? rc : check(definition, NULL, found, err);
}
