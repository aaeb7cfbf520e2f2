/* wake_on_lan.h - which hosts sleep by suspending, and which hosts can send their packet. Pure. */
#ifndef SKEIN_AGENT_CORE_FLEET_WAKE_ON_LAN_H
#define SKEIN_AGENT_CORE_FLEET_WAKE_ON_LAN_H

#include "agent/core/orders/settings.h"
#include "proto/codec.h"

/* Completes this host's own capability with the card that it has found, if its configuration or its
 * signed tag selects wake-on-LAN. settings may be NULL. */
void wake_on_lan_apply(const struct settings *settings, const char *host,
                       Skein__HostCapability *capability);

/* Fails if the host would suspend although its card cannot wake it. capability may be NULL. */
int wake_on_lan_check_card(const Skein__HostCapability *capability, struct err *err);

/* Returns true if a packet from the waker reaches the sleeper's card. */
bool wake_on_lan_reaches(const Skein__HostCapability *waker, const Skein__HostCapability *sleeper);

#endif
