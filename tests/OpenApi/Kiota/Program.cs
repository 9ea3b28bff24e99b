// A newcomer's first calls, by a client that Kiota has generated. The argument is the node's program.
using Generated;
using Generated.Models;
using Microsoft.Kiota.Abstractions.Authentication;
using Microsoft.Kiota.Abstractions.Serialization;
using Microsoft.Kiota.Bundle;
using RaftCluster.Testing;

await using var cluster = await TestCluster.StartAsync(nodes: 1, new() { NodePath = args[0] });
using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
http.DefaultRequestHeaders.Add("Raft-Wait", "1m");
using var adapter = new DefaultRequestAdapter(new AnonymousAuthenticationProvider(), httpClient: http);
adapter.BaseUrl = cluster.Endpoints[0].GetLeftPart(UriPartial.Authority);
var api = new ApiClient(adapter).V1;

var written = await api.Kv["greetings/en"].PutAsync(new MemoryStream("hello"u8.ToArray()), "text/plain");
Expect("put a value", 1, written?.Version);
using var value = new StreamReader(await api.Kv["greetings/en"].GetAsync() ?? Stream.Null);
Expect("get it", "hello", await value.ReadToEndAsync());
var values = await api.Kv.GetAsync(get => get.QueryParameters.Prefix = "greetings/");
Expect("list values", ("hello", written?.Revision), (values?.Items?.Single().Value, values?.Revision));
Expect("count them", 1, (await api.Kv.GetAsync(get => get.QueryParameters.Count = true))?.Count);

var users = api.Tables["users"];
var defined = await users.PutAsync(new() { Columns = [new() { Name = "name", Type = Column_type.String }] });
Expect("create a table", 1, defined?.Version);
Expect("put a row", 1, (await users.Rows["1"].PutAsync(new() { AdditionalData = { ["name"] = "Ada" } }))?.Version);
var patch = new MergePatch { AdditionalData = { ["name"] = "Ada L." } };
Expect("patch it", 2, (await users.Rows["1"].PatchAsync(new() { MergePatch = patch }))?.Version);
Expect("get it", "Ada L.", (await users.Rows["1"].GetAsync())?.AdditionalData["name"]);
Expect("list rows", "Ada L.", (await users.Rows.GetAsync())?.Items?.Single().Value?.AdditionalData["name"]);

var transaction = new Transaction
{
    If = [new() { Key = "a", Exists = false }],
    Then =
    [
        new()
        {
            Op = Operation_op.Put,
            Key = "a",
            Value = new UntypedString("1"),
        },
    ],
};
Expect("transact", true, (await api.Txn.PostAsync(transaction))?.Succeeded);
var changes = await api.Changes.GetAsync(get => get.QueryParameters.From = written?.Revision);
Expect("read changes", "greetings/en", changes?.Events?[0].ChangeEvent?.Changes?[0].Key);
await api.Kv["a"].DeleteAsync();
Expect("delete a value", 1, (await api.Kv.GetAsync())?.Items?.Count);

static void Expect<T>(string call, T expected, T found)
{
    var isRight = Equals(expected, found);
    Console.WriteLine(isRight ? $"ok: {call}" : $"FAILED: {call}: expected {expected}, found {found}");
    Environment.ExitCode |= isRight ? 0 : 1;
}
