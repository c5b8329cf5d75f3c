<?php
// The producer and the worker for Symfony Messenger, wired as the framework wires them.
require 'Psr/Container/autoload.php';
require 'Symfony/Component/EventDispatcher/autoload.php';
require 'Symfony/Component/Messenger/autoload.php';
require 'Symfony/Component/Messenger/Bridge/Redis/autoload.php';
require 'jobs.php';

use Symfony\Component\EventDispatcher\EventDispatcher;
use Symfony\Component\Messenger;

// A container that has the same service for every transport name.
class OneService implements Psr\Container\ContainerInterface
{
    public function __construct(private object $service)
    {
    }

    public function get($id): object
    {
        return $this->service;
    }

    public function has($id): bool
    {
        return true;
    }
}

function connect(string $consumer): Messenger\Transport\TransportInterface
{
    return (new Messenger\Bridge\Redis\Transport\RedisTransportFactory())->createTransport(
        parse_ini_file('.env')['MESSENGER_TRANSPORT_DSN'],
        ['consumer' => $consumer, 'delete_after_ack' => true],
        new Messenger\Transport\Serialization\PhpSerializer()
    );
}

if ($argv[1] === 'produce') {
    // Each job is sent as a web request would send it, with a new transport.
    produce(function (Job $job) {
        $stamps = $job->kind === 'delayed' ? [new Messenger\Stamp\DelayStamp(1000)] : [];
        connect('producer')->send(new Messenger\Envelope($job, $stamps));
    });
} else {
    $transport = connect($argv[2]);
    $handlers = new Messenger\Handler\HandlersLocator([Job::class => [fn (Job $job) => $job->handle()]]);
    $bus = new Messenger\MessageBus([new Messenger\Middleware\HandleMessageMiddleware($handlers)]);
    $events = new EventDispatcher();
    $events->addSubscriber(new Messenger\EventListener\SendFailedMessageForRetryListener(
        new OneService($transport),
        new OneService(new Messenger\Retry\MultiplierRetryStrategy())
    ));
    (new Messenger\Worker(['async' => $transport], $bus, $events))->run();
}
