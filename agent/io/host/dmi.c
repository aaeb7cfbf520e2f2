#include "agent/io/host/dmi.h"

#include "proto/base/fd.h"

#define DMI "/sys/class/dmi/id/"

static char *read_attribute(const char *path)
{
    _cleanup_(fclosep) FILE *f = fopen(path, "re");
    char line[256];
    return f != NULL && fgets(line, sizeof line, f) != NULL ? xstrdup(line) : NULL;
}

Skein__Machine *dmi_read_machine(void)
{
    _cleanup_(freep) char *uuid = read_attribute(DMI "product_uuid");
    _cleanup_(freep) char *serial = read_attribute(DMI "product_serial");
    _cleanup_(freep) char *board_serial = read_attribute(DMI "board_serial");
    return machine_new(uuid, serial, board_serial);
}
