<?php
// A contender that runs an example of the guide on lock libraries. See ../locks.py for the protocol.
require 'Illuminate/autoload.php';
require 'Predis/autoload.php';
require 'Symfony/Component/Lock/autoload.php';
require 'jobs.php';

[, $file, $id] = $argv;
$database = require 'database.php';

$app = new Illuminate\Foundation\Application(__DIR__);
$app->instance('config', new Illuminate\Config\Repository([
    'database' => $database,
    'cache' => ['stores' => ['redis' => ['driver' => 'redis']]],
]));
$app->register(Illuminate\Cache\CacheServiceProvider::class);
$app->register(Illuminate\Redis\RedisServiceProvider::class);
Illuminate\Support\Facades\Facade::setFacadeApplication($app);
class_alias(Illuminate\Support\Facades\Cache::class, 'Cache');

$addresses = $database['redis']['default'];
$options = Illuminate\Support\Arr::pull($addresses, 'options');
$predis = new Predis\Client($addresses, $options);

$work = function () use ($id): void {
    record('enter', $id);
    usleep(10000);
    if (file_exists('hold')) {
        record('hold', $id);
        while (file_exists('hold')) {
            usleep(10000);
        }
    }
    record('leave', $id);
};

while (true) {
    try {
        eval(file_get_contents($file));
    } catch (Exception $error) {
        fwrite(STDERR, get_class($error) . ': ' . $error->getMessage() . "\n");
    }
    usleep(30000);
}
