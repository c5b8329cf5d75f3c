/* client_hiredis_tls PORT CA CERT KEY - hiredis over TLS: prints the answer to an ECHO. */
#include <hiredis/hiredis.h>
#include <hiredis/hiredis_ssl.h>
#include <stdio.h>
#include <stdlib.h>

int main(int argc, char **argv)
{
    if (argc != 5)
        return 2;
    redisInitOpenSSL();
    redisSSLContext *tls = redisCreateSSLContext(argv[2], NULL, argv[3], argv[4], NULL, NULL);
    redisContext *c = redisConnect("127.0.0.1", atoi(argv[1]));
    if (tls == NULL || c == NULL || redisInitiateSSLWithContext(c, tls) != REDIS_OK)
        return 1;
    freeReplyObject(redisCommand(c, "AUTH app hush"));
    const redisReply *reply = redisCommand(c, "ECHO %s", "by hiredis");
    puts(reply != NULL ? reply->str : c->errstr);
    return reply == NULL;
}
