/* skein policy new: writes a working policy and its test into the current directory. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

#define NAME_MAX_LEN 48

static const char policy_body[] =
    "    api = 1,\n"
    "    goal = \"relieve\", -- or drain, balance, consolidate, enforce, secure\n"
    "    description = \"moves VMs off hosts whose CPU usage is above a limit\",\n"
    "    params = { limit = { type = \"percent\", default = 80, doc = \"highest CPU usage\" } },\n"
    "}\n"
    "\n"
    "-- The cores that a host uses above the limit. An unknown value is nil, never 0.\n"
    "local function excess(c, host)\n"
    "    return host.cpu.util and host.cpu.used - host.cpu.cores * c.params.limit / 100\n"
    "end\n"
    "\n"
    "-- The hosts that VMs may leave.\n"
    "function P.sources(c)\n"
    "    return c.hosts:where(function(host) return (excess(c, host) or 0) > 0 end)\n"
    "end\n"
    "\n"
    "-- Whether to make a plan, and why.\n"
    "function P.trigger(c)\n"
    "    local busy = P.sources(c)\n"
    "    return #busy > 0, #busy > 0 and \"busy: \" .. busy:names() or \"no host is busy\"\n"
    "end\n"
    "\n"
    "-- What the planner must achieve, and within which limits.\n"
    "function P.objective(c)\n"
    "    return {\n"
    "        resource = {\n"
    "            unit = \"cores\",\n"
    "            load = function(vm) return vm.cpu.used end,\n"
    "            relief = function(host) return excess(c, host) end,\n"
    "        },\n"
    "        limits = { { of = \"cpu\", max = c.params.limit } },\n"
    "    }\n"
    "end\n"
    "\n"
    "return P\n";

static const char tests[] =
    "-- In \"three-hosts\", vm1 and vm2 run on h1, vm3 and vm4 on h2, and vm5 and vm6 on h3.\n"
    "test(\"nothing moves in a quiet cluster\", function()\n"
    "    given(\"three-hosts\"):run()\n"
    "    expect.no_moves()\n"
    "end)\n"
    "\n"
    "test(\"a VM leaves the busy host for a host that stays below the limit\", function()\n"
    "    given(\"three-hosts\"):with{\n"
    "        hosts = { h1 = { cpu = { used_cores = 15 } }, h2 = { cpu = { used_cores = 11 } } },\n"
    "        vms = { vm1 = { cpu_used_cores = 4 } },\n"
    "    }:run()\n"
    "    expect.move(\"vm1\"):to(\"h3\")\n"
    "    expect.stays(\"vm2\")\n"
    "end)\n";

static int create(const char *path, const char *text, struct err *err)
{
    FILE *f = fopen(path, "wxe");
    if (f == NULL && errno == EEXIST)
        return err_set(err, ERR_INVALID, "%s already exists; choose another name", path);
    if (f == NULL)
        return err_set(err, ERR_IO, "cannot create %s: %s", path, strerror(errno));
    bool written = fputs(text, f) >= 0;
    if (fclose(f) == 0 && written)
        return 0;
    int rc = err_set(err, ERR_IO, "cannot write %s: %s", path, strerror(errno));
    unlink(path);
    return rc;
}

static bool is_valid_name(const char *name)
{
    size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_");
    return name[0] >= 'a' && name[0] <= 'z' && name[len] == '\0' && len <= NAME_MAX_LEN &&
           !ends_with(name, "_test");
}

CLI_PLAIN_COMMAND(
    cmd_policy_new, (.name = "policy new", .min = 1, .max = 1),
    "usage: skein policy new NAME\n\n"
    "Write a small working policy to NAME.lua, and its tests to NAME_test.lua, in the current\n"
    "directory. Existing files are never overwritten. NAME consists of lower-case letters, digits\n"
    "and underscores, and starts with a letter.\n",
    EXAMPLES("  skein policy new busy_hosts\n"
             "  skein policy test busy_hosts.lua\n"))
{
    _cleanup_(freep) char *name = xstrdup(cli->operands[0]);
    if (ends_with(name, ".lua"))
        name[strlen(name) - strlen(".lua")] = '\0';
    if (!is_valid_name(name))
        return cli_usage(
            cli,
            "NAME must start with a letter, have at most %d lower-case letters, digits "
            "and underscores, and not end in _test",
            NAME_MAX_LEN);
    _cleanup_(freep) char *policy_path = xasprintf("%s.lua", name);
    _cleanup_(freep) char *tests_path = xasprintf("%s_test.lua", name);
    _cleanup_(freep) char *policy =
        xasprintf("local P = policy {\n    name = \"%s\",\n%s", name, policy_body);
    if (create(policy_path, policy, err) < 0)
        return cli_failed(err);
    if (create(tests_path, tests, err) < 0) {
        unlink(policy_path);
        return cli_failed(err);
    }
    printf("wrote %s and %s\n"
           "to run the tests: %s\n",
           policy_path, tests_path, SHELL("skein policy test %s", policy_path));
    return 0;
}
