/* key_events.h - the filter for keyspace notifications, in the letters of the setting notify_keyspace_events. */
#pragma once

#define KEY_EVENTS_ALL "AKE"
#define KEY_EVENTS_LETTERS_MAX 16

/* Do the letters select the class of this event, such as "lpush"? */
bool key_events_select(const char *letters, const char *event);
