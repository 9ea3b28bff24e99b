"""What programs do with python3-etcd3gw, each step checked. Usage: gateway.py HOST:PORT,HOST:PORT,…"""

import os
import sys

import etcd3gw

# The library knows one address, so each node gets a client.
for address in sys.argv[1].split(","):
    host, port = address.split(":")
    client, key = etcd3gw.client(host=host, port=int(port)), f"gateway/{port}"
    assert client.status()["version"].startswith("3.") and len(client.members()) == 3

    assert client.create(key, "one") and not client.create(key, "other")
    assert client.replace(key, "one", "two") and not client.replace(key, "one", "three")
    (value, about), = client.get(key, metadata=True)
    assert value == b"two"

    events, cancel = client.watch(key, start_revision=about["mod_revision"])
    assert next(events)["kv"]["value"] == b"two"
    cancel()

    lease = client.lease(60)
    client.put(key, "leased", lease=lease)
    assert lease.keys() == [key.encode()] and lease.refresh() == 60
    lease.revoke()
    assert client.get(key) == []

    with client.lock(key, ttl=60) as lock:
        assert lock.is_acquired()

print("done", flush=True)
# The library's watches leave threads, which would hold the process.
os._exit(0)
