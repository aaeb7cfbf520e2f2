/* xml_settings.h - which settings of its host a definition depends on. Pure. */
#ifndef SKEIN_AGENT_IO_DEFINITION_XML_SETTINGS_H
#define SKEIN_AGENT_IO_DEFINITION_XML_SETTINGS_H

#include "agent/io/config/qemu_settings.h"
#include "agent/io/definition/xml.h"

/* Returns true if the next function needs the definition as the destination receives it, with
 * passwords and without the values that libvirt has filled in from qemu.conf. */
bool xml_settings_need_migratable_xml(const char *text);

/* Adds a need for each of the guarantees `has` that the definition leaves to the host. */
void xml_settings_require_all(const char *text, guarantee_set has, Skein__VmDetail *vm);

#endif
