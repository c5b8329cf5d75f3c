<?php
// A minimal Laravel application: the producer, and the command queue:work.
require 'Illuminate/autoload.php';
require 'Predis/autoload.php';
require 'jobs.php';

use Illuminate\Contracts\Debug\ExceptionHandler;
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\Console\Output\NullOutput;

$app = new Illuminate\Foundation\Application(__DIR__);
$app->instance('config', new Illuminate\Config\Repository([
    'database' => require 'database.php',
    'queue' => [
        'default' => 'redis',
        'connections' => ['redis' => ['driver' => 'redis', 'queue' => 'default', 'retry_after' => 10]],
    ],
    'cache' => ['default' => 'array', 'stores' => ['array' => ['driver' => 'array']]],
    'logging' => ['default' => 'stderr', 'channels' => ['stderr' => ['driver' => 'errorlog']]],
]));
$app['config']->set('queue.failed.driver', 'null');
$app->instance('env', 'production');
$app->singleton(ExceptionHandler::class, Illuminate\Foundation\Exceptions\Handler::class);
Illuminate\Support\Facades\Facade::setFacadeApplication($app);
$app->register(Illuminate\Foundation\Providers\FoundationServiceProvider::class);
$app->register(Illuminate\Bus\BusServiceProvider::class);
$app->register(Illuminate\Cache\CacheServiceProvider::class);
$app->register(Illuminate\Database\DatabaseServiceProvider::class);
$app->register(Illuminate\Redis\RedisServiceProvider::class);
$app->register(Illuminate\Queue\QueueServiceProvider::class);
$app->boot();

if ($argv[1] === 'produce') {
    produce(fn (Job $job) => $job->kind === 'delayed' ? $app['queue']->later(1, $job) : $app['queue']->push($job));
} else {
    $command = new Illuminate\Queue\Console\WorkCommand($app['queue.worker'], $app['cache.store']);
    $command->setLaravel($app);
    exit($command->run(new StringInput('--tries=5 --backoff=1 --sleep=1'), new NullOutput()));
}
