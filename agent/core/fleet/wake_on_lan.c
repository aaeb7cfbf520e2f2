#include "agent/core/fleet/wake_on_lan.h"

#include "agent/core/orders/tags.h"
#include "planner/core/model/tag_values.h"
#include "proto/base/texts.h"

void wake_on_lan_apply(const struct settings *settings, const char *host,
                       Skein__HostCapability *capability)
{
    if (capability->wake_card == NULL) /* its driver is "off" or "command" */
        return;
    bool is_tagged =
        text_is(tags_get(settings, TAG_HOST, host, TAG_WAKE_ON_LAN), TAG_WAKE_ON_LAN_ON);
    if (!is_tagged && !text_is(capability->power, "suspend"))
        return;
    replace_copy(&capability->power, "suspend");
    if (capability->wake_card->mac != NULL)
        replace_copy(&capability->wake_mac, capability->wake_card->mac);
    CODEC_SET(capability, can_wake, 1);
    if (!capability->has_standby_allowed)
        CODEC_SET(capability, standby_allowed, 1);
}

int wake_on_lan_check_card(const Skein__HostCapability *capability, struct err *err)
{
    if (capability == NULL || !text_is(capability->power, "suspend"))
        return 0;
    if (capability->wake_card == NULL || capability->wake_card->obstacle == NULL)
        return 0;
    return err_set(err, ERR_CONFLICT, "no packet could wake it: %s",
                   capability->wake_card->obstacle);
}

bool wake_on_lan_reaches(const Skein__HostCapability *waker, const Skein__HostCapability *sleeper)
{
    /* An admin who has named both segments knows the network best. */
    if (text_is(waker->power, "suspend") && is_nonempty(waker->segment) &&
        is_nonempty(sleeper->segment))
        return strcmp(waker->segment, sleeper->segment) == 0;
    return sleeper->wake_card != NULL &&
           text_is(waker->broadcast_network, sleeper->wake_card->network);
}
