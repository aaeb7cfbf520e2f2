/* patient.h - reads sensors that may take long or hang, such as a power meter behind a slow BMC, in
 * a thread that lives for one reading. Who asks waits for a moment at most. */
#ifndef SKEIN_AGENT_IO_HOST_SENSORS_PATIENT_H
#define SKEIN_AGENT_IO_HOST_SENSORS_PATIENT_H

#include "agent/io/host/sensors/hwmon.h"

/* Begin with the two times. One thread at a time may use it. */
struct patient {
    msec patience; /* for a reading; none for the one after a slow one */
    msec fresh;    /* an older one tells nothing */
    struct reading *running;
    bool slow;
    struct sensor_list last;
    msec last_at; /* monotonic */
};

/* Adds what read(list, flags) finds, or else what it found last. No second one begins while one
 * hangs. */
void patient_read(struct patient *p, void (*read)(struct sensor_list *list, unsigned flags),
                  unsigned flags, struct sensor_list *list);
/* False: a reading hangs, and is left to itself. */
bool patient_done(struct patient *p);

#endif
