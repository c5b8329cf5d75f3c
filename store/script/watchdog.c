#include "store/script/watchdog.h"
#include <link.h>
#include <pthread.h>
#include <stdint.h>
#include <unistd.h>

static thread_local struct watchdog *volatile current;

/* The code of the Lua library. It is empty if Lua is linked statically, and the watchdog then never jumps. */
static struct code {
    uintptr_t start, len;
} lua_code;

static bool contains(struct code code, uintptr_t address)
{
    return address - code.start < code.len;
}

static uintptr_t interrupted_address(const ucontext_t *context)
{
#if defined(__x86_64__)
    return (uintptr_t)context->uc_mcontext.gregs[REG_RIP];
#elif defined(__aarch64__)
    return (uintptr_t)context->uc_mcontext.pc;
#else
    (void)context;
    return 0;
#endif
}

/* Lua allows lua_sethook() in a signal handler. */
static void on_tick(int signal, siginfo_t *info, void *context)
{
    (void)signal;
    (void)info;
    struct watchdog *w = current;
    lua_State *thread = w != NULL ? w->thread : NULL;
    if (thread == NULL)
        return;
    if (contains(lua_code, interrupted_address(context)) && ++w->quiet_ticks >= WATCHDOG_QUIET_MS / WATCHDOG_TICK_MS)
        siglongjmp(*w->escape, 1);
    w->has_ticked = true;
    lua_sethook(thread, lua_gethook(thread), LUA_MASKCOUNT, 1);
}

static int note_lua_code(struct dl_phdr_info *object, size_t size, void *ctx)
{
    (void)size;
    (void)ctx;
    for (size_t i = 0; i < object->dlpi_phnum; i++) {
        struct code segment = {object->dlpi_addr + object->dlpi_phdr[i].p_vaddr, object->dlpi_phdr[i].p_memsz};
        if (object->dlpi_phdr[i].p_type == PT_LOAD && contains(segment, (uintptr_t)lua_sethook) &&
            !contains(segment, (uintptr_t)on_tick))
            lua_code = segment;
    }
    return 0;
}

/* With SA_NODEFER, the signal is not left blocked after a jump. */
static void install_handler(void)
{
    const struct sigaction action = {.sa_sigaction = on_tick, .sa_flags = SA_SIGINFO | SA_RESTART | SA_NODEFER};
    dl_iterate_phdr(note_lua_code, NULL);
    sigaction(SIGVTALRM, &action, NULL);
}

void watchdog_start(struct watchdog *w)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    if (w->is_started)
        return;
    pthread_once(&once, install_handler);
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGVTALRM};
    event._sigev_un._tid = gettid(); /* Debian 12 has no sigev_notify_thread_id. */
    if (timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &w->timer) != 0)
        return;
    const struct timespec tick = {.tv_nsec = WATCHDOG_TICK_MS * 1000000L};
    current = w;
    w->is_started = true;
    timer_settime(w->timer, 0, &(struct itimerspec){.it_interval = tick, .it_value = tick}, NULL);
}

void watchdog_stop(struct watchdog *w)
{
    if (!w->is_started)
        return;
    current = NULL;
    w->is_started = false;
    timer_delete(w->timer);
}
