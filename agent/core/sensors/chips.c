/* After the kernel's Documentation/hwmon and the drivers' own labels. The first row that fits
 * decides: what a label rules out stands above what a word in it would mean. */
#include "agent/core/sensors/chips.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/util.h"

#define T SENSOR_CELSIUS
#define P SENSOR_WATTS

/* A BMC's sensor is looked up by its own name, and by what the BMC says that it is on: IPMI's
 * entity, in FreeIPMI's words. */
#define ON(entity) "bmc:" entity
#define BMC ON("*")
#define SUPPLY ON("power supply*")

static const char own[] = "the CPU's built-in sensor";
static const char control[] = "the CPU's control temperature";
static const char die[] = "the temperature of one part of the CPU";
static const char board[] = "a mainboard sensor near the CPU";
static const char heard[] = "the CPU's built-in sensor, read through the mainboard's chip";
static const char firmware[] = "the CPU temperature as reported by the firmware";
static const char in[] = "the inlet air temperature";
static const char before[] = "the ambient air temperature outside the machine";
static const char panel[] = "the air temperature at the front panel";
static const char inside[] = "the air temperature at a component inside the machine";
static const char whole[] = "the power draw of the whole machine";
static const char alone[] =
    "the power draw of one CPU or its memory only; the whole machine draws more";
static const char module[] =
    "the power draw of one CPU with its memory and GPU; the whole machine draws more";
static const char supply[] = "the power draw of one power supply; all supplies are summed";

/* clang-format off */
static const struct chip_row rows[] = {
    /* ---- processors: chips whose driver is for nothing else ---- */
    {"coretemp",     "*",         T, PLACE_CPU, RANK_BEST, 0, own},
    /* Zen has labels. Tctl may be above the die's temperature, and then there is Tdie as well. Kernels before 5.7 say 70 °C
     * as the limit of all of them, which is that of older processors: those have no labels. */
    {"k10temp",      "Tdie",      T, PLACE_CPU, RANK_BEST, CHIP_NO_LIMIT, own},
    {"k10temp",      "Tctl",      T, PLACE_CPU, RANK_GOOD, CHIP_NO_LIMIT, control},
    {"k10temp",      "Tccd*",     T, PLACE_CPU, RANK_FAIR, CHIP_NO_LIMIT, die},
    {"k10temp",      "*",         T, PLACE_CPU, RANK_BEST, 0, own},
    {"zenpower",     "*Tdie",     T, PLACE_CPU, RANK_BEST, 0, own},
    {"zenpower",     "*Tctl",     T, PLACE_CPU, RANK_GOOD, 0, control},
    {"zenpower",     "*Tccd*",    T, PLACE_CPU, RANK_FAIR, 0, die},
    {"k8temp",       "*",         T, PLACE_CPU, RANK_BEST, 0, own},
    {"via_cputemp",  "*",         T, PLACE_CPU, RANK_BEST, 0, own},
    {"sfctemp",      "*",         T, PLACE_CPU, RANK_BEST, 0, own}, /* StarFive */
    {"pvt*",         "*",         T, PLACE_CPU, RANK_BEST, 0, own}, /* Baikal */
    {"apm_xgene",    "*",         T, PLACE_CPU, RANK_BEST, 0, own}, /* Ampere too */
    {"ibmpowernv",   "*core*",    T, PLACE_CPU, RANK_BEST, 0, own},
    {"ibmpowernv",   "*nest*",    T, PLACE_CPU, RANK_FAIR, 0, die},
    /* Thermal zones of a device tree: the chip is called like the zone. */
    {"cpu*",         "*",         T, PLACE_CPU, RANK_BEST, 0, own}, /* Loongson's cpu_hwmon too */
    {"*cpu*therm*",  "*",         T, PLACE_CPU, RANK_BEST, 0, own},
    {"*therm*cpu*",  "*",         T, PLACE_CPU, RANK_BEST, 0, own},
    {"*core*therm*", "*",         T, PLACE_CPU, RANK_BEST, 0, own},
    {"*cluster*",    "*",         T, PLACE_CPU, RANK_BEST, 0, own},
    {"soc",          "*",         T, PLACE_CPU, RANK_GOOD, 0, own},
    {"soc*therm*",   "*",         T, PLACE_CPU, RANK_GOOD, 0, own},
    {"package*therm*", "*",       T, PLACE_CPU, RANK_GOOD, 0, own},

    /* ---- any chip, by its label: first what is inside the case, or not the thing that a word in it names ---- */
    {"*", "*vrm*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*vr[ _]*",         T, PLACE_NONE, 0, 0, NULL},
    {"*", "*vrd*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*[ _]vr",          T, PLACE_NONE, 0, 0, NULL},
    {"*", "*vdd*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*vcc*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*dimm*",           T, PLACE_NONE, 0, 0, NULL},
    {"*", "*mem*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*gpu*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*pci*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*hdd*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*ssd*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*nvme*",           T, PLACE_NONE, 0, 0, NULL},
    {"*", "*m[._]2*",         T, PLACE_NONE, 0, 0, NULL},
    {"*", "m2*",              T, PLACE_NONE, 0, 0, NULL},
    {"*", "*riser*",          T, PLACE_NONE, 0, 0, NULL},
    {"*", "*ocp*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*lom*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*cpu*inlet*",      T, PLACE_NONE, 0, 0, NULL},
    {"*", "*cpu*outlet*",     T, PLACE_NONE, 0, 0, NULL},
    {"*", "*nic[ _0-9]*",     T, PLACE_NONE, 0, 0, NULL},
    {"*", "*mezz*",           T, PLACE_NONE, 0, 0, NULL},
    {"*", "*raid*",           T, PLACE_NONE, 0, 0, NULL},
    {"*", "*psu*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*ps[0-9]*",        T, PLACE_NONE, 0, 0, NULL},
    {"*", "*ps [0-9]*",       T, PLACE_NONE, 0, 0, NULL},
    {"*", "*p/s*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*power supply*",   T, PLACE_NONE, 0, 0, NULL},
    {"*", "*water*",          T, PLACE_NONE, 0, 0, NULL},
    {"*", "*liquid*",         T, PLACE_NONE, 0, 0, NULL},
    {"*", "*coolant*",        T, PLACE_NONE, 0, 0, NULL},
    {"*", "*margin*",         T, PLACE_NONE, 0, 0, NULL}, /* degrees below a limit */
    {"*", "*mgn*",            T, PLACE_NONE, 0, 0, NULL},
    {"*", "*mrgn*",           T, PLACE_NONE, 0, 0, NULL},
    {"*", "*tjmax*",          T, PLACE_NONE, 0, 0, NULL}, /* a limit, shown as a sensor */
    {"*", "*tcontrol*",       T, PLACE_NONE, 0, 0, NULL},
    {"*", "*tthrottle*",      T, PLACE_NONE, 0, 0, NULL},
    {BMC, "*dts*",            T, PLACE_NONE, 0, 0, NULL}, /* a margin as well */
    {BMC, "*cpu*amb*",        T, PLACE_NONE, 0, 0, NULL},
    {BMC, "*cpu*zone*",       T, PLACE_NONE, 0, 0, NULL},
    {BMC, "*limit*",          T, PLACE_NONE, 0, 0, NULL}, /* NVIDIA's margin */
    {BMC, "*vcore*",          T, PLACE_NONE, 0, 0, NULL},
    {ON("power module*"), "*", T, PLACE_NONE, 0, 0, NULL}, /* a voltage regulator */
    {SUPPLY,             "*", T, PLACE_NONE, 0, 0, NULL},
    {ON("*memory*"),     "*", T, PLACE_NONE, 0, 0, NULL},
    {ON("add-in card*"), "*", T, PLACE_NONE, 0, 0, NULL},
    {ON("pci*"),         "*", T, PLACE_NONE, 0, 0, NULL},

    /* ---- air: "Ambient" is the air before the machine only where the machine's own controller says so ---- */
    {BMC, "inlet*",                    T, PLACE_INLET, RANK_BEST, 0, in},
    {BMC, "intake*",                   T, PLACE_INLET, RANK_BEST, 0, in},
    {BMC, "[0-9][0-9]-inlet*",         T, PLACE_INLET, RANK_BEST, 0, in},
    {BMC, "temp[_ ]inlet",             T, PLACE_INLET, RANK_BEST, 0, in},
    {BMC, "sys*inlet*",                T, PLACE_INLET, RANK_BEST, 0, in},
    {BMC, "air*inlet*",                T, PLACE_INLET, RANK_BEST, 0, in},
    {BMC, "front*inlet*",              T, PLACE_INLET, RANK_BEST, 0, in},
    {BMC, "amb*",                      T, PLACE_INLET, RANK_GOOD, 0, before},
    {BMC, "temp[_ ]ambient",           T, PLACE_INLET, RANK_GOOD, 0, before},
    {BMC, "sys*amb*",                  T, PLACE_INLET, RANK_GOOD, 0, before},
    {BMC, "/sys/t_amb",                T, PLACE_INLET, RANK_GOOD, 0, before},
    {BMC, "fp[_ ]*",                   T, PLACE_INLET, RANK_FAIR, 0, panel},
    {BMC, "*[_ ]fp",                   T, PLACE_INLET, RANK_FAIR, 0, panel},
    {BMC, "*front panel*",             T, PLACE_INLET, RANK_FAIR, 0, panel},
    {BMC, "temp*[_ ]front",            T, PLACE_INLET, RANK_FAIR, 0, panel},
    {BMC, "front[_ ]temp*",            T, PLACE_INLET, RANK_FAIR, 0, panel},
    {BMC, "*front[_ ]io[_ ]*",         T, PLACE_INLET, RANK_FAIR, 0, panel},
    {ON("air inlet*"), "*cpu*",        T, PLACE_CPU, RANK_FIRMWARE, 0, firmware}, /* the name outweighs the entity */
    {ON("air inlet*"), "*exhaust*",    T, PLACE_OUTLET, RANK_BEST, 0, "the exhaust air temperature"},
    {ON("air inlet*"), "*outlet*",     T, PLACE_OUTLET, RANK_BEST, 0, "the exhaust air temperature"},
    {ON("air inlet*"), "*",            T, PLACE_INLET, RANK_PART, 0, in},
    {ON("external env*"), "*",         T, PLACE_INLET, RANK_PART, 0, before},
    {ON("front panel*"), "*",          T, PLACE_INLET, RANK_PART, 0, panel},
    {BMC, "*inlet*",                   T, PLACE_INLET, RANK_LAST, 0, inside}, /* "BB Inlet": behind disks and fans */
    {BMC, "*intake*",                  T, PLACE_INLET, RANK_LAST, 0, inside},
    {BMC, "*ambient*",                 T, PLACE_INLET, RANK_LAST, 0, inside},
    {BMC, "*[_ ]amb",                  T, PLACE_INLET, RANK_LAST, 0, inside},
    {BMC, "*amb[_ ]temp*",             T, PLACE_INLET, RANK_LAST, 0, inside},
    {"*", "*inlet*",                   T, PLACE_INLET, RANK_BEST, 0, in},
    {"*", "*intake*",                  T, PLACE_INLET, RANK_BEST, 0, in},
    {"*", "*outlet*",                  T, PLACE_OUTLET, RANK_BEST, 0, "the exhaust air temperature"},
    {"*", "*exhaust*",                 T, PLACE_OUTLET, RANK_BEST, 0, "the exhaust air temperature"},
    {"*", "*exit air*",                T, PLACE_OUTLET, RANK_BEST, 0, "the exhaust air temperature"},
    {ON("air outlet"), "*",            T, PLACE_OUTLET, RANK_PART, 0, "the exhaust air temperature"},

    /* ---- ARM's firmware interfaces: the labels are the vendor's, or empty ---- */
    {"sc[mp]i_*",    "*vr*",      T, PLACE_NONE, 0, 0, NULL},
    {"sc[mp]i_*",    "*pmic*",    T, PLACE_NONE, 0, 0, NULL},
    {"sc[mp]i_*",    "*ddr*",     T, PLACE_NONE, 0, 0, NULL},
    {"sc[mp]i_*",    "*[nv]pu*",  T, PLACE_NONE, 0, 0, NULL},
    {"sc[mp]i_*",    "*board*",   T, PLACE_NONE, 0, 0, NULL},
    {"sc[mp]i_*",    "*pcb*",     T, PLACE_NONE, 0, 0, NULL},
    {"sc[mp]i_*",    "*amb*",     T, PLACE_NONE, 0, 0, NULL},
    {"sc[mp]i_*",    "*cpu*",     T, PLACE_CPU, RANK_BEST, 0, own},
    {"sc[mp]i_*",    "*core*",    T, PLACE_CPU, RANK_BEST, 0, own},
    {"sc[mp]i_*",    "*clus*",    T, PLACE_CPU, RANK_BEST, 0, own},
    {"sc[mp]i_*",    "*big*",     T, PLACE_CPU, RANK_BEST, 0, own},
    {"sc[mp]i_*",    "*a[0-9][0-9]*", T, PLACE_CPU, RANK_BEST, 0, own}, /* Cortex-A72 */
    {"sc[mp]i_*",    "*little*",  T, PLACE_CPU, RANK_BEST, 0, own},
    {"sc[mp]i_*",    "*soc*",     T, PLACE_CPU, RANK_GOOD, 0, own},
    {"sc[mp]i_*",    "*pkg*",     T, PLACE_CPU, RANK_GOOD, 0, own},
    {"sc[mp]i_*",    "*package*", T, PLACE_CPU, RANK_GOOD, 0, own},
    {"sc[mp]i_*",    "*",         T, PLACE_CPU, RANK_FIRMWARE, 0, "a sensor read by the CPU's firmware"},

    /* ---- the processor, as others see it ---- */
    {"*", "peci agent [0-9]", T, PLACE_CPU, RANK_DIGITAL, 0, heard},
    {"nct668*", "peci [0-9].0", T, PLACE_CPU, RANK_DIGITAL, 0, heard},
    {"*", "smbusmaster 0",    T, PLACE_CPU, RANK_DIGITAL, 0, heard}, /* AMD's TSI */
    {"*", "tsi*",             T, PLACE_CPU, RANK_DIGITAL, 0, heard},
    {"*", "*[ _-]tsi*",       T, PLACE_CPU, RANK_DIGITAL, 0, heard},
    {"sbtsi", "*",            T, PLACE_CPU, RANK_DIGITAL, 0, heard},
    {"*", "pch_*",            T, PLACE_NONE, 0, 0, NULL},
    {"asus*", "cpu socket*",  T, PLACE_CPU, RANK_BOARD, 0, board},
    {"asus*", "cpu*",         T, PLACE_CPU, RANK_FIRMWARE, 0, firmware},
    {"dell_smm", "cpu*",      T, PLACE_CPU, RANK_FIRMWARE, 0, firmware},
    {"hp_wmi*", "*cpu*",      T, PLACE_CPU, RANK_FIRMWARE, 0, firmware},
    {BMC, "*cpu*pkgtmp*",     T, PLACE_CPU, RANK_DIGITAL, 0, firmware}, /* HPE's "CPU 1" never reads below 40 °C */
    {BMC, "p[0-9][_ ]temp*",  T, PLACE_CPU, RANK_FIRMWARE, 0, firmware},
    {BMC, "*cpu*",            T, PLACE_CPU, RANK_FIRMWARE, 0, firmware},
    {BMC, "*processor*",      T, PLACE_CPU, RANK_FIRMWARE, 0, firmware},
    {ON("processor"), "*",    T, PLACE_CPU, RANK_FIRMWARE, 0, firmware},
    {ON("processor [0-9]*"), "*", T, PLACE_CPU, RANK_FIRMWARE, 0, firmware},
    {"nct668[67]", "cpu*",    T, PLACE_CPU, RANK_BOARD, CHIP_NO_LIMIT, board}, /* its "max" is the highest so far */
    {"*", "*cpu*",            T, PLACE_CPU, RANK_BOARD, 0, board},
    {"*", "*processor*",      T, PLACE_CPU, RANK_BOARD, 0, board},

    /* ---- power: of the machine, not of a processor, a card or a chip ---- */
    {BMC, "dcmi",                 P, PLACE_WATTS, RANK_BEST, 0, whole},
    {BMC, "*out*",                P, PLACE_NONE, 0, 0, NULL},
    {BMC, "*[ _]cap",             P, PLACE_NONE, 0, 0, NULL}, /* what it may take, or once took */
    {BMC, "*capacity*",           P, PLACE_NONE, 0, 0, NULL},
    {BMC, "*limit*",              P, PLACE_NONE, 0, 0, NULL},
    {BMC, "*peak*",               P, PLACE_NONE, 0, 0, NULL},
    {BMC, "*max*",                P, PLACE_NONE, 0, 0, NULL},
    {BMC, "*cpu*",                P, PLACE_NONE, 0, 0, NULL},
    {BMC, "*mem*",                P, PLACE_NONE, 0, 0, NULL},
    {BMC, "*dimm*",               P, PLACE_NONE, 0, 0, NULL},
    {BMC, "*gpu*",                P, PLACE_NONE, 0, 0, NULL},
    {BMC, "*fan*",                P, PLACE_NONE, 0, 0, NULL},
    {BMC, "*hdd*",                P, PLACE_NONE, 0, 0, NULL},
    {BMC, "*processor*",          P, PLACE_NONE, 0, 0, NULL},
    {BMC, "*disk*",               P, PLACE_NONE, 0, 0, NULL},
    {BMC, "*pci*",                P, PLACE_NONE, 0, 0, NULL},
    {ON("processor*"), "*",       P, PLACE_NONE, 0, 0, NULL},
    {ON("memory*"), "*",          P, PLACE_NONE, 0, 0, NULL},
    {ON("disk*"), "*",            P, PLACE_NONE, 0, 0, NULL},
    {ON("fan*"), "*",             P, PLACE_NONE, 0, 0, NULL},
    {ON("add-in card*"), "*",     P, PLACE_NONE, 0, 0, NULL},
    {BMC, "psu[ _]total*",        P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "total[ _]psu*",        P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "*ps[u 0-9]*in*",       P, PLACE_WATTS, RANK_FAIR, CHIP_ADD, supply},
    {BMC, "*ps[0-9]*",            P, PLACE_WATTS, RANK_PART, CHIP_ADD, supply},
    {BMC, "*ps [0-9]*",           P, PLACE_WATTS, RANK_PART, CHIP_ADD, supply},
    {BMC, "*psu*",                P, PLACE_WATTS, RANK_PART, CHIP_ADD, supply},
    {BMC, "*power supply*",       P, PLACE_WATTS, RANK_PART, CHIP_ADD, supply},
    {BMC, "*total*",              P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "*consum*",             P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "*usage*",              P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "*power meter*",        P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "*system*",             P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "*sys*p[ow]*r*",        P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {SUPPLY, "*in*",              P, PLACE_WATTS, RANK_FAIR, CHIP_ADD, supply},
    {SUPPLY, "*",                 P, PLACE_WATTS, RANK_PART, CHIP_ADD, supply},
    {BMC, "*hsc*in*",             P, PLACE_WATTS, RANK_GOOD, 0, whole}, /* the hot-swap controller before it all */
    {BMC, "power",                P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "*avg*p[ow]*r*",        P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "*node*p[ow]*r*",       P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "p[ow]*r*node*",        P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "host*p[ow]*r*",        P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "platform*p[ow]*r*",    P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "chassis*p[ow]*r*",     P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "*input p[ow]*r*",      P, PLACE_WATTS, RANK_GOOD, 0, whole},
    {BMC, "/sys/vps",             P, PLACE_WATTS, RANK_GOOD, 0, whole}, /* Oracle's */
    /* NVIDIA's Grace has several of ACPI's meters for each socket, and none for the machine. */
    {"power_meter", "module power socket*", P, PLACE_WATTS, RANK_BOARD, CHIP_ADD, module},
    {"power_meter", "grace power socket*", P, PLACE_WATTS, RANK_LAST, CHIP_ADD, alone},
    {"power_meter", "*socket*", P, PLACE_NONE, 0, 0, NULL},
    {"power_meter", "*",      P, PLACE_WATTS, RANK_DIGITAL, 0, whole}, /* ACPI's */
    {"ibmpowernv", "system*", P, PLACE_WATTS, RANK_DIGITAL, 0, whole},
    {"ibmpowernv", "power1",  P, PLACE_WATTS, RANK_DIGITAL, 0, whole}, /* without labels: POWER8 */
    {"aem[12]",    "power[12]", P, PLACE_WATTS, RANK_DIGITAL, 0, whole}, /* ibmaem; the others are caps */
    {"corsairpsu", "power total", P, PLACE_WATTS, RANK_FIRMWARE, CHIP_ADD, supply},
    {"cffps*",     "pin*",    P, PLACE_WATTS, RANK_FIRMWARE, CHIP_ADD, supply},
    {"ipsps*",     "pin*",    P, PLACE_WATTS, RANK_FIRMWARE, CHIP_ADD, supply},
    {"rapl",       "psys*",   P, PLACE_WATTS, RANK_BOARD, CHIP_ADD, "the mainboard's power draw as measured by the CPU"},
    {"rapl",       "*",       P, PLACE_WATTS, RANK_LAST, CHIP_ADD, alone},
};

/* clang-format on */

const struct chip_row *chips_find(const struct sensor *s)
{
    char chip[64];
    if (strcmp(s->chip, "bmc") == 0)
        snprintf(chip, sizeof chip, ON("%.*s"), s->name_at > 0 ? (int)s->name_at - 1 : 0, s->label);
    else
        snprintf(chip, sizeof chip, "%.*s", (int)strcspn(s->chip, "-"), s->chip);
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        if (rows[i].kind == s->kind && fnmatch(rows[i].chip, chip, FNM_CASEFOLD) == 0 &&
            fnmatch(rows[i].label, s->label + s->name_at, FNM_CASEFOLD) == 0)
            return rows[i].place != PLACE_NONE ? &rows[i] : NULL;
    return NULL;
}
