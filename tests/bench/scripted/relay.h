/* relay.h - replaces agent/core/gossip/membership.c in scripted hosts, at link time.
 *
 * Real gossip tells every host about every other host, which is too much work for one machine.
 * Here, the first scripted host relays all summaries to the voters once a second, as a neighbour in
 * the gossip tree would. The voters see a whole fleet, and a scripted host sees only its peers. */
#ifndef SKEIN_TESTS_BENCH_SCRIPTED_RELAY_H
#define SKEIN_TESTS_BENCH_SCRIPTED_RELAY_H

/* Registers the mesh address of a voter or a scripted host. The strings are copied. */
void relay_add_address(const char *host, const char *address);

/* Tells the voters that a scripted host has failed, as the hosts that watch it would. */
void relay_report_failure(const char *host);

#endif
