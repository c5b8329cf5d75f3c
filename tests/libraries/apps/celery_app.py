"""The tasks and the producer for Celery. The worker is Celery's own command."""
from celery import Celery

import jobs

app = Celery("celery_app")
app.config_from_object("celeryconfig")
app.conf.broker_transport_options = dict(app.conf.broker_transport_options, visibility_timeout=5)


@app.task(name="perform", autoretry_for=(RuntimeError,), default_retry_delay=1)
def perform(job_id, kind):
    jobs.perform(job_id, kind)


if __name__ == "__main__":
    jobs.produce(lambda job_id, kind: perform.apply_async((job_id, kind), countdown=1 if kind == "delayed" else None))
