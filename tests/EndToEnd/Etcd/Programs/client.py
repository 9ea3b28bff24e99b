"""What programs do with python3-etcd3, each step checked. Usage: client.py HOST:PORT,HOST:PORT,…"""

import sys

import etcd3

# gRPC takes a list of addresses, to which the library appends the last port. All of it becomes the calls' :authority.
addresses, port = sys.argv[1].rsplit(":", 1)
client = etcd3.client(host=f"ipv4:{addresses}", port=int(port))
assert client.status().version.startswith("3."), client.status()
assert len(list(client.members)) == 3

client.put("key", "one")
value, about = client.get("key")
assert (value, about.key, about.version) == (b"one", b"key", 1)
done, _ = client.transaction(
    compare=[client.transactions.value("key") == "one", client.transactions.version("key") > 0],
    success=[client.transactions.put("key", "two"), client.transactions.get("key")],
    failure=[client.transactions.delete("key")],
)
assert done
assert client.replace("key", "two", "three") and not client.replace("key", "two", "four")
assert not client.put_if_not_exists("key", "x")

lease = client.lease(60)
client.put("leased", "1", lease=lease)
assert lease.keys == [b"leased"] and lease.granted_ttl == 60
assert lease.refresh()[0].TTL == 60
lease.revoke()
assert client.get("leased") == (None, None)

events, cancel = client.watch_prefix("watched/")
client.put("watched/1", "a")
client.delete("watched/1")
seen = [next(events) for _ in range(2)]
cancel()
assert [(type(event).__name__, event.key) for event in seen] == [("PutEvent", b"watched/1"), ("DeleteEvent", b"watched/1")]

with client.lock("jobs", ttl=60) as lock:
    assert lock.is_acquired()

client.compact(about.mod_revision)
try:
    client.compact(about.mod_revision)
    raise AssertionError("compacted twice")
except Exception as refusal:  # gRPC's own, which has no name that is public.
    assert "required revision has been compacted" in str(refusal), refusal
assert list(client.list_alarms()) == []
print("done")
