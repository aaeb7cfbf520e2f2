/* bmc.h - what this machine's BMC measures: air, power. It is asked by a program of its own, now
 * and then, and nobody waits for it: a slow, silent or hung BMC costs its own readings and nothing
 * else. */
#ifndef SKEIN_AGENT_IO_HOST_SENSORS_BMC_H
#define SKEIN_AGENT_IO_HOST_SENSORS_BMC_H

#include "agent/io/host/sensors/hwmon.h"
#include "proto/skein.pb-c.h"

struct bmc_conf {
    const char *bmc; /* "auto": through /dev/ipmi0 where there is one; "off"; else its address,
                        which wants: */
    const char *user, *password_file;
    const char *program; /* that asks; NULL: skein-bmc */
    const char *cache;   /* a folder; NULL: none, so that each reading takes longer */
    /* With "auto" and no /dev/ipmi0, the host's BMC record is used (device_files.h). May be NULL.
     */
    const char *record_directory, *host;
};

struct bmc; /* opaque */

struct bmc *bmc_new(const struct bmc_conf *conf); /* copies */
void bmc_free(struct bmc *bmc);                   /* NULL is fine; ends what asks */
/* Adds what it said last, if that is not old, and sees to it that it is asked again. Never blocks.
 */
void bmc_read(struct bmc *bmc, struct sensor_list *list);
/* Reports that the BMC has refused a record that was stored at this time, or with 0 that it has
 * not. No login uses the same record meanwhile. */
void bmc_note_refused_record(struct bmc *bmc, uint64_t record_ms);
/* Returns a new message if the temperatures are missing because of a fault, and otherwise NULL. */
Skein__BmcStatus *bmc_get_failure(const struct bmc *bmc);
/* Returns the monotonic time of the response that bmc_read() has used. */
msec bmc_get_response_time(const struct bmc *bmc);
/* Waits until it has answered once, or did not, at most so long. */
void bmc_wait(struct bmc *bmc, msec patience);

/* Lines of skein-bmc: adds its sensors, of the chip "bmc". Others are left out. */
void bmc_parse(char *text, struct sensor_list *list);

#endif
