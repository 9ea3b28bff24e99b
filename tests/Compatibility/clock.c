// Preloaded into a node, this shifts its wall clock by OFFSET seconds.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <sys/time.h>
#include <time.h>

// A deadline beyond this is a date, and not a time since the machine started.
#define FIRST_DATE 1500000000

int clock_gettime(clockid_t clock, struct timespec *now)
{
    static int (*real)(clockid_t, struct timespec *);
    if (!real)
        real = dlsym(RTLD_NEXT, "clock_gettime");
    int error = real(clock, now);
    if (!error && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
        now->tv_sec += OFFSET;
    return error;
}

int gettimeofday(struct timeval *now, void *zone)
{
    struct timespec exact;
    int error = clock_gettime(CLOCK_REALTIME, &exact);
    now->tv_sec = exact.tv_sec;
    now->tv_usec = exact.tv_nsec / 1000;
    return error;
}

time_t time(time_t *now)
{
    struct timespec exact;
    clock_gettime(CLOCK_REALTIME, &exact);
    if (now)
        *now = exact.tv_sec;
    return exact.tv_sec;
}

// The kernel keeps the true time, so a wait until a shifted date would end at once.
int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until)
{
    static int (*real)(pthread_cond_t *, pthread_mutex_t *, const struct timespec *);
    if (!real && !(real = dlvsym(RTLD_NEXT, "pthread_cond_timedwait", "GLIBC_2.3.2")))
        real = dlsym(RTLD_NEXT, "pthread_cond_timedwait");
    struct timespec deadline = *until;
    if (deadline.tv_sec > FIRST_DATE)
        deadline.tv_sec -= OFFSET;
    return real(condition, mutex, &deadline);
}
