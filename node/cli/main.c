/* main.c - the client-only `holdfast`. node/cli/full/main.c is the program that comes with the server. */
#include "node/cli/dispatch.h"

int main(int argc, char **argv)
{
    return dispatch_command_line(argc, argv, NULL);
}
