/* export_lines.h - the round trip of an export: its lines can be imported, and are then exported unchanged. */
#pragma once
#include "store/base/bytes.h"

/* Checks the export of the records in this JSON text. False: the text was rejected. */
bool export_lines_check_json(struct bytes text);
/* Checks the export of a state file that no store has open. */
void export_lines_check_backup(const char *path);
