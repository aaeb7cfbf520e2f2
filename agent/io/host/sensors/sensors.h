/* sensors.h - what this host's sensors tell: how warm its processor and its air are, and what it
 * draws. What counts as what is agent/core/sensors; here it is read. Thread-safe: one reading at a
 * time, others wait (a reading takes milliseconds, and a second at most). */
#ifndef SKEIN_AGENT_IO_HOST_SENSORS_SENSORS_H
#define SKEIN_AGENT_IO_HOST_SENSORS_SENSORS_H

#include "agent/core/sensors/curve.h"
#include "agent/core/sensors/sensor.h"
#include "agent/io/host/sensors/bmc.h"
#include "proto/base/err.h"
#include "proto/skein.pb-c.h"

/* A sensor is named "CHIP/LABEL" as `sensors` prints them, with shell wildcards, for instance
 * "coretemp-isa-0000/Package id ?". NULL: found by what the chips and labels are called. */
struct sensors_conf {
    const char *source; /* "hwmon", or "none" */
    const char *inlet, *outlet, *cpu, *watts;
    struct bmc_conf bmc;   /* its bmc NULL: off */
    const char *directory; /* where the power curve is remembered; NULL: nowhere */
};

struct sensors; /* opaque */

/* Chips may appear and vanish later: none at all is no error. */
int sensors_open(const struct sensors_conf *conf, struct sensors **ret, struct err *err);
void sensors_close(struct sensors *sensors); /* NULL is fine */
/* Applies the host's signed settings, which take precedence over the names in sensors_conf. */
void sensors_configure(struct sensors *sensors, const Skein__SensorSettings *settings);
/* See bmc_note_refused_record(). */
void sensors_note_refused_bmc_record(struct sensors *s, uint64_t record_ms);
/* Applies these settings to a simulated host, whose sensors are "sim/inlet", "sim/cpu" and so on.
 */
void sensors_filter_simulated(struct sensors *sensors, Skein__HostSummary *summary);
/* Without the spikes that earlier readings show to be such. */
void sensors_read(struct sensors *sensors, struct sensors_reading *ret);
/* Into what a host says of itself; what is not known is absent there. */
void sensors_tell(const struct sensors_reading *r, Skein__HostSummary *s);
/* Into its capability: what this host draws at 0, 10 ... 100 % load (curve.h), once that is known.
 * It is learned from the last reading and the load that the summary says. */
void sensors_tell_curve(struct sensors *sensors, Skein__HostDetail *detail);
/* Adds the fan speed, the throttling and the BMC's error of the last reading. */
void sensors_report_cooling(struct sensors *sensors, Skein__HostCapability *capability);
/* As they are now; all of them, each with what it is taken for and why, are added to list. Waits
 * for what is slow, and asks disks: for a person's one look, not for an agent. */
void sensors_list(struct sensors *sensors, struct sensor_list *list, struct sensors_reading *ret);

#endif
