/* process.c - an event of the thread's host switches to the thread, and the thread switches back when it waits. The
 * events of a node are delayed while it is paused and dropped when it dies (nodes_gate()), and so are its threads. */
#include "tests/sim/os/process.h"
#include "tests/sim/nodes.h"
#include <assert.h>
#include <errno.h>
#include <link.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/queue.h>
#include <ucontext.h>

#define STACK_BYTES ((size_t)8 << 20)
#define GUARD_BYTES ((size_t)64 << 10)
#define LOCALS_BYTES_MAX 1024
#define FIRST_PID 1000

struct thread {
    TAILQ_ENTRY(thread) link;
    struct process *process;
    uint64_t id;
    uint64_t resumptions; /* An event that was scheduled before the last resumption is stale. */
    const void *awaited;  /* NULL: nothing, or it has been woken. */
    bool is_main, has_returned;
    void *(*run)(void *ctx);
    void *ctx;
    void *stack;
    ucontext_t context;
    uint8_t locals[LOCALS_BYTES_MAX];
};

static TAILQ_HEAD(, thread) threads = TAILQ_HEAD_INITIALIZER(threads);
static struct thread *running;
static uint64_t n_threads_started;

static struct {
    ucontext_t context;
    const void *stack;
    size_t stack_bytes;
} outside;

/* The thread-local variables of this program. */
static struct {
    uint8_t *live;
    size_t len;
    struct bytes initial; /* The rest begins as zeros. */
} locals;

static int find_locals(struct dl_phdr_info *program, size_t size, void *ctx)
{
    (void)size, (void)ctx;
    for (const ElfW(Phdr) *h = program->dlpi_phdr; h < program->dlpi_phdr + program->dlpi_phnum; h++) {
        if (h->p_type != PT_TLS)
            continue;
        locals.live = program->dlpi_tls_data;
        locals.len = h->p_memsz;
        locals.initial = bytes_at((const void *)(program->dlpi_addr + h->p_vaddr), h->p_filesz);
    }
    assert(locals.live != NULL && locals.len <= LOCALS_BYTES_MAX);
    return 1; /* The first object is the program itself. */
}

/* ---- Switching ---- */

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#else
#define ASAN_UNPOISON_MEMORY_REGION(start, len)
#define __sanitizer_start_switch_fiber(saved, stack, bytes) ((void)(saved), (void)(stack), (void)(bytes))
#define __sanitizer_finish_switch_fiber(saved, ret_stack, ret_bytes) ((void)(saved))
#endif

static void switch_out(void)
{
    void *saved = NULL;
    int error = errno;
    __sanitizer_start_switch_fiber(&saved, outside.stack, outside.stack_bytes);
    swapcontext(&running->context, &outside.context);
    __sanitizer_finish_switch_fiber(saved, &outside.stack, &outside.stack_bytes);
    errno = error;
}

static void switch_in(struct thread *t)
{
    void *saved = NULL;
    uint8_t own[LOCALS_BYTES_MAX];
    memcpy(own, locals.live, locals.len);
    memcpy(locals.live, t->locals, locals.len);
    running = t;
    __sanitizer_start_switch_fiber(&saved, t->stack, STACK_BYTES);
    swapcontext(&outside.context, &t->context);
    __sanitizer_finish_switch_fiber(saved, NULL, NULL);
    running = NULL;
    memcpy(t->locals, locals.live, locals.len);
    memcpy(locals.live, own, locals.len);
}

/* ---- Threads ---- */

static struct thread *thread_find(uint64_t id)
{
    struct thread *t = TAILQ_FIRST(&threads);
    while (t != NULL && t->id != id)
        t = TAILQ_NEXT(t, link);
    return t;
}

static void thread_free(struct thread *t)
{
    TAILQ_REMOVE(&threads, t, link);
    ASAN_UNPOISON_MEMORY_REGION(t->stack, STACK_BYTES);
    munmap(t->stack, STACK_BYTES);
    free(t);
}

static void resume(struct event *e)
{
    struct thread *t = thread_find(e->a);
    if (t == NULL || t->resumptions != e->b)
        return;
    t->resumptions++;
    switch_in(t);
    if (!t->has_returned)
        return;
    thread_free(t);
    process_wake(&threads);
}

static void resume_in(const struct thread *t, uint64_t us)
{
    world_in_with(us, t->process->host, resume, t->id, t->resumptions);
}

static void thread_main(void)
{
    __sanitizer_finish_switch_fiber(NULL, &outside.stack, &outside.stack_bytes);
    running->run(running->ctx);
    running->has_returned = true;
    process_halt_thread();
}

static void thread_prepare_stack(struct thread *t)
{
    t->stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (t->stack == MAP_FAILED || mprotect(t->stack, GUARD_BYTES, PROT_NONE) != 0 || getcontext(&t->context) != 0)
        fail("cannot create the stack of a thread: %s", strerror(errno));
    t->context.uc_stack = (stack_t){.ss_sp = t->stack, .ss_size = STACK_BYTES};
    sigemptyset(&t->context.uc_sigmask);
    makecontext(&t->context, thread_main, 0);
    t->context.uc_stack = (stack_t){0}; /* AddressSanitizer would forget the frames of this stack at every switch. */
}

static struct thread *thread_new(struct process *p, void *(*run)(void *ctx), void *ctx)
{
    if (locals.live == NULL)
        dl_iterate_phdr(find_locals, NULL);
    struct thread *t = must(calloc(1, sizeof *t));
    t->process = p;
    t->id = ++n_threads_started;
    t->run = run;
    t->ctx = ctx;
    memcpy(t->locals, locals.initial.base, locals.initial.len);
    thread_prepare_stack(t);
    TAILQ_INSERT_TAIL(&threads, t, link);
    resume_in(t, 0);
    return t;
}

uint64_t process_add_thread(void *(*run)(void *ctx), void *ctx)
{
    return thread_new(running->process, run, ctx)->id;
}

void process_join_thread(uint64_t id)
{
    while (thread_find(id) != NULL)
        process_wait(&threads, PROCESS_FOREVER);
}

void process_halt_thread(void)
{
    switch_out();
    abort();
}

bool process_is_main_thread(void)
{
    return running->is_main;
}

/* ---- Waiting ---- */

uint64_t process_now_us(void)
{
    int host = running != NULL ? running->process->host : PROCESS_CLIENT_HOST;
    return host == PROCESS_CLIENT_HOST ? world.now_us : node_now_us(&nodes[host]);
}

/* The virtual time in which the clock of this host advances by `us`, at its present rate. */
static uint64_t world_us(uint64_t us)
{
    int host = running->process->host;
    uint64_t rate = host == PROCESS_CLIENT_HOST ? 1000 : nodes[host].clock_rate;
    return (us * 1000 + rate - 1) / rate;
}

bool process_wait(const void *what, uint64_t until_us)
{
    struct thread *t = running;
    t->awaited = what;
    while (t->awaited != NULL && process_now_us() < until_us) {
        if (until_us != PROCESS_FOREVER)
            resume_in(t, world_us(until_us - process_now_us()));
        switch_out();
    }
    bool was_woken = t->awaited == NULL;
    t->awaited = NULL;
    return was_woken;
}

void process_sleep_us(uint64_t us)
{
    process_wait(running, process_now_us() + us);
}

void process_wake(const void *what)
{
    assert(what != NULL);
    for (struct thread *t = TAILQ_FIRST(&threads); t != NULL; t = TAILQ_NEXT(t, link)) {
        if (t->awaited != what)
            continue;
        t->awaited = NULL;
        resume_in(t, 0);
    }
}

/* ---- Processes ---- */

void process_start(struct process *p, void *(*run)(void *ctx), void *ctx)
{
    struct thread *t = thread_new(p, run, ctx);
    t->is_main = true;
    p->pid = FIRST_PID + (int)t->id;
    p->loop = NULL;
}

void process_kill(struct process *p)
{
    assert(running == NULL);
    for (struct thread *t = TAILQ_FIRST(&threads), *next; t != NULL; t = next) {
        next = TAILQ_NEXT(t, link);
        if (t->process == p)
            thread_free(t);
    }
}

struct process *process_current(void)
{
    return running != NULL ? running->process : NULL;
}
