<?php
// The parts that the PHP applications share. See ../application.py for the protocol.

function record(string $event, string $id): void
{
    file_put_contents('events', "$event $id\n", FILE_APPEND);
}

class Job
{
    public function __construct(public string $id, public string $kind)
    {
    }

    public function handle(): void
    {
        if ($this->kind === 'retried' && !file_exists("failed-$this->id")) {
            touch("failed-$this->id");
            throw new RuntimeException('the first attempt fails');
        }
        record('ran', $this->id);
    }
}

function produce(callable $enqueue): void
{
    while ($line = fgets(STDIN)) {
        $job = new Job(...explode(' ', trim($line)));
        while (true) {
            try {
                $enqueue($job);
                break;
            } catch (Exception $error) {
                fwrite(STDERR, $error->getMessage() . "\n");
                usleep(100000);
            }
        }
        record('queued', $job->id);
    }
}
