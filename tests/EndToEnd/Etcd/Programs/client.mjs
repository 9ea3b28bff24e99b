// What programs do with the JavaScript client etcd3, each step checked. Usage: node client.mjs ADDRESS,ADDRESS,…
import assert from "node:assert/strict";
import { once } from "node:events";
import { Etcd3 } from "etcd3";

const client = new Etcd3({ hosts: process.argv[2].split(",") });

await client.put("key").value("one").exec();
assert.equal(await client.get("key").string(), "one");
const done = await client.if("key", "Value", "==", "one").then(client.put("key").value("two")).else(client.get("key")).commit();
assert.ok(done.succeeded);
assert.deepEqual(await client.getAll().prefix("k").strings(), { key: "two" });

const lease = client.lease(60);
await lease.put("leased").value("1");
await lease.keepaliveOnce();
await lease.revoke();
assert.equal(await client.get("leased").string(), null);

const watcher = await client.watch().prefix("watched/").create();
const seen = once(watcher, "put");
await client.put("watched/1").value("a");
assert.equal((await seen)[0].key.toString(), "watched/1");
await watcher.cancel();

assert.equal(await client.lock("jobs").ttl(60).do(() => "held"), "held");
await client.stm().transact(async (rows) => rows.put("copy").value(await rows.get("key").string()));
assert.equal(await client.get("copy").string(), "two");

const election = client.election("leader", 60);
const campaign = election.campaign("me");
await once(campaign, "elected");
assert.equal(await election.leader(), "me");
await campaign.resign();

assert.ok(Number((await client.delete().all().exec()).deleted) >= 2);
client.close();
// A keep-alive that is answered after its lease was revoked leaves a timer of the library, which would hold the process for a minute.
process.stdout.write("done\n", () => process.exit(0));
