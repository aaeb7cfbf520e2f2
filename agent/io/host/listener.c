#include "agent/io/host/listener.h"

#include <dirent.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/util.h"

#define STATE_LISTEN 10

/* Does this process hold the socket? */
static bool holds(const char *pid, const char *link)
{
    char target[64];
    bool found = false;
    _cleanup_(freep) char *folder = xasprintf("/proc/%s/fd", pid);
    DIR *d = opendir(folder);
    for (const struct dirent *e; d != NULL && !found && (e = readdir(d)) != NULL;) {
        ssize_t n = readlinkat(dirfd(d), e->d_name, target, sizeof target - 1);
        target[MAX(n, 0)] = '\0';
        found = strcmp(target, link) == 0;
    }
    if (d != NULL)
        closedir(d);
    return found;
}

static void read_program(const char *pid, char ret[32])
{
    _cleanup_(freep) char *path = xasprintf("/proc/%s/comm", pid);
    FILE *f = fopen(path, "re");
    if (f == NULL || fgets(ret, 32, f) == NULL)
        ret[0] = '\0';
    ret[strcspn(ret, "\n")] = '\0';
    if (f != NULL)
        fclose(f);
}

static void find_program(unsigned long inode, char ret[32])
{
    _cleanup_(freep) char *link = xasprintf("socket:[%lu]", inode);
    DIR *d = opendir("/proc");
    ret[0] = '\0';
    for (const struct dirent *e; d != NULL && ret[0] == '\0' && (e = readdir(d)) != NULL;)
        if (e->d_name[0] >= '1' && e->d_name[0] <= '9' && holds(e->d_name, link))
            read_program(e->d_name, ret);
    if (d != NULL)
        closedir(d);
}

/* Does a program that is called `but...` run as this user? */
static bool user_runs(unsigned uid, const char *but)
{
    char program[32];
    struct stat st;
    bool found = false;
    DIR *d = opendir("/proc");
    for (const struct dirent *e; d != NULL && !found && (e = readdir(d)) != NULL;) {
        if (e->d_name[0] < '1' || e->d_name[0] > '9' || fstatat(dirfd(d), e->d_name, &st, 0) < 0 ||
            st.st_uid != uid)
            continue;
        read_program(e->d_name, program);
        found = strncmp(program, but, strlen(but)) == 0;
    }
    if (d != NULL)
        closedir(d);
    return found;
}

/* A confined agent may not look into other programs: then their user is all that is known. */
static bool is_other(unsigned long inode, unsigned uid, const char *but, char ret[32])
{
    find_program(inode, ret);
    if (ret[0] != '\0')
        return strncmp(ret, but, strlen(but)) != 0;
    const struct passwd *user = getpwuid(uid);
    snprintf(ret, 32, "%s's program", user != NULL ? user->pw_name : "somebody");
    return !user_runs(uid, but);
}

/* The kernel names those who listen before all connections, of which there may be many. */
static bool find_in(const char *table, unsigned first, unsigned last, const char *but,
                    struct listener *ret)
{
    char line[256];
    bool found = false;
    FILE *f = fopen(table, "re");
    if (f == NULL)
        return false;
    bool more = fgets(line, sizeof line, f) != NULL; /* the heading */
    while (more && !found && fgets(line, sizeof line, f) != NULL) {
        unsigned port, state, uid;
        unsigned long inode;
        more = sscanf(line, " %*u: %*[0-9A-F]:%x %*[0-9A-F]:%*x %x %*s %*s %*s %u %*u %lu", &port,
                      &state, &uid, &inode) == 4 &&
               state == STATE_LISTEN;
        if (!more || port < first || port > last)
            continue;
        ret->port = port;
        found = is_other(inode, uid, but, ret->program);
    }
    fclose(f);
    return found;
}

bool listener_find(unsigned first, unsigned last, const char *but, struct listener *ret)
{
    return find_in("/proc/net/tcp", first, last, but, ret) ||
           find_in("/proc/net/tcp6", first, last, but, ret);
}

static size_t add_ports(const char *table, unsigned first, unsigned last, unsigned *ret, size_t n,
                        size_t most)
{
    char line[256];
    unsigned port, state;
    FILE *f = fopen(table, "re");
    if (f == NULL)
        return n;
    bool more = fgets(line, sizeof line, f) != NULL; /* the heading */
    while (more && n < most && fgets(line, sizeof line, f) != NULL) {
        more = sscanf(line, " %*u: %*[0-9A-F]:%x %*[0-9A-F]:%*x %x", &port, &state) == 2 &&
               state == STATE_LISTEN;
        if (more && port >= first && port <= last)
            ret[n++] = port;
    }
    fclose(f);
    return n;
}

size_t listener_ports(unsigned first, unsigned last, unsigned *ret, size_t most)
{
    size_t n = add_ports("/proc/net/tcp", first, last, ret, 0, most);
    return add_ports("/proc/net/tcp6", first, last, ret, n, most);
}

bool listener_is_on(unsigned port)
{
    unsigned found;
    return listener_ports(port, port, &found, 1) > 0;
}
