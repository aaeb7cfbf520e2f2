#include "planner/worker/sandbox/sandbox.h"
#include "planner/worker/sandbox/compiled.h"

#include <errno.h>
#include <lauxlib.h>
#include <lualib.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "planner/worker/sandbox/pool.h"
#include "planner/worker/sandbox/sandbox_lib.h"
#include "proto/base/format.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

/* Between two looks at the clock. The kernel makes it its own tick, 4 to 10 ms, where that is more.
 */
#define TICK_US 2000

/* Garbage is collected only from this size on, or this part of what Lua may hold: a run is short,
 * and most end before. Then the percent of the memory in use at which collection begins anew: the
 * snapshot's objects would be looked through again and again. */
#define GC_FROM ((size_t)64 << 20)
#define GC_FROM_PART 4
#define GC_PAUSE 400

/* Where l_add_place() stands on the stack of a state. */
#define HANDLER 1

/* Instructions between two calls of the counting hook. */
#define COUNT_EVERY 64

/* A loaded policy takes about a tenth of this. */
#define SAVED_BYTES_MAX ((size_t)2 << 20)

#define PLACE_SIZE (LUA_IDSIZE + 16)
#define FILE_SIZE 72 /* a policy's name, with ".lua" */

struct sandbox {
    struct sandbox_head head; /* first: sandbox_user() finds it there */
    lua_State *L;
    struct pool pool;
    size_t memory_used, memory_max; /* as the pool counts */
    msec lua_ms;
    struct sandbox_clock *clock, own_clock;
    struct sandbox_coverage *coverage;
    volatile sig_atomic_t expired;
    struct sandbox *outer;    /* whose Lua called this one's: a policy's tests run it */
    char file[FILE_SIZE];     /* of the policy: the first untrusted chunk, or "" */
    const char *being_read;   /* the chunk that is compiled now, or NULL */
    char full_at[PLACE_SIZE]; /* where the last allocation was refused, or "" */
    int64_t counted;          /* instructions */
    int ref_globals, ref_backing;
    uint64_t seed;
    int64_t began_ns;          /* what a shared clock showed at first */
    struct saved_state *saved; /* or NULL */
};

struct saved_state {
    struct sandbox sandbox;
    struct pool_image *memory;
    int64_t used_ns;
    bool is_in_use;
};

static struct sandbox *sandbox_of(lua_State *L)
{
    return *(struct sandbox **)lua_getextraspace(L);
}

/* The innermost line of the policy that runs, as "FILE:LINE: ", or "". Asks Lua for nothing that
 * may raise or allocate. */
static void find_place(lua_State *L, char to[PLACE_SIZE])
{
    lua_Debug ar;
    to[0] = '\0';
    for (int level = 0; lua_getstack(L, level, &ar) && to[0] == '\0'; level++) {
        lua_getinfo(L, "Sl", &ar);
        if (ar.currentline > 0 && strcmp(ar.short_src, SANDBOX_PRELUDE) != 0)
            snprintf(to, PLACE_SIZE, "%s:%d: ", ar.short_src, ar.currentline);
    }
}

/* Lua from 5.4.5 on grows its stack while what leads to the functions on it is no address. */
static void *refuse_memory(struct sandbox *sb)
{
    if (LUA_VERSION_RELEASE_NUM < 50405 && sb->L != NULL)
        find_place(sb->L, sb->full_at);
    return NULL;
}

static void *allocate(void *arg, void *p, size_t old, size_t size)
{
    struct sandbox *sb = arg;
    if (p == NULL)
        old = 0; /* then it says what kind of object is wanted */
    size_t had = pool_size(old), has = pool_size(size);
    if (size == 0) {
        pool_free(&sb->pool, p, old);
        sb->memory_used -= had;
        return NULL;
    }
    if (has > had && has - had > sb->memory_max - sb->memory_used)
        return refuse_memory(sb);
    void *q = pool_realloc(&sb->pool, p, old, size);
    if (q == NULL)
        return refuse_memory(sb);
    sb->memory_used = sb->memory_used - had + has;
    return q;
}

static void note_line(lua_State *L, lua_Debug *ar, struct sandbox_coverage *c)
{
    lua_getinfo(L, "S", ar);
    if (ar->currentline > 0 && ar->currentline <= c->n_lines &&
        strcmp(ar->short_src, c->chunk) == 0)
        c->lines[ar->currentline - 1] |= 1;
}

/* Raises, but for lines that are noted. */
static void l_hook(lua_State *L, lua_Debug *ar)
{
    struct sandbox *sb = sandbox_of(L);
    if (ar->event == LUA_HOOKLINE) {
        note_line(L, ar, sb->coverage);
        return;
    }
    if (!sb->expired) {
        sb->counted += COUNT_EVERY;
        return;
    }
    luaL_where(L, 0);
    lua_pushfstring(L, "%sover the time limit of %d ms", lua_tostring(L, -1), (int)sb->lua_ms);
    lua_error(L);
}

/* One writer, and readers that need no order between the two: relaxed is enough, and this stands
 * around every judged pair. */
static int64_t used_ns(const struct sandbox *sb)
{
    return atomic_load_explicit(&sb->clock->used_ns, memory_order_relaxed);
}

static void set_in_lua(struct sandbox *sb, bool yes)
{
    atomic_store_explicit(&sb->clock->in_lua, yes, memory_order_relaxed);
}

/* With count 1 the hook meets every instruction from now on, so that no pcall swallows the end.
 * Lua allows to set it from a signal's handler. */
static void end_if_spent(struct sandbox *sb)
{
    if (sb->expired || used_ns(sb) < sb->lua_ms * 1000000)
        return;
    sb->expired = true;
    lua_sethook(sb->L, l_hook, LUA_MASKCOUNT, 1);
}

/* ---- the clock */

static struct sandbox *volatile running; /* whose Lua runs in this process */
static struct sandbox_clock *supervisor; /* see sandbox_set_supervisor() */
static int64_t last_tick_ns;

void sandbox_set_supervisor(struct sandbox_clock *clock)
{
    supervisor = clock;
}

static int64_t processor_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

/* The policy's time and its grace are over: no hook was met, so that this process has to end. It
 * says where. Lua's stack is looked at in the midst of whatever it does; at worst, where it just
 * grows, the process ends without the good message. */
static void tell_stuck(struct sandbox *sb)
{
    char place[PLACE_SIZE];
    struct sandbox *outermost = sb;
    while (outermost->outer != NULL)
        outermost = outermost->outer;
    struct sandbox_clock *to = supervisor != NULL ? supervisor : outermost->clock;
    if (to->stuck)
        return;
    find_place(sb->L, place);
    bool names_file = starts_with(place, sb->file); /* not if the place is in a module */
    if (sb->being_read != NULL)
        snprintf(to->why, sizeof to->why,
                 "%s: over the time limit of %d ms during compilation; shorten the file",
                 sb->being_read, (int)sb->lua_ms);
    else if (place[0] != '\0' || sb->file[0] != '\0')
        snprintf(to->why, sizeof to->why,
                 "%s%s%sover the time limit of %d ms, in a library function",
                 names_file ? "" : sb->file, names_file ? "" : ": ", place, (int)sb->lua_ms);
    to->stuck = true;
    if (to != &outermost->own_clock)
        _exit(1); /* who shares the clock says why; until it had looked, time would be spent */
}

/* The time since the last tick counts as Lua's if it is Lua that was interrupted: search and hooks
 * alternate far faster than ticks come, and asking the clock for each pair would cost more. */
static void on_tick(int signum _unused_)
{
    int saved = errno;
    struct sandbox *sb = running;
    int64_t now = processor_ns(), since = now - last_tick_ns;
    last_tick_ns = now;
    if (sb != NULL) {
        int64_t used = used_ns(sb) + since;
        if (used >= (sb->lua_ms + SANDBOX_GRACE_MS) * 1000000)
            tell_stuck(sb); /* before the outer clock sees the time */
        atomic_store(&sb->clock->used_ns, used);
        end_if_spent(sb);
    }
    errno = saved;
}

void sandbox_start_ticks(void)
{
    static bool started;
    if (started)
        return;
    started = true;
    last_tick_ns = processor_ns();
    struct sigaction sa = {.sa_handler = on_tick, .sa_flags = SA_RESTART};
    sigemptyset(&sa.sa_mask);
    struct itimerval every = {{.tv_usec = TICK_US}, {.tv_usec = TICK_US}};
    REQUIRE(sigaction(SIGPROF, &sa, NULL) == 0 && setitimer(ITIMER_PROF, &every, NULL) == 0);
}

static int panic(lua_State *L _unused_)
{
    static const char text[] = "skein: a Lua error occurred outside a protected call\n";
    fputs(text, stderr);
    return 0; /* Lua then aborts */
}

/* The message without a place in the prelude, which says nothing to a policy's author. */
static const char *without_prelude(const char *s)
{
    static const char name[] = SANDBOX_PRELUDE ":";
    size_t n = strlen(name), digits = 0;
    if (strncmp(s, name, n) != 0)
        return s;
    digits = strspn(s + n, "0123456789");
    return digits > 0 && strncmp(s + n + digits, ": ", 2) == 0 ? s + n + digits + 2 : s;
}

/* Lua's handler of an error: a message from inside a C function gets the place in the policy from
 * where that was called. */
static int l_add_place(lua_State *L)
{
    lua_Debug ar;
    if (lua_type(L, 1) != LUA_TSTRING) {
        lua_pushfstring(L, "the error value is a %s instead of a string", luaL_typename(L, 1));
        lua_replace(L, 1);
    }
    for (int level = 0; lua_getstack(L, level, &ar); level++) {
        lua_getinfo(L, "Sl", &ar);
        if (ar.currentline <= 0 || strcmp(ar.short_src, SANDBOX_PRELUDE) == 0)
            continue;
        size_t n = strlen(ar.short_src);
        const char *s = lua_tostring(L, 1);
        if (strncmp(s, ar.short_src, n) != 0 || s[n] != ':')
            lua_pushfstring(L, "%s:%d: %s", ar.short_src, ar.currentline, without_prelude(s));
        return 1;
    }
    lua_pushstring(L, without_prelude(lua_tostring(L, 1))); /* it was a tail call */
    return 1;
}

static int l_setup(lua_State *L)
{
    struct sandbox *sb = sandbox_of(L);
    uint64_t *seed = lua_touserdata(L, 1);
    l_open_libraries(L, (lua_Integer)*seed); /* leaves the policy's globals, then their backing */
    sb->ref_backing = luaL_ref(L, LUA_REGISTRYINDEX);
    sb->ref_globals = luaL_ref(L, LUA_REGISTRYINDEX);
    return 0;
}

int sandbox_new(const struct sandbox_conf *conf, struct sandbox **ret, struct err *err)
{
    _cleanup_(sandbox_freep) struct sandbox *sb = xcalloc(1, sizeof *sb);
    sandbox_start_ticks();
    *sb = (struct sandbox){.memory_max = conf->memory_max,
                           .lua_ms = conf->lua_ms,
                           .clock = conf->clock,
                           .coverage = conf->coverage,
                           .seed = conf->seed};
    if (sb->clock == NULL)
        sb->clock = &sb->own_clock;
    sb->began_ns = used_ns(sb);
    sb->L = lua_newstate(allocate, sb);
    if (sb->L == NULL)
        return err_set(err, ERR_NO_MEMORY, "not enough memory to start Lua");
    *(struct sandbox **)lua_getextraspace(sb->L) = sb;
    lua_atpanic(sb->L, panic);
    lua_gc(sb->L, LUA_GCINC, GC_PAUSE, 0, 0);
    size_t from = MIN(GC_FROM, sb->memory_max / GC_FROM_PART);
    lua_gc(sb->L, LUA_GCSTEP, -(int)(from >> 10)); /* it owes a step once so much was allocated */
    uint64_t seed = conf->seed;
    lua_pushcfunction(sb->L, l_setup);
    lua_pushlightuserdata(sb->L, &seed);
    if (lua_pcall(sb->L, 1, 0, 0) != LUA_OK)
        return err_set(err, ERR_NO_MEMORY, "not enough memory to load the Lua libraries");
    lua_pushcfunction(sb->L, l_add_place); /* at HANDLER for good */
    if (conf->coverage != NULL)
        lua_sethook(sb->L, l_hook, LUA_MASKLINE, 0);
    *ret = TAKE_PTR(sb);
    return 0;
}

void sandbox_free(struct sandbox *sb)
{
    if (sb == NULL)
        return;
    /* The pool has all of the state's memory, and no object has a finalizer that frees anything
     * else. lua_close() would only take the time to free the objects one by one. */
    pool_done(&sb->pool);
    if (sb->saved != NULL)
        sb->saved->is_in_use = false;
    else
        free(sb);
}

bool sandbox_save(struct sandbox *sb)
{
    REQUIRE(sb->saved == NULL && running != sb);
    if (sb->memory_used > SAVED_BYTES_MAX || sb->coverage != NULL || sb->expired)
        return false;
    sb->saved = xcalloc(1, sizeof *sb->saved);
    sb->saved->memory = pool_save(&sb->pool);
    sb->saved->sandbox = *sb;
    sb->saved->used_ns = used_ns(sb) - sb->began_ns;
    sb->saved->is_in_use = true;
    return true;
}

bool sandbox_restore(struct sandbox *sb, const struct sandbox_conf *conf)
{
    struct saved_state *saved = sb->saved;
    if (saved->is_in_use || conf->coverage != NULL)
        return false;
    if (conf->seed != sb->seed || conf->memory_max != sb->memory_max)
        return false;
    saved->is_in_use = true;
    *sb = saved->sandbox;
    pool_restore(&sb->pool, saved->memory);
    sb->lua_ms = conf->lua_ms;
    sb->clock = conf->clock != NULL ? conf->clock : &sb->own_clock;
    sb->own_clock.used_ns = 0;
    sb->clock->used_ns += saved->used_ns; /* the load counts against the limit, as in a cluster */
    return true;
}

void sandbox_show_output(const struct sandbox *sb, const char *line)
{
    if (sb->coverage != NULL && sb->coverage->print != NULL)
        sb->coverage->print(sb->coverage->ctx, line);
}

lua_State *sandbox_lua(struct sandbox *sb)
{
    return sb->L;
}

void sandbox_set_user(struct sandbox *sb, void *user)
{
    sb->head.user = user;
}

void sandbox_set_owner(struct sandbox *sb, void *owner)
{
    sb->head.owner = owner;
}

void sandbox_push_globals(struct sandbox *sb)
{
    lua_rawgeti(sb->L, LUA_REGISTRYINDEX, sb->ref_backing);
}

/* From here on it is sb's Lua that runs, until leave() is given what this returns. */
static struct sandbox *enter(struct sandbox *sb)
{
    struct sandbox *outer = running;
    REQUIRE(outer != sb);
    end_if_spent(sb);
    sb->outer = outer;
    running = sb;
    set_in_lua(sb, true);
    return outer;
}

static void leave(struct sandbox *outer)
{
    set_in_lua(running, outer != NULL);
    running = outer;
}

/* Returns the likely cause of a message from Lua, or "". */
static const char *explain_error(const char *message)
{
    static const char *const causes[][2] = {
        {"near '<\\194>'", "; the line has a non-ASCII character, probably a no-break space"},
        {"near '<\\226>'",
         "; the line has a non-ASCII character, probably a curly quote or a dash"},
        {"near '<\\", "; the line has a non-ASCII or control character outside a string"},
        {"nil value (field 'now')", "; c.now is nil if the snapshot has no taken_at"},
        {"nil value (field 'utc')", "; c.utc is nil if the snapshot has no taken_at"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(causes); i++)
        if (strstr(message, causes[i][0]) != NULL)
            return causes[i][1];
    return "";
}

int sandbox_load(struct sandbox *sb, const char *text, size_t len, const char *name, bool trusted,
                 struct err *err)
{
    if (len > SANDBOX_SOURCE_MAX)
        return err_set(err, ERR_POLICY, "%s: larger than 1 MiB", name);
    if (len >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0) {
        text += 3;
        len -= 3;
    }
    if (len > 0 && text[0] == LUA_SIGNATURE[0])
        return err_set(err, ERR_POLICY, "%s:1: compiled Lua is refused; provide the source code",
                       name);
    char chunk[128];
    snprintf(chunk, sizeof chunk, "@%s", name);
    if (!trusted && sb->file[0] == '\0')
        snprintf(sb->file, sizeof sb->file, "%s", name);
    struct sandbox *outer = enter(sb);
    sb->being_read = name;
    int status = trusted ? compiled_load_and_keep(sb->L, text, len, chunk)
                         : compiled_load(sb->L, text, len, chunk);
    sb->being_read = NULL;
    leave(outer);
    if (status != LUA_OK) {
        size_t n;
        const char *s = lua_tolstring(sb->L, -1, &n);
        if (s != NULL && strcmp(s, "C stack overflow") == 0) /* so the parser calls it */
            s = lua_pushfstring(sb->L, "%s: the code is nested more deeply than Lua can read",
                                name),
            n = strlen(s);
        _cleanup_(freep) char *clean = sandbox_clean_text(
            s != NULL ? s : "not enough memory", s != NULL ? n : strlen("not enough memory"));
        lua_pop(sb->L, 1);
        return err_set(err, ERR_POLICY, "%s%s", clean, explain_error(clean));
    }
    if (!trusted) {
        lua_rawgeti(sb->L, LUA_REGISTRYINDEX, sb->ref_globals);
        lua_setupvalue(sb->L, -2, 1);
    }
    return 0;
}

void l_sandbox_load(struct sandbox *sb, const char *text, size_t len, const char *name)
{
    const char *chunk = lua_pushfstring(sb->L, "@%s", name);
    if (compiled_load(sb->L, text, len, chunk) != LUA_OK)
        lua_error(sb->L);
    lua_remove(sb->L, -2);
    lua_rawgeti(sb->L, LUA_REGISTRYINDEX, sb->ref_globals);
    lua_setupvalue(sb->L, -2, 1);
}

/* The error value on top of the stack, popped, as a message. No metamethod is asked: it would be
 * the policy's code running where nobody expects it. */
static int error_from_top(struct sandbox *sb, int status, struct err *err)
{
    size_t len = 0;
    const char *s = lua_type(sb->L, -1) == LUA_TSTRING ? lua_tolstring(sb->L, -1, &len) : NULL;
    _cleanup_(freep) char *text = s != NULL ? sandbox_clean_text(s, len) : NULL;
    const char *type = luaL_typename(sb->L, -1);
    lua_pop(sb->L, 1);
    if (status == LUA_ERRMEM)
        return err_set(err, ERR_POLICY, "%sover the memory limit of %zu MiB", sb->full_at,
                       sb->memory_max >> 20);
    if (text == NULL)
        return err_set(err, ERR_POLICY, "the error value is a %s instead of a string", type);
    return err_set(err, ERR_POLICY, "%s%s", text, explain_error(text));
}

int sandbox_call(struct sandbox *sb, int nargs, int nresults, struct err *err)
{
    struct sandbox *outer = enter(sb);
    int status = lua_pcall(sb->L, nargs, nresults, HANDLER);
    leave(outer);
    return status == LUA_OK ? 0 : error_from_top(sb, status, err);
}

int sandbox_call_c_function(struct sandbox *sb, lua_CFunction f, void *arg, int nresults,
                            struct err *err)
{
    lua_pushcfunction(sb->L, f);
    lua_pushlightuserdata(sb->L, arg);
    return sandbox_call(sb, 1, nresults, err);
}

void sandbox_count(struct sandbox *sb, bool on)
{
    int mask = (sb->coverage != NULL ? LUA_MASKLINE : 0) | (on ? LUA_MASKCOUNT : 0);
    sb->counted += on ? COUNT_EVERY / 2 : 0; /* the mean of what the hook misses */
    lua_sethook(sb->L, l_hook, mask, COUNT_EVERY);
    if (sb->expired) /* checked last, because the timer may fire at any moment */
        lua_sethook(sb->L, l_hook, LUA_MASKCOUNT, 1);
}

int64_t sandbox_counted(const struct sandbox *sb)
{
    return sb->counted;
}

int64_t sandbox_get_cpu_time_ns(const struct sandbox *sb)
{
    return used_ns(sb);
}

int64_t sandbox_exclude_cpu_time_from_limit(struct sandbox *sb, int64_t earlier_ns)
{
    int64_t refund = used_ns(sb) - earlier_ns;
    if (refund > 0 && !sb->expired)
        atomic_store(&sb->clock->used_ns, earlier_ns);
    return refund;
}

bool sandbox_is_spent(const struct sandbox *sb)
{
    return sb->expired;
}

/* A control that some terminals obey (C1), or one that turns the direction of writing or does not
 * show: with those, a text can look like another. */
static bool is_deceptive(const unsigned char *p, size_t n)
{
    if (n == 2)
        return p[0] == 0xc2 && p[1] < 0xa0;
    if (n != 3)
        return false;
    unsigned c = (p[0] & 15U) << 12 | (p[1] & 63U) << 6 | (p[2] & 63U);
    return (c >= 0x200b && c <= 0x200f) || (c >= 0x202a && c <= 0x202e) ||
           (c >= 0x2060 && c <= 0x2069) || c == 0xfeff;
}

/* Clean [s, s + len) into to, at most size - 1 bytes of whole characters; to may be s. */
static void clean(char *to, size_t size, const char *s, size_t len)
{
    const unsigned char *p = (const unsigned char *)s;
    size_t w = 0;
    for (size_t i = 0; i < len;) {
        size_t n = utf8_length(p + i, len - i);
        if (w + MAX(n, (size_t)1) > size - 1)
            break;
        if (n == 0)
            to[w++] = '?';
        else if (n == 1)
            to[w++] = p[i] < 0x20 || p[i] == 0x7f ? ' ' : (char)p[i];
        else if (is_deceptive(p + i, n))
            to[w++] = ' ';
        else
            memmove(to + w, p + i, n), w += n;
        i += MAX(n, (size_t)1);
    }
    to[w] = '\0';
}

char *sandbox_clean_text(const char *s, size_t len)
{
    char *out = xmalloc(SANDBOX_TEXT_MAX + 1);
    clean(out, SANDBOX_TEXT_MAX + 1, s, len);
    return out;
}

void sandbox_copy_text(char *to, size_t size, const char *s, size_t len)
{
    clean(to, MIN(size, (size_t)SANDBOX_TEXT_MAX + 1), s, len);
}

void sandbox_repair_text(char *s)
{
    size_t len = strlen(s), back = 0;
    while (back < 4 && back < len && ((unsigned char)s[len - 1 - back] & 0xc0) == 0x80)
        back++;
    if (back < len && ((unsigned char)s[len - 1 - back] & 0xc0) == 0xc0 &&
        utf8_length((unsigned char *)s + len - 1 - back, back + 1) == 0)
        len -= back + 1;
    clean(s, len + 1, s, len);
}

void sandbox_text(char *to, size_t size, const char *fmt, ...)
{
    char text[4 * SANDBOX_TEXT_MAX];
    FORMAT_ARGS(text, MIN(size, sizeof text), fmt);
    sandbox_repair_text(text);
    memcpy(to, text, strlen(text) + 1);
}
