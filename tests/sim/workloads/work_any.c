/* work_any.c - anything that may be asked: commands of all families on a few keys, alone, through ONCE, in transactions
 * and from scripts, some of which are stopped and taken back. What the answers ought to be is not judged, but all nodes
 * must come to the same: checks.c compares what each entry was answered with, and at the end each node is asked for all
 * it has. */
#include "store/ops/op_table.h"
#include "tests/sim/workloads/workload.h"
#include <stdcountof.h>
#include <time.h>
#include <xxhash.h>

#define LONG_BYTES 150000 /* A few of these are more than a link takes twice. */
#define TEXT_BYTES (4 * LONG_BYTES)
#define QUEUED_MAX 6
#define WAIT_MS_MAX 500
#define JOBS_PERCENT 40
#define HOLD_NAME_BYTES 32
#define SOME 3 /* Keys, locks and fields of a name. */

static const char kinds[] = "slhezx"; /* The first letters of keys. */
#define KINDS (sizeof kinds - 1)

/* $k: any key, $s $l $h $e $z: one that is mostly a string, a list, a hash, a set, a sorted set;
 * $x: a stream; $g: a group;
 * $f: a field; $v: a value; $b: a long one; $n: a number;
 * $i: an index; $t: ms; $c: a lock; $S: the client's session; $d: the database. */
static const char *const writes[] = {
    "SET $s $v", "SET $k $v PX $t GET", "SET $s $n KEEPTTL", "SET $s $v NX", "SET $s $v XX", "SET $s $n IFNE $n",
    "GETDEL $s", "GETEX $s PX $t", "GETEX $s PERSIST", "MSET $s $v $s $n", "MSETNX $s $v $s $n", "APPEND $s $v",
    "SETRANGE $s $n $v", "INCRBY $s $i", "INCRBYFLOAT $s 0.1", "DELIFEQ $s $n", "VSET $s $n TYPE int PX $t",
    "VSET $s $v IFVER $n", "CAS $s $n $i", "VINCR $s $i", "VAPPEND $s $v ,", "DEL $k", "DEL $l $h", "RENAME $k $k",
    "RENAMENX $k $k", "COPY $s $l", "COPY $l $h REPLACE", "COPY $h $s REPLACE", "PEXPIRE $k $t", "PEXPIRE $k $t GT",
    "PEXPIRE $k 0", "PERSIST $k",
    /* Ephemeral keys. */
    "VSET $s $n SESSION $S", "VSET $k $v SESSION $S PX $t GET", "VSET $s $v KEEPTTL XX SESSION $S",
    /* Lists. */
    "RPUSH $l $v $n $v", "LPUSH $l $v $v", "RPUSHX $l $v", "LPOP $l", "RPOP $l 3", "LSET $l $i $v", "LREM $l $i $n",
    "LTRIM $l 1 -2", "LTRIM $l $i -1", "LINSERT $l BEFORE $n $v", "LINSERT $l AFTER $n $v", "LMOVE $l $l LEFT RIGHT",
    "RPOPLPUSH $l $l", "LMPOP 2 $l $l RIGHT COUNT 2", "BLPOP $l $l 0.$n", "BLMOVE $l $l LEFT LEFT 0.$n", "VPUSH $l $v",
    "VPUSH $k $n TYPE int", "VPOP $l LEFT", "VPOP $k", "VINCR $s $i TTLNX $t",
    /* Hashes. */
    "HSET $h $f $v $f $n", "HSETNX $h $f $v", "HMSET $h $f $n $f $v", "HDEL $h $f $f", "HINCRBY $h $f $i",
    "HINCRBYFLOAT $h $f 0.25",
    /* Bitmaps and HyperLogLog. */
    "PFADD $s $v $t", "PFMERGE $s $s", "SETBIT $s $t 1", "BITOP XOR $k $s $s",
    "BITFIELD $s INCRBY i5 $t $i OVERFLOW FAIL SET u2 #$n $i",
    /* Strings that are long enough to be changed in place. */
    "SETBIT $s $t99 1", "SETRANGE $s 4$t $v", "BITFIELD $s INCRBY i33 $t99 $i SET u9 $t $n",
    /* Sets. */
    "SADD $e $v $n $f", "SADD $e $n", "SREM $e $n $f", "SPOP $e", "SPOP $e $n", "SMOVE $e $e $n",
    "SUNIONSTORE $k $e $e", "SINTERSTORE $e $e $e", "SDIFFSTORE $e $e $k",
    "SORT $k ALPHA BY h*->$f GET # GET s* STORE $l", "COPY $e $l REPLACE",
    /* Sorted sets. */
    "ZADD $z $i $v $n $f $t $n", "ZADD $z GT CH 0.$t $f", "ZINCRBY $z 0.1 $n", "ZREM $z $n $f", "ZPOPMIN $z",
    "ZPOPMAX $z $n", "ZMPOP 2 $z $z MIN COUNT 2", "ZREMRANGEBYSCORE $z ($i $t", "ZREMRANGEBYRANK $z $n $i",
    "ZREMRANGEBYLEX $z [$n ($f", "ZRANGESTORE $k $z $i $t BYSCORE", "ZUNIONSTORE $z 2 $z $e WEIGHTS 0.1 $i",
    "ZINTERSTORE $k 2 $z $z AGGREGATE MAX", "ZDIFFSTORE $z 2 $z $e",
    /* Streams. */
    "XADD $x 1-* $f $v", "XADD $x MAXLEN $n 1-* $f $n $v $v", "XADD $x NOMKSTREAM MINID ~ 1-$n $n-* $f $n",
    "XDEL $x 1-$n", "XTRIM $x MAXLEN $n", "XSETID $x 3-$t", "XGROUP CREATE $x $g 0 MKSTREAM", "XGROUP SETID $x $g 1-$n",
    "XGROUP DESTROY $x $g", "XGROUP CREATECONSUMER $x $g $f", "XGROUP DELCONSUMER $x $g $f",
    "XREADGROUP GROUP $g $f COUNT $n STREAMS $x >", "XREADGROUP GROUP $g $f STREAMS $x $x 0 >", "XACK $x $g 1-0 1-$n",
    "XCLAIM $x $g $f $t 1-$n FORCE", "XAUTOCLAIM $x $g $f $t - COUNT $n", "COPY $x $l REPLACE",
    /* Blocking on both. */
    "BZPOPMIN $z $z 0.$n", "BZPOPMAX $z 0.$n", "BZMPOP 0.$n 2 $z $z MIN COUNT 3",
    "XREADGROUP GROUP $g $f BLOCK 1$n STREAMS $x $x > >",
    /* The rest. */
    "LIMIT $k ALGO window RATE 5 PER $t", "LIMIT $k ALGO gcra RATE 5 PER $t BURST 3",
    "BREAKER $k FAILURE FAILURES 2 WINDOW $t COOLDOWN $t", "BREAKER $k ALLOW FAILURES 2 WINDOW $t COOLDOWN $t",
    "MOVE $k 14", "COPY $s $l DB 15", "COPY $l $h DB 14 REPLACE", "PUBLISH $k $v", "SPUBLISH $k $v",
    "LOCK ACQUIRE $c $S TTL $t", "LOCK ACQUIRE $c $S SHARED WAIT $t", "LOCK RELEASE $c $S",
    "LOCK EXTEND $c $S TOKEN $t TTL $t", "LOCK ACQUIRE $c $S PERMITS 1 OF 2 WAIT $t"};
/* $q: a queue; $j: a job's ID; $a: a batch; $Q $J $T: the queue, ID and token of the job that the client took last. */
static const char *const job_writes[] = {
    "QUEUE PUT $q $v", "QUEUE PUT $q $n TYPE int ID $j DELAY $t BATCH $a",
    "QUEUE PUT $q $v GROUP $g PRIORITY $i TIMEOUT $t", "QUEUE PUTMANY $q BATCH $a ATTEMPTS $n JOBS raw $v int $n",
    "QUEUE TAKE $q $S", "QUEUE TAKE $q $S WAIT $t", "QUEUE TAKE $q $S WAIT $t UNTILEMPTY",
    "QUEUE COMPLETE $Q $J $T RESULT $v", "QUEUE COMPLETE $Q $J $T NEXT", "QUEUE FAIL $Q $J $T $v",
    "QUEUE FAIL $Q $J $T $v DEAD", "QUEUE RELEASE $Q $J $T DELAY $t", "QUEUE PROGRESS $Q $J $T $n",
    "QUEUE WAIT $q $j $t", "QUEUE WAIT $Q $J $t TOKEN $T", "QUEUE WAITBATCH $q $a $t", "QUEUE CANCEL $q $j",
    "QUEUE RETRY $q $j", "QUEUE REMOVE $q $j", "QUEUE RESUME $q",
    "QUEUE CONFIG $q PERGROUP $n BACKOFF $t TIMEOUT $t CONCURRENCY $n0",
    "QUEUE CONFIG $q MAXJOBS $t KEEP $t KEEPDEADCOUNT $n", "QUEUE CONFIG $q RATE $n PER $t FAIR 1 ORDERED 1 JITTER $n0",
    "QUEUE CONFIG $q RATE 0 FAIR 0 ORDERED 0", "QUEUE PUT $q $v UNIQUE $g",
    "QUEUE PUT $q $v UNIQUE $g REPLACE DELAY $t", "QUEUE FAIL $Q $J $T $v TRACE $v",
    "QUEUE TAKEANY $S WAIT $t QUEUES $q $q", "QUEUE TAKEANY $S WAIT $t UNTILEMPTY QUEUES $q $q $q",
    "QUEUE RETRYMANY $q MATCH *$n* COUNT $n", "QUEUE CANCELMANY $q waiting SEARCH $n COUNT $n",
    "QUEUE CANCELMANY $q delayed COUNT $n",
    /* $w: a workflow; $W $U: the name and token of the one that the client started last. */
    "WORKFLOW START $w $S WAIT $t KEEP $t", "WORKFLOW START $w $S", "WORKFLOW START $w $S QUEUE $Q ID $J TOKEN $T",
    "WORKFLOW STEP $W $U 1 f0 ATTEMPTS $n BACKOFF $t TIMEOUT $t WAIT $t",
    "WORKFLOW STEP $W $U $n f0 IFINTERRUPTED STOP", "WORKFLOW CHECKPOINT $W $U 1 $v",
    "WORKFLOW COMPLETE $W $U 1 RESULT $v", "WORKFLOW FAIL $W $U $n $v DELAY $t",
    "WORKFLOW SLEEP $W $U $n $f $t WAIT $t", "WORKFLOW AWAIT $W $U $n $f TIMEOUT $t WAIT $t",
    "WORKFLOW SIGNAL $w $f PAYLOAD $v KEEP $t", "WORKFLOW FINISH $W $U $n RESULT $v", "WORKFLOW ABORT $W $U $v",
    "WORKFLOW RELEASE $W $U REASON $v", "WORKFLOW RELEASE $W $U SUSPEND", "WORKFLOW WAIT $w $t",
    "WORKFLOW WAIT $W $t TOKEN $U", "WORKFLOW RETRY $w", "WORKFLOW RETRY $w FROMSTEP $n", "WORKFLOW SKIP $w RESULT $v",
    "WORKFLOW DELETE $w",
    /* Defined workflows. */
    "WORKFLOW CREATE $q ID $j INPUT $v KEEP $t", "WORKFLOW CREATE $q DELAY $t GROUP $g", "WORKFLOW RESUME $Q $J $T",
    "QUEUE COMPLETE $Q $J $T QUEUES $q $Q", "WORKFLOW STEP $W $U * $f LATE", "WORKFLOW STEP $W $U * $f DONE RESULT $v",
    "WORKFLOW RESUME $Q $J $T KEEP $t", "WORKFLOW STEP $W $U * $f KEY $n SUSPEND",
    "WORKFLOW SLEEP $W $U * $f $t SUSPEND",
    "WORKFLOW MAP $W $U $f $q 2 PARALLEL $n MAXFAILURES 1 WAIT $t ITEMS raw $g $v int $g $n",
    "WORKFLOW MAP $W $U $f $q $n CHILDREN SUSPEND INDEX $n ITEMS raw $g $v", "WORKFLOW ONUNDO $W $U f0",
    "WORKFLOW PATCH $W $U $f", "WORKFLOW SIGNAL $W $f ID $n", "WORKFLOW CANCEL $W", "WORKFLOW RETRY $W",
    /* Their locks, bugs, undo maps and deadlines. */
    "WORKFLOW LOCK $W $U $c WAIT $t", "WORKFLOW LOCK $W $U $c KEY $n TIMEOUT $t SUSPEND", "WORKFLOW UNLOCK $W $U $c",
    "WORKFLOW ABORT $W $U $v BUG", "WORKFLOW RETRY $W IFBUG", "WORKFLOW MAP $W $U f0 $q 1 UNDO ITEMS raw $g $v",
    "WORKFLOW CREATE $q DEADLINE $t",
    /* Decisions, and marks. */
    "WORKFLOW ABORT $W $U $v UNDO", "WORKFLOW ABORT $W $U $v POSITION $n", "WORKFLOW RETRY $W POSITION $n",
    "WORKFLOW SKIP $W POSITION $n", "WORKFLOW START $W $S SINCE $n-0-0-0", "WORKFLOW RESUME $Q $J $T SINCE $n",
    /* $r: a cron expression. */
    "SCHEDULE SET $c $r $q PAYLOAD $v", "SCHEDULE SET $c $r $q NOOVERLAP MISSED all GROUP $g BATCH $a",
    "SCHEDULE RUN $c", "SCHEDULE PAUSE $c", "SCHEDULE RESUME $c", "SCHEDULE DUE $c $n000"};
static const char *const job_reads[] = {"QUEUE GET $q $j",
                                        "QUEUE GET $Q $J BRIEF",
                                        "QUEUE GET $Q $J HISTORY",
                                        "QUEUE ERRORS $q",
                                        "QUEUE WORKERS $q",
                                        "QUEUE JOBS $q STATE done REVERSE SEARCH $n",
                                        "WORKFLOW LIST RECENT CURSOR 0 AWAITING",
                                        "QUEUE BATCH $q $a",
                                        "QUEUE JOBS $q STATE waiting COUNT $n",
                                        "QUEUE JOBS $q BATCH $a COUNT 9",
                                        "QUEUE INFO $q",
                                        "QUEUE LIST COUNT $n",
                                        "WORKFLOW GET $w",
                                        "WORKFLOW GET $W HISTORY",
                                        "WORKFLOW RESULTS $W $n",
                                        "WORKFLOW LIST RECENT",
                                        "WORKFLOW LIST STATE idle",
                                        "WORKFLOW COUNTS",
                                        "SCHEDULE GET $c",
                                        "SCHEDULE LIST",
                                        "SCHEDULE NOW"};
static const char *const job_seldom[] = {
    "IMPORTJOBS KEEP job 0 4 queue $q id $j payload $v batch $a",
    "IMPORTJOBS REPLACE job 1 4 queue $q id auto-$n payload $v group $g queue 2 1 name $q",
    "IMPORTJOBS REPLACE job 0 3 queue $q id $j payload $v queue 1 2 name $q per_group $n",
    "IMPORTJOBS REPLACE PAUSED job 0 5 queue $q id $j payload $v group $g holds_group 1 queue 1 1 name $q",
    "IMPORTJOBS REPLACE DRYRUN job 0 3 queue $q id $j payload $v queue 1 1 name $q",
    "QUEUE RESUME $q RECOVERED",
    "QUEUE PAUSE $q",
    "QUEUE DELETE $q",
    "QUEUE CONFIG $q STARTTIMEOUT $t",
    "QUEUE PUT $q $v STARTTIMEOUT $t UNIQUE $g REPLACE DELAY $t MAXDELAY $t",
    "QUEUE PUTMANY $q BATCH $g JOBS",
    "QUEUE DELETE $q FORCE",
    "QUEUE PUT $q $b",
    "WORKFLOW CANCEL $w",
    "WORKFLOW CANCEL $W FORCE",
    "WORKFLOW DELETE $W FORCE",
    "WORKFLOW DELETE $w FORCE",
    "SCHEDULE DELETE $c"};
static const char *const seldom[] = {"FLUSHALL",
                                     "FLUSHDB",
                                     "SWAPDB $d 14",
                                     "SWAPDB 15 $d",
                                     "SET holdfast:staged 13",
                                     "STAGED ADOPT",
                                     "ACL SETUSER $c on >$t ~$k +@read",
                                     "ACL ROTATE $c >$t 300 host",
                                     "ACL RETIRE $c",
                                     "ACL DELUSER $c",
                                     "SESSION KILL $c",
                                     "STAGED RESET $t",
                                     "SCRIPT FLUSH",
                                     "LOCK BREAK $c",
                                     "SESSION CLOSE $S",
                                     "SCRIPT LOAD $v",
                                     "SCRIPT LOAD return{ARGV}",
                                     "SETRANGE $s 9999 $v",
                                     "SET $s $b",
                                     "RPUSH $l $b $v $b",
                                     "HSET $h $f $b",
                                     "XADD $x * $f $b"};
static const char *const reads[] = {"GET $s",
                                    "MGET $k $k $k",
                                    "GETRANGE $s 1 $i",
                                    "GETBIT $s 9",
                                    "BITCOUNT $s $i $i",
                                    "BITPOS $s 0 $i",
                                    "PFCOUNT $s",
                                    "TYPE $k",
                                    "PTTL $k",
                                    "PEXPIRETIME $k",
                                    "KEYS *",
                                    "SCAN 0 COUNT 3",
                                    "KEYS s*",
                                    "SCAN 0 MATCH l* COUNT 1",
                                    "VLIST s FROM $s COUNT 2",
                                    "RANDOMKEY",
                                    "DBSIZE",
                                    "VGET $s",
                                    "OBJECT ENCODING $k",
                                    "LCS $s $s LEN",
                                    "LLEN $l",
                                    "VLEN $k",
                                    "LRANGE $l $i -1",
                                    "LINDEX $l $i",
                                    "LPOS $l $n",
                                    "HGET $h $f",
                                    "HMGET $h $f $f",
                                    "HGETALL $h",
                                    "HLEN $h",
                                    "HSCAN $h 0",
                                    "HRANDFIELD $h 2",
                                    "HRANDFIELD $h -3 WITHVALUES",
                                    "SMEMBERS $e",
                                    "SMISMEMBER $e $n $f",
                                    "SRANDMEMBER $e $i",
                                    "SSCAN $e 0 COUNT $n",
                                    "SINTERCARD 2 $e $e",
                                    "SUNION $e $e",
                                    "SORT $k ALPHA DESC LIMIT $i $i",
                                    "ZRANGE $z $i -1 WITHSCORES",
                                    "ZREVRANGEBYSCORE $z $t $i LIMIT 1 $n",
                                    "ZMSCORE $z $n $f",
                                    "ZRANK $z $f WITHSCORE",
                                    "ZLEXCOUNT $z [$n +",
                                    "ZRANDMEMBER $z $i WITHSCORES",
                                    "ZSCAN $z 0 COUNT $n",
                                    "ZUNION 2 $z $e WITHSCORES",
                                    "ZINTERCARD 2 $z $e",
                                    "XLEN $x",
                                    "XRANGE $x - +",
                                    "XREVRANGE $x + 1-$n COUNT $n",
                                    "XREAD STREAMS $x $x 0 1-$n",
                                    "XPENDING $x $g",
                                    "XPENDING $x $g IDLE $t - + 5",
                                    "XINFO STREAM $x",
                                    "XINFO GROUPS $x",
                                    "XINFO CONSUMERS $x $g",
                                    "LOCK INFO $c",
                                    "SESSION INFO $S",
                                    "MEMORY USAGE $k"};
#define LEAKED "a script sees the variables of an earlier call"

/* Between them some make values of many parts, walk what a hash says, fail half-way, and are stopped. */
static const char *const scripts[] = {
    "return redis.pcall(unpack(ARGV))",
    "for i=1,40 do redis.pcall('RPUSH',KEYS[1],string.rep(ARGV[2]or'',i)..i) end;return redis.pcall(unpack(ARGV))",
    "for i=1,40 do redis.pcall('HSET',KEYS[1],i,string.rep('y',i*9)) end;return redis.pcall(unpack(ARGV))",
    "local all=redis.pcall('HGETALL',KEYS[1]);redis.call('SET',KEYS[2],cjson.encode(all));"
    "redis.pcall('DEL',KEYS[1]);return all",
    "local t={};for _,k in ipairs(redis.call('KEYS','*'))do t[k]=redis.call('TYPE',k).ok end;local s='';"
    "for k,v in pairs(t)do s=s..k..v end;redis.call('SET',KEYS[1],s..math.random(99));return s",
    "local t,x={},#ARGV[1];for i=1,90 do x=x*75%65537;t['k'..x%12]=x%5>2 and i or nil;t[x%25]=x%7>1 and i or nil end;"
    "redis.pcall('APPEND',KEYS[1],#t);return #t",
    "string.n=(string.n or 0)+1;rawset(_G,'m',(rawget(_G,'m')or 0)+1);if m>1 or string.n>1 then return '" LEAKED
    "' end;"
    "redis.pcall('APPEND',KEYS[1],cmsgpack.pack(string.n,m)..struct.pack('d',tonumber('inf')));return m",
    "local r=redis.pcall(unpack(ARGV));redis.call('DEL',KEYS[1]);redis.call('LSET',KEYS[1],0,r);return r",
    "local r=redis.pcall(unpack(ARGV));redis.pcall('RENAME',KEYS[1],KEYS[2]);redis.pcall('RPUSH',KEYS[1],1);"
    "for i=1,30 do r={r} end;return r"};
/* Of these a few are enough. */
static const char *const large_scripts[] = {
    "for i=1,700 do redis.pcall('HSET',KEYS[1],i*7,i) end;return redis.pcall(unpack(ARGV))",
    "for i=1,90 do redis.pcall('RPUSH',KEYS[1],string.rep('z',4000)..i) end;return redis.pcall(unpack(ARGV))",
    "for i=1,300 do redis.pcall('ZADD','z0',i%50,i*7) end;return redis.pcall(unpack(ARGV))",
    "for i=1,400 do redis.pcall('SADD','e0',i*7) end;return redis.pcall(unpack(ARGV))",
    ("for i=1,200 do redis.pcall('XADD','x0','3-*','n',i) "
     "end;redis.pcall('XREADGROUP','GROUP','g0','f0','STREAMS','x0','>');return redis.pcall(unpack(ARGV))"),
    "for i=1,700 do redis.pcall('HDEL',KEYS[1],i*7) end;return redis.pcall(unpack(ARGV))"};

struct hold {
    char name[HOLD_NAME_BYTES], id[HOLD_NAME_BYTES];
    uint64_t token;
};

static struct asker {
    uint64_t session, serial;
    char chosen[HOLD_NAME_BYTES]; /* The latest $q. */
    struct hold job, run;
    char text[TEXT_BYTES];
    size_t len;
    const char *words[WORDS_MAX];
    size_t n;
} askers[CLIENTS];
static unsigned level; /* The highest feature level that a client has seen. */

#define ONE_OF(list) list[below(CHANCE_CLIENTS, countof(list))]

static void begin(void)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        askers[i].session = askers[i].serial = askers[i].len = askers[i].n = 0;
        askers[i].job = (struct hold){"q0", "j0", 1};
        askers[i].run = (struct hold){"w0", "", 1};
        strcpy(askers[i].chosen, "q0");
    }
    level = LEVEL_SERVED;
}

/* ---- Words ---- */

static size_t put_blank(struct asker *a, char *at, char what)
{
    unsigned long long some = below(CHANCE_CLIENTS, SOME);
    switch (what) {
    case 'k':
        return (size_t)sprintf(at, "%c%llu", kinds[below(CHANCE_CLIENTS, KINDS)], some);
    case 'v': {
        struct bytes value = padded(below(CHANCE_CLIENTS, 100));
        memcpy(at, value.base, value.len);
        return value.len;
    }
    case 'b':
        some = between(CHANCE_CLIENTS, LONG_BYTES / 10, LONG_BYTES - 1);
        memset(at, 'b', some);
        return some;
    case 'n':
        return (size_t)sprintf(at, "%llu", 1 + some);
    case 'i':
        return (size_t)sprintf(at, "%d", (int)below(CHANCE_CLIENTS, 9) - 4);
    case 't':
        return (size_t)sprintf(at, "%llu", (unsigned long long)between(CHANCE_CLIENTS, 1, WAIT_MS_MAX));
    case 'd':
        return (size_t)sprintf(at, "%u", profile.database);
    case 'S':
        return (size_t)sprintf(at, "%llu", (unsigned long long)a->session);
    case 'q':
        snprintf(a->chosen, sizeof a->chosen, "q%llu", some);
        return (size_t)sprintf(at, "%s", a->chosen);
    case 'Q':
        return (size_t)sprintf(at, "%s", strcpy(a->chosen, a->job.name));
    case 'W':
        return (size_t)sprintf(at, "%s", a->run.name);
    case 'U':
        return (size_t)sprintf(at, "%llu", (unsigned long long)a->run.token);
    case 'r':
        return (size_t)sprintf(at, "*/%llu * * * * *", 1 + some);
    case 'J':
        return (size_t)sprintf(at, "%s", a->job.id);
    case 'T':
        return (size_t)sprintf(at, "%llu", (unsigned long long)a->job.token);
    default:
        return (size_t)sprintf(at, "%c%llu", what, some);
    }
}

/* One word of the template, with its blanks filled in. Where it ends. */
static const char *put_word(struct asker *a, const char *from)
{
    if (a->n == countof(a->words))
        fail("a request has more than %zu words", a->n);
    a->words[a->n++] = a->text + a->len;
    for (; *from != '\0' && *from != ' '; from++) {
        if (*from == '$')
            a->len += put_blank(a, a->text + a->len, *++from);
        else
            a->text[a->len++] = *from;
    }
    a->text[a->len++] = '\0';
    return *from == ' ' ? from + 1 : from;
}

static void put_words(struct asker *a, const char *template)
{
    while (*template != '\0')
        template = put_word(a, template);
}

/* Runs with an even seed have none of these commands. */
static bool is_about_jobs(void)
{
    return world.seed % 2 == 1 && percent(CHANCE_ANY, JOBS_PERCENT);
}

static const char *some_write(void)
{
    return is_about_jobs() ? ONE_OF(job_writes) : ONE_OF(writes);
}

static const char *some_read(void)
{
    return is_about_jobs() ? ONE_OF(job_reads) : ONE_OF(reads);
}

static const char *choose_template(void)
{
    if (percent(CHANCE_CLIENTS, 2))
        return is_about_jobs() ? ONE_OF(job_seldom) : ONE_OF(seldom);
    return percent(CHANCE_CLIENTS, 70) ? some_write() : some_read();
}

/* A node never proposes a command of a higher feature level than the cluster has, so such a command is drawn again. */
static void put_command(struct asker *a, const char *(*draw)(void))
{
    size_t len = a->len, n = a->n;
    do {
        a->len = len;
        a->n = n;
        put_words(a, draw());
    } while (words_need_higher_level(level, a->n - n, a->words + n));
}

/* ---- Asking ---- */

enum { OPEN, PLAIN, KEPT, SCRIPT, TRANSACTION };

/* Scripts are few, because they would take most of the time. */
static int choose_kind(void)
{
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    return at < 30 ? PLAIN : at < 60 ? KEPT : at < 70 ? SCRIPT : TRANSACTION;
}

static void choose(struct op *op)
{
    struct asker *a = &askers[op->client];
    struct encoding e;
    const struct command_row *row;
    if (store_level(nodes[op->node].cluster->store) > level)
        level = store_level(nodes[op->node].cluster->store);
    a->len = a->n = 0;
    op->kind = a->session == 0 ? OPEN : choose_kind();
    op->is_write = true;
    op->wait_ms = 2 * WAIT_MS_MAX + LOCK_WAITERS_TAKE_MS;
    if (percent(CHANCE_CLIENTS, 10))
        op->patience_us = 1000 + below(CHANCE_CLIENTS, 300000);
    if (op->kind == OPEN)
        put_words(a, "SESSION OPEN TTL $n99");
    else if (op->kind == PLAIN)
        put_command(a, choose_template);
    else if (op->kind == KEPT) {
        put_words(a, "ONCE $S");
        a->words[a->n++] = digits(a->serial + below(CHANCE_CLIENTS, 2));
    }
    if (op->kind != PLAIN)
        return;
    words_prepare(&e, &row, a->n, a->words);
    op->is_write = op_is_write(e.op);
}

static const char *some_script(void)
{
    return percent(CHANCE_CLIENTS, 3) ? ONE_OF(large_scripts) : ONE_OF(scripts);
}

static long encode_script(struct asker *a, struct buf *buf, const char *script)
{
    a->words[a->n++] = "EVAL";
    a->words[a->n++] = script;
    put_words(a, "2 $k $k");
    put_words(a, choose_template());
    return words_encode(buf, a->n, a->words);
}

/* As EXEC encodes what was queued. */
static long encode_transaction(struct asker *a, struct buf *buf)
{
    struct buf queued[QUEUED_MAX] = {0};
    const char *script = some_script(); /* The same for all calls, so that one may follow itself. */
    unsigned script_percent = percent(CHANCE_CLIENTS, 5) ? 60 : 2;
    size_t n = between(CHANCE_CLIENTS, 1, QUEUED_MAX);
    for (size_t i = 0; i < n; i++) {
        a->len = a->n = 0;
        if (percent(CHANCE_CLIENTS, script_percent)) {
            encode_script(a, &queued[i], script);
        } else {
            put_command(a, percent(CHANCE_CLIENTS, 60) ? some_write : some_read);
            words_encode(&queued[i], a->n, a->words);
        }
    }
    return words_add_transaction(buf, OP_EXEC, queued, n);
}

static long encode(const struct op *op, struct buf *buf)
{
    struct asker *a = &askers[op->client];
    tally("any: requests", 1);
    if (op->kind == SCRIPT)
        return encode_script(a, buf, some_script());
    if (op->kind == TRANSACTION)
        return encode_transaction(a, buf);
    if (op->kind == KEPT && percent(CHANCE_CLIENTS, 10))
        return encode_script(a, buf, some_script());
    if (op->kind == KEPT)
        put_command(a, some_write);
    return words_encode(buf, a->n, a->words);
}

/* Remembers the token of a job or a workflow that the reply describes. */
static void note_hold(struct asker *a, struct response r)
{
    if (!response_has_field(r, "token") || response_field_number(r, "token") == 0)
        return;
    struct hold *h = response_has_field(r, "id") ? &a->job : &a->run;
    if (h == &a->job) {
        strcpy(h->name, a->chosen);
        if (response_has_field(r, "queue"))
            response_copy_text(response_field(r, "queue"), h->name, sizeof h->name);
        response_copy_text(response_field(r, "id"), h->id, sizeof h->id);
    } else {
        response_copy_text(response_field(r, "name"), h->name, sizeof h->name);
    }
    h->token = response_field_number(r, "token");
}

static void answered(struct op *op, struct response r)
{
    struct asker *a = &askers[op->client];
    if (memmem(r.encoded.base, r.encoded.len, LEAKED, strlen(LEAKED)) != NULL)
        fail(LEAKED);
    tally("any: errors", r.head.tag == OUTCOME_REFUSAL);
    if (op->kind == OPEN && r.head.tag == OUTCOME_INT) {
        a->session = (uint64_t)r.head.n;
        a->serial = 1;
    } else if (response_is_refusal(r, REFUSAL_SESSION_EXPIRED)) {
        a->session = 0;
    } else if (op->kind == KEPT) {
        a->serial++;
    }
    if (r.head.tag == OUTCOME_MAP && op->kind != SCRIPT)
        note_hold(a, r);
}

/* ---- The end ---- */

static uint64_t hash_reply(uint64_t digest, struct response r)
{
    return XXH3_64bits_withSeed(r.encoded.base, r.encoded.len, digest);
}

static uint64_t look_at_all(int node)
{
    uint64_t digest = hash_reply(0, response_of_state(node, "KEYS *"));
    digest = hash_reply(digest, response_of_state(node, "LOCK LIST"));
    digest = hash_reply(digest, response_of_state(node, "WORKFLOW COUNTS"));
    for (int i = 0; i < SOME; i++) {
        digest = hash_reply(digest, response_of_state(node, "QUEUE JOBS q%d STATE waiting", i));
        digest = hash_reply(digest, response_of_state(node, "QUEUE JOBS q%d STATE done", i));
        digest = hash_reply(digest, response_of_state(node, "QUEUE JOBS q%d STATE dead", i));
        for (const char *k = kinds; *k != '\0'; k++) {
            digest = hash_reply(digest, response_of_state(node, "VGET %c%d", *k, i));
            digest = hash_reply(digest, response_of_state(node, "LRANGE %c%d 0 -1", *k, i));
            digest = hash_reply(digest, response_of_state(node, "HGETALL %c%d", *k, i));
            digest = hash_reply(digest, response_of_state(node, "SMEMBERS %c%d", *k, i));
            digest = hash_reply(digest, response_of_state(node, "ZRANGE %c%d 0 -1 WITHSCORES", *k, i));
            digest = hash_reply(digest, response_of_state(node, "XINFO STREAM %c%d FULL COUNT 0", *k, i));
            digest = hash_reply(digest, response_of_state(node, "MEMORY USAGE %c%d", *k, i));
        }
    }
    return digest;
}

static void finish(void)
{
    int first = -1;
    uint64_t digest = 0;
    for (int i = 0; i < n_nodes; i++) {
        if (!node_is_judged(i) || !checks_caught_up(i))
            continue;
        uint64_t here = look_at_all(i);
        if (first >= 0 && here != digest &&
            store_applied(nodes[i].cluster->store) == store_applied(nodes[first].cluster->store))
            fail("at the end n%d tells of another state than n%d", i + 1, first + 1);
        first = i;
        digest = here;
    }
}

const struct workload work_any = {"any", 1, begin, choose, encode, answered, .finish = finish};

/* ---- What else could tell nodes or runs apart ---- */

/* By the time, among others, Lua seeds the hashes of a state: they are to differ from node to node. */
time_t time(time_t *ret)
{
    static time_t now;
    now++;
    if (ret != NULL)
        *ret = now;
    return now;
}
