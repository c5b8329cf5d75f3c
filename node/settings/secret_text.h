/* secret_text.h - what belongs to a password or token, whichever source it came from.
 *
 * The reader of files removes a byte order mark and the final line break. A variable that was filled from the same file
 * keeps them, and released versions counted them. So a secret is stored and sent as it was given, and a node ignores
 * these characters when it compares two secrets. */
#pragma once
#include "store/base/text_file.h"
#include "store/base/utf8.h"

/* Returns the secret without those characters, unless it has no others. */
static inline struct bytes secret_trim(struct bytes given)
{
    struct bytes s = given;
    if (bytes_begin(s, TEXT_FILE_MARK))
        s = bytes_at(s.base + strlen(TEXT_FILE_MARK), s.len - strlen(TEXT_FILE_MARK));
    while (s.len > 0 && (s.base[s.len - 1] == '\n' || s.base[s.len - 1] == '\r'))
        s.len--;
    return s.len > 0 ? s : given;
}

/* Returns a phrase such as "includes the quotes around it" if the secret has a likely mistake, or NULL. */
static inline const char *secret_oddity(const char *secret)
{
    struct bytes s = secret_trim(bytes_of_text(secret));
    if (s.len == 0)
        return NULL;
    uint8_t first = s.base[0], last = s.base[s.len - 1];
    if (first == ' ' || first == '\t' || last == ' ' || last == '\t')
        return "begins or ends with a space or tab";
    if (s.len > 2 && first == last && (first == '"' || first == '\''))
        return "includes the quotes around it";
    return utf8_is_valid(s) ? NULL : "is not UTF-8";
}

/* A script gets this hash from a variable that is not set. */
#define SECRET_HASH_OF_NOTHING "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

/* Overwrites the login of each URL in an error message. A "[" begins a description of the syntax, which stays. */
static inline void secret_hide_logins(char *message)
{
    for (char *login = message; (login = strstr(login, "://")) != nullptr;) {
        login += strlen("://");
        const char *end = memrchr(login, '@', strcspn(login, " \n"));
        if (end != nullptr && *login != '[')
            memset(login, '*', (size_t)(end - login));
    }
}
