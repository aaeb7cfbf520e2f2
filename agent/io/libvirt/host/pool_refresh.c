#include "agent/io/libvirt/host/pool_refresh.h"

#include <time.h>

#include "agent/io/definition/xml.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/pool_storage.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

#define BRIEF_WAIT_MS 2000 /* a hypervisor job may take 10 s in total */
#define LONG_WAIT_MS 600000
#define RETRY_NS 250000000

static _Thread_local struct {
    struct libvirt *lv; /* NULL: this thread performs no migration */
    const char *uuid;
} migration;

void pool_refresh_wait_for_migration(struct libvirt *lv, const char *uuid)
{
    migration.lv = lv;
    migration.uuid = uuid;
}

/* A pool that is stopped for this cause cannot be started again while the cause lasts. Another
 * host reports the cause as its pool's fault, and is then sent nothing. */
static int check_entries(virStoragePoolPtr pool, const char *text, struct err *err)
{
    _cleanup_(pool_xml_done) struct pool_xml xml = {0};
    _cleanup_(freep) char *uri = virConnectGetURI(virStoragePoolGetConnect(pool));
    if (strstr(or_empty(uri), ":///") == NULL)
        return 0;
    if (pool_xml_parse(text, &xml, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *mounts = probe_mounts();
    _cleanup_(freep) char *dead =
        xml.path[0] == '/' ? pool_storage_find_dead_entry(or_empty(mounts), xml.path) : NULL;
    if (dead == NULL)
        return 0;
    return err_set(err, ERR_UNAVAILABLE,
                   "cannot refresh storage pool %s, because the mount at %s does not respond",
                   xml.name, dead);
}

/* The cause can be brief, such as a file that another host was deleting. A start refreshes too. */
static int restart(virStoragePoolPtr pool, const char *text, struct err *err)
{
    const char *name = virStoragePoolGetName(pool);
    _cleanup_pool_ virStoragePoolPtr transient = NULL;
    /* A transient pool is gone with its definition. */
    if (virStoragePoolCreate(pool, 0) < 0 && virGetLastErrorCode() == VIR_ERR_NO_STORAGE_POOL)
        transient = virStoragePoolCreateXML(virStoragePoolGetConnect(pool), text, 0);
    if (transient != NULL || virStoragePoolIsActive(pool) == 1)
        return 0;
    err_wrap(err, "libvirt has stopped the pool (try: %s)", SHELL("virsh pool-start %s", name));
    log_warn("%s", err->msg);
    return -(int)err->code;
}

static bool may_wait(msec began)
{
    if (migration.lv == NULL)
        return clock_mono() - began < BRIEF_WAIT_MS;
    if (libvirt_is_cancelled(migration.lv, migration.uuid))
        return false;
    return clock_mono() - began < LONG_WAIT_MS;
}

int pool_refresh(virStoragePoolPtr pool, struct err *err)
{
    const char *name = virStoragePoolGetName(pool);
    _cleanup_(freep) char *text = virStoragePoolGetXMLDesc(pool, 0);
    if (text == NULL)
        return libvirt_error(err, "cannot read storage pool %s", name);
    if (check_entries(pool, text, err) < 0)
        return -(int)err->code;
    for (msec began = clock_mono(); virStoragePoolRefresh(pool, 0) < 0;) {
        int code = virGetLastErrorCode();
        int rc = libvirt_error(err, "cannot refresh storage pool %s", name);
        /* The pool was stopped or removed already, and not by this call. */
        if (code == VIR_ERR_OPERATION_INVALID || code == VIR_ERR_NO_STORAGE_POOL)
            return rc;
        if (virStoragePoolIsActive(pool) != 1)
            return restart(pool, text, err);
        /* Only a busy pool gives this error and stays active. The error's text may be translated.
         */
        if (code != VIR_ERR_INTERNAL_ERROR)
            return rc;
        if (!may_wait(began))
            return err_set(err, ERR_UNAVAILABLE,
                           "storage pool %s is busy: libvirt is creating, cloning or wiping one of "
                           "its volumes",
                           name);
        nanosleep(&(struct timespec){.tv_nsec = RETRY_NS}, NULL);
    }
    return 0;
}

/* Unlike the lookup, the second call opens the file. */
static int look_up(virStoragePoolPtr pool, const char *name, virStorageVolPtr *ret, struct err *err)
{
    virStorageVolInfo info;
    _cleanup_volume_ virStorageVolPtr volume = virStorageVolLookupByName(pool, name);
    *ret = NULL;
    if (volume != NULL && virStorageVolGetInfo(volume, &info) == 0)
        *ret = TAKE_PTR(volume);
    else if (virGetLastErrorCode() != VIR_ERR_NO_STORAGE_VOL)
        return libvirt_error(err, "cannot look up %s in storage pool %s", name,
                             virStoragePoolGetName(pool));
    return 0;
}

int pool_find_volume(virStoragePoolPtr pool, const char *name, virStorageVolPtr *ret,
                     struct err *err)
{
    struct err outdated; /* what libvirt remembers of the volume may cause any error */
    if (look_up(pool, name, ret, &outdated) == 0 && *ret != NULL)
        return 0;
    if (pool_refresh(pool, err) < 0)
        return -(int)err->code;
    return look_up(pool, name, ret, err);
}

int pool_open_for_creation(virConnectPtr conn, const char *name, const char *path,
                           virStoragePoolPtr *ret, struct err *err)
{
    _cleanup_pool_ virStoragePoolPtr pool = virStoragePoolLookupByName(conn, name);
    if (pool == NULL)
        return libvirt_error(err, "cannot find pool %s", name);
    _cleanup_volume_ virStorageVolPtr listed =
        virStorageVolLookupByName(pool, strrchr(path, '/') + 1);
    if (listed != NULL && pool_refresh(pool, err) < 0)
        return -(int)err->code;
    *ret = TAKE_PTR(pool);
    return 0;
}
