/* fields.h - the names of the fields of what policies are shown; each list ends with NULL, and
 * stands where its values are made. */
#ifndef SKEIN_PLANNER_WORKER_API_FIELDS_H
#define SKEIN_PLANNER_WORKER_API_FIELDS_H

extern const char *const api_context_fields[], *const api_host_fields[], *const api_vm_fields[];
extern const char *const api_vm_part_fields[]; /* of vm.cpu and vm.mem */
extern const char *const api_cpu_fields[], *const api_mem_fields[], *const api_temp_fields[],
                                                                        *const api_power_fields[];
extern const char *const api_window_fields[], *const api_utc_fields[], *const api_limits_fields[];
extern const char *const api_move_fields[], *const api_plan_fields[], *const api_why_fields[];
extern const char *const api_recent_fields[];
extern const char *const api_thermal_fields[];
extern const char *const api_host_series[], *const api_vm_series[]; /* what :history() takes */

/* How far a cluster's histories reach, in seconds, and the hosts' series that are kept for a day.
 */
#define API_VM_HISTORY_S 900
#define API_HOST_HISTORY_S 3600
#define API_DAY_HISTORY_S 86400
#define API_EXTERNAL_SERIES "external."
extern const char *const api_day_series[];

#endif
