/* skein policy new: writes a working policy and its test into the current directory. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "planner/core/model/shipped.h"
#include "proto/base/installed.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define NAME_MAX_LEN 48
#define EDITOR_FILE ".luarc.json"

static const char policy_body[] =
    "    api = 2,\n"
    "    copy_storage = true, -- also move VMs with local disks\n"
    "    params = { most = { type = \"integer\", default = 40, doc = \"VMs per host\" } },\n"
    "}\n"
    "\n"
    "-- Each hook is optional. Delete those that you do not need.\n"
    "\n"
    "-- May this VM run on that host?\n"
    "function P.allow(c, vm, host)\n"
    "    if vm.tags.os == \"windows\" and not host.tags.licensed then\n"
    "        return false, \"the host has no licence\"\n"
    "    end\n"
    "    return true\n"
    "end\n"
    "\n"
    "-- How good is that host for this VM? Higher is better.\n"
    "function P.prefer(c, vm, host)\n"
    "    if vm.tags.disk and vm.tags.disk == host.tags.disk then return 10 end\n"
    "end\n"
    "\n"
    "-- Quantities that add up on a host or a group of hosts.\n"
    "function P.limits(c)\n"
    "    return { { max = c.params.most } }\n"
    "end\n"
    "\n"
    "-- Other migrations that you want.\n"
    "function P.plan(c)\n"
    "    for _, vm in ipairs(c.vms) do\n"
    "        if vm.tags.move_to then c:move(vm, vm.tags.move_to, \"it has the tag move_to\") end\n"
    "    end\n"
    "end\n"
    "\n"
    "return P\n";

static const char tests[] =
    "-- In \"three-hosts\", vm1 and vm2 run on h1, vm3 and vm4 on h2, and vm5 and vm6 on h3.\n"
    "test(\"a new Windows VM gets the licensed host\", function()\n"
    "    given(\"three-hosts\"):with{ hosts = { h2 = { tags = { licensed = \"yes\" } } } }\n"
    "        :place{ tags = { os = \"windows\" } }\n"
    "    expect.placed(\"h2\")\n"
    "end)\n"
    "\n"
    "test(\"a VM moves to the host that it prefers\", function()\n"
    "    local nvme = { tags = { disk = \"nvme\" } }\n"
    "    given(\"three-hosts\"):with{ hosts = { h3 = nvme }, vms = { vm1 = nvme } }:run()\n"
    "    expect.move(\"vm1\"):to(\"h3\")\n"
    "    expect.stays(\"vm2\")\n"
    "end)\n"
    "\n"
    "test(\"a drain exceeds the limit only if it must\", function()\n"
    "    given(\"three-hosts\"):params{ most = 3 }:drain(\"h1\")\n"
    "    expect.overrides(0)\n"
    "    given(\"three-hosts\"):params{ most = 2 }:drain(\"h1\")\n"
    "    expect.overrides(2)\n"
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

/* Configures lua-language-server, unless the directory has a configuration. Returns true if so. */
static bool create_editor_configuration(void)
{
    _cleanup_(freep) char *api = installed_path("share/skein/policies/api.lua");
    _cleanup_json_ json_t *doc =
        json_pack("{s:s, s:[s], s:{s:s, s:s, s:s, s:s, s:s}}", "runtime.version", "Lua 5.4",
                  "workspace.library", api != NULL ? api : "/usr/share/skein/policies/api.lua",
                  "runtime.builtin", "io", "disable", "os", "disable", "debug", "disable",
                  "coroutine", "disable", "package", "disable");
    if (doc == NULL || access(".luarc.jsonc", F_OK) == 0)
        return false;
    _cleanup_(freep) char *json = json_dumps(doc, JSON_INDENT(2));
    _cleanup_(freep) char *text = xasprintf("%s\n", json);
    return create(EDITOR_FILE, text, &(struct err){0}) == 0;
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
    "and underscores, and starts with a letter. Also write " EDITOR_FILE
    " for your editor, if it is missing.\n",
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
    if (shipped_policy(name, &(size_t){0}) != NULL)
        fprintf(stderr,
                "warning: %s is the name of a shipped policy, which this one would replace in a "
                "cluster; to run both, choose another name\n",
                name);
    printf("wrote %s and %s\n", policy_path, tests_path);
    if (create_editor_configuration())
        puts("wrote " EDITOR_FILE
             ", for completion and checks in editors with lua-language-server");
    printf("to run the tests: %s\n", SHELL("skein policy test %s", policy_path));
    return 0;
}
