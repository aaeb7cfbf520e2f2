/* A large fleet: only the fields that are wanted, and answers that no frame holds. */
#include "tests/unit/agent/core/api/api_fixture.h"

#define VMS_A_HOST 10
#define NETWORKS_MAX 20

static void random_text(struct world *w, char ret[UUID_SIZE])
{
    uint64_t a = step_random(&w->step), b = step_random(&w->step);
    snprintf(ret, UUID_SIZE, "%08x-%04x-4%03x-8%03x-%08x%04x", (unsigned)a,
             (unsigned)(a >> 32) & 0xffff, (unsigned)(a >> 48) & 0xfff, (unsigned)(b >> 48) & 0xfff,
             (unsigned)b, (unsigned)(b >> 32) & 0xffff);
}

/* Each VM needs so many networks whose names do not pack well. */
static void add_full_host(struct world *w, unsigned number, size_t networks)
{
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__VmDetail vms[VMS_A_HOST], *list[VMS_A_HOST];
    char name[16], texts[VMS_A_HOST][NETWORKS_MAX + 1][UUID_SIZE],
        *needs[VMS_A_HOST][NETWORKS_MAX + 1];
    snprintf(name, sizeof name, "node%u", number);
    summary.host = name;
    summary.has_incarnation = summary.has_sequence = summary.has_cores = 1;
    summary.has_used_millicores = 1;
    summary.incarnation = summary.sequence = 1;
    summary.cores = 32;
    for (size_t i = 0; i < VMS_A_HOST; i++) {
        for (size_t k = 0; k <= networks; k++)
            random_text(w, needs[i][k] = texts[i][k]);
        skein__vm_detail__init(list[i] = &vms[i]);
        vms[i].uuid = vms[i].name = needs[i][0];
        vms[i].has_state = 1;
        vms[i].state = SKEIN__VM_STATE__VM_RUNNING;
        vms[i].networks = needs[i] + 1;
        vms[i].n_networks = networks;
    }
    detail.summary = &summary;
    detail.vms = list;
    detail.n_vms = VMS_A_HOST;
    view_peer(w->view, name, true, w->step.now);
    view_detail(w->view, &detail, w->step.now, false);
}

static struct world *planner_of(unsigned hosts, size_t networks)
{
    struct world *w = world_new("hv1");
    for (unsigned i = 0; i < hosts; i++)
        add_full_host(w, i, networks);
    return w;
}

static Skein__Frame *frame_at(const struct world *w, size_t i)
{
    Skein__Frame *frame;
    struct err err = {0};
    assert_true(i < w->out.n && w->out.items[i].len <= CODEC_FRAME_MAX);
    assert_ok(codec_frame(w->out.items[i].data, w->out.items[i].len, &frame, &err), &err);
    return frame;
}

/* The planner's frames wait in its effects then. */
static void ask_for_vms(struct world *asker, struct world *planner, bool older)
{
    call(asker, "GET", "/v1/vms", NULL, NULL);
    _cleanup_(skein_frame_freep) Skein__Frame *frame = frame_at(asker, 0);
    frame->request->api->takes_parts &= !older;
    effects_clear(&asker->out);
    effects_clear(&planner->out);
    api_relayed(planner->api, &planner->c, "hv2", frame->request->id, frame->request->api);
}

static void deliver(struct world *asker, const struct world *planner, size_t i)
{
    _cleanup_(skein_frame_freep) Skein__Frame *frame = frame_at(planner, i);
    api_reply(asker->api, &asker->c, "hv2", frame->reply);
}

static void all_vms_reach_another_agent(void **unused _unused_)
{
    struct world *planner = planner_of(1000, 4), *asker = world_new("hv2");
    ask_for_vms(asker, planner, false);
    assert_int_equal(planner->out.n, 2);
    deliver(asker, planner, 0);
    api_tick(asker->api, &asker->c);
    assert_int_equal(asker->out.n, 0);
    deliver(asker, planner, 1);
    _cleanup_json_ json_t *there = answered(asker, 200);
    assert_int_equal(json_array_size(json_object_get(there, "vms")), 10001);

    ask_for_vms(asker, planner, false); /* a link that is full loses frames */
    deliver(asker, planner, 1);
    assert_refused(asker, 502, "UNAVAILABLE", "an invalid response");

    ask_for_vms(asker, planner, true);
    deliver(asker, planner, 0);
    assert_refused(asker, 429, "LIMIT", "run the command on host hv1");
    world_free(planner);
    world_free(asker);
}

static void what_packs_badly_is_refused(void **unused _unused_)
{
    struct world *planner = planner_of(1000, NETWORKS_MAX), *asker = world_new("hv2");
    ask_for_vms(asker, planner, false);
    deliver(asker, planner, 0);
    assert_refused(asker, 429, "LIMIT", "run the command on host hv1");
    world_free(planner);
    world_free(asker);
}

static void parts_that_make_no_answer(void **unused _unused_)
{
    /* The head of a zstd frame that says that it has a tebibyte. */
    static const uint8_t huge[] = {0x28, 0xb5, 0x2f, 0xfd, 0xe0, 0, 0, 0, 0, 0, 1, 0, 0, 1, 0, 0};
    const Skein__ApiAnswer given[] = {
        {.parts = 1, .body = {2, (uint8_t *)"{}"}},
        {.parts = 1},
        {.parts = 1000, .body = {2, (uint8_t *)"{}"}},
        {.parts = 1, .body = {sizeof huge, (uint8_t *)huge}},
    };
    struct world *w = world_new("hv2");
    for (size_t i = 0; i < ARRAY_SIZE(given); i++) {
        call(w, "GET", "/v1/vms", NULL, NULL);
        _cleanup_(skein_frame_freep) Skein__Frame *frame = frame_at(w, 0);
        Skein__ApiAnswer answer = given[i];
        answer.status = 200;
        api_reply(w->api, &w->c, "hv2",
                  &(Skein__Reply){.id = frame->request->id,
                                  .kind_case = SKEIN__REPLY__KIND_API,
                                  .api = &answer});
        assert_refused(w, 502, "UNAVAILABLE", "an invalid response");
    }
    world_free(w);
}

static void assert_has(struct world *w, const char *path, const char *query, const char *part)
{
    call(w, "GET", path, query, NULL);
    _cleanup_json_ json_t *doc = answered(w, 200);
    _cleanup_(freep) char *text = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
    if (strstr(text, part) == NULL)
        fail_msg("%s?%s: %s lacks %s", path, query, text, part);
}

static void only_the_fields_that_are_wanted(void **unused _unused_)
{
    static const char *const wrong[] = {"fields=", "fields=a,,b", "fields=a.", "fields=a.b.c"};
    struct world *w = planner_of(1, 1);
    assert_has(w, "/v1/hosts", "fields=name,cpu.cores,name.x,nothing",
               "{\"name\":\"hv2\"},{\"cpu\":{\"cores\":32},\"name\":\"node0\"}]}");
    assert_has(w, "/v1/hosts", "fields=cpu,cpu.cores", "{\"cpu\":{\"cores\":32,\"used_cores\":0}}");
    assert_has(w, "/v1/vms", "other=1&host=hv1&fields=name", "\"vms\":[{\"name\":\"web1\"}]}");
    assert_has(w, "/v1/vms", "host=nowhere", "\"vms\":[]}");
    assert_has(w, "/v1/vms", "having=moves_24h,blockers", "\"vms\":[]}");
    assert_has(w, "/v1/vms", "having=blockers,networks&fields=host",
               "\"vms\":[{\"host\":\"node0\"},");
    assert_has(w, "/v1/snapshot", "fields=cluster", "{\"cluster\":\"dc1\"}");
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        call(w, "GET", "/v1/vms", wrong[i], NULL);
        assert_refused(w, 400, "INVALID", "fields=name,cpu.cores");
    }
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_vms_reach_another_agent),
        cmocka_unit_test(what_packs_badly_is_refused),
        cmocka_unit_test(parts_that_make_no_answer),
        cmocka_unit_test(only_the_fields_that_are_wanted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
