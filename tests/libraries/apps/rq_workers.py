"""rq_workers.py ADDRESS... - registers an RQ worker on each node, and checks that every node lists all of them."""
import sys

from redis import Redis
from rq import Worker

nodes = [Redis.from_url(f"redis://{address}") for address in sys.argv[1:]]
names = [f"worker{i}" for i in range(len(nodes))]
for name, node in zip(names, nodes):
    worker = Worker(["default"], name=name, connection=node)
    worker.register_birth()

for node in nodes:
    listed = Worker.all(connection=node)
    assert sorted(worker.name for worker in listed) == names, listed
    # A worker reads its own address from CLIENT LIST.
    assert all(worker.ip_address.startswith("127.0.0.1:") for worker in listed)
    clients = [client["name"] for client in node.client_list()]
    assert set(names) <= set(clients), clients
