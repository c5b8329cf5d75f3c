/* config_parameters.h - the parameters of Redis that tools ask for with CONFIG, and what they mean here. */
#pragma once
#include "node/server/commands/commands_internal.h"

constexpr size_t CONFIG_VALUE_MAX = 8192;

struct parameter;
/* By number from 0; nullptr past the end. */
const struct parameter *parameter_at(size_t i);
const struct parameter *parameter_find(const struct bytes *name);
const char *parameter_name(const struct parameter *p);
void parameter_value(struct server *s, const struct parameter *p, char *text, size_t cap);
/* The setting behind a parameter, or nullptr if the parameter is fixed. */
const struct config_setting *parameter_setting(const struct parameter *p);
/* Turns a value for the parameter into one for its setting. A fixed parameter accepts only the value that it has.
 * False: the reason is in why. */
bool parameter_translate(struct server *s, const struct parameter *p, char value[CONFIG_VALUE_MAX],
                         char why[CONFIG_ERROR_MAX]);
