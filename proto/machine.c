#include "proto/machine.h"

#include <ctype.h>

#include "proto/base/tidy.h"
#include "proto/json_read.h"

#define UUID_BYTES 16
#define UUID_DIGITS 32
#define SERIAL_MIN 4
#define SERIAL_MAX 64

/* ---- UUIDs ---- */

static bool read_digits(const char *uuid, char ret[UUID_DIGITS + 1])
{
    size_t n = 0;
    for (const char *at = or_empty(uuid); *at != '\0'; at++) {
        if (strchr("-{} \n", *at) != NULL)
            continue;
        if (n == UUID_DIGITS || !isxdigit((unsigned char)*at))
            return false;
        ret[n++] = (char)tolower((unsigned char)*at);
    }
    ret[n] = '\0';
    return n == UUID_DIGITS;
}

/* RFC 4122, SMBIOS and IPMI each define another byte order, and firmware confuses them. */
static bool uuids_match(const char *a, const char *b)
{
    static const size_t orders[][UUID_BYTES] = {
        {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15},
        {3, 2, 1, 0, 5, 4, 7, 6, 8, 9, 10, 11, 12, 13, 14, 15},
        {15, 14, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0},
        {12, 13, 14, 15, 10, 11, 8, 9, 7, 6, 5, 4, 3, 2, 1, 0},
    };
    char x[UUID_DIGITS + 1], y[UUID_DIGITS + 1];
    if (!read_digits(a, x) || !read_digits(b, y))
        return false;
    for (size_t k = 0; k < ARRAY_SIZE(orders); k++) {
        size_t i = 0;
        while (i < UUID_BYTES && memcmp(x + 2 * i, y + 2 * orders[k][i], 2) == 0)
            i++;
        if (i == UUID_BYTES)
            return true;
    }
    return false;
}

static char *clean_uuid(const char *uuid)
{
    char d[UUID_DIGITS + 1];
    if (!read_digits(uuid, d))
        return NULL;
    bool repeats_one_byte = memcmp(d, d + 2, UUID_DIGITS - 2) == 0;
    bool is_ami_default = uuids_match("03000200-0400-0500-0006-000700080009", d);
    if (repeats_one_byte || is_ami_default)
        return NULL;
    return xasprintf("%.8s-%.4s-%.4s-%.4s-%s", d, d + 8, d + 12, d + 16, d + 20);
}

/* ---- serial numbers ---- */

static char *clean_serial(const char *serial)
{
    static const char *const placeholders[] = {"to be filled", "default", "not ",
                                               "none",         "unknown", "serial number",
                                               "123456789",    "empty"};
    _cleanup_(freep) char *text = text_trim(xstrdup(or_empty(serial)));
    size_t len = strlen(text);
    if (len < SERIAL_MIN || !codec_text_ok(text, SERIAL_MAX))
        return NULL;
    if (memcmp(text, text + 1, len - 1) == 0) /* such as "............" */
        return NULL;
    for (size_t i = 0; i < ARRAY_SIZE(placeholders); i++)
        if (strcasestr(text, placeholders[i]) != NULL)
            return NULL;
    return TAKE_PTR(text);
}

static bool serials_match(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcasecmp(a, b) == 0;
}

/* ---- machines ---- */

Skein__Machine *machine_new(const char *uuid, const char *serial, const char *board_serial)
{
    _cleanup_(machine_freep) Skein__Machine *m = codec_new_message(&skein__machine__descriptor);
    m->system_uuid = clean_uuid(uuid);
    m->serial = clean_serial(serial);
    m->board_serial = clean_serial(board_serial);
    if (m->system_uuid == NULL && m->serial == NULL && m->board_serial == NULL)
        return NULL;
    return TAKE_PTR(m);
}

void machine_free(Skein__Machine *machine)
{
    skein__machine__free_unpacked(machine, NULL);
}

Skein__Machine *machine_from_json(const json_t *object)
{
    return machine_new(text_at(object, "uuid"), text_at(object, "serial"),
                       text_at(object, "board_serial"));
}

json_t *machine_to_json(const Skein__Machine *machine)
{
    if (machine == NULL)
        return json_object();
    return json_pack("{s:s*, s:s*, s:s*}", "uuid", machine->system_uuid, "serial", machine->serial,
                     "board_serial", machine->board_serial);
}

static enum machine_match differ(const char *what, const char *host, const char *bmc,
                                 struct err *why)
{
    err_set(why, ERR_CONFLICT, "it belongs to another machine (%s %s, but the host has %s)", what,
            bmc, host);
    return MACHINE_DIFFERENT;
}

enum machine_match machine_compare(const Skein__Machine *host, const Skein__Machine *bmc,
                                   struct err *why)
{
    if (host == NULL || bmc == NULL)
        return MACHINE_UNKNOWN;
    /* A BMC can have a GUID of its own, so the mainboard's number also outweighs another UUID. */
    if (uuids_match(host->system_uuid, bmc->system_uuid) ||
        serials_match(host->board_serial, bmc->board_serial))
        return MACHINE_SAME;
    /* The product's number does not, because the nodes of one enclosure can share it. */
    if (host->system_uuid != NULL && bmc->system_uuid != NULL)
        return differ("UUID", host->system_uuid, bmc->system_uuid, why);
    if (serials_match(host->serial, bmc->serial) || serials_match(host->board_serial, bmc->serial))
        return MACHINE_SAME;
    if (host->serial != NULL && bmc->serial != NULL)
        return differ("serial number", host->serial, bmc->serial, why);
    if (host->board_serial != NULL && bmc->board_serial != NULL)
        return differ("mainboard", host->board_serial, bmc->board_serial, why);
    return MACHINE_UNKNOWN;
}

enum machine_match machine_check_record(const Skein__Machine *host, const Skein__Machine *bmc,
                                        bool ambiguous, struct err *why)
{
    enum machine_match match = machine_compare(host, bmc, why);
    if (!ambiguous || match == MACHINE_SAME)
        return match;
    err_set(why, ERR_CONFLICT,
            "it has several systems, and the record names none; repeat skein bmc add");
    return MACHINE_DIFFERENT;
}
