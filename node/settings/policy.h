/* policy.h - the settings that limit or record what clients do. They work only if every member has them, so a new node
 * inherits them (node_policy.c), and `holdfast status` compares them.
 *
 * A policy text has a line "name = value" for each of these settings that does not have its default. */
#pragma once
#include "node/settings/config.h"

#define POLICY_VALUE_MAX 4096
#define POLICY_TEXT_MAX (POLICY_VALUE_MAX + 256)

/* Two policy texts in the data directory. */
#define POLICY_FILE "policy"       /* What the node enforces. Only a recovery uses it. */
#define INHERITED_FILE "inherited" /* What the node has inherited, and its own settings do not override. */

/* By number from 0; NULL past the end. */
const struct config_setting *policy_setting_at(size_t i);
/* The setting's bit in config.sources.policy, or 0 if it is not part of the policy. */
unsigned policy_bit(const struct config_setting *setting);
/* Returns false if the text has no line for the setting. */
bool policy_find(const char *text, const struct config_setting *setting, char ret[POLICY_VALUE_MAX]);
/* Appends a line, unless the value is the default. */
void policy_add(char text[POLICY_TEXT_MAX], const struct config_setting *setting, const char *value);
