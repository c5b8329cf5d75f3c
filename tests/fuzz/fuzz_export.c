/* fuzz_export.c - the JSON that `holdfast import` reads. Input: export lines, or the output of etcd or Consul. */
#include "tests/fuzz/export_lines.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    fuzz_accepted = export_lines_check_json(bytes_at(bytes, len));
    return 0;
}
