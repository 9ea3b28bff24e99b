using System.Reflection;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Tests.Node.Features.SignIn;
using RaftCluster.Tests.Node.Platform.Security;
using RaftCluster.Tests.Node.Platform.Space;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Most handlers write their JSON by hand: real answers are held against the OpenAPI document.</summary>
public sealed class DescribedAnswerTests
{
    /// <summary>Declared members that no answer here has.</summary>
    private static readonly string[] _unmet =
    [
        // The line of an error, which FeedLimitsTests holds against the document.
        "FeedNotice.event",
        // Only a node without a leader sends it, as in ChangesTests.
        "FeedNotice.noLeader",
    ];

    private readonly List<string> _faults = [];
    private readonly List<JsonElement> _met = [];

    [Fact]
    public void Tour_has_every_operation() =>
        Assert.Empty(
            ApiDocument
                .Operations.Where(operation => operation.Verb != "HEAD")
                .Select(operation => IdOf(operation.Json))
                .Except(ApiTour.All.Select(step => IdOf(step.Operation)))
        );

    [Fact, Essential]
    public async Task Answers_have_every_declared_member_and_no_other()
    {
        await using var node = await ApiTour.StartAsync();
        foreach (var step in ApiTour.All)
        {
            var answer = await CheckAsync(node, step);
            if (
                step.Body is not null
                && answer.Status < 300
                && step.Operation.GetProperty("requestBody")
                    .GetProperty("content")
                    .TryGetProperty("application/json", out var taken)
            )
            {
                _faults.AddRange(
                    StrictSchema.Check(
                        taken.GetProperty("schema"),
                        JsonElement.Parse(step.Body),
                        $"{step.Verb} {step.Target}: request"
                    )
                );
            }
        }

        Check(new("200", "GET", "/v1/kv"), await node.GetAsync("/v1/kv?limit=1", "Accept: application/x-ndjson"));
        Check(
            new("403", "GET", "/livez"),
            await node.GetAsync("/livez", "Sec-Fetch-Site: cross-site", $"traceparent: 00-{1:x32}-{1:x16}-01")
        );
        var removed = (await node.GetAsync("/v1/tables/s/rows/r?conflicts=true")).Json.GetProperty("versions")[0];
        _faults.AddRange(
            StrictSchema.Check(ApiDocument.Find("#/components/schemas/RowVersion"), removed, "version", _met)
        );
        await node.SendAsync("PUT", "/v1/tables/long", "{}");
        await node.SendAsync("PUT", "/v1/tables/long/rows/r", $$"""{"a":"{{new string('a', 300_000)}}"}""");
        await CheckAsync(node, new("200", "GET", "/v1/tables/long/rows?where=a:ne:1"));
        await CheckAsync(node, new("200", "GET", "/v1/tables/long/rows?count=true"));
        await CheckOpenRequestsAsync();
        await CheckTroubleAsync();
        await CheckSubscriptionsAsync();
        await CheckExpiryAsync();
        await CheckReplayAsync();
        await CheckSignInAsync();

        Assert.True(_faults.Count == 0, string.Join('\n', _faults));
        var derived = typeof(RaftCluster.Node.Host.NodeHost)
            .Assembly.GetReferencedAssemblies()
            .Where(part => part.Name!.StartsWith("RaftCluster.Node.", StringComparison.Ordinal))
            .SelectMany(part => Assembly.Load(part).GetTypes())
            .Select(type => type.GetCustomAttribute<DescribedAttribute>()?.Name)
            .ToHashSet();
        var declared = ApiDocument
            .Operations.Where(operation => operation.Verb != "HEAD")
            .SelectMany(operation => MembersIn(operation.Json.GetProperty("responses"), IdOf(operation.Json), derived));
        var unmet = declared
            .ExceptBy(_met.Select(PlaceOf), member => PlaceOf(member.Schema))
            .Select(member => member.Name)
            .Order(StringComparer.Ordinal)
            .ToList();
        Assert.True(unmet.SequenceEqual(_unmet), $"no answer has {string.Join(", ", unmet)}");
    }

    [Theory]
    [InlineData("Leadership", """{"leader":null}""", "it.term is missing")]
    [InlineData("Leadership", """{"leader":null,"term":1.5}""", "it.term may not be 1.5")]
    [InlineData("Tables", """{"revision":1,"items":[{"name":"t","colour":1}]}""", "it.items[].colour is not described")]
    [InlineData("Operation", """{"op":"ad"}""", "it.op may not be \"ad\"")]
    public void Json_that_departs_from_its_schema_is_reported(string schema, string json, string fault) =>
        Assert.Equal(
            [fault],
            StrictSchema.Check(ApiDocument.Find($"#/components/schemas/{schema}"), JsonElement.Parse(json), "it")
        );

    /// <summary>Checks a lock with a waiter, and the lines of a feed until the node stops.</summary>
    private async Task CheckOpenRequestsAsync()
    {
        await using var node = await ApiTour.StartAsync();
        await CheckAsync(node, new("200", "PUT", "/v1/locks/l?owner=me&ttl=1h"));
        var waiter = node.SendAsync("PUT", "/v1/locks/l?owner=you&ttl=1h&wait=1h");
        while (
            (await CheckAsync(node, new("200", "GET", "/v1/locks/l"))).Json.GetProperty("waiters").GetArrayLength() == 0
        )
        {
            Assert.False(waiter.IsCompleted);
        }

        await CheckAsync(node, new("200", "DELETE", "/v1/locks/l?owner=me"));
        await waiter;

        using var feed = await FeedReader.OpenAsync(node.Http, "", lines: true, "Accept: */*; session=true");
        Task? stop = null;
        while (await feed.NextAsync() is { } line)
        {
            _faults.AddRange(StrictSchema.Check(ApiDocument.FeedLine, line.Data, "feed", _met));
            stop ??= node.StopGentlyAsync(TestContext.Current.CancellationToken);
        }

        await stop!;
    }

    /// <summary>Checks an issuer whose keys are fetched, and a caller with a limited token.</summary>
    private async Task CheckSignInAsync()
    {
        Needs.Ecdsa();
        using var provider = new MockProvider();
        await using var node = await GuardedNode.StartAsync(options =>
            options with
            {
                IssuerAllow = HostAllowList.ForIssuers.Allow("127.0.0.1", Assert.Fail),
            }
        );
        using var key = ECDsa.Create();
        using var ca = new CertificateRequest("CN=ca", key, HashAlgorithmName.SHA256).CreateSelfSigned(
            DateTimeOffset.UnixEpoch,
            DateTimeOffset.UnixEpoch.AddDays(1)
        );
        var pem = JsonSerializer.Serialize(ca.ExportCertificatePem());
        var issuer = $"{{'issuer':'i','audience':'a','keysUrl':'{provider.Url}','ca':{pem},'limits':{{'open':1}}}}";
        Check(new("201", "PUT", "/v1/issuers/a"), await node.DoAsync($"PUT /v1/issuers/a {issuer}"));
        var token = await node.MakeTokenAsync("t", "{'role':'read','on':['t'],'ttl':'1h','limits':{'requests':1}}");
        Check(new("200", "GET", "/v1/whoami"), await node.DoAsync("GET /v1/whoami", token));
        Answer limited;
        do
        {
            limited = await node.SendAsync("GET /v1/whoami", token);
        } while (limited.Status == 200);

        Check(new("429", "GET", "/v1/whoami"), limited);
        Check(new("200", "GET", "/v1/node/callers"), await node.DoAsync("GET /v1/node/callers"));
        node.Disable("token", "t");
        node.Disable("issuer", "a");
        Check(new("200", "GET", "/v1/tokens/t"), await node.DoAsync("GET /v1/tokens/t"));
        Check(new("200", "GET", "/v1/issuers/a"), await node.DoAsync("GET /v1/issuers/a"));
    }

    /// <summary>Checks a node whose disk is full, and which finds itself at another member's address.</summary>
    private async Task CheckTroubleAsync()
    {
        var members = TestNode.Members(2);
        await using var node = await TestNode.StartAsync(
            members[0],
            [members[0], members[1] with { Url = members[0].Url }],
            options => options with { DiskReserve = 1000 },
            new TestVolume(1 << 20, free: 1)
        );
        node.Consensus.Lead();
        await CheckAsync(node, new("507", "PUT", "/v1/kv/a", "1"));
        await CheckAsync(node, new("200", "GET", "/v1/cluster/nodes"));
        await CheckAsync(node, new("200", "GET", "/v1/cluster/top"));
    }

    /// <summary>
    /// Checks a push, dead letters of unusual rows, and a subscription that holds history and loses it.
    /// </summary>
    private async Task CheckSubscriptionsAsync()
    {
        const string Path = "/v1/subscriptions/s";
        await using var node = await ApiTour.StartAsync();
        node.Consensus.EntryTime = () => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() * 1000;
        node.Subscriptions.Pusher = new Features.Subscriptions.TestPusher();
        await CheckAsync(
            node,
            new(
                "201",
                "PUT",
                "/v1/subscriptions/p",
                """{"prefix":"p","format":"debezium","keyColumn":true,"push":{"url":"https://a.example"}}"""
            )
        );
        await CheckAsync(node, new("201", "PUT", Path, """{"retries":[],"owner":"app"}"""));
        await node.PutAsync($"%ff?lease={long.MaxValue}", "1");
        await node.PutAsync("b", "1");
        await node.PutAsync("b", "2");
        await Features.Subscriptions.TestWorker.FailAsync(
            node,
            new((await CheckAsync(node, new("200", "POST", $"{Path}/take?wait=1m"))).Json)
        );
        await CheckAsync(node, new("200", "GET", $"{Path}/dead?limit=1"));
        await CheckAsync(node, new("200", "POST", "/v1/compact", $$"""{"revision":{{node.Store.Applied.Revision}}}"""));
        await CheckAsync(node, new("200", "POST", "/v1/compact", """{"revision":99,"raise":true,"force":true}"""));
        await CheckAsync(node, new("200", "GET", Path));
    }

    private async Task CheckExpiryAsync()
    {
        await using var node = await ApiTour.StartAsync();
        Features.Subscriptions.TestWorker.DateChanges(node);
        await CheckAsync(node, new("201", "PUT", "/v1/subscriptions/e", """{"on":["expire"]}"""));
        await node.PutAsync("a?ttl=100ms", "1");
        await CheckAsync(node, new("200", "POST", "/v1/subscriptions/e/take?wait=1m"));
        await CheckAsync(node, new("200", "GET", "/v1/changes?from=1&op=expire&wait=1m"));
        await CheckAsync(node, new("200", "GET", "/v1/tables/kv/history/a"));
    }

    private async Task CheckReplayAsync()
    {
        const string Path = Features.Subscriptions.TestWorker.Path;
        await using var node = await ApiTour.StartAsync();
        Features.Subscriptions.TestWorker.DateChanges(node);
        await CheckAsync(node, new("201", "PUT", Path, """{"prefix":"fails","retries":[]}"""));
        await node.PutAsync("fails", "1");
        await Features.Subscriptions.TestWorker.FailAsync(
            node,
            new((await CheckAsync(node, new("200", "POST", $"{Path}/take?wait=1m"))).Json)
        );
        await Features.Subscriptions.TestWorker.AwaitStatusAsync(node, "dead", "1");
        await CheckAsync(node, new("200", "POST", $"{Path}/replay", """{"dead":true}"""));
        await CheckAsync(node, new("200", "GET", Path));
    }

    private async Task<Answer> CheckAsync(TestNode node, ApiTour.Step step)
    {
        var answer = await step.SendAsync(node);
        Check(step, answer);
        return answer;
    }

    private void Check(ApiTour.Step step, Answer answer)
    {
        var found =
            step.Status == $"{answer.Status}"
                ? ApiDocument.Departures(step.Operation, answer, _met)
                : [$"{answer.Status} {answer.Text}"];
        _faults.AddRange(found.Select(fault => $"{step.Verb} {step.Target}: {fault}"));
    }

    /// <summary>
    /// The members below a part of the document. It enters no component that is in <paramref name="done"/>, and adds
    /// those that it enters.
    /// </summary>
    private static IEnumerable<(string Name, JsonElement Schema)> MembersIn(
        JsonElement part,
        string name,
        HashSet<string?> done
    ) =>
        part.ValueKind switch
        {
            JsonValueKind.Array => part.EnumerateArray().SelectMany(item => MembersIn(item, name, done)),
            JsonValueKind.Object => part.EnumerateObject()
                .SelectMany(inner =>
                    inner.Name switch
                    {
                        "$ref"
                            when inner.Value.GetString()!.Replace("#/components/schemas/", "", StringComparison.Ordinal)
                                is var other
                                && done.Add(other) => MembersIn(ApiDocument.Resolve(part), other, done),
                        "properties" => inner
                            .Value.EnumerateObject()
                            .SelectMany(member =>
                                MembersIn(member.Value, $"{name}.{member.Name}", done)
                                    .Append(($"{name}.{member.Name}", member.Value))
                            ),
                        _ => MembersIn(inner.Value, name, done),
                    }
                ),
            _ => [],
        };

    /// <summary>Its offset in the document, which tells equal schemas apart.</summary>
    private static int PlaceOf(JsonElement schema)
    {
        Assert.True(
            JsonMarshal.GetRawUtf8Value(ApiDocument.Root).Overlaps(JsonMarshal.GetRawUtf8Value(schema), out var offset)
        );
        return offset;
    }

    private static string IdOf(JsonElement operation) => operation.GetProperty("operationId").GetString()!;
}
