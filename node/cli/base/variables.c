/* variables.c - reads the variables of variables.h. */
#include "node/cli/base/variables.h"
#include "node/cli/fences/fences.h"
#include <ctype.h>
#include <stdlib.h>

static const char *text_of(const char *name)
{
    const char *text = getenv(name);
    return text != nullptr && text[0] != '\0' ? text : nullptr;
}

/* Ignores blanks around the value, such as the CR of a file with Windows line ends. */
static enum ctl_exit read_duration(const char *name, int64_t *ret_ms)
{
    const char *text = text_of(name);
    if (text == nullptr)
        return CTL_OK;
    char trimmed[64];
    while (isspace((unsigned char)*text))
        text++;
    size_t len = (size_t)snprintf(trimmed, sizeof trimmed, "%s", text);
    while (len > 0 && len < sizeof trimmed && isspace((unsigned char)trimmed[len - 1]))
        trimmed[--len] = '\0';
    if (len < sizeof trimmed && options_duration(trimmed, ret_ms))
        return CTL_OK;
    return ctl_say(CTL_USAGE, "invalid value '%s' for %s: expected " DURATION_FORMS ", but not 0", text, name);
}

enum ctl_exit variables_read(struct command_line *line)
{
    line->session_name = text_of("HOLDFAST_NAME");
    enum ctl_exit status = read_duration("HOLDFAST_TIMEOUT", &line->default_timeout_ms);
    return status == CTL_OK ? read_duration("HOLDFAST_SESSION_TTL", &line->default_ttl_ms) : status;
}

enum ctl_exit variables_read_fences(const struct command_line *line, const struct ctl_command *command)
{
    if (option_given(line, "unfenced"))
        unsetenv(FENCES_VARIABLE);
    bool is_administrative = command->group > GROUP_JOBS && command->group != GROUP_BACKUP;
    int rc = is_administrative ? 0 : fences_inherit();
    if (rc == FENCES_ETOOMANY)
        return ctl_say(CTL_USAGE, FENCES_VARIABLE " has too many locks (limit: %zu); add --unfenced to ignore them",
                       FENCES_MAX);
    if (rc != 0)
        return ctl_say(CTL_USAGE,
                       "invalid value '%s' for " FENCES_VARIABLE ": expected entries CLUSTER:TOKEN:NAME, as 'holdfast "
                       "lock' sets them; pass the variable on unchanged, or add --unfenced to ignore it",
                       text_of(FENCES_VARIABLE));
    return CTL_OK;
}
