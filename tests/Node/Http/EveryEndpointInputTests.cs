using System.Text.Json;

namespace RaftCluster.Tests.Node.Http;

/// <summary>
/// Every operation of openapi.json refuses a wrong value of each of its parameters and headers, and each wrong body, by
/// name, and nothing changes. An operation, parameter or body that is new there fails here until its bad input is
/// written down.
/// </summary>
public sealed partial class EveryEndpointInputTests
{
    private static readonly string _long = new('x', 2_000);

    /// <summary>Parameters, by where they are and their names → values that no operation may take.</summary>
    private static readonly Dictionary<string, string[]> _wrong = new(StringComparer.Ordinal)
    {
        ["path key"] = ["", "%ff", "a%2", _long],
        ["path key /v1/kv/{key}"] = ["", "a%2"], // Keys of kv are any bytes.
        ["query prefix /v1/kv"] = ["%f"],
        ["query start /v1/kv"] = ["%f"],
        ["query end /v1/kv"] = ["%f"],
        ["query prefix /v1/changes"] = ["%f"],
        ["path table"] = ["t!", "%ff", "0t", new string('t', 129)],
        ["path index"] = ["i!", "%ff", "0i", new string('i', 129)],
        ["query index"] = ["i!", ""],
        ["path column"] = ["", "%ff", "a:b", new string('c', 129)],
        ["path id"] = ["0", "-1", "x", "1/2", "99999999999999999999"],
        ["path id /v1/members/{id}"] = ["", "%ff", "a%20b", "a/b", new string('m', 65)],
        ["path device"] = ["", "%ff", "token/ada", new string('g', 64)],
        ["path name"] = ["", "%ff", "a%zz", _long],
        ["query redundant"] = ["maybe"],
        ["query speed"] = ["maybe"],
        ["query prefix"] = ["%ff", _long],
        ["query start"] = ["%ff", _long],
        ["query end"] = ["%ff", _long],
        ["query separator"] = ["", "%ff", _long],
        ["query separator /v1/kv"] = ["", "%f", _long],
        ["query limit"] = ["0", "-1", "x", "1.5", "100001"],
        ["query after"] = ["x", "AAAA"],
        ["query after /v1/sites/{name}/changes"] = ["x"],
        ["query most"] = ["0", "x", "1001", ""],
        ["query worker"] = [_long],
        ["query at"] = ["0", "x"],
        ["query id /v1/sites/{name}/changes"] = ["x", ""],
        ["query digest"] = ["maybe", "1"],
        ["query lineage"] = ["x", ""],
        ["query copy"] = ["t!", "$tokens", ""],
        ["query keys"] = ["maybe", "1"],
        ["query count"] = ["maybe", "1"],
        ["query order"] = ["up", ""],
        ["query where"] = ["n", "n:is:1", "z:eq:1", "n:eq:x", ":eq:1"],
        ["query rev"] = ["0", "-1", "x", "999", "99999999999999999999"],
        ["query all"] = ["maybe", "1"],
        ["query ttl"] = ["10", "soon", "-1s", "1ms", "366d", ""],
        ["query ids"] = ["0", "1,,2", "x", ""],
        ["query lease"] = ["0", "-1", "x", ""],
        ["query since"] = ["x", "-1", "999", "99999999999999999999", ""],
        ["query lines"] = ["0", "-1", "x", "99999999999", ""],
        ["query max-staleness"] = ["5", "-5s", ""],
        ["query wait"] = ["5", "-5s", "61m", ""],
        ["query owner"] = ["", new string('o', 257)],
        ["query guard-table"] = ["t!", "$locks", ""],
        ["query fence"] = ["0", "x", "l;x"],
        ["query dead"] = ["maybe", "1"],
        ["query erase"] = ["maybe", "1"],
        ["query force"] = ["maybe", "1"],
        ["query dry-run"] = ["maybe", "1"],
        ["query duplicates"] = ["maybe", "1"],
        ["query from"] = ["-1", "x", "", "99999999999999999999"],
        ["query table"] = ["", new string('t', 129)],
        ["query format /v1/changes"] = ["", "avro", "cloudevents"],
        ["query key-column"] = ["maybe"],
        ["query op"] = ["", "snapshot", "insert,x"],
        ["query resume"] = ["", "x", "0/kv/a", "5/kv"],
        ["query leaderless"] = ["maybe"],
        ["query sites"] = ["maybe"],
        ["query strict"] = ["maybe"],
        ["query verbose"] = ["maybe"],
        ["query reports"] = ["maybe"],
        ["query local"] = ["maybe"],
        ["query minutes"] = ["0", "6", "soon"],
        ["query n"] = ["0", "x"],
        ["query conflicts"] = ["maybe"],
        ["query accept-loss"] = ["maybe"],
        ["query import"] = ["maybe"],
        ["query throttled"] = ["maybe"],
        ["query layout"] = ["maybe"],
        ["header Last-Event-ID"] = ["x", "-1", "9223372036854775807"],
        ["header Raft-Consistency"] = ["strong", ""],
        ["header Raft-Session"] = ["nonsense", "AAAA"],
        ["header Raft-Max-Staleness"] = ["soon", "5", "-1s"],
        ["header Raft-Wait"] = ["5", "-5s", "61m", "soon"],
        ["header Raft-Fallback"] = ["follower"],
        ["header Raft-Forward"] = ["always"],
        ["header Raft-Durability"] = ["most"],
        ["header Raft-Fence"] = ["l", "l;0", "l;x", ";1", "l;-1", "%ff;1", "l;1,"],
        ["header Raft-W"] = ["0", "x"],
        ["header Raft-R"] = ["0", "x"],
        ["header Raft-Sloppy"] = ["maybe"],
        ["header Raft-Resolve"] = ["x"],
        ["header Raft-Site"] = ["there", ""],
        ["header Idempotency-Key"] = ["", new string('k', 129), "ä"],
        ["header If-Match"] = ["1", "\"1", "*, \"1\""],
        ["header If-None-Match"] = ["1", "\"1", "*, \"1\""],
    };

    private const string _batch = """{"items":[{"op":"delete","key":"a"}]}""";

    /// <summary>Parameters that have no wrong value, or whose wrong value is no malformed request.</summary>
    private static readonly HashSet<string> _free =
    [
        // An unknown code or file is an absent resource. A media type that is not served falls back to the first one.
        "path code",
        "path file",
        "header Accept",
        // Its two meanings, a prefix and what becomes of guards, are told apart in the cases below.
        "query guard",
        // As in etcd, a name that no check has excludes nothing.
        "query exclude",
    ];

    /// <summary>Bodies: operation → wrong body and what is wrong in it.</summary>
    private static readonly Dictionary<string, (string Body, string Field)[]> _bodies = new(StringComparer.Ordinal)
    {
        // Any bytes are a value.
        ["PUT /v1/kv/{key}"] = [],
        ["PUT /v1/tables/{table}"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("{", "body"),
            ("""{"colums":[]}""", "colums"),
            ("""{"columns":1}""", "columns"),
            ("""{"columns":[{"name":"a","type":"text"}]}""", "columns[0].type"),
            ("""{"columns":[{"type":"any"}]}""", "columns[0].name"),
            ("""{"columns":[{"name":"a","type":"number","default":"x"}]}""", "columns[0].default"),
            ("""{"key":"made"}""", "key"),
        ],
        ["PUT /v1/tables/{table}/columns/{column}"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("{}", "type"),
            ("""{"name":"other","type":"any"}""", "name"),
            ("""{"type":"any","nulable":true}""", "nulable"),
            ("""{"type":"number","format":"date-time"}""", "format"),
            ("""{"type":"string","format":"date-time","default":"uuid"}""", "default"),
            ("""{"type":"string","default":"getdate()"}""", "default"),
        ],
        ["POST /v1/tables/{table}/ensure"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("""{"indexs":[]}""", "indexs"),
            ("""{"indexes":[1]}""", "indexes[0]"),
            ("""{"indexes":[{"columns":["s"]}]}""", "indexes[0].name"),
            ("""{"indexes":[{"name":"z","columns":["z"]}]}""", "indexes[0]"),
        ],
        ["POST /v1/tables/{table}/rows"] =
        [
            ("", "body"),
            ("1", "body"),
            ("{", "body"),
            ("""{"s":1}""", "s"),
            ("""{"s":"x","z":1}""", "z"),
            ("{}", "s"),
        ],
        ["PUT /v1/tables/{table}/rows/{key}"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("{", "body"),
            ("""{"s":1}""", "s"),
            ("""{"s":"x","z":1}""", "z"),
            ("{}", "s"),
        ],
        ["PATCH /v1/tables/{table}/rows/{key}"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("{", "body"),
            ("""{"s":1}""", "s"),
            ("""{"z":1}""", "z"),
            ("""{"s":null}""", "s"),
        ],
        ["PUT /v1/tables/{table}/indexes/{index}"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("{}", "columns"),
            ("""{"colums":["s"]}""", "colums"),
            ("""{"columns":[]}""", "columns"),
            ("""{"columns":[1]}""", "columns[0]"),
            ("""{"columns":["s","s"]}""", "columns"),
            ("""{"columns":["z"]}""", "columns"),
            ("""{"columns":["s"],"unique":1}""", "unique"),
        ],
        ["POST /v1/txn"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("{", "body"),
            ("""{"thn":[]}""", "thn"),
            ("""{"then":{}}""", "then"),
            ("""{"then":[1]}""", "then[0]"),
            ("""{"then":[{"op":"putt","key":"a"}]}""", "then[0].op"),
            ("""{"then":[{"op":"delete"}]}""", "then[0].key"),
            ("""{"then":[{"op":"get","key":"a"},{"op":"put","key":"a","value":1}]}""", "then[1].value"),
            ("""{"else":[{"op":"put","key":"a","value":"x","ttl":"soon"}]}""", "else[0].ttl"),
            ("""{"else":[{"op":"put","key":"a","value":"x","lease":"x"}]}""", "else[0].lease"),
            ("""{"then":[{"op":"add","key":"a","by":"1"}]}""", "then[0].by"),
            ("""{"then":[{"op":"range","prefix":"a","limit":0}]}""", "then[0].limit"),
            ("""{"then":[{"op":"put","table":"t","key":"a","value":{"s":1}}]}""", "then[0].value.s"),
            ("""{"then":[{"op":"put","table":"$locks","key":"a","value":{}}]}""", "then[0].table"),
            ("""{"if":[{"key":"a"}]}""", "if[0]"),
            ("""{"if":[{"key":"a","revision":"x"}]}""", "if[0].revision"),
            ("""{"if":[{"key":"a","exists":true,"op":"is"}]}""", "if[0].op"),
            ("""{"if":[{"key":"a","value":true}]}""", "if[0].value"),
            ("""{"then":[{"op":"put","table":"t","key":"a\u0000","value":{"s":"x"}}]}""", "then[0].key"),
            ("""{"then":[{"op":"get","key64":"-"}]}""", "then[0].key64"),
            ("""{"then":[{"op":"get","table":"t","key64":"YQ=="}]}""", "then[0].key"),
        ],
        ["POST /v1/uploads"] = [("", "body"), ("[]", "body"), ("{}", "writes"), ("""{"writes":{}}""", "writes")],
        ["POST /v1/batch"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("{", "body"),
            ("{}", "items"),
            ("""{"itms":[]}""", "itms"),
            ("""{"items":{}}""", "items"),
            ("""{"items":[]}""", "items"),
            ("""{"items":[1]}""", "items[0]"),
            ("""{"items":[{}]}""", "items[0]"),
            ("""{"items":[{"op":"putt","key":"a"}]}""", "items[0].op"),
            ("""{"items":[{"op":"get","key":"a"}]}""", "items[0].op"),
            ("""{"items":[{"op":"deleteRange","prefix":"a"}]}""", "items[0].op"),
            ("""{"items":[{"op":"delete","key":"a"},{"op":"delete"}]}""", "items[1].key"),
            ("""{"items":[{"op":"put","key":"a","value":1}]}""", "items[0].value"),
            ("""{"items":[{"op":"put","key":"a","value":"x","valu":"x"}]}""", "items[0].valu"),
            ("""{"items":[{"op":"put","key":"a","value":"x","idempotencyKey":""}]}""", "items[0].idempotencyKey"),
            ("""{"items":[{"op":"put","key":"a","value":"x","idempotencyKey":7}]}""", "items[0].idempotencyKey"),
            ("""{"items":[{"op":"put","table":"$locks","key":"a","value":{}}]}""", "items[0].table"),
            ("""{"items":[{"thn":[]}]}""", "items[0].thn"),
            ("""{"items":[{"then":{}}]}""", "items[0].then"),
            ("""{"items":[{"then":[1]}]}""", "items[0].then[0]"),
            (
                """{"items":[{"then":[{"op":"put","key":"a","value":"x"},{"op":"range","prefix":"a"}]}]}""",
                "items[0].then[1].op"
            ),
            ("""{"items":[{"if":[{"key":"a"}],"then":[{"op":"delete","key":"a"}]}]}""", "items[0].if[0]"),
        ],
        ["PUT /v1/tokens/{name}"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("{", "body"),
            ("{}", "role"),
            ("""{"role":1}""", "role"),
            ("""{"role":"root"}""", "role"),
            ("""{"role":"read","on":"kv"}""", "on"),
            ("""{"role":"read","on":["0t"]}""", "on[0]"),
            ("""{"role":"read","sha256":"x"}""", "sha256"),
            ("""{"role":"read","ttl":"1x"}""", "ttl"),
            ("""{"role":"read","limits":{"open":0}}""", "limits.open"),
            ("""{"role":"read","without":"leases"}""", "without"),
        ],
        ["PATCH /v1/tokens/{name}"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("""{"role":"admin"}""", "role"),
            ("""{"limits":1}""", "limits"),
            ("""{"limits":{"request":1}}""", "limits.request"),
            ("""{"limits":{"requests":1.5}}""", "limits.requests"),
            ("""{"without":["locks"]}""", "without"),
        ],
        ["POST /v1/enable"] = [("", "body"), ("[]", "body"), ("{}", "kind"), ("""{"kind":"role"}""", "name")],
        ["PUT /v1/issuers/{name}"] = [("", "body"), ("[]", "body"), ("{", "body"), ("{}", "issuer")],
        ["PUT /v1/sites/{name}"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("{", "body"),
            ("{}", "body"),
            ("""{"own":false}""", "own"),
            ("""{"name":"eu"}""", "name"),
            ("""{"urls":[]}""", "urls"),
            ("""{"urls":["h"]}""", "urls[0]"),
            ("""{"urls":["http://h:1/v1"]}""", "urls[0]"),
        ],
        ["POST /v1/leases"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("{", "body"),
            ("{}", "ttl"),
            ("""{"ttl":10}""", "ttl"),
            ("""{"ttl":"soon"}""", "ttl"),
            ("""{"ttl":"1ms"}""", "ttl"),
            ("""{"ttl":"10s","owner":1}""", "owner"),
            ("""{"ttl":"10s","id":1}""", "id"),
        ],
        ["POST /v1/compact"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("{}", "revision"),
            ("""{"revision":"1"}""", "revision"),
            ("""{"revision":999}""", "revision"),
            ("""{"to":1}""", "to"),
        ],
        ["PUT /v1/subscriptions/{name}"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("""{"tabel":"t"}""", "tabel"),
            ("""{"table":"$tokens"}""", "table"),
            ("""{"on":[]}""", "on"),
            ("""{"on":["put"]}""", "on[0]"),
            ("""{"where":["s:eq:1"]}""", "where"),
            ("""{"table":"t","where":["s"]}""", "where[0]"),
            ("""{"table":"t","where":["z:eq:1"]}""", "where"),
            ("""{"table":"t","changed":["z"]}""", "changed"),
            ("""{"table":"t","by":"z"}""", "by"),
            ("""{"order":"any"}""", "order"),
            ("""{"hold":"0s"}""", "hold"),
            ("""{"from":999}""", "from"),
            ("""{"retries":["soon"]}""", "retries[0]"),
            ("""{"format":"debezium"}""", "format"),
            ("""{"keyColumn":true}""", "keyColumn"),
            ("""{"push":{}}""", "push.url"),
            ("""{"push":{"url":"ftp://a.example"}}""", "push.url"),
            ("""{"push":{"url":"https://me:word@a.example"}}""", "push.url"),
            ("""{"push":{"url":"https://a.example","secret":"short"}}""", "push.secret"),
            ("""{"push":{"url":"https://a.example","headers":{"Host":"b"}}}""", "push.headers.Host"),
            ("""{"push":{"url":"https://a.example","headers":{"A":"b\r\nC: d"}}}""", "push.headers.A"),
        ],
        ["POST /v1/subscriptions/{name}/settle"] =
        [
            ("", "body"),
            ("{}", "claim"),
            ("""{"claim":1,"done":["x"]}""", "done[0]"),
            ("""{"claim":1,"again":["1-0-1122"]}""", "again[0]"),
            ("""{"claim":1,"done":["1-0-1122"],"again":[{"id":"1-0-1122"}]}""", "again[0].id"),
        ],
        ["POST /v1/subscriptions/{name}/extend"] = [("", "body"), ("""{"claim":0}""", "claim")],
        ["POST /v1/subscriptions/{name}/replay"] =
        [
            ("", "body"),
            ("{}", "from"),
            ("""{"from":"then"}""", "from"),
            ("""{"from":1,"dead":true}""", "from"),
        ],
        ["POST /v1/subscriptions/{name}/secret"] = [("[]", "body"), ("""{"secret":"short"}""", "secret")],
        ["POST /v1/members"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("{", "body"),
            ("{}", "id"),
            ("{\"id\":1}", "id"),
            ("{\"name\":\"n4\"}", "name"),
            (Member("a b", "http://127.0.0.1:1", "127.0.0.1:1"), "id"),
            (Member("n4", "h", "127.0.0.1:1"), "url"),
            (Member("n4", "http://127.0.0.1:1", "h"), "peer"),
            (Member("n4", "http://127.0.0.1:1", "127.0.0.1:1", ",\"role\":\"voter\""), "role"),
            (Member("n4", "http://127.0.0.1:1", "127.0.0.1:1", ",\"promote\":\"soon\""), "promote"),
        ],
        ["PATCH /v1/members/{id}"] =
        [
            ("", "body"),
            ("[]", "body"),
            ("{", "body"),
            ("{}", "body"),
            ("{\"id\":\"other\"}", "id"),
            ("{\"url\":\"h\"}", "url"),
            ("{\"peer\":\"h\"}", "peer"),
            ("{\"role\":\"leader\"}", "role"),
            ("{\"role\":1}", "role"),
            ("{\"promote\":\"soon\"}", "promote"),
            ("{\"rol\":\"voter\"}", "rol"),
        ],
        ["PUT /v1/placement"] = [("", "body"), ("[]", "body"), ("{}", "body"), ("""{"paused":1}""", "body")],
        ["POST /v1/placement/rows"] = [("", "body"), ("{}", "body")],
        ["POST /v1/cluster/leader"] =
        [
            ("[]", "body"),
            ("{", "body"),
            ("""{"to":1}""", "body"),
            ("""{"too":"n1"}""", "too"),
        ],
        ["POST /v1/cluster/failover"] =
        [
            ("[]", "body"),
            ("{", "body"),
            ("""{"to":1}""", "body"),
            ("""{"too":"n1"}""", "too"),
        ],
        ["POST /v1/cluster/drain"] =
        [
            ("[]", "body"),
            ("{", "body"),
            ("""{"node":1}""", "body"),
            ("""{"nod":"n1"}""", "nod"),
        ],
        ["POST /v1/cluster/undrain"] =
        [
            ("[]", "body"),
            ("{", "body"),
            ("""{"node":1}""", "body"),
            ("""{"nod":"n1"}""", "nod"),
        ],
    };

    /// <summary>Further cases: what goes with what. verb, target, headers, body, field</summary>
    private static readonly (string Verb, string Target, string[] Headers, string? Body, string Field)[] _together =
    [
        ("PUT", "/v1/kv/a?ttl=10s&lease=5", [], "v", "lease"),
        ("PUT", "/v1/kv/a?ttl=10s&ttl=10s", [], "v", "ttl"),
        ("POST", "/v1/tables/t/rows?ttl=10s&lease=5", [], """{"s":"x"}""", "lease"),
        ("DELETE", "/v1/kv?all=true&start=b", [], null, "start"),
        ("GET", "/v1/tables/t/rows?start=b&end=a", [], null, "end"),
        ("GET", "/v1/kv?where=n:eq:1", [], null, "where"),
        ("DELETE", "/v1/kv?prefix=", [], null, "prefix"),
        ("DELETE", "/v1/tables/t/rows", [], null, "prefix"),
        ("PUT", "/v1/locks/l?guard-table=t", [], null, "guard-table"),
        ("PUT", $"/v1/locks/l?guard={_long}", [], null, "guard"),
        ("DELETE", "/v1/locks/l?owner=me&guard=keep", [], null, "guard"),
        ("DELETE", "/v1/locks/l", [], null, "owner"),
        ("PUT", "/v1/kv/a?idempotency-key=k", ["Idempotency-Key: k"], "v", "idempotency-key"),
        ("PUT", "/v1/kv/a?fence=l;1", ["Raft-Fence: l;1"], "v", "fence"),
        ("PUT", "/v1/kv/a", ["Raft-Fences: l;1"], "v", "Raft-Fences"),
        ("PUT", "/v1/leases/5", ["If-Match: *"], null, "If-Match"),
        ("GET", "/v1/changes?from=1", ["If-None-Match: *"], null, "If-None-Match"),
        ("POST", "/v1/txn", ["If-Match: *"], "{}", "If-Match"),
        ("POST", "/v1/batch", ["If-Match: *"], _batch, "If-Match"),
        ("POST", "/v1/batch", ["Idempotency-Key: k"], _batch, "Idempotency-Key"),
        ("POST", "/v1/uploads", ["Raft-Durability: leader"], """{"writes":[]}""", "Raft-Durability"),
        ("POST", "/v1/batch?all=true", [], _batch, "all"),
    ];

    private static JsonElement Document => ApiDocument.Root;

    /// <summary>Every operation, as <c>PUT /v1/kv/{key}</c>.</summary>
    public static TheoryData<string> Operations =>
        [
            .. Document
                .GetProperty("paths")
                .EnumerateObject()
                .SelectMany(path =>
                    path.Value.EnumerateObject()
                        .Where(verb => verb.Name != "parameters")
                        .Select(verb => $"{verb.Name.ToUpperInvariant()} {path.Name}")
                ),
        ];

    [Theory, Long]
    [MemberData(nameof(Operations))]
    public async Task An_operation_rejects_each_wrong_value_of_each_parameter_by_name(string operation)
    {
        await using var node = await FilledAsync();
        var (verb, path) = (operation[..operation.IndexOf(' ')], operation[(operation.IndexOf(' ') + 1)..]);
        var body = RightBody(operation);
        await RefusedAsync(node, verb, $"{At(path)}?nonsense=1", [], body, "nonsense");
        foreach (var (place, name) in Parameters(operation, path))
        {
            if (_free.Contains($"{place} {name}"))
            {
                continue;
            }

            Assert.True(
                _wrong.TryGetValue($"{place} {name} {path}", out var values)
                    || _wrong.TryGetValue($"{place} {name}", out values),
                $"no bad input is written down for {place} {name} of {operation}"
            );
            foreach (var value in values)
            {
                await RefuseAsync(node, verb, path, place, name, value, body);
            }
        }
    }

    [Theory, Long]
    [MemberData(nameof(Operations))]
    public async Task An_operation_rejects_each_wrong_body_and_says_where_it_is_wrong(string operation)
    {
        var hasBody = Of(operation).TryGetProperty("requestBody", out _);
        Assert.True(
            hasBody == _bodies.ContainsKey(operation),
            $"the wrong bodies of {operation} are not written down, or it takes none"
        );
        await using var node = await FilledAsync();
        foreach (var (body, field) in _bodies.GetValueOrDefault(operation, []))
        {
            await RefusedAsync(
                node,
                operation[..operation.IndexOf(' ')],
                At(operation[(operation.IndexOf(' ') + 1)..]),
                [],
                body,
                field
            );
        }
    }

    [Fact]
    public async Task Conflicting_inputs_are_rejected_by_the_name_of_one()
    {
        await using var node = await FilledAsync();
        foreach (var (verb, target, headers, body, field) in _together)
        {
            await RefusedAsync(node, verb, target, headers, body, field);
        }
    }

    [Fact]
    public void Samples_name_only_existing_parameters_and_operations()
    {
        var known = Operations
            .SelectMany(operation => Parameters(operation.Data, operation.Data[(operation.Data.IndexOf(' ') + 1)..]))
            .Select(parameter => $"{parameter.Place} {parameter.Name}")
            .Concat(_wrong.Keys.Where(place => place.Contains(" /", StringComparison.Ordinal)))
            .ToHashSet();
        Assert.Empty(_wrong.Keys.Concat(_free).Except(known));
        Assert.Empty(_bodies.Keys.Except(Operations.Select(operation => operation.Data)));
    }

    private static async Task RefuseAsync(
        TestNode node,
        string verb,
        string path,
        string place,
        string name,
        string value,
        string? body
    )
    {
        switch (place)
        {
            case "path":
                await RefusedAsync(
                    node,
                    verb,
                    At(path.Replace($"{{{name}}}", value, StringComparison.Ordinal)),
                    [],
                    body,
                    name
                );
                break;
            case "query":
                await RefusedAsync(node, verb, $"{At(path)}?{name}={value}", [], body, name);
                break;
            default:
                string[] beside = name == "Raft-Max-Staleness" ? ["Raft-Consistency: bounded"] : [];
                if (value.Length > 0 && char.IsAscii(value[0]))
                {
                    await RefusedAsync(node, verb, At(path), [.. beside, $"{name}: {value}"], body, name);
                }

                if (
                    name.StartsWith("Raft-", StringComparison.Ordinal)
                    && !(name == "Raft-Fence" && path.StartsWith("/v1/locks/", StringComparison.Ordinal))
                )
                {
                    // The same as a parameter.
                    var parameter = name["Raft-".Length..].ToLowerInvariant();
                    await RefusedAsync(
                        node,
                        verb,
                        $"{At(path)}?{parameter}={Uri.EscapeDataString(value)}",
                        beside,
                        body,
                        parameter
                    );
                }

                break;
        }
    }

    private static async Task RefusedAsync(
        TestNode node,
        string verb,
        string target,
        string[] headers,
        string? body,
        string field
    )
    {
        // The leader's checkpoints of leases move the index at any time.
        var before = (node.Store.Applied.Revision, node.Store.Applied.StateHash);
        string[] type = body is null || verb is "GET" or "HEAD" ? [] : ["Content-Type: application/json"];
        var answer = await node.SendAsync(verb, target, body, [.. headers, .. type]);
        var what = $"{verb} {(target.Length < 120 ? target : target[..120])} [{string.Join(", ", headers)}] {body}";
        Assert.True(answer.Status == 400, $"{what}: {answer.Status} {answer.Text}");
        Assert.Equal(before, (node.Store.Applied.Revision, node.Store.Applied.StateHash));
        if (verb != "HEAD")
        {
            Assert.True(answer.Code == "malformed" && answer.Outcome == "not-applied", $"{what}: {answer.Text}");
            Assert.True(answer.Field == field, $"{what}: {field} is wrong, not {answer.Field}: {answer.Text}");
            Assert.Contains(
                answer.Field!.Split('.', '[')[0],
                answer.Json.GetProperty("detail").GetString(),
                StringComparison.OrdinalIgnoreCase
            );
            Assert.False(answer.Json.GetProperty("retryable").GetBoolean());
        }
    }

    private static JsonElement Of(string operation) =>
        Document
            .GetProperty("paths")
            .GetProperty(operation[(operation.IndexOf(' ') + 1)..])
            .GetProperty(operation[..operation.IndexOf(' ')].ToLowerInvariant());

    private static IEnumerable<(string Place, string Name)> Parameters(string operation, string path)
    {
        var own = Of(operation).TryGetProperty("parameters", out var written) ? written.EnumerateArray().ToArray() : [];
        var shared = Document.GetProperty("paths").GetProperty(path).TryGetProperty("parameters", out written)
            ? written.EnumerateArray().ToArray()
            : [];
        return own.Concat(shared)
            .Select(Resolve)
            .Select(each => (each.GetProperty("in").GetString()!, each.GetProperty("name").GetString()!));
    }

    private static JsonElement Resolve(JsonElement parameter) =>
        !parameter.TryGetProperty("$ref", out var reference)
            ? parameter
            : reference.GetString()!.Split('/').Skip(1).Aggregate(Document, (at, name) => at.GetProperty(name));

    private static string Member(string id, string url, string peer, string rest = "") =>
        $"{{\"id\":\"{id}\",\"url\":\"{url}\",\"peer\":\"{peer}\"{rest}}}";
}
