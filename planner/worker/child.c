/* The program's side of worker/fork_server.h: a copy for each run. The copy takes the request, puts
 * up the walls, answers, ends. In a simulation, it first answers the requests that follow. */
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "planner/core/model/model_sequence.h"
#include "planner/worker/api/policy_cache.h"
#include "planner/worker/api/tzdata.h"
#include "planner/worker/confine.h"
#include "planner/worker/fork_server.h"
#include "planner/worker/request.h"
#include "proto/base/fd.h"

/* Compiling all shipped policies pays only if many runs follow, as in a replay, or for a placement,
 * which loads several of them. */
#define RUNS_BEFORE_COMPILING 8

static _Noreturn void fail(const char *what)
{
    fprintf(stderr, "skein: policy worker: %s\n", what);
    _exit(2);
}

static const struct request_header *map_request(size_t *ret_len)
{
    struct stat st;
    if (fstat(WORKER_FD_REQUEST, &st) < 0 || st.st_size < (off_t)sizeof(struct request_header))
        fail("no request was received; this program is internal and must be started by skein");
    void *p = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, WORKER_FD_REQUEST, 0);
    if (p == MAP_FAILED)
        fail("cannot map the request into memory");
    *ret_len = (size_t)st.st_size;
    return p;
}

static struct sandbox_clock *map_clock(void)
{
    void *p = mmap(NULL, sizeof(struct sandbox_clock), PROT_READ | PROT_WRITE, MAP_SHARED,
                   WORKER_FD_CLOCK, 0);
    if (p == MAP_FAILED)
        fail("cannot map the shared clock into memory");
    return p;
}

/* Find the texts; the header's lengths must fill the file exactly. */
static void find_texts(const struct request_header *h, size_t len, const char **texts)
{
    const char *p = (const char *)(h + 1);
    size_t room = len - sizeof *h;
    for (int i = 0; i < N_TEXTS; i++) {
        texts[i] = NULL;
        if (h->len[i] == TEXT_ABSENT)
            continue;
        if (h->len[i] >= room)
            fail("the request is malformed");
        texts[i] = p;
        p += h->len[i] + 1;
        room -= h->len[i] + 1;
    }
    if (h->magic != WORKER_MAGIC || room != 0 || texts[TEXT_POLICY] == NULL)
        fail("the request is malformed");
}

static void read_request(const struct request_header *h, size_t len, struct worker_request *ret)
{
    const char *texts[N_TEXTS];
    find_texts(h, len, texts);
    *ret = (struct worker_request){.task = (enum worker_task)h->task,
                                   .snapshot = texts[TEXT_SNAPSHOT],
                                   .policy = texts[TEXT_POLICY],
                                   .policy_len = h->len[TEXT_POLICY],
                                   .policy_name = texts[TEXT_POLICY_NAME],
                                   .params = texts[TEXT_PARAMS],
                                   .test = texts[TEXT_TEST],
                                   .test_name = texts[TEXT_TEST_NAME],
                                   .moves = texts[TEXT_MOVES],
                                   .explain_vm = texts[TEXT_EXPLAIN_VM],
                                   .explain_host = texts[TEXT_EXPLAIN_HOST],
                                   .has_seed = h->has_seed,
                                   .seed = h->seed,
                                   .effort = h->effort,
                                   .has_at = h->has_at,
                                   .power = h->power,
                                   .is_simulated = h->is_simulated,
                                   .at = h->at,
                                   .limits = h->limits};
    if (ret->snapshot != NULL)
        ret->snapshot_len = h->len[TEXT_SNAPSHOT];
    if (ret->test != NULL)
        ret->test_len = h->len[TEXT_TEST];
}

/* jansson would open /dev/urandom at its first object. */
static void seed_jansson(void)
{
    size_t seed;
    if (getrandom(&seed, sizeof seed, 0) != (ssize_t)sizeof seed)
        fail("no random seed");
    json_object_seed(seed | 1);
}

static int by_byte(const void *a, const void *b)
{
    return (int)*(const unsigned char *)a - (int)*(const unsigned char *)b;
}

/* What looks around at its first use and must not any more once the walls stand: the hash library,
 * and qsort, which asks how much memory the machine has. */
static void warm_up(void)
{
    uint8_t hash[HASH_SIZE], sorted[4096] = {0};
    hash_sha256("", 0, hash);
    qsort(sorted, sizeof sorted, 1, by_byte);
}

static void send_answer(const char *text, size_t len)
{
    uint64_t head = len;
    if (write_all(WORKER_FD_REPLY, &head, sizeof head) < 0 ||
        write_all(WORKER_FD_REPLY, text, len) < 0)
        _exit(3);
}

/* ---- the requests of a simulation ---- */

/* The policies of one moment get the same snapshot, so it is parsed only once. */
struct parsed_snapshot {
    struct buf text;
    struct model_sequence *sequence;
    struct model *model; /* NULL if the text is invalid, which the evaluation then reports */
};

static const struct model *parse_once(struct parsed_snapshot *last, const char *text, size_t len)
{
    if (last->text.len == len && memcmp(last->text.data, text, len) == 0)
        return last->model;
    const struct model_source source = {.text = text, .len = len, .is_from_replay = true};
    model_free(TAKE_PTR(last->model));
    model_sequence_parse(last->sequence, &source, &last->model, &(struct err){0});
    last->text.len = 0;
    buf_add(&last->text, text, len);
    return last->model;
}

static void receive(void *data, size_t len)
{
    for (size_t done = 0; done < len;) {
        ssize_t n = read(WORKER_FD_REPLY, (char *)data + done, len - done);
        if (n == 0) /* the simulation has ended */
            _exit(0);
        if (n < 0 && errno != EINTR)
            _exit(3);
        done += (size_t)MAX(n, (ssize_t)0);
    }
}

static _Noreturn void serve_simulation(struct worker_request req, struct sandbox_clock *clock)
{
    struct parsed_snapshot last = {.sequence = model_sequence_new()};
    struct request_header *next = NULL;
    policy_cache_enable();
    for (;;) {
        size_t n;
        if (req.task == WORKER_PLAN && req.snapshot_len > 0)
            req.model = parse_once(&last, req.snapshot, req.snapshot_len);
        _cleanup_(freep) char *answer = worker_answer(&req, clock, &n);
        send_answer(answer, n);

        uint64_t len;
        receive(&len, sizeof len);
        if (len < sizeof *next)
            fail("the request is malformed");
        next = xrealloc(next, len, 1);
        receive(next, len);
        read_request(next, len, &req);
        tzdata_forget_use();
    }
}

/* ---- a run ---- */

static _Noreturn void run(void)
{
    close(WORKER_FD_CONTROL);
    size_t len;
    const struct request_header *h = map_request(&len);
    struct sandbox_clock *clock = map_clock();
    struct worker_request req;
    read_request(h, len, &req);
    seed_jansson();
    sandbox_set_supervisor(clock);
    sandbox_start_ticks();
    struct confine_limits limits = {.memory_bytes = (uint64_t)h->limits.process_mib << 20,
                                    .cpu_seconds = (uint64_t)h->limits.run_ms / 1000 + 2};
    if (req.is_simulated) {
        limits.cpu_seconds += WORKER_REUSE_MS / 1000;
        worker_keep_freed_memory();
    }
    struct err err = {0};
    if (confine_self(&limits, WORKER_FD_REPLY, &err) < 0)
        fail(err.msg);
    if (req.is_simulated)
        serve_simulation(req, clock);
    size_t n;
    char *answer = worker_answer(&req, clock, &n);
    send_answer(answer, n);
    _exit(0);
}

/* A run's files, at the lowest numbers that are free; false when the parent is gone. */
static bool receive_files(void)
{
    union {
        struct cmsghdr head;
        char space[CMSG_SPACE(sizeof(int) * FORK_SERVER_FILES)];
    } extra;

    char byte;
    struct iovec iov = {&byte, 1};
    struct msghdr m = {.msg_iov = &iov,
                       .msg_iovlen = 1,
                       .msg_control = &extra,
                       .msg_controllen = sizeof extra.space};
    ssize_t n = recvmsg(WORKER_FD_CONTROL, &m, 0);
    if (n == 0)
        return false;
    const int expected[FORK_SERVER_FILES] = {WORKER_FD_REPLY, WORKER_FD_REQUEST, WORKER_FD_CLOCK};
    const struct cmsghdr *c = n == 1 ? CMSG_FIRSTHDR(&m) : NULL;
    if (c == NULL || c->cmsg_len != CMSG_LEN(sizeof expected) ||
        memcmp(CMSG_DATA(c), expected, sizeof expected) != 0)
        fail("this program is internal and must be started by skein");
    return true;
}

/* fork(), but the child is the parent's own, who ends and reaps it: nobody stands between them. */
static pid_t fork_sibling(void)
{
    return (pid_t)syscall(SYS_clone, CLONE_PARENT | SIGCHLD, NULL, NULL, NULL, NULL);
}

static bool loads_many_policies(void)
{
    struct request_header h;
    if (pread(WORKER_FD_REQUEST, &h, sizeof h, 0) != (ssize_t)sizeof h)
        return false;
    return h.task == WORKER_PLACE || h.is_simulated;
}

/* The compiler leaves thousands of small free blocks. Unless they are merged here, each copy merges
 * them again, and takes a page fault for every page that it writes to. */
static void merge_free_memory(void)
{
    malloc_trim(0);
}

static _Noreturn void stem_main(void)
{
    warm_up();
    policy_compile_prelude();
    merge_free_memory();
    bool has_shipped = false;
    for (uint64_t n_runs = 0; receive_files(); n_runs++) {
        if (!has_shipped && (n_runs >= RUNS_BEFORE_COMPILING || loads_many_policies())) {
            policy_compile_shipped();
            merge_free_memory();
            has_shipped = true;
        }
        tzdata_refresh();
        pid_t pid = fork_sibling();
        if (pid == 0)
            run();
        if (pid < 0 || send(WORKER_FD_CONTROL, &pid, sizeof pid, MSG_NOSIGNAL) < 0)
            fail("cannot create a process for the policy evaluation");
        for (int fd = WORKER_FD_REPLY; fd <= WORKER_FD_CLOCK; fd++)
            close(fd);
    }
    _exit(0);
}

void worker_main_if_asked(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], WORKER_ARGUMENT) == 0)
        stem_main();
}
