/* io.c - see io.h */
#include "raft/io/io.h"

char *io_error(void)
{
    static _Thread_local char message[IO_ERROR_MAX];
    return message;
}
