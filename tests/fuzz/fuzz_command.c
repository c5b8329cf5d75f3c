/* fuzz_command.c - from a client's bytes to the state: requests are parsed, encoded, applied and answered. The state
 * keeps its invariants, and its export can be imported. Input: the requests of driver.h. */
#include "node/server/commands/scripts.h"
#include "tests/fuzz/driver.h"
#include "tests/fuzz/export_lines.h"
#include "tests/fuzz/fuzz_store.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    struct driver d = {.store = fuzz_store_open(len % 2 == 0 ? 1 << 20 : 1, &scripts_host)};
    driver_run(&d, bytes_at(bytes, len));
    driver_release(&d);
    fuzz_store_check(d.store);
    store_close(d.store);
    export_lines_check_backup(fuzz_file(STORE_FILE));
    fuzz_dir_empty();
    return 0;
}
