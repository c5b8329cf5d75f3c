/* instructions.c - the Lua modules are found relative to the program, so that an installation can be moved. */
#include "node/cli/dev/instructions.h"
#include "store/base/escape.h"
#include <libgen.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <unistd.h>

/* Below the program's directory: in a build tree, and then in the layouts of installations. */
static const char *const lua_directories[] = {"lua", "../share/lua/5.4", NULL};
static const char *const c_directories[] = {
    "lua", "../lib/lua/5.4", "../lib64/lua/5.4", "../lib/x86_64-linux-gnu/lua/5.4", "../lib/aarch64-linux-gnu/lua/5.4",
    NULL};

static void print_export(const char *variable, const char *directory, const char *inside, const char *after)
{
    char value[PATH_MAX + 16];
    snprintf(value, sizeof value, "%s%s", directory, inside);
    printf("  export %s=", variable);
    escape_print_shell_word(stdout, value);
    printf("%s\n", after);
}

static bool is_searched_by_lua(const char *directory)
{
    static const char *const usual[] = {"/usr/share/lua/5.4", "/usr/local/share/lua/5.4", "/usr/local/lib/lua/5.4"};
    for (size_t i = 0; i < countof(usual); i++)
        if (strcmp(directory, usual[i]) == 0)
            return true;
    return false;
}

static void print_lua_path(const char *variable, const char *bin, const char *const *directories, const char *module,
                           const char *pattern)
{
    char path[PATH_MAX], directory[PATH_MAX];
    for (; *directories != NULL; directories++) {
        snprintf(path, sizeof path, "%.4000s/%s/%s", bin, *directories, module);
        if (access(path, R_OK) != 0)
            continue;
        path[strlen(path) - strlen(module)] = '\0';
        if (realpath(path, directory) != NULL && !is_searched_by_lua(directory))
            print_export(variable, directory, pattern, "");
        return;
    }
}

static void print_search_paths(void)
{
    char program[PATH_MAX];
    const char *server = local_node_program();
    if (server == NULL)
        return;
    snprintf(program, sizeof program, "%s", server);
    const char *bin = dirname(program);
    if (strcmp(bin, "/usr/bin") == 0)
        return;
    if (strcmp(bin, "/usr/local/bin") != 0)
        print_export("PATH", bin, "", ":\"$PATH\"");
    print_lua_path("LUA_PATH", bin, lua_directories, "holdfast.lua", "/?.lua;;");
    print_lua_path("LUA_CPATH", bin, c_directories, "state/core.so", "/?.so;;");
}

void instructions_print(const struct dev_cluster *c)
{
    const struct local_port *first = c->nodes[0].ports;
    printf("Holdfast is running with %s in ", c->size == 1 ? "one node" : "three nodes");
    escape_print_shell_word(stdout, c->directory);
    printf("\n\nTo use it from a shell, with 'holdfast' or the Lua and Python clients:\n  export HOLDFAST_NODES=");
    for (int i = 0; i < c->size; i++)
        printf("%s%s", c->nodes[i].ports[PORT_CLIENT].address, i + 1 < c->size ? "," : "\n");
    print_search_paths();
    printf("With a Redis client:\n  redis-cli -p %d\n", ntohs(first[PORT_CLIENT].endpoint.sin_port));
    printf("In a browser (choose 'Log in' to see names and keys; it needs no password):\n  http://%s/\n\n",
           first[PORT_WEB].address);
}
