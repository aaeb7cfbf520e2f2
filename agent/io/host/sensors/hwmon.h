/* hwmon.h - the temperatures and powers that the kernel measures: /sys/class/hwmon, through
 * libsensors, which knows people's own labels and what they ignore; chips on a bus that it does not
 * know are read by ourselves. */
#ifndef SKEIN_AGENT_IO_HOST_SENSORS_HWMON_H
#define SKEIN_AGENT_IO_HOST_SENSORS_HWMON_H

#include "agent/core/sensors/sensor.h"

/* Sensors of any source; chip and label are the list's own. Begin with {0}. */
struct sensor_list {
    struct sensor *items;
    size_t n, cap;
};

void sensor_list_add(struct sensor_list *list, const struct sensor *sensor); /* copies */
void sensor_list_done(struct sensor_list *list);

enum hwmon_flags {
    HWMON_RESCAN = 1, /* chips are looked for again, even if none seems to have changed */
    HWMON_DISKS = 2,  /* too: each reading is a command to the drive, which may wake or stall it */
};

/* Adds what there is. Locked within. */
void hwmon_read(struct sensor_list *list, unsigned flags);
bool hwmon_is_disk(const char *chip); /* by how its name begins */
void hwmon_close(void);

/* The first line of FOLDER/NAME without its end; false: unreadable or empty. */
bool hwmon_line(const char *folder, const char *name, char *ret, size_t size);

/* The chips below root ("/sys/class/hwmon") that has(path) does not know, but for disks. */
void hwmon_read_others(const char *root, bool (*has)(const char *path), struct sensor_list *list);

#endif
