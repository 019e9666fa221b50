/* Makes a server run in lockstep with its clients, so that its counts repeat.  bench/lockstep.py preloads this library.
 *
 * From its first `listen` on, the server has a clock that only its own readings and the orders of lockstep.py advance.
 * Where it would wait in `epoll_wait`, it reports the time and waits for an order.  So the requests of a turn, the ends of
 * time slices and the timers do not depend on the speed of the machine or of callgrind.
 *
 * This file uses system calls that no server does, so that they can be left out of the counts.
 */

#define _GNU_SOURCE
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

#define SECOND_NS 1000000000LL
#define READING_NS 1000
/* Both clocks are ahead of the real ones, so that a thread's wait with a deadline does not end before it is woken. */
#define FIRST_MONOTONIC_NS (100000000 * SECOND_NS)
#define WALL_AHEAD_NS (2000000000 * SECOND_NS)

/* Any other order is a number of nanoseconds to pass. */
enum { INSTRUMENT = -1, BEGIN_COUNT = -2, END_COUNT = -3 };

static int64_t now_ns; /* 0 until the first `listen` */
static int control = -1;
static __thread int is_stepped __attribute__((tls_model("initial-exec")));

/* Report the time, and obey orders until one lets time pass.  The server ends with the program that gives them. */
static void
wait_for_time(void)
{
    for (;;) {
        int64_t word = now_ns;
        struct iovec piece = {&word, sizeof word};
        struct mmsghdr message = {.msg_hdr = {.msg_iov = &piece, .msg_iovlen = 1}};
        sendmmsg(control, &message, 1, MSG_NOSIGNAL);
        message.msg_len = 0;
        while (recvmmsg(control, &message, 1, 0, NULL) < 0 && errno == EINTR)
            continue;
        if (message.msg_len != sizeof word)
            _exit(0);
        if (word >= 0) {
            now_ns += word;
            return;
        }
        if (word == INSTRUMENT)
            CALLGRIND_START_INSTRUMENTATION;
        else if (word == BEGIN_COUNT)
            CALLGRIND_ZERO_STATS;
        else
            CALLGRIND_DUMP_STATS;
    }
}

/* A forked child runs freely, and callgrind writes its own counts when it ends. */
static void
enter_child(void)
{
    is_stepped = 0;
    close(control);
    CALLGRIND_ZERO_STATS;
}

int
listen(int fd, int backlog)
{
    const int result = (int)syscall(SYS_listen, fd, backlog);
    if (control < 0 && result == 0) {
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        strncpy(address.sun_path, getenv("LOCKSTEP_SOCKET"), sizeof address.sun_path - 1);
        control = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
        if (connect(control, (struct sockaddr *)&address, sizeof address) < 0)
            abort();
        pthread_atfork(NULL, NULL, enter_child);
        is_stepped = 1;
        now_ns = FIRST_MONOTONIC_NS;
        wait_for_time();
    }
    return result;
}

int
epoll_wait(int set, struct epoll_event *events, int most, int timeout_ms)
{
    if (is_stepped) {
        const int64_t end_ns = timeout_ms < 0 ? INT64_MAX : now_ns + timeout_ms * 1000000LL;
        struct pollfd ready = {set, POLLIN, 0};
        while (now_ns < end_ns && ppoll(&ready, 1, &(struct timespec){0, 0}, NULL) <= 0)
            wait_for_time();
        timeout_ms = 0;
    }
    return epoll_pwait(set, events, most, timeout_ms, NULL);
}

int
clock_gettime(clockid_t clock, struct timespec *time)
{
    int64_t read_ns;
    if (now_ns == 0)
        return (int)syscall(SYS_clock_gettime, clock, time);
    if (is_stepped)
        now_ns += READING_NS;
    read_ns = now_ns + (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE ? WALL_AHEAD_NS : 0);
    time->tv_sec = read_ns / SECOND_NS;
    time->tv_nsec = read_ns % SECOND_NS;
    return 0;
}

int
gettimeofday(struct timeval *restrict time, void *restrict zone)
{
    struct timespec exact;
    clock_gettime(CLOCK_REALTIME, &exact);
    time->tv_sec = exact.tv_sec;
    time->tv_usec = exact.tv_nsec / 1000;
    return 0;
}

time_t
time(time_t *seconds)
{
    struct timespec exact;
    clock_gettime(CLOCK_REALTIME, &exact);
    if (seconds != NULL)
        *seconds = exact.tv_sec;
    return exact.tv_sec;
}
