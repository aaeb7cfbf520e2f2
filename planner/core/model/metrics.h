/* metrics.h - the measurements of hosts and VMs, one row each.
 *
 * The model's members, their unknown values, the snapshot's writer and reader, the Lua fields, the
 * history, the Prometheus metrics and the reference page are all derived from these tables.
 * docs/development/extending.md explains how to add a row.
 *
 * member       The member of struct model_host or model_vm. It is QUANTITY_UNKNOWN by default.
 * wire         The optional field of HostSummary or VmDetail, in the same scale as the member.
 * type         How the snapshot's number is checked (FIELD_ in fields.h). CEIL is a whole number,
 *              and all other types are stored in thousandths.
 * group, key   The snapshot has the value at group.key. The group "top" is the host or VM itself.
 * part, field  Lua has the value at part.field. The part "top" is the host or VM itself. The part
 *              "projected" marks a value that migrations change, which api/parts.c exposes.
 * unit, help   For the reference page. Prometheus uses the help text too.
 *
 * Only for hosts:
 * source       KERNEL: read_MEMBER() in agent/io/host/load/host_load.c supplies the value.
 *              OTHER: the hypervisor or the sensors supply the value.
 * history      KEPT("name") for host:history(), or NOT_KEPT.
 * name, labels, factor
 *              The Prometheus metric ("" for none), and the factor from the unit to its base unit.
 */
#ifndef SKEIN_PLANNER_CORE_MODEL_METRICS_H
#define SKEIN_PLANNER_CORE_MODEL_METRICS_H

/* clang-format off */

/* X(member, wire, type, group, key, part, field, unit, help,
 *   source, history, name, labels, factor) */
#define HOST_METRICS(X)                                                                            \
    X(used_cores, used_millicores, MILLI, cpu, used_cores, projected, cpu.used, "cores",           \
      "CPU usage of this host, in cores.",                                                         \
      OTHER, NOT_KEPT, "skein_host_cpu_used_cores", "", 1)                                         \
    X(used_mib, memory_used_mib, CEIL, memory, used_mib, projected, mem.used, "MiB",               \
      "Used memory of this host.",                                                                 \
      OTHER, KEPT("mem.used"), "skein_host_memory_used_bytes", "", 1048576)                        \
    X(pressure_cpu, pressure_cpu_milli, MILLI, pressure, cpu, cpu, psi, "%",                       \
      "Share of the last 10 s in which at least one task waited for the resource (PSI).",          \
      KERNEL, KEPT("cpu.psi"), "skein_host_pressure_ratio", "resource=\"cpu\"", 0.01)              \
    X(pressure_memory, pressure_memory_milli, MILLI, pressure, memory, mem, psi, "%",              \
      "Share of the last 10 s in which at least one task waited for the resource (PSI).",          \
      KERNEL, KEPT("mem.psi"), "skein_host_pressure_ratio", "resource=\"memory\"", 0.01)           \
    X(pressure_io, pressure_io_milli, MILLI, pressure, io, top, psi_io, "%",                       \
      "Share of the last 10 s in which at least one task waited for the resource (PSI).",          \
      KERNEL, KEPT("io.psi"), "skein_host_pressure_ratio", "resource=\"io\"", 0.01)                \
    X(net_mbps, net_kbps, MILLI, top, net_mbps, top, net_mbps, "Mbit/s",                           \
      "Traffic that this host's physical network interfaces receive and send.",                    \
      KERNEL, NOT_KEPT, "skein_host_network_bytes_per_second", "", 125000)                         \
    X(inlet_celsius, inlet_millicelsius, CELSIUS, temperature, inlet_celsius, temp, inlet, "°C",   \
      "Temperature of this host, by sensor.",                                                      \
      OTHER, KEPT("temp.inlet"), "skein_host_temperature_celsius", "sensor=\"inlet\"", 1)          \
    X(outlet_celsius, outlet_millicelsius, CELSIUS, temperature, outlet_celsius,                   \
      temp, outlet, "°C", "Temperature of this host, by sensor.",                                  \
      OTHER, KEPT("temp.outlet"), "skein_host_temperature_celsius", "sensor=\"outlet\"", 1)        \
    X(cpu_celsius, cpu_millicelsius, CELSIUS, temperature, cpu_celsius, projected, temp.cpu, "°C", \
      "Temperature of this host, by sensor.",                                                      \
      OTHER, KEPT("temp.cpu"), "skein_host_temperature_celsius", "sensor=\"cpu\"", 1)              \
    X(inlet_max_celsius, inlet_max_millicelsius, CELSIUS, temperature, inlet_max_celsius,          \
      temp, inlet_max, "°C", "Temperature limit of this host, by sensor.",                         \
      OTHER, NOT_KEPT, "skein_host_temperature_limit_celsius", "sensor=\"inlet\"", 1)              \
    X(cpu_max_celsius, cpu_max_millicelsius, CELSIUS, temperature, cpu_max_celsius,                \
      temp, cpu_max, "°C", "Temperature limit of this host, by sensor.",                           \
      OTHER, NOT_KEPT, "skein_host_temperature_limit_celsius", "sensor=\"cpu\"", 1)                \
    X(trend_celsius_per_min, trend_millicelsius_per_min, SIGNED,                                   \
      temperature, trend_celsius_per_min, temp, trend, "°C/min",                                   \
      "Rate at which this host's temperature changes.",                                            \
      OTHER, NOT_KEPT, "", "", 1)                                                                  \
    X(watts, power_milliwatts, MILLI, power, watts, projected, power.watts, "W",                   \
      "Power draw of this host.",                                                                  \
      OTHER, KEPT("power.watts"), "skein_host_power_watts", "", 1)

/* X(member, wire, type, group, key, part, field, unit, help) */
#define VM_METRICS(X)                                                                              \
    X(cpu_used_cores, cpu_used_millicores, MILLI, top, cpu_used_cores, cpu, used, "cores",         \
      "CPU usage of the VM.")                                                                      \
    X(cpu_steal, cpu_steal_milli, MILLI, top, cpu_steal_percent, cpu, steal, "%",                  \
      "Share of time in which a vCPU was runnable but waited for a host CPU, averaged over vCPUs.")\
    X(memory_used_mib, memory_used_mib, CEIL, top, memory_used_mib, mem, used, "MiB",              \
      "Host memory that the VM occupies.")                                                         \
    X(dirty_mib_s, dirty_milli_mib_s, MILLI, top, dirty_mib_s, top, dirty_rate, "MiB/s",           \
      "Rate at which the guest writes to its memory.")                                             \
    X(wset_mib, wset_mib, CEIL, top, wset_mib, top, wset, "MiB",                                   \
      "Memory that the guest writes repeatedly.")                                                  \
    X(io_mib_s, io_milli_mib_s, MILLI, top, io_mib_s, top, io, "MiB/s",                            \
      "Data that the VM reads from and writes to all of its disks.")                               \
    X(iops, iops_milli, MILLI, top, iops, top, iops, "1/s",                                        \
      "Read and write requests to all of the VM's disks.")                                         \
    X(net_mbps, net_kbps, MILLI, top, net_mbps, top, net_mbps, "Mbit/s",                           \
      "Traffic that the VM receives and sends, without passed-through network devices.")           \
    X(pressure_cpu, pressure_cpu_milli, MILLI, pressure, cpu, cpu, psi, "%",                       \
      "Share of the last 10 s in which a thread of the VM waited for a CPU (PSI).")                \
    X(pressure_memory, pressure_memory_milli, MILLI, pressure, memory, mem, psi, "%",              \
      "Share of the last 10 s in which a thread of the VM waited for host memory (PSI).")          \
    X(pressure_io, pressure_io_milli, MILLI, pressure, io, top, psi_io, "%",                       \
      "Share of the last 10 s in which a thread of the VM waited for I/O (PSI).")

/* The stored number of a value of 1. */
#define METRIC_SCALE_CEIL 1
#define METRIC_SCALE_MILLI 1000
#define METRIC_SCALE_SIGNED 1000
#define METRIC_SCALE_CELSIUS 1000

/* The value of a message's field, or QUANTITY_UNKNOWN. Values above 1e15 are not plausible. */
#define METRIC_GET(message, wire)                                                                  \
    ((message)->has_##wire && (double)(message)->wire <= 1e15 ? (int64_t)(message)->wire           \
                                                              : QUANTITY_UNKNOWN)

/* METRIC_IF(a, b)(TEXT) is TEXT if a and b are the same group or part, and is empty otherwise. */
#define METRIC_IF(a, b) METRIC_CHOOSE(METRIC_SAME_##a##_##b, METRIC_DROP, ~)
#define METRIC_CHOOSE(...) METRIC_SECOND(__VA_ARGS__)
#define METRIC_SECOND(first, second, ...) second
#define METRIC_KEEP(...) __VA_ARGS__
#define METRIC_DROP(...)
#define METRIC_SAME_top_top ~, METRIC_KEEP
#define METRIC_SAME_cpu_cpu ~, METRIC_KEEP
#define METRIC_SAME_mem_mem ~, METRIC_KEEP
#define METRIC_SAME_memory_memory ~, METRIC_KEEP
#define METRIC_SAME_power_power ~, METRIC_KEEP
#define METRIC_SAME_pressure_pressure ~, METRIC_KEEP
#define METRIC_SAME_temp_temp ~, METRIC_KEEP
#define METRIC_SAME_temperature_temperature ~, METRIC_KEEP

/* A row with a group or part that nothing reads does not compile. */
enum { HOST_GROUP_top, HOST_GROUP_cpu, HOST_GROUP_memory, HOST_GROUP_pressure,
       HOST_GROUP_temperature, HOST_GROUP_power };
enum { HOST_PART_top, HOST_PART_cpu, HOST_PART_mem, HOST_PART_temp, HOST_PART_power,
       HOST_PART_projected };
enum { VM_GROUP_top, VM_GROUP_pressure };
enum { VM_PART_top, VM_PART_cpu, VM_PART_mem };

#define X(member, wire, type, group, key, part, field, unit, help, source, history, name, labels,  \
          factor)                                                                                  \
    _Static_assert(HOST_GROUP_##group + HOST_PART_##part >= 0, #member);
HOST_METRICS(X)
#undef X
#define X(member, wire, type, group, key, part, field, unit, help)                                 \
    _Static_assert(VM_GROUP_##group + VM_PART_##part >= 0, #member);
VM_METRICS(X)
#undef X

/* clang-format on */

/* METRIC_HISTORY_##history(TEXT) is TEXT for a row with a history, and METRIC_SERIES lists the
 * name. */
#define METRIC_HISTORY_KEPT(name) METRIC_KEEP
#define METRIC_HISTORY_NOT_KEPT METRIC_DROP
#define METRIC_SERIES_KEPT(name) name,
#define METRIC_SERIES_NOT_KEPT
#define METRIC_SERIES(member, wire, type, group, key, part, field, unit, help, source, history,    \
                      ...)                                                                         \
    METRIC_SERIES_##history

#define METRIC_MEMBER(member, ...) int64_t member;
#define METRIC_UNKNOWN(member, ...) .member = QUANTITY_UNKNOWN,

#endif
