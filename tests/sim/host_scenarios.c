#include "tests/sim/host_scenarios.h"

#include "agent/core/state/hosts.h"

#define MINUTE ((msec)60000)

static void expect_phase(struct sim *s, int host, Skein__HostPhase expected)
{
    Skein__HostPhase phase = host_record_phase(state_power(s->witness, s->hosts[host].name));
    if (phase != expected)
        sim_fail(s, "%s is recorded as %s instead of %s", s->hosts[host].name,
                 host_phase_name(phase), host_phase_name(expected));
}

/* Repeats the command, because it may be sent to a host that is off. */
static void order_host(struct sim *s, int host, const char *type, Skein__HostState result)
{
    const char *name = s->hosts[host].name;
    for (int i = 0; i < 50 && admin_host_state(state_admin(s->witness), name) != result; i++) {
        people_command(s, json_pack("{s:s, s:[s]}", "type", type, "hosts", name));
        sim_wait(s, 1000);
    }
}

void scenario_maintenance_ends_wake(struct sim *s)
{
    int broken = s->n_voters;
    s->people.order = false;
    for (int i = 0; i < s->n_hosts; i++) {
        s->hosts[i].conf.action_timeout = 10 * MINUTE;
        s->ha->hosts[i].never_wakes = i == broken;
    }
    uint64_t commands = s->counts->ignored_wakes;
    ha_power_off(s, &s->hosts[0], HA_FOR_GOOD);
    sim_wait(s, 2 * MINUTE);
    expect_phase(s, 0, HOST_PHASE(OFF));
    expect_phase(s, broken, HOST_PHASE(BOOTING));
    if (s->counts->ignored_wakes < commands + 2)
        sim_fail(s, "the wake command is not repeated");

    order_host(s, broken, "maintenance", SKEIN__HOST_STATE__HOST_MAINTENANCE);
    sim_wait(s, 1000);
    commands = s->counts->ignored_wakes;
    sim_wait(s, 2 * MINUTE);
    expect_phase(s, broken, HOST_PHASE(STANDBY));
    expect_phase(s, broken + 1, HOST_PHASE(ON));
    if (s->counts->ignored_wakes != commands)
        sim_fail(s, "a host in maintenance has received a wake command");
}

void scenario_records_survive_restarts(struct sim *s)
{
    s->people.order = false;
    for (int i = 0; i < s->n_voters; i++)
        agent_crash(s, &s->hosts[i], sim_between(s, 200, 3000));
    sim_wait(s, MINUTE);
    for (int i = 0; i < s->n_hosts; i++)
        expect_phase(s, i, i < s->n_voters ? HOST_PHASE(ON) : HOST_PHASE(STANDBY));

    uint64_t index = state_index(s->witness);
    for (msec waited = 0; waited < MINUTE && !s->failed; waited += 100) {
        sim_wait(s, 100);
        if (state_index(s->witness) != index && state_last(s->witness)->kind == STATE_HOSTS)
            sim_fail(s, "a host's record changes in a quiet cluster");
    }
}
