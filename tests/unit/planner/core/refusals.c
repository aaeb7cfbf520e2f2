/* Each code with which the planner refuses a move is provoked, by one thing that is wrong. */
#include "tests/lib/test.h"

#include "planner/core/planner.h"
#include "proto/base/util.h"
#include "proto/canon.h"

#define V "00000000-0000-4000-8000-000000000001"

/* v may go from a to b, where w is; c has room, too. */
static const char good[] =
    "{'schema':'skein.snapshot/1','taken_at':'2026-11-22T01:30:00Z','hosts':[{'name':'a',"
    "'state':'up','cpu':{'cores':8,'model':'EPYC','features':['aes']},'failure_domain':'dc/r1',"
    "'memory':{'total_mib':8192},'arch':'x86_64','machines':['q35'],'qemu':'7.2.0',"
    "'networks':['lan'],'storage':[{'name':'san','shared':true},"
    "{'name':'own','shared':false,'free_mib':9000}]}],"
    "'vms':[{'name':'v','uuid':'" V "','host':'a','state':'running','vcpus':1,'memory_mib':2048,"
    "'machine':'q35','networks':['lan'],'storage':['san'],'cpu_model':'host-model',"
    "'cpu_features':['aes']},"
    "{'name':'w','host':'b','state':'running','vcpus':1,'memory_mib':1024},"
    "{'name':'x','host':'c','state':'running','vcpus':1,'memory_mib':1024}],'rules':[]}";

#define RULE(rest) "'rules':[{'name':'r'," rest "}]}"
#define TOPOLOGY_TO(b) "{'v':{'implicit_ht':true},'b':{" b "}}"
#define NFS(name, address)                                                                         \
    "{'storage':[{'name':'san','mount':'nfs " name ":/a on /s','mount_by_address':'nfs " address   \
    ":/a on /s'}]}"
#define VMX(a, b)                                                                                  \
    "{'v':{'cpu_model':'EPYC','cpu_features':['vmx']},'a':{'libvirt':'" a "'},'b':{'libvirt':'" b  \
    "'}}"

/* What is wrong is said of v, w, x, a, b or the whole. */
static const struct {
    const char *code, *wrong;
} cases[] = {
    {"", "{}"},
    {"SITE", "{'a':{'site':'ams'},'b':{'site':'fra'}}"},
    {"SITE", "{'a':{'site':'ams','failover_site':'fra'},'b':{'site':'fra'}}"},
    {"SITE", "{'b':{'site':'fra'}}"},
    {"", "{'a':{'site':'ams'},'b':{'site':'ams'}}"},
    {"VM_NOT_RUNNING", "{'v':{'state':'stopped'}}"},
    {"VM_NOT_RUNNING", "{'v':{'state':'paused'}}"},
    {"", "{'v':{'state':'paused','paused_by_user':true}}"},
    {"SAME_HOST_UUID", "{'a':{'host_uuid':'1'},'b':{'host_uuid':'1'}}"},
    {"", "{'a':{'host_uuid':'1','lock_manager':'lockd'},'b':{'host_uuid':'2'}}"},
    {"LOCK_MANAGER", "{'a':{'lock_manager':'lockd'},'b':{'lock_manager':'none'}}"},
    {"CANNOT_RECEIVE", "{'b':{'cannot_receive':'no listener'}}"},
    {"CANNOT_RECEIVE", "{'b':{'cannot_receive':'no hypervisor','memory':null}}"},
    {"", "{'b':{'may_not_receive':'a setting','failed_arrivals':3}}"},
    {"HOOKS_DIFFER", "{'a':{'hooks':['qemu 11']},'b':{'hooks':[]}}"},
    {"FORWARDING_DELAY", "{'b':{'connectivity':[{'name':'lan','blocked_s':30}]}}"},
    {"", "{'a':{'shuts_down':true},'b':{'connectivity':[{'name':'lan','blocked_s':30}]}}"},
    {"FILE_ATTRIBUTES", "{'v':{'needs':['change@nvram:nvram-access']}}"},
    {"TAP_BUSY", "{'v':{'needs':['vacant/tap:tap0']},'b':{'offers':['busy:tap0']}}"},
    {"", "{'v':{'needs':['vacant/tap:tap0']},'b':{'offers':['busy:tap01']}}"},
    {"NETWORK", "{'v':{'networks':['br8']},'b':{'on_demand_networks':['br7*']}}"},
    {"", "{'v':{'networks':['br74'],'needs':['mtu:br74 9000']},"
         "'b':{'on_demand_networks':['br7*'],'offers':['mtu:lan 1500']}}"},
    {"MTU", "{'v':{'needs':['mtu:lan 9000']},"
            "'b':{'on_demand_networks':['lan'],'offers':['mtu:lan 1500']}}"},
    {"", "{'a':" NFS("nas", "192.0.2.1") ",'b':" NFS("nas.example", "192.0.2.1") "}"},
    {"", "{'a':" NFS("nas", "192.0.2.1") ",'b':" NFS("nas", "192.0.2.2") "}"},
    {"STORAGE", "{'a':" NFS("nas", "192.0.2.1") ",'b':" NFS("other", "192.0.2.2") "}"},
    {"STALE_STATE", "{'b':{'saved_images':['v']}}"},
    {"", "{'b':{'saved_images':['w']}}"},
    {"STALE_DEFINITION", "{'v':{'needs':['stale/name@+old:b']}}"},
    {"STALE_DEFINITION", "{'v':{'needs':['stale/state@checkpoints:b']}}"},
    {"", "{'v':{'needs':['stale/name@old:c']}}"},
    {"NVRAM_IN_USE", "{'v':{'needs':['stale/nvram@w:b']}}"},
    {"NWFILTER_DIFFERS", "{'v':{'needs':['rules:web 11']},'b':{'offers':['rules:web 22']}}"},
    {"", "{'v':{'needs':['rules:web 11']},'b':{'offers':['rules:web 2 22','rules:web 11']}}"},
    {"NETWORK_DIFFERS", "{'v':{'needs':['segment:lan 11']},'b':{'offers':['segment:lan 22']}}"},
    {"NEXT_START", "{'v':{'needs':['network@+:dmz']}}"},
    {"NEXT_START", "{'v':{'needs':['storage@+vdb:nas']}}"},
    {"NEXT_START", "{'v':{'needs':['secret@+vdb:s']},'b':{'offers':['secret:']}}"},
    {"", "{'v':{'needs':['network@+:lan','storage@+vdb:san','machine@+:q35']}}"},
    {"SNAPSHOTS", "{'v':{'blockers':['BACKUP: a backup','SNAPSHOTS: local files']}}"},
    {"BACKUP", "{'v':{'blockers':['BACKUP: a backup']}}"},
    {"JOB_RUNS", "{'v':{'blockers':['JOB_RUNS: a dump']}}"},
    {"UNKNOWN_VM_STATE", "{'v':{'state':'unknown'}}"},
    {"UNKNOWN_VM_HOST", "{'v':{'host':null}}"},
    {"UNKNOWN_VM_SIZE", "{'v':{'memory_mib':null}}"},
    {"IN_FLIGHT", "{'in_flight':[{'vm':'v','from':'a','to':'b'}]}"},
    {"BLOCKED", "{'v':{'blockers':['a transient disk']}}"},
    {"BLOCK_JOB", "{'v':{'blockers':['a block job on disk vda']}}"},
    {"BLOCKED", "{'v':{'blockers':['a block job on disk vda','a transient disk']}}"},
    {"DEVICE", "{'v':{'devices':[{'type':'pci','migratable':false}]}}"},
    {"RULE_KEEP", "{" RULE("'type':'keep','vms':['v']")},
    {"BACK_OFF", "{'rules':[{'name':'back-off: v rests','type':'keep','vms':['v']}]}"},
    {"HOLD", "{'v':{'hold_until':'2026-11-23T00:00:00Z'}}"},
    {"COOLDOWN", "{'v':{'last_move':'2026-11-22T01:29:00Z'}}"},
    {"SOURCE_STATE", "{'a':{'state':'offline'}}"},
    {"HOST_STATE", "{'b':{'state':'cordoned'}}"},
    {"UNKNOWN_HOST_STATE", "{'b':{'state':'unknown'}}"},
    {"HOST_IMPLAUSIBLE", "{'b':{'cpu':{'cores':0}}}"},
    {"MEMORY", "{'b':{'memory':{'total_mib':3071}}}"},
    {"VCPUS", "{'v':{'vcpus':8}}"},
    {"HUGEPAGES",
     "{'v':{'hugepages_kib':2048},'b':{'hugepages':[{'size_kib':2048,'total':99,'free':9}]}}"},
    {"STORAGE_SPACE", "{'v':{'storage':['own'],'local_disk_mib':9001}}"},
    {"UNKNOWN_MEMORY", "{'b':{'memory':null}}"},
    {"UNKNOWN_CPU", "{'b':{'cpu':{'cores':null}}}"},
    {"UNKNOWN_HUGEPAGES", "{'v':{'hugepages_kib':2048}}"},
    {"UNKNOWN_STORAGE", "{'b':{'storage':null}}"},
    {"UNKNOWN_NETWORKS", "{'b':{'networks':null}}"},
    {"UNKNOWN_MACHINES", "{'b':{'machines':null}}"},
    {"UNKNOWN_CPU_MODEL", "{'b':{'cpu':{'model':null}}}"},
    {"UNKNOWN_CPU_FEATURES", "{'b':{'cpu':{'features':null}}}"},
    {"UNKNOWN_NUMA", "{'v':{'numa':1}}"},
    {"UNKNOWN_VERSION", "{'b':{'qemu':null}}"},
    {"ARCH", "{'b':{'arch':'aarch64'}}"},
    {"STORAGE", "{'b':{'storage':[]}}"},
    {"NETWORK", "{'b':{'networks':['wan']}}"},
    {"MACHINE", "{'b':{'machines':['i440fx']}}"},
    {"", "{'v':{'machine':'pc-q35-rhel9.4.0'},'b':{'machines':['pc-q35-rhel9.4.0']}}"},
    {"CPU_MODEL", "{'b':{'cpu':{'model':'Haswell'}}}"},
    {"CPU_FEATURE", "{'b':{'cpu':{'features':['avx']}}}"},
    {"NUMA", "{'v':{'numa':1},'b':{'numa':[{'cores':8,'free_mib':2047}]}}"},
    {"QEMU_OLDER", "{'b':{'qemu':'7.1.9'}}"},
    {"VERSION_DEFECT", TOPOLOGY_TO("'qemu':'10.0.2','libvirt':'11.3.0'")},
    {"", TOPOLOGY_TO("'qemu':'10.0.2','libvirt':'11.10.0'")},
    {"", TOPOLOGY_TO("'qemu':'9.1.0','libvirt':'11.3.0'")},
    {"", TOPOLOGY_TO("'qemu':'10.0.2','libvirt':'11.3.0','fixed_defects':['topology-flags']")},
    {"", "{'b':{'qemu':'10.0.2','libvirt':'11.3.0'}}"},
    {"VERSION_DEFECT", "{'b':{'qemu':'9.2.0'}}"},
    {"", "{'a':{'qemu':'9.0.0'},'b':{'qemu':'9.2.0'}}"},
    {"VERSION_DEFECT", "{'v':{'qemu':'8.2.2'},'a':{'qemu':'9.2.0'},'b':{'qemu':'9.2.0'}}"},
    {"VERSION_DEFECT", "{'a':{'qemu':'10.0.13'},'b':{'qemu':'11.1.4'}}"},
    {"VERSION_DEFECT", "{'v':{'qemu':'10.0.13'},'a':{'qemu':'11.1.4'},'b':{'qemu':'11.1.4'}}"},
    {"", "{'a':{'qemu':'10.0.12'},'b':{'qemu':'11.1.4'}}"},
    {"", "{'a':{'qemu':'10.0.13'},'b':{'qemu':'10.2.1'}}"},
    {"", "{'a':{'qemu':'10.0.13'},'b':{'qemu':'11.1.4','fixed_defects':['virtio-queue-size']}}"},
    {"VERSION_DEFECT", TOPOLOGY_TO("'qemu':'10.0.2'")},
    {"VERSION_DEFECT", VMX("9.0.0", "10.0.0")},
    {"VERSION_DEFECT", VMX("10.0.0", "9.0.0")},
    {"VERSION_DEFECT", VMX("10.2.0", "10.0.0")},
    {"", VMX("10.0.0", "10.2.0")},
    {"", VMX("9.10.0", "10.1.0")},
    {"", VMX("9.0.0", "11.3.0")},
    {"", "{'v':{'qemu':'7.1.0'},'b':{'qemu':'7.1.9'}}"},
    {"QEMU_OLDER", "{'v':{'qemu':'9.0.0'}}"},
    {"CPU_MODEL", "{'v':{'cpu_model':'EPYC','cpu_without':[]},'b':{'cpu':{'model':'Haswell',"
                  "'features':['avx'],'usable_models':[]}}}"},
    {"", "{'v':{'cpu_model':'EPYC-Milan','cpu_without':['aes'],'cpu_features':[]},"
         "'b':{'cpu':{'model':'Haswell','features':['avx'],'usable_models':[]}}}"},
    {"", "{'v':{'cpu_model':'EPYC-Milan'},'a':{'cpu':{'usable_models':[]}},"
         "'b':{'cpu':{'usable_models':[]}}}"}, /* it runs on a processor like that */
    {"STORAGE", "{'a':{'storage':[{'name':'san','mount':'nfs x:/a on /s'}]},"
                "'b':{'storage':[{'name':'san','mount':'nfs x:/b on /s'}]}}"},
    {"", "{'a':{'storage':[{'name':'san','mount':'nfs x:/a on /s'}]},"
         "'b':{'storage':[{'name':'/s','mount':'nfs x:/a on /s'}]}}"},
    {"", "{'a':{'storage':[{'name':'san','mount':'nfs x:/a on /s'}]},"
         "'b':{'storage':[{'name':'san','shared':false},{'name':'/s','mount':'nfs x:/a on /s'}]}}"},
    {"STORAGE",
     "{'v':{'needs':['pool@vda:san']},"
     "'a':{'storage':[{'name':'san','mount':'nfs x:/a on /s'}]},"
     "'b':{'storage':[{'name':'san','shared':false},{'name':'/s','mount':'nfs x:/a on /s'}]}}"},
    {"VCPUS", "{'v':{'vcpus':8},'b':{'cpu':{'cores':4,'overcommit':4}}}"},
    {"MANAGED", "{'v':{'manager':'OpenStack Nova'}}"},
    {"MANAGER_BUSY", "{'v':{'carrier':'KubeVirt','blockers':['MANAGER_BUSY: resize; wait']}}"},
    {"MANAGER_SILENT", "{'v':{'carrier':'oVirt','blockers':['MANAGER_SILENT: no data; check']}}"},
    {"OTHER_MANAGER", "{'v':{'carrier':'KubeVirt'}}"},
    {"OTHER_MANAGER", "{'b':{'carrier':'KubeVirt'}}"},
    {"", "{'v':{'carrier':'KubeVirt'},'b':{'carrier':'KubeVirt'}}"},
    {"SNAPSHOTS", "{'v':{'blockers':['SNAPSHOTS: 2 snapshots; delete them']}}"},
    {"BACKUP", "{'v':{'blockers':['BACKUP: a backup']}}"},
    {"JOB_RUNS", "{'v':{'blockers':['JOB_RUNS: a dump']}}"},
    {"DEVICE_UNNAMED", "{'v':{'blockers':['DEVICE_UNNAMED: disk vda; name it']}}"},
    {"NO_DISK_LOCK", "{'v':{'blockers':['NO_DISK_LOCK: no lock guards its disks; allow that']}}"},
    {"CACHE_MODE", "{'v':{'blockers':['CACHE_MODE: disk vda is cached; set cache=none on {vm}']}}"},
    {"LISTEN_ADDRESS", "{'v':{'needs':['address@vnc:192.0.2.1']},'b':{'offers':['address:']}}"},
    {"NAME_TAKEN", "{'w':{'name':'v','state':'stopped'}}"},
    {"", "{'x':{'name':'v'}}"},
    {"FILE", "{'v':{'needs':['present@kernel:/opt/k']},'b':{'offers':['absent:/opt/k']}}"},
    {"", "{'v':{'vcpus':8},'a':{'cpu':{'cores':4}},'b':{'cpu':{'cores':4,'overcommit':4}}}"},
    {"VCPUS", "{'v':{'vcpus':8},'a':{'cpu':{'cores':6}},'b':{'cpu':{'cores':4,'overcommit':4}}}"},
    {"PORT_BUSY", "{'v':{'needs':['vacant@vnc:5901']},'b':{'offers':['busy:5901']}}"},
    {"NEED", "{'v':{'needs':['clock:2100000000']},'b':{'offers':['clock:2099000000']}}"},
    {"", "{'v':{'needs':['clock:2100000000']},'b':{'offers':['clock:2099998000']}}"},
    {"STORAGE", "{'v':{'needs':['link@vda:/data']},'b':{'offers':['link:','link:/srv/a']}}"},
    {"MEDIUM", "{'v':{'needs':['file/cd@hdc:/a.iso 9']},'b':{'offers':['file:/a.iso 8']}}"},
    {"FILE", "{'v':{'needs':['file@kernel:/boot/a 9']},'b':{'offers':['file:']}}"},
    {"FIRMWARE", "{'v':{'needs':['file/firmware@loader:/a.fd 9']},'b':{'offers':['file:']}}"},
    {"EMULATOR", "{'v':{'needs':['emulator:/usr/bin/q']},'b':{'offers':['emulator:/q']}}"},
    {"NO_KVM", "{'v':{'needs':['accelerator:kvm']},'b':{'offers':['accelerator:']}}"},
    {"TPM", "{'v':{'needs':['tpm:emulator']},'b':{'offers':['tpm:']}}"},
    {"TPM", "{'v':{'needs':['swtpm:cmdarg-migration']},'b':{'offers':['lacks:cmdarg-migration']}}"},
    {"CONSOLE_WEAKER",
     "{'v':{'needs':['console@vnc:vnc_password vnc_tls']},'b':{'offers':['lacks:vnc_tls']}}"},
    {"", "{'v':{'needs':['console@vnc:vnc_tls']},'b':{'offers':['lacks:vnc_tls_x509_verify']}}"},
    {"CONFINEMENT_WEAKER",
     "{'v':{'needs':['confinement:seccomp_sandbox']},'b':{'offers':['lacks:seccomp_sandbox']}}"},
    {"SETTING_DIFFERS", "{'v':{'needs':['setting:nbd_tls=1']},'b':{'offers':['lacks:nbd_tls=1']}}"},
    {"STORAGE", "{'v':{'needs':['writable:/srv/a b']},'b':{'offers':['read-only:/srv/a b']}}"},
    {"", "{'v':{'needs':['writable:/srv/a b']},'b':{'offers':['read-only:/srv/a']}}"},
    {"CPU_VENDOR", "{'v':{'needs':['vendor:AMD']},'b':{'offers':['vendor:Intel']}}"},
    {"SECRET", "{'v':{'needs':['secret@vda:1']},'b':{'offers':['secret:2']}}"},
    {"NWFILTER", "{'v':{'needs':['filter:a']},'b':{'offers':['filter:b']}}"},
    {"SECURITY_MODEL", "{'v':{'needs':['label:selinux']},'b':{'offers':['label:apparmor']}}"},
    {"PORTGROUP", "{'v':{'needs':['portgroup:lan a']},'b':{'offers':['portgroup:lan b']}}"},
    {"VIRTUALPORT", "{'v':{'needs':['port:lan plain']},'b':{'offers':['port:lan openvswitch']}}"},
    {"MTU", "{'v':{'needs':['mtu:lan 9000']},'b':{'offers':['mtu:lan 1500']}}"},
    {"", "{'v':{'needs':['mtu:lan 9000']},'b':{'offers':['mtu:lan 9216']}}"},
    {"PINNING", "{'v':{'needs':['processors:all 9']},'b':{'offers':['processors:all 8']}}"},
    {"NEED", "{'v':{'needs':['gpu@x:1']},'b':{'offers':['gpu:2']}}"},
    {"RULE_ANTI_AFFINITY", "{" RULE("'type':'anti-affinity','vms':['v','w']")},
    {"RULE_AFFINITY",
     "{'w':{'host':'a','blockers':['it stays']}," RULE("'type':'affinity','vms':['v','w']")},
    {"RULE_DEPENDS_ON",
     "{'w':{'host':'a','blockers':['it stays']}," RULE("'type':'depends-on','vms':['v','w']")},
    {"RULE_RUN_ON", "{" RULE("'type':'run-on','vms':['v'],'hosts':['a','c']")},
    {"RULE_NOT_ON", "{" RULE("'type':'not-on','vms':['v'],'hosts':['b']")},
    {"RULE_SPREAD", "{" RULE("'type':'spread','scope':'host','vms':['v','w'],'minimum':2")},
    {"RULE_AT_MOST", "{'w':{'host':'a'}," RULE("'type':'at-most','vms':['v','w','x'],'maximum':2")},
    {"RULE_EXCLUSIVE", "{" RULE("'type':'exclusive','vms':['w']")},
    {"RULE_SEPARATE", "{'w':{'tags':{'env':'test'}}," RULE(
                          "'type':'separate','vms':['v'],'apart_from':{'env':'test'}")},
    {"LIMIT", "{'limits':{'total':0}}"},
    {"N_PLUS", "{'limits':{'n_plus':1},'a':{'state':'cordoned'},'w':{'memory_mib':6000}}"},
};

static const struct planner_refusal *find(const struct planner_result *r, const char *code)
{
    for (int i = 0; i < r->n_refusals; i++)
        if (strcmp(r->refusals[i].code, code) == 0)
            return &r->refusals[i];
    for (int i = 0; i < r->n_refusals; i++)
        print_error("%s: %s\n", r->refusals[i].code, r->refusals[i].why.message);
    fail_msg("no refusal %s", code);
    return NULL;
}

static json_t *read_quoted(const char *text)
{
    json_error_t why;
    _cleanup_(freep) char *copy = xstrdup(text);
    for (char *c = copy; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    json_t *o = json_loads(copy, 0, &why);
    if (o == NULL)
        fail_msg("%s: %s", text, why.text);
    return o;
}

/* b and c are like a. */
static struct model *model_with(const char *wrong)
{
    struct model *m = NULL;
    struct err err = {0};
    _cleanup_json_ json_t *doc = read_quoted(good), *change = read_quoted(wrong);
    json_t *hosts = json_object_get(doc, "hosts"), *vms = json_object_get(doc, "vms");
    for (const char *name = "b\0c"; json_array_size(hosts) < 3; name += 2) {
        json_t *host = json_deep_copy(json_array_get(hosts, 0));
        json_object_set_new(host, "name", json_string(name));
        json_array_append_new(hosts, host);
    }
    json_t *const parts[] = {json_array_get(vms, 0), json_array_get(vms, 1), json_array_get(vms, 2),
                             json_array_get(hosts, 0), json_array_get(hosts, 1)};
    static const char *const names[] = {"v", "w", "x", "a", "b"};
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        json_object_update_recursive(parts[i], json_object_get(change, names[i]));
        json_object_del(change, names[i]);
    }
    json_object_update(doc, change);
    _cleanup_(freep) char *text = json_dumps(doc, 0);
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    return m;
}

/* v is to go to b. */
static struct planner_problem move_of(const struct model *m, struct planner_move *move)
{
    *move = (struct planner_move){model_find_vm(m, V), model_find_host(m, "b")};
    return (struct planner_problem){.model = m,
                                    .mode = PLANNER_MOVES,
                                    .now = m->taken_at,
                                    .cooldown_ms = 600000,
                                    .copy_storage = true,
                                    .moves = move,
                                    .n_moves = 1,
                                    .n_plus = QUANTITY_UNKNOWN};
}

static void expect(const struct planner_problem *p, const char *code)
{
    struct err err = {0};
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    assert_ok(planner_run(p, &r, &err), &err);
    if (code[0] == '\0') {
        assert_int_equal(r->n_refusals, 0);
        assert_int_equal(r->n_actions, p->n_moves);
        return;
    }
    const struct planner_refusal *refusal = find(r, code);
    if (r->n_actions > 0)
        fail_msg("%s: it is planned", code);
    assert_true(refusal->why.message[0] != '\0');
}

static void one_thing_is_wrong(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct planner_move move;
        _cleanup_(model_freep) struct model *m = model_with(cases[i].wrong);
        struct planner_problem p = move_of(m, &move);
        expect(&p, cases[i].code);
    }
}

static void a_long_handover_stops_only_automatic_migrations(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m =
        model_with("{'v':{'paused_handover':true,'max_downtime_ms':349}}");
    struct planner_move move;
    struct planner_problem p = move_of(m, &move);
    expect(&p, ""); /* as for the return after a drain */
    m->is_automatic = true;
    expect(&p, "DOWNTIME_LIMIT");
    m->vms[move.vm].max_downtime_ms = 350;
    expect(&p, "");
}

#define LOCAL(setting) "{'v':{'storage':['own'],'local_disk_mib':100},'storage_local':" setting "}"
#define TAGGED(tag, setting)                                                                       \
    "{'v':{'storage':['own'],'local_disk_mib':100,'tags':{'storage.local':'" tag "'}},"            \
    "'storage_local':" setting "}"

/* The remedy is NULL if v moves with a copy of its disk. */
static const struct {
    const char *snapshot, *class;
    bool is_urgent, asks_to_copy;
    const char *remedy;
} copies[] = {
    {LOCAL("null"), "drain", .remedy = "skein config set storage.local drain"},
    {LOCAL("null"), "drain", .asks_to_copy = true},
    {LOCAL("'stay'"), "drain", .asks_to_copy = true, .remedy = "storage.local drain"},
    {LOCAL("'stay'"), NULL, .asks_to_copy = true},
    {LOCAL("'drain'"), "drain", .remedy = NULL},
    {LOCAL("'drain'"), "restore", .remedy = NULL},
    {LOCAL("'drain'"), "thermal", .is_urgent = true},
    {LOCAL("'drain'"), "thermal", .remedy = "skein config set storage.local always"},
    {LOCAL("'drain'"), "optimise", .is_urgent = true, .remedy = "storage.local always"},
    {LOCAL("'always'"), "optimise", .remedy = NULL},
    {TAGGED("stay", "'always'"), "drain", .remedy = "skein vm tag v storage.local=drain"},
    {TAGGED("never", "'always'"), "drain", .remedy = "skein vm tag v storage.local=drain"},
    {TAGGED("Always", "'stay'"), "optimise", .remedy = NULL},
};

static void the_storage_rule_decides_on_copies(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(copies); i++) {
        struct planner_move move;
        struct err err = {0};
        const bool urgent[3] = {copies[i].is_urgent};
        _cleanup_(model_freep) struct model *m = model_with(copies[i].snapshot);
        _cleanup_(planner_result_freep) struct planner_result *r = NULL;
        struct planner_problem p = move_of(m, &move);
        p.job_class = copies[i].class;
        p.copy_storage = copies[i].asks_to_copy;
        p.urgent = urgent;
        assert_ok(planner_run(&p, &r, &err), &err);
        assert_int_equal(r->n_actions, copies[i].remedy == NULL);
        if (copies[i].remedy == NULL)
            assert_int_equal(r->actions[0].how.storage, MIGRATE_STORAGE_ALL);
        else
            assert_non_null(strstr(find(r, "LOCAL_DISK")->why.relax, copies[i].remedy));
    }
}

/* The two VMs differ only in the tag, so the search must not treat them as one class. */
static void a_drain_copies_only_the_untagged_vm(void **state)
{
    (void)state;
    struct err err = {0};
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    _cleanup_(model_freep) struct model *m =
        model_with("{'storage_local':'drain','x':{'host':'a','storage':['own'],'local_disk_mib':9},"
                   "'w':{'host':'a','storage':['own'],'local_disk_mib':9,"
                   "'tags':{'storage.local':'stay'}}}");
    const int source = model_find_host(m, "a");
    const struct planner_problem p = {
        .model = m, .mode = PLANNER_DRAIN, .now = m->taken_at, .sources = &source, .n_sources = 1};
    assert_ok(planner_run(&p, &r, &err), &err);
    assert_int_equal(r->n_actions, 2);
    for (int i = 0; i < r->n_actions; i++)
        assert_int_equal(r->actions[i].how.storage != MIGRATE_STORAGE_NONE,
                         r->actions[i].vm == model_find_vm(m, "x"));
    assert_int_equal(find(r, "LOCAL_DISK")->vm, model_find_vm(m, "w"));
}

static void what_is_asked_is_wrong(void **state)
{
    (void)state;
    struct planner_move move;
    _cleanup_(model_freep) struct model *m = model_with("{}");
    const struct planner_problem good_one = move_of(m, &move);
    const bool none[] = {false, false, false};
    const int64_t load[] = {3000, 3000, 3000};
    const int64_t unknown[] = {QUANTITY_UNKNOWN, QUANTITY_UNKNOWN, QUANTITY_UNKNOWN};
    const int64_t room[] = {2999, 2999, 2999};

    struct planner_problem p = good_one;
    p.candidate = none;
    expect(&p, "NOT_CANDIDATE");
    p = good_one;
    p.destination = none;
    expect(&p, "NOT_DESTINATION");
    p = good_one;
    p.vm_load = load;
    p.host_room = room;
    expect(&p, "LOAD");
    p.vm_load = unknown;
    expect(&p, "UNKNOWN_LOAD");
    p = good_one;
    p.deadline_ms = 1;
    expect(&p, "DEADLINE");
    p = good_one;
    p.copy_storage = false;
    expect(&p, "");
    enum fit_code code = fit_compatible(m, move.vm, model_find_host(m, "a"), true, NULL);
    assert_string_equal(fit_code_name(code), "HOST_IS_SOURCE");
}

static void a_local_disk_stays_unless_it_may_be_copied(void **state)
{
    (void)state;
    struct planner_move move;
    _cleanup_(model_freep) struct model *m =
        model_with("{'v':{'storage':['own'],'local_disk_mib':100}}");
    struct planner_problem p = move_of(m, &move);
    expect(&p, "");
    p.copy_storage = false;
    expect(&p, "LOCAL_DISK");
}

/* Each could go, were the other not there; and no third host takes one for a while. */
static void two_cannot_change_places(void **state)
{
    (void)state;
    struct err err = {0};
    struct planner_move moves[2];
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    _cleanup_(model_freep) struct model *m =
        model_with("{'a':{'memory':{'total_mib':3000}},'b':{'memory':{'total_mib':3000}},"
                   "'w':{'memory_mib':2048},"
                   "'rules':[{'name':'r','type':'not-on','vms':['v','w'],'hosts':['c']}]}");
    struct planner_problem p = move_of(m, moves);
    moves[1] = (struct planner_move){model_find_vm(m, "w"), model_find_host(m, "a")};
    p.n_moves = 2;
    assert_ok(planner_run(&p, &r, &err), &err);
    assert_int_equal(r->n_actions, 0);
    const struct planner_refusal *refusal = find(r, "NO_ORDER");
    assert_non_null(strstr(refusal->why.message, "b has 952 MiB left"));
    assert_string_equal(refusal->why.relax, "free 1096 MiB on b");
}

/* Only its definition goes: libvirt asks for networks and pages when the VM starts. */
static void a_vm_that_is_shut_off_wants_no_network(void **state _unused_)
{
    struct fit_refusal why = {0};
    _cleanup_(model_freep) struct model *m = model_with(
        "{'v':{'state':'stopped','hugepages_kib':1048576,'numa':9},'b':{'networks':['wan']}}");
    int v = model_find_vm(m, "v"), b = model_find_host(m, "b");
    assert_int_equal(fit_offline(m, v, b, false, &why), FIT_OK);
}

static void saved_memory_needs_its_cpu_and_networks(void **state _unused_)
{
    _cleanup_(model_freep) struct model *cpu =
        model_with("{'v':{'state':'stopped','managed_save':true},'b':{'cpu':{'model':'Haswell'}}}");
    _cleanup_(model_freep) struct model *net =
        model_with("{'v':{'state':'stopped','managed_save':true},'b':{'networks':['wan']}}");
    int v = model_find_vm(cpu, "v"), b = model_find_host(cpu, "b");
    assert_int_equal(fit_offline(cpu, v, b, false, NULL), FIT_CPU_MODEL);
    assert_int_equal(fit_offline(net, v, b, false, NULL), FIT_NETWORK);
}

static void a_file_of_another_size_is_not_called_missing(void **state _unused_)
{
    struct fit_refusal why = {0};
    _cleanup_(model_freep) struct model *m =
        model_with("{'v':{'state':'stopped','needs':['file@+kernel:/boot/a 9']},"
                   "'b':{'offers':['file:/boot/a 8']}}");
    assert_int_equal(fit_offline(m, model_find_vm(m, "v"), model_find_host(m, "b"), false, &why),
                     FIT_NEXT_START);
    assert_string_equal(why.message,
                        "/boot/a, which v reads as kernel, has different contents on b");
}

static void red_hat_machine_types_need_red_hat_qemu(void **state _unused_)
{
    static const char *const advice[][2] = {
        {"{'v':{'machine':'pc-q35-rhel9.4.0'}}", "not interchangeable"},
        {"{'b':{'machines':['pc-q35-rhel9.4.0']}}", "not interchangeable"},
        {"{'v':{'machine':'pc-q35-rhel9.6.0'},'b':{'machines':['pc-q35-rhel9.4.0']}}", "upgrade"}};
    for (size_t i = 0; i < ARRAY_SIZE(advice); i++) {
        struct fit_refusal why = {0};
        _cleanup_(model_freep) struct model *m = model_with(advice[i][0]);
        assert_int_equal(
            fit_compatible(m, model_find_vm(m, "v"), model_find_host(m, "b"), false, &why),
            FIT_MACHINE);
        assert_non_null(strstr(why.relax, advice[i][1]));
    }
}

static void a_hold_after_a_manual_migration_only_expires(void **state _unused_)
{
    struct fit_refusal why = {0};
    _cleanup_(model_freep) struct model *m =
        model_with("{'v':{'hold_until':'2026-11-23T00:00:00Z','hold_after_move':true}}");
    assert_int_equal(fit_movable(m, model_find_vm(m, "v"), 0, 0, false, &why), FIT_HOLD);
    assert_string_equal(why.relax,
                        "wait until 2026-11-23T00:00:00Z, because v was migrated manually");
}

static void a_shut_off_vm_with_a_local_disk_needs_a_copy(void **state _unused_)
{
    struct fit_refusal why = {0};
    _cleanup_(model_freep) struct model *m =
        model_with("{'v':{'state':'stopped','local_disk_mib':5}}");
    assert_int_equal(fit_offline(m, model_find_vm(m, "v"), model_find_host(m, "b"), false, &why),
                     FIT_LOCAL_DISK);
    assert_non_null(strstr(why.relax, "skein migrate --copy-storage v"));
}

static void an_accepted_loss_lifts_only_its_own_refusal(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m =
        model_with("{'v':{'blockers':['SNAPSHOTS: local files'],'needs':['network@+:dmz']}}");
    int v = model_find_vm(m, "v"), b = model_find_host(m, "b");
    assert_int_equal(fit_may_leave(m, v, NULL), FIT_SNAPSHOTS);
    fit_accept_losses(&m->vms[v], inventory_bit(ITEM_SNAPSHOTS));
    assert_int_equal(fit_may_leave(m, v, NULL), FIT_OK);
    assert_int_equal(fit_compatible(m, v, b, false, NULL), FIT_NEXT_START);
    fit_accept_losses(&m->vms[v], inventory_bit(ITEM_NEXT_START));
    assert_int_equal(fit_compatible(m, v, b, false, NULL), FIT_OK);
}

static void accepted_losses_are_part_of_the_signed_parameters(void **state _unused_)
{
    struct err err = {0};
    struct migration_choice asked = {0}, read = {0}, plain = {0};
    assert_int_equal(inventory_accept("tpm-state", &asked.accepted, &err), -ERR_INVALID);
    assert_non_null(strstr(err.msg, "snapshots"));
    assert_ok(inventory_accept("snapshots", &asked.accepted, &err), &err);
    _cleanup_json_ json_t *parameters = migration_request(&asked);
    assert_ok(migration_read(parameters, "parameters", &read, &err), &err);
    assert_int_equal(read.accepted, inventory_bit(ITEM_SNAPSHOTS));
    assert_true(migration_keeps_to(&read, &asked));
    assert_false(migration_keeps_to(&read, &plain));
}

static void a_saved_image_blocks_only_the_vm_of_its_name(void **state _unused_)
{
    struct err err = {0};
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    _cleanup_(model_freep) struct model *m =
        model_with("{'w':{'host':'c'},'a':{'saved_images':['w']},'b':{'saved_images':['x']}}");
    const int source = model_find_host(m, "c");
    const struct planner_problem p = {
        .model = m, .mode = PLANNER_DRAIN, .now = m->taken_at, .sources = &source, .n_sources = 1};
    assert_ok(planner_run(&p, &r, &err), &err);
    assert_int_equal(r->n_actions, 2);
    for (int i = 0; i < r->n_actions; i++)
        assert_int_equal(r->actions[i].to,
                         model_find_host(m, r->actions[i].vm == model_find_vm(m, "w") ? "b" : "a"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_saved_image_blocks_only_the_vm_of_its_name),
        cmocka_unit_test(a_long_handover_stops_only_automatic_migrations),
        cmocka_unit_test(one_thing_is_wrong),
        cmocka_unit_test(the_storage_rule_decides_on_copies),
        cmocka_unit_test(a_drain_copies_only_the_untagged_vm),
        cmocka_unit_test(what_is_asked_is_wrong),
        cmocka_unit_test(a_local_disk_stays_unless_it_may_be_copied),
        cmocka_unit_test(a_vm_that_is_shut_off_wants_no_network),
        cmocka_unit_test(saved_memory_needs_its_cpu_and_networks),
        cmocka_unit_test(a_file_of_another_size_is_not_called_missing),
        cmocka_unit_test(red_hat_machine_types_need_red_hat_qemu),
        cmocka_unit_test(a_hold_after_a_manual_migration_only_expires),
        cmocka_unit_test(a_shut_off_vm_with_a_local_disk_needs_a_copy),
        cmocka_unit_test(an_accepted_loss_lifts_only_its_own_refusal),
        cmocka_unit_test(accepted_losses_are_part_of_the_signed_parameters),
        cmocka_unit_test(two_cannot_change_places),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
