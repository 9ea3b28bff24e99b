using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using RaftCluster.Client;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.Node.Platform.Security;

namespace RaftCluster.Tests.EndToEnd.Tracing;

/// <summary>
/// What an operator who was given the id of a trace finds: in the collector, in the nodes' logs, in their audit logs.
/// </summary>
[Long]
public sealed class TracingTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Put_through_a_follower_is_one_trace_with_its_id_in_both_logs()
    {
        await using var collector = await Collector.StartAsync(HttpProtocols.Http1);
        await using var cluster = await TestCluster.StartAsync(
            3,
            "--election-timeout",
            "5s",
            "--otlp-endpoint",
            collector.Url,
            "--otlp-protocol",
            "http",
            "--log-level",
            "debug",
            "--log-format",
            "json"
        );
        var leader = await cluster.LeaderAsync();
        var follower = cluster.Nodes.First(node => node != leader);
        var bystander = cluster.Nodes.First(node => node != leader && node != follower);
        var (call, trace) = await PutAsync(follower);

        var spans = await collector.HasAsync(trace, 6);
        Assert.Equal(6, spans.Length);
        var asked = Child(spans, call, "PUT /v1/kv/{key}");
        Assert.Equal(
            (follower.Id, 2, "201", "/v1/kv/traced"),
            (asked.Node, asked.Kind, asked.Attributes["http.response.status_code"], asked.Attributes["url.path"])
        );
        var forward = Child(spans, asked.Id, "raftcluster.forward");
        Assert.Equal(
            (follower.Id, 3, leader.Id, "answered"),
            (
                forward.Node,
                forward.Kind,
                forward.Attributes["raftcluster.leader"],
                forward.Attributes["raftcluster.result"]
            )
        );
        var led = Child(spans, forward.Id, "PUT /v1/kv/{key}");
        Assert.Equal(
            (leader.Id, 2, follower.Id, "quorum"),
            (led.Node, led.Kind, led.Attributes["raftcluster.forwarded_by"], led.Attributes["raftcluster.durability"])
        );
        var propose = Child(spans, led.Id, "raftcluster.propose");
        Assert.Equal(
            ("done", "1"),
            (propose.Attributes["raftcluster.result"], propose.Attributes["raftcluster.batch.transactions"])
        );
        Assert.Equal(led.Attributes["raftcluster.revision"], asked.Attributes["raftcluster.revision"]);
        var (commit, apply) = (
            Child(spans, propose.Id, "raftcluster.commit"),
            Child(spans, propose.Id, "raftcluster.apply")
        );
        Assert.True(
            commit.Ended > commit.Begun && commit.Ended <= apply.Ended && apply.Begun >= commit.Begun,
            $"{commit} {apply}"
        );
        Assert.Equal(
            ("raftcluster-node", "test"),
            (apply.Resource["service.name"], apply.Resource["service.namespace"])
        );
        Assert.Matches("^[0-9a-f]{16}$", apply.Resource["raftcluster.cluster.id"]);

        await LogsHaveAsync(follower, trace);
        await LogsHaveAsync(leader, trace);
        Assert.DoesNotContain(bystander.Log.Errors, line => line.Contains(trace, StringComparison.Ordinal));
        // What a node does by itself, and what is asked of it every few seconds, begins no traces.
        Assert.DoesNotContain(
            collector.Spans,
            span =>
                span.Name.Contains("/livez", StringComparison.Ordinal)
                || span.Name.Contains("/readyz", StringComparison.Ordinal)
        );
        Assert.DoesNotContain(collector.Spans, span => span.Parent.Length == 0 && span.Kind != 2);
    }

    [Fact]
    public async Task Exporter_sends_the_chain_of_its_file_and_downloads_nothing()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        using var ca = new CompanyCa(Path.Combine(cluster.Folder, "ca"));
        var (own, server) = (ca.Issue("exporter"), ca.Issue("collector"));
        using var collector = new TcpListener(IPAddress.Loopback, 0);
        collector.Start();
        var node = cluster.Nodes.Single();
        Assert.Equal(0, await node.StopAsync());
        node.Start(
            new Dictionary<string, string>
            {
                ["OTEL_EXPORTER_OTLP_ENDPOINT"] = $"https://{collector.LocalEndpoint}",
                ["OTEL_EXPORTER_OTLP_PROTOCOL"] = "http/protobuf",
                ["OTEL_EXPORTER_OTLP_CERTIFICATE"] = ca.Root,
                ["OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE"] = own.Certificate,
                ["OTEL_EXPORTER_OTLP_CLIENT_KEY"] = own.Key,
                ["OTEL_BSP_SCHEDULE_DELAY"] = "100",
            }
        );
        await node.ReadyAsync();
        await PutAsync(node);

        using var exporter = await collector.AcceptTcpClientAsync(Cancellation);
        await using var tls = new SslStream(exporter.GetStream());
        using var certificate = X509Certificate2.CreateFromPemFile(server.Certificate, server.Key);
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.ImportFromPemFile(ca.Root);
        X509Certificate2Collection chain = [];
        chain.ImportFromPemFile(server.Certificate);
        await tls.AuthenticateAsServerAsync(
            new SslServerAuthenticationOptions
            {
                ServerCertificateContext = SslStreamCertificateContext.Create(certificate, chain, offline: true),
                ClientCertificateRequired = true,
                CertificateChainPolicy = policy,
            },
            Cancellation
        );

        Assert.True(await tls.ReadAsync(new byte[1], Cancellation) > 0);
        Assert.Equal(("CN=exporter", false), (tls.RemoteCertificate!.Subject, ca.WasCalled));
    }

    [Fact]
    public async Task Exporter_obeys_its_variables_and_retries_a_busy_collector()
    {
        await using var collector = await Collector.StartAsync(HttpProtocols.Http1);
        collector.IsBusyOnce = true;
        await using var cluster = await TestCluster.StartAsync(1);
        var node = cluster.Nodes.Single();
        Assert.Equal(0, await node.StopAsync());
        node.Start(
            new Dictionary<string, string>
            {
                ["OTEL_EXPORTER_OTLP_ENDPOINT"] = collector.Url,
                ["OTEL_EXPORTER_OTLP_PROTOCOL"] = "http/json",
                ["OTEL_EXPORTER_OTLP_HEADERS"] = "scopes=a%2Cb,team=c",
                ["OTEL_EXPORTER_OTLP_TRACES_COMPRESSION"] = "gzip",
                ["OTEL_EXPORTER_OTLP_TIMEOUT"] = "120000",
                ["OTEL_TRACES_SAMPLER"] = "parentbased_always_off",
                ["OTEL_BSP_SCHEDULE_DELAY"] = "100",
            }
        );
        await node.ReadyAsync();
        var (trace, parent) = NewTrace();
        Assert.Equal(201, (await node.Client.PutAsync("a", "1", ("traceparent", parent))).Status);

        Assert.Equal(4, (await collector.HasAsync(trace, 4)).Length);
        var headers = collector.Headers!;
        Assert.Equal(("a,b", "c", "gzip"), (headers["scopes"], headers["team"], headers["Content-Encoding"]));
    }

    [Fact]
    public async Task Rejection_names_its_trace_and_an_admin_action_is_in_both_audit_logs()
    {
        await using var cluster = await TestCluster.StartAsync(3, "--election-timeout", "5s");
        var leader = await cluster.LeaderAsync();
        var (follower, other) = (
            cluster.Nodes.First(node => node != leader),
            cluster.Nodes.Last(node => node != leader)
        );

        var (refusedTrace, refusedParent) = NewTrace();
        var refused = await follower.Client.GetAsync("none", ("traceparent", refusedParent));
        Assert.Equal((404, refusedTrace), (refused.Status, refused.Json.GetProperty("traceId").GetString()));

        var (addTrace, addParent) = NewTrace();
        var added = await follower.Client.SendAsync(
            HttpMethod.Post,
            "/v1/members",
            """{"id":"spare","url":"http://127.0.0.1:1","peer":"127.0.0.1:2","promote":"never"}""",
            ("traceparent", addParent),
            ("User-Agent", "tests/1")
        );
        Assert.Equal(201, added.Status);
        var (here, there) = (await LinesAsync(follower, addTrace), await LinesAsync(leader, addTrace));
        Assert.Equal([("requested", "member.add"), ("outcome", "member.add")], here.Select(Step));
        Assert.Equal([("requested", "member.add"), ("outcome", "member.add")], there.Select(Step));
        Assert.Equal("tests/1", here[0].GetProperty("by").GetProperty("agent").GetString());
        Assert.Equal("spare", here[0].GetProperty("body").GetProperty("id").GetString());
        Assert.Equal(
            (leader.Id, 201, "applied"),
            (Text(here[1], "forwardedTo"), here[1].GetProperty("status").GetInt32(), Text(here[1], "outcome"))
        );
        Assert.Equal(follower.Id, there[0].GetProperty("by").GetProperty("forwardedBy").GetString());
        Assert.Equal(Text(here[0], "id"), Text(here[1], "id"));

        var untraced = await follower.Client.SendAsync(
            HttpMethod.Post,
            "/v1/members",
            """{"id":"spare","url":"http://127.0.0.1:3","peer":"127.0.0.1:4"}"""
        );
        var drawn = Text(untraced.Json, "traceId")!;
        Assert.Equal(here.Select(Step), (await LinesAsync(follower, drawn)).Select(Step));
        Assert.Equal(there.Select(Step), (await LinesAsync(leader, drawn)).Select(Step));

        var (againTrace, againParent) = NewTrace();
        var again = await follower.Client.SendAsync(
            HttpMethod.Post,
            "/v1/members",
            """{"id":"spare","url":"http://127.0.0.1:3","peer":"127.0.0.1:4"}""",
            ("traceparent", againParent)
        );
        Assert.Equal((409, againTrace), (again.Status, again.Json.GetProperty("traceId").GetString()));
        var end = (await LinesAsync(follower, againTrace))[1];
        Assert.Equal(
            ("not-applied", "member-exists", leader.Id),
            (Text(end, "outcome"), Text(end, "problem"), Text(end, "forwardedTo"))
        );

        var (moveTrace, moveParent) = NewTrace();
        var moved = await follower.Client.SendAsync(
            HttpMethod.Post,
            "/v1/cluster/leader",
            $$"""{"to":"{{other.Id}}"}""",
            ("traceparent", moveParent)
        );
        Assert.Equal(200, moved.Status);
        Assert.Equal(
            [("requested", "leader.transfer"), ("outcome", "leader.transfer")],
            (await LinesAsync(leader, moveTrace)).Select(Step)
        );
        Assert.Equal("applied", Text((await LinesAsync(follower, moveTrace))[1], "outcome"));

        // How each node is configured stands at the beginning.
        Assert.All(
            cluster.Nodes,
            node =>
                Assert.Equal("5s", Audit(node)[0].GetProperty("options").GetProperty("election-timeout").GetString())
        );
    }

    [Fact]
    public async Task Traces_go_by_grpc_too_and_a_ratio_of_0_begins_none()
    {
        await using var collector = await Collector.StartAsync(HttpProtocols.Http2);
        await using var cluster = await TestCluster.StartAsync(
            1,
            "--otlp-endpoint",
            collector.Url,
            "--trace-sample",
            "0"
        );
        var node = cluster.Nodes[0];
        Assert.Equal(201, (await node.Client.PutAsync("a", "1")).Status);
        var (trace, parent) = NewTrace();
        Assert.Equal(200, (await node.Client.PutAsync("a", "2", ("traceparent", parent))).Status);

        Assert.Equal(4, (await collector.HasAsync(trace, 4)).Length);
        Assert.All(collector.Spans, span => Assert.Equal(trace, span.Trace));

        var (etcd, caller) = NewTrace();
        Assert.Equal(
            200,
            (
                await node.Client.SendAsync(
                    HttpMethod.Post,
                    "/v3/kv/put",
                    """{"key":"YQ=="}""",
                    ("traceparent", caller)
                )
            ).Status
        );
        var call = (await collector.HasAsync(etcd, 4)).Single(span => span.Kind == 2);
        Assert.Equal(
            ("etcdserverpb.KV/Put", "grpc", "Put", "0"),
            (
                call.Name,
                call.Attributes["rpc.system"],
                call.Attributes["rpc.method"],
                call.Attributes["rpc.grpc.status_code"]
            )
        );
        if (NodeProcess.Program.IsAssembly)
        {
            Assert.Contains("OpenTelemetry.dll", await MapsAsync(node), StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_collector_that_is_away_costs_a_line_in_the_log_and_nothing_else()
    {
        await using var cluster = await TestCluster.StartAsync(
            1,
            "--otlp-endpoint",
            $"http://127.0.0.1:{FreePorts.Find(1)[0]}"
        );
        var node = cluster.Nodes[0];
        for (var at = 0; at < 3000; at++)
        {
            // More than the queue of spans holds.
            Assert.True((await node.Client.PutAsync("a", $"{at}")).Status is 200 or 201);
        }

        await Eventually.HoldsAsync(
            "the log says so",
            () =>
                Task.FromResult(
                    node.Log.Errors.Any(line => line.Contains("traces can't be sent to", StringComparison.Ordinal))
                )
        );
        Assert.Single(node.Log.Errors, line => line.Contains("traces can't be sent to", StringComparison.Ordinal));
        var begun = Stopwatch.GetTimestamp();
        Assert.Equal(0, await node.StopAsync());
        Assert.InRange(Stopwatch.GetElapsedTime(begun), TimeSpan.Zero, TimeSpan.FromMinutes(1));
    }

    [Fact]
    public async Task Without_the_option_the_libraries_are_not_even_loaded()
    {
        Assert.SkipUnless(NodeProcess.Program.IsAssembly, "a program of machine code has everything in one file");
        await using var cluster = await TestCluster.StartAsync(1);
        Assert.Equal(201, (await cluster.Nodes[0].Client.PutAsync("a", "1")).Status);

        var maps = await MapsAsync(cluster.Nodes[0]);
        Assert.Contains("raftcluster-node.dll", maps, StringComparison.Ordinal);
        Assert.DoesNotContain("OpenTelemetry", maps, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_whose_audit_log_can_not_be_written_does_not_start_and_says_why()
    {
        Assert.SkipUnless(File.Exists("/dev/full"), "needs a disk that is always full");
        await using var node = new NodeProcess(
            TestCluster.NewSettings(
                "n1",
                Directory.CreateTempSubdirectory("raft-audit-").FullName,
                ["--audit-log", "/dev/full"]
            )
        );
        node.Start();

        Assert.Equal(RaftCluster.Node.ExitCode.DataFolder, await node.EndAsync());
        await node.SaysAsync("the audit log /dev/full can't be written: ");
        Directory.Delete(node.Settings.Data, recursive: true);
    }

    /// <summary>Puts a row with the project's own client, which is traced.</summary>
    /// <returns>The span of the call, and its trace.</returns>
    private static async Task<(string Call, string Trace)> PutAsync(NodeProcess node)
    {
        using var trace = new Activity("test").SetIdFormat(ActivityIdFormat.W3C).Start();
        trace.ActivityTraceFlags |= ActivityTraceFlags.Recorded;
        string? call = null;
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == "RaftCluster.Client",
            Sample = static (ref _) => ActivitySamplingResult.AllDataAndRecorded,
            ActivityStopped = stopped => call = stopped.TraceId == trace.TraceId ? stopped.SpanId.ToHexString() : call,
        };
        ActivitySource.AddActivityListener(listener);
        using var client = new RaftClusterClient([node.Settings.Http]);
        _ = await client.PutAsync("traced", "v"u8.ToArray(), cancellation: Cancellation);
        Assert.NotNull(call);
        return (call, trace.TraceId.ToHexString());
    }

    private static CollectedSpan Child(CollectedSpan[] spans, string parent, string name) =>
        Assert.Single(spans, span => span.Parent == parent && span.Name == name);

    private static (string Trace, string Parent) NewTrace()
    {
        var trace = ActivityTraceId.CreateRandom().ToHexString();
        return (trace, $"00-{trace}-{ActivitySpanId.CreateRandom().ToHexString()}-01");
    }

    private static Task LogsHaveAsync(NodeProcess node, string trace) =>
        Eventually.HoldsAsync(
            $"a line of {node.Id} has {trace}",
            () =>
                Task.FromResult(
                    node.Log.Errors.Any(line =>
                        line.StartsWith('{')
                        && JsonElement.Parse(line) is var json
                        && json.TryGetProperty("trace_id", out var id)
                        && id.GetString() == trace
                        && json.TryGetProperty("span_id", out _)
                    )
                )
        );

    /// <summary>Both lines of an action: the second may come a moment after the answer.</summary>
    private static Task<List<JsonElement>> LinesAsync(NodeProcess node, string trace) =>
        Eventually.HasAsync(
            $"{node.Id} has an outcome of {trace}",
            () =>
                Task.FromResult(
                    Audit(node)
                        .Where(line => line.TryGetProperty("trace_id", out var id) && id.GetString() == trace)
                        .ToList()
                        is { Count: > 1 } lines
                        ? lines
                        : null
                )
        );

    private static List<JsonElement> Audit(NodeProcess node) =>
        [
            .. File.ReadAllText(Path.Combine(node.Settings.Data, "audit.jsonl"))
                .Split('\n')[..^1]
                .Select(line => JsonElement.Parse(line)),
        ];

    private static (string, string) Step(JsonElement line) => (Text(line, "phase"), Text(line, "action"));

    private static string Text(JsonElement line, string name) => line.GetProperty(name).GetString()!;

    private static Task<string> MapsAsync(NodeProcess node) =>
        File.ReadAllTextAsync($"/proc/{node.ProcessId}/maps", Cancellation);
}
