#include "agent/io/managers/drivers.h"

#include <stdio.h>
#include <strings.h>

#include "agent/io/managers/facts.h"
#include "planner/core/model/manager.h"
#include "proto/codec.h"

extern const struct manager_ops manager_nova_ops;
extern const struct manager_ops manager_kubevirt_ops;
extern const struct manager_ops manager_ovirt_ops;

static const struct manager_kind kinds[] = {
    {"nova", MANAGER_NOVA, &manager_nova_ops},
    {"kubevirt", MANAGER_KUBEVIRT, &manager_kubevirt_ops},
    {"ovirt", MANAGER_OVIRT, &manager_ovirt_ops},
    {"olvm", MANAGER_OVIRT, &manager_ovirt_ops},
};

int manager_kind_find(const char *kind, const struct manager_kind **ret, struct err *err)
{
    _cleanup_(buf_done) struct buf known = {0};
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        if (strcasecmp(kind, kinds[i].kind) == 0) {
            *ret = &kinds[i];
            return 0;
        }
        buf_addf(&known, "%s\"%s\"", i > 0 ? ", " : "", kinds[i].kind);
    }
    return err_set(err, ERR_INVALID,
                   "there is no driver for manager \"%s\"; the available drivers are %s", kind,
                   known.data);
}

/* One text that no peer takes would have every host's part refused. */
static int look(struct manager_driver *m, Skein__ManagerFacts **ret, struct err *err)
{
    Skein__ManagerFacts *facts = NULL;
    size_t len;
    int rc = m->ops->look(m, &facts, err);
    if (rc < 0)
        return rc;
    _cleanup_(freep) uint8_t *bytes = codec_pack(&facts->base, &len);
    skein__manager_facts__free_unpacked(facts, NULL);
    return codec_unpack(&skein__manager_facts__descriptor, "the manager's inventory", bytes, len,
                        (ProtobufCMessage **)ret, err);
}

static int close_host(struct manager_driver *m, const struct manager_call *call,
                      struct hv_result *ret)
{
    int rc = m->ops->close_host(m, call->host, call->reason, &ret->err);
    if (rc == MANAGER_CLOSE_DEFERRED)
        ret->carried.phase = SKEIN__CARRY_PHASE__CARRY_WAITS;
    return MIN(rc, 0);
}

static int call_verb(struct manager_driver *m, const struct manager_call *call,
                     struct hv_result *ret)
{
    const struct manager_ops *ops = m->ops;
    switch (call->verb) {
    case MANAGER_LOOK:
        return look(m, &ret->facts, &ret->err);
    case MANAGER_PREPARE:
        return ops->prepare(m, &call->move, ret->carried.text, &ret->err);
    case MANAGER_BEGIN:
        return ops->begin(m, &call->move, &ret->err);
    case MANAGER_FOLLOW:
        return ops->follow(m, &call->move, &ret->carried, &ret->err);
    case MANAGER_ABORT:
        return ops->abort(m, &call->move, &ret->err);
    case MANAGER_FORCE:
        if (ops->force != NULL)
            return ops->force(m, &call->move, &ret->err);
        break;
    case MANAGER_CLOSE:
        if (ops->close_host != NULL)
            return close_host(m, call, ret);
        break;
    }
    return err_set(&ret->err, ERR_UNSUPPORTED,
                   "the driver for this manager does not support the requested operation");
}

int manager_driver_call(struct manager_driver *m, const struct manager_call *call,
                        struct hv_result *ret)
{
    int rc = call_verb(m, call, ret);
    if (rc >= 0) /* the core goes by err, where a try that was repeated has left its own */
        ret->err = (struct err){0};
    _cleanup_(freep) char *text = facts_text("%.*s", MANAGER_TEXT_MAX - 1, ret->carried.text);
    snprintf(ret->carried.text, sizeof ret->carried.text, "%s", text);
    return rc;
}
