// Preloaded into the nodes of sweep.py, so that a name server and disks can misbehave without root.
//
// The file $OUTSIDE_MODES/NAME holds one letter: w (works), r (refuses), s (silent) or t (trickles). The names under
// outside.test resolve to 127.0.0.1, and follow "dns". Paths that contain "NAME-disk" follow "audit", "backup" or "log".
// The leaderless tables of n1 follow "leaderless".
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NEXT(name) static __typeof__(name) *next; if (!next) next = dlsym(RTLD_NEXT, #name)

static char mode_of(const char *name)
{
    char path[4096], mode = 'w';
    snprintf(path, sizeof path, "%s/%s", getenv("OUTSIDE_MODES"), name);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file >= 0)
    {
        if (read(file, &mode, 1) != 1) mode = 'w';
        close(file);
    }

    return mode;
}

// Blocks the caller as the dependency would, and returns whether the call fails.
static int misbehave(const char *name)
{
    while (mode_of(name) == 's') usleep(500000);
    for (int step = 0; step < 16 && mode_of(name) == 't'; step++) usleep(500000);
    return mode_of(name) == 'r';
}

static int fails(const char *path)
{
    const char *disk = strstr(path, "/audit-disk") ? "audit"
        : strstr(path, "/backup-disk") ? "backup"
        : strstr(path, "/n1/data/leaderless/") ? "leaderless"
        : strstr(path, "/log-disk") ? "log" : NULL;
    if (!disk || !misbehave(disk)) return 0;
    errno = ENOSPC;
    return 1;
}

static int file_fails(int file)
{
    char link[64], path[4096] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    return readlink(link, path, sizeof path - 1) > 0 && fails(path);
}

int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **found)
{
    NEXT(getaddrinfo);
    if (!host || !strstr(host, ".outside.test")) return next(host, service, hints, found);
    return misbehave("dns") ? EAI_AGAIN : next("127.0.0.1", service, hints, found);
}

ssize_t write(int file, const void *bytes, size_t count)
{
    NEXT(write);
    return file_fails(file) ? -1 : next(file, bytes, count);
}

ssize_t pwrite64(int file, const void *bytes, size_t count, off64_t at)
{
    NEXT(pwrite64);
    return file_fails(file) ? -1 : next(file, bytes, count, at);
}

DIR *opendir(const char *path)
{
    NEXT(opendir);
    return fails(path) ? NULL : next(path);
}
