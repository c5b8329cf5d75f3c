/* import_jobs.c - see import_jobs.h. */
#include "node/values/import_jobs.h"
#include "node/values/value_text.h"
#include <stdcountof.h>
#include <stdio.h>

bool import_jobs_check_types(const struct job_item *item, char error[JOB_ERROR_TEXT_BYTES])
{
    static const struct {
        const char *noun;
        enum item_field value, type;
    } pairs[] = {{"payload", FIELD_PAYLOAD, FIELD_TYPE},
                 {"result", FIELD_RESULT, FIELD_RESULT_TYPE},
                 {"checkpoint", FIELD_CHECKPOINT, FIELD_CHECKPOINT_TYPE}};
    for (size_t i = 0; i < countof(pairs); i++) {
        int type = (int)item->number[pairs[i].type];
        if (item->has[pairs[i].value] && !value_text_fits(type, &item->text[pairs[i].value])) {
            snprintf(error, JOB_ERROR_TEXT_BYTES, "the %s is not a valid %s", pairs[i].noun, value_type_name(type));
            return false;
        }
    }
    return true;
}
