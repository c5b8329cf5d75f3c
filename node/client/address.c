/* address.c - reading a node list. A list comes from people: every refusal quotes the entry it is about. */
#include "node/client/address.h"
#include "store/base/host_port.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HOST_DEFAULT "127.0.0.1"
#define SEPARATORS ", \t\r\n"

bool address_parse(const char *text, size_t len, struct address *ret)
{
    struct host_port a;
    static_assert(sizeof a.host <= sizeof ret->host, "every host must fit");
    if (!host_port_parse(bytes_at(text, len), &a) || strlen(a.port) >= sizeof ret->port)
        return false;
    ret->first_endpoint = 0;
    strcpy(ret->host, a.host[0] != '\0' ? a.host : HOST_DEFAULT);
    strcpy(ret->port, a.port[0] != '\0' ? a.port : ADDRESS_PORT_DEFAULT);
    snprintf(ret->name, sizeof ret->name, len > 0 && text[0] == '[' ? "[%s]:%s" : "%s:%s", ret->host, ret->port);
    return atoi(ret->port) != 0;
}

int addresses_parse(const char *text, struct address ret[CLIENT_NODES_MAX], char *error, size_t error_size)
{
    int n = 0;
    for (text += strspn(text, SEPARATORS); *text != '\0'; text += strspn(text, SEPARATORS)) {
        size_t len = strcspn(text, SEPARATORS);
        if (n == CLIENT_NODES_MAX) {
            snprintf(error, error_size, "more than %d nodes are listed", CLIENT_NODES_MAX);
            return -1;
        }
        if (strchr(text, '@') != nullptr) {
            snprintf(error, error_size, "expected host:port without a login; use HOLDFAST_USER and HOLDFAST_PASSWORD");
            return -1;
        }
        if (!address_parse(text, len, &ret[n])) {
            snprintf(error, error_size, "'%.*s' is not host:port", len > 80 ? 80 : (int)len, text);
            return -1;
        }
        n++;
        text += len;
    }
    if (n == 0)
        snprintf(error, error_size, "the list of nodes is empty");
    return n == 0 ? -1 : n;
}

bool addresses_contain(const struct addresses *list, const char *name)
{
    for (int i = 0; i < list->n; i++)
        if (strcmp(list->all[i].name, name) == 0)
            return true;
    return false;
}

bool addresses_equal(const struct addresses *a, const struct addresses *b)
{
    for (int i = 0; i < a->n && i < b->n; i++)
        if (strcmp(a->all[i].name, b->all[i].name) != 0)
            return false;
    return a->n == b->n;
}
