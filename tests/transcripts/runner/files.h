/* files.h - the steps that list and damage the files of a node. The first argument of each is the node. */
#pragma once
#include "tests/transcripts/runner/step.h"

void files_list(struct words args);
void files_remove(struct words args);
void files_corrupt(struct words args);
void files_save_disk(struct words args);
void files_restore_disk(struct words args);
/* At the end of a case: frees the saved disks. */
void files_end(void);
