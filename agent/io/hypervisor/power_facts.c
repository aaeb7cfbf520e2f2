#include "agent/io/hypervisor/power_facts.h"

#include <pthread.h>
#include <sys/stat.h>

#include "agent/io/host/bmc_monitor.h"
#include "agent/io/host/device_files.h"
#include "agent/io/host/dmi.h"
#include "agent/io/host/lasting_mounts.h"
#include "agent/io/host/other_guests.h"
#include "agent/io/host/own_work.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/served_storage.h"
#include "proto/base/clock.h"
#include "proto/base/installed.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define REFRESH_MS 30000
#define OWN_WORK_MAX 200 /* bytes; within CODEC_NAME_MAX */

struct power_facts {
    char *directory;
    const struct power_driver *driver;
    bool examines_machine;
    Skein__Machine *machine;
    pthread_mutex_t lock; /* protects the members below */
    msec refresh_at;
    struct bmc_monitor *monitor; /* NULL without a directory or skein-bmc */
    int64_t directory_version;
    char **bmcs, **serves;
    size_t n_bmcs, n_serves;
    struct err own_work, other_guest; /* ERR_OK: none */
    Skein__WakeCard *card;            /* or NULL */
    char *broadcast_network;          /* or NULL */
};

struct power_facts *power_facts_new(const char *device_directory, const struct power_driver *driver,
                                    const char *host, const char *state_dir, bool examines_machine)
{
    struct power_facts *facts = xcalloc(1, sizeof *facts);
    facts->directory = copy_or_null(device_directory);
    facts->driver = driver;
    facts->examines_machine = examines_machine;
    facts->machine = examines_machine ? dmi_read_machine() : NULL;
    _cleanup_(freep) char *program = installed_path("lib/skein/skein-bmc");
    if (program != NULL && device_directory != NULL)
        facts->monitor = bmc_monitor_new(program, device_directory, host, state_dir);
    pthread_mutex_init(&facts->lock, NULL);
    return facts;
}

void power_facts_free(struct power_facts *facts)
{
    if (facts == NULL)
        return;
    texts_free(facts->bmcs, facts->n_bmcs);
    texts_free(facts->serves, facts->n_serves);
    bmc_monitor_free(facts->monitor);
    machine_free(facts->machine);
    skein__wake_card__free_unpacked(facts->card, NULL);
    free(facts->broadcast_network);
    pthread_mutex_destroy(&facts->lock);
    free(facts->directory);
    free(facts);
}

static size_t list_bmcs(const char *directory, char ***ret)
{
    size_t n = 0;
    for (size_t i = 0, n_files = device_files_list_hosts(directory, ret); i < n_files; i++) {
        _cleanup_(bmc_record_done) struct bmc_record record = {0};
        _cleanup_(freep) char *host = (*ret)[i];
        struct err ignored; /* skein bmc check reports an invalid file */
        if (device_files_load_bmc(directory, host, &record, &ignored) == 0)
            (*ret)[n++] = TAKE_PTR(host);
    }
    return n;
}

/* skein bmc add renames files into the directory, so its changes take effect at once. */
static int64_t read_directory_version(const char *directory)
{
    struct stat st;
    if (directory == NULL || stat(directory, &st) < 0)
        return 0;
    return (int64_t)st.st_ctim.tv_sec * 1000000000 + st.st_ctim.tv_nsec;
}

static void refresh(struct power_facts *facts)
{
    int64_t version = read_directory_version(facts->directory);
    if (version == facts->directory_version && clock_mono() < facts->refresh_at)
        return;
    facts->directory_version = version;
    facts->refresh_at = clock_mono() + REFRESH_MS;
    if (facts->directory != NULL) {
        texts_free(facts->bmcs, facts->n_bmcs);
        facts->n_bmcs = list_bmcs(facts->directory, &facts->bmcs);
    }
    if (facts->monitor != NULL)
        bmc_monitor_set_hosts(facts->monitor, facts->bmcs, facts->n_bmcs, clock_mono());
    free(facts->broadcast_network);
    facts->broadcast_network = power_driver_find_broadcast_network(facts->driver);
    if (facts->examines_machine) {
        texts_free(facts->serves, facts->n_serves);
        facts->n_serves = served_storage_list("", &facts->serves);
        facts->own_work = facts->other_guest = (struct err){0};
        own_work_check("", &facts->own_work);
        other_guests_check("", &facts->other_guest);
        skein__wake_card__free_unpacked(facts->card, NULL);
        facts->card = power_driver_find_card(facts->driver);
    }
}

/* These are not cached, because a woken host takes no VMs until its mounts are back. The service's
 * own table also has the mounts of its sandbox. */
static void add_mounts(Skein__HostCapability *capability)
{
    _cleanup_(freep) char *mounts = probe_read_text("/proc/1/mounts");
    if (mounts != NULL)
        capability->n_mounts = lasting_mounts_list(mounts, &capability->mounts);
}

void power_facts_add(struct power_facts *facts, const Skein__BmcTurns *turns,
                     Skein__HostCapability *capability)
{
    pthread_mutex_lock(&facts->lock);
    refresh(facts);
    if (facts->monitor != NULL)
        bmc_monitor_report(facts->monitor, turns, clock_mono(), capability);
    if (facts->machine != NULL)
        capability->machine = CODEC_COPY(facts->machine);
    if (power_driver_get_device_directory(facts->driver) != NULL)
        for (size_t i = 0; i < facts->n_bmcs; i++)
            ARRAY_PUSH(capability->bmcs, capability->n_bmcs, xstrdup(facts->bmcs[i]));
    for (size_t i = 0; i < facts->n_serves; i++)
        ARRAY_PUSH(capability->serves, capability->n_serves, xstrdup(facts->serves[i]));
    if (facts->own_work.code != ERR_OK)
        capability->own_work = text_label(facts->own_work.msg, OWN_WORK_MAX);
    if (facts->other_guest.code != ERR_OK)
        capability->other_guest = text_label(facts->other_guest.msg, CODEC_NAME_MAX);
    if (facts->card != NULL)
        capability->wake_card = CODEC_COPY(facts->card);
    capability->broadcast_network = copy_or_null(facts->broadcast_network);
    pthread_mutex_unlock(&facts->lock);
    if (facts->examines_machine)
        add_mounts(capability);
}
