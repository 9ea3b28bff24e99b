using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Conflicts;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Connections;
using RaftCluster.Tests.Node.Platform.Budgets;

namespace RaftCluster.Tests.Node.Http;

/// <summary>
/// All open bodies share one bound, and so do all long answers. Short ones go on while long ones are refused.
/// </summary>
public sealed class MemoryRoomTests
{
    private const string Impatient = "Raft-Wait: 200ms";
    private const string ImpatientGateway = "grpc-timeout: 1S";

    private static readonly string _long = new('v', 200_000);
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(2);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Json_of_many_values_needs_more_room_than_its_length()
    {
        await using var node = await TestNode.LeaderAsync();
        _ = await node.SendAsync("PUT", "/v1/tables/t", "{}");
        var room = node.Services.Budgets.Bodies;
        var dense = $$"""{"a":[{{string.Join(',', new int[100_000])}}]}""";
        var others = room.Leave(1 << 20);

        Assert.Equal(503, (await node.SendAsync("PUT", "/v1/tables/t/rows/a", dense)).Status);
        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/tables/t/rows/b", $$"""{"a":"{{_long}}"}""")).Status);

        others.Dispose();
        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/tables/t/rows/a", dense)).Status);
        await Eventually.HoldsAsync("the room is back", () => room.Used == 0);
    }

    [Fact]
    public async Task Transaction_that_defaults_make_too_long_is_rejected()
    {
        await using var node = await TestNode.LeaderAsync();
        var columns = Enumerable
            .Range(0, 2)
            .Select(at => $$"""{"name":"c{{at}}","type":"string","default":"{{_long[..40_000]}}"}""");
        var defined = await node.SendAsync("PUT", "/v1/tables/t", $$"""{"columns":[{{string.Join(',', columns)}}]}""");
        Assert.Equal(201, defined.Status);
        var puts = Enumerable
            .Range(0, 1000)
            .Select(at => $$$"""{"op":"put","table":"t","key":"{{{at}}}","value":{}}""");

        var refused = await node.SendAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");

        Assert.Equal((413, "too-large"), (refused.Status, refused.Code));
    }

    [Theory]
    [InlineData("PUT", "/v1/tables/t/rows/k", "{}")]
    [InlineData("PATCH", "/v1/tables/t/rows/k", """[{"op":"add","column":"n","by":1}]""")]
    [InlineData("POST", "/v1/txn", """{"then":[{"op":"add","table":"t","key":"k","column":"n"}]}""")]
    public async Task Long_defaults_without_a_leader_take_the_room_of_bodies(string verb, string target, string body)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync(
            "PUT",
            "/v1/tables/t",
            $$"""
            {"leaderless":{},"conflicts":"merge","columns":[
              {"name":"n","type":"number","merge":"sum","default":0},
              {"name":"s","type":"string","default":"{{_long}}"}]}
            """
        );
        var room = node.Services.Budgets.Bodies;
        await Eventually.HoldsAsync("the definition's room is back", () => room.Used == 0);
        var others = room.Leave(0);
        Assert.Equal("overloaded", (await node.SendAsync(verb, target, body, "Content-Type: application/json")).Code);

        others.Dispose();
        var written = await node.SendAsync(verb, target, body, "Content-Type: application/json");
        Assert.True(written.Status is 200 or 201, written.Text);
    }

    [Fact]
    public async Task Long_bodies_are_rejected_while_others_take_the_room()
    {
        await using var node = await TestNode.LeaderAsync();
        var room = node.Services.Budgets.Bodies;
        var others = room.Leave(0);

        var refused = await node.PutAsync("a", _long, Impatient);
        var gateway = await node.SendAsync(
            "POST",
            "/v3/kv/put",
            $$"""{"key":"YQ==","value":"{{_long}}"}""",
            ImpatientGateway
        );

        Assert.Equal((503, "overloaded", "not-applied"), (refused.Status, refused.Code, refused.Outcome));
        Assert.Equal(429, gateway.Status);
        Assert.Equal(201, (await node.PutAsync("b", _long[..30_000])).Status);

        others.Dispose();
        Assert.Equal(201, (await node.PutAsync("a", _long)).Status);
        await Eventually.HoldsAsync("the room is back", () => room.Used == 0);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(10_000)]
    public async Task A_body_that_stalls_gives_its_room_back(int sent)
    {
        var room = new MemoryBudget("bodies", 1 << 20);
        var bodies = new BodyReceiver(room, TimeSpan.FromMilliseconds(1));
        var request = new OpenRequest();
        await request.Sent.Writer.WriteAsync(new byte[sent], Cancellation);

        var (receipt, _, _) = await bodies.ReceiveAsync(
            request.Http,
            "client",
            1 << 20,
            _patience,
            isJson: false,
            Cancellation
        );

        Assert.Equal(ReceiveStatus.Stalled, receipt);
        Assert.Equal(0, room.Used);
    }

    [Theory]
    [InlineData(true, 100_000, 200_000)]
    [InlineData(true, 50_000, 0)]
    [InlineData(false, 100_000, 0)]
    public async Task Long_json_in_a_small_heap_takes_room_for_its_copies(bool isSmall, int length, long beside)
    {
        var room = new MemoryBudget("bodies", 16 << 20);
        var bodies = new BodyReceiver(room, _patience) { ChargesCopies = isSmall };

        var request = new OpenRequest();
        request.Sent.Writer.Write(new byte[length]);
        await request.Sent.Writer.CompleteAsync();

        _ = await bodies.ReceiveAsync(request.Http, "client", 1 << 20, _patience, isJson: true, Cancellation);

        Assert.Equal(length + beside, room.Used);
    }

    [Fact]
    public async Task Long_reads_time_out_and_answers_of_writes_wait_for_room()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("long", _long);
        var unread = node.Services.Budgets.Responses.Leave(0);

        Assert.Equal("overloaded", (await node.GetAsync("/v1/kv/long", Impatient)).Code);
        Assert.Equal("overloaded", (await node.GetAsync("/v1/kv?prefix=l", Impatient)).Code);
        Assert.Equal(
            "overloaded",
            (await node.SendAsync("POST", "/v1/txn", """{"then":[{"op":"get","key":"long"}]}""", Impatient)).Code
        );
        Assert.Equal(
            429,
            (await node.SendAsync("POST", "/v3/kv/range", """{"key":"bG9uZw=="}""", ImpatientGateway)).Status
        );
        var write = node.SendAsync(
            "POST",
            "/v1/txn",
            """{"then":[{"op":"put","key":"short","value":"v"},{"op":"get","key":"long"}]}"""
        );
        await node.WhenRowsAsync("the transaction is done", () => node.Store.Applied.Revision == 2);
        Assert.Equal("v", (await node.GetAsync("/v1/kv/short")).Text);
        Assert.False(write.IsCompleted);

        unread.Dispose();
        Assert.Contains(_long, (await write).Text, StringComparison.Ordinal);
        Assert.Equal(_long, (await node.GetAsync("/v1/kv/long")).Text);
    }

    [Fact]
    public async Task Room_for_versions_counts_the_defaults_of_added_columns()
    {
        const string Table = "/v1/tables/t";
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", Table, Defined(""));
        await node.SendAsync("PUT", $"{Table}/rows/k", """{"n":1}""");
        await node.SendAsync("PUT", $"{Table}/rows/k", """{"n":2}""");
        await node.SendAsync("PUT", Table, Defined($$""",{"name":"s","type":"string","default":"{{_long}}"}"""));
        var answer = (await node.GetAsync($"{Table}/rows/k?conflicts=true")).Text;

        using var rows = node.Store.Read();
        var shape = new RowShape(new Definitions().Find(rows, "t", rows.Position.Revision)!.Definition);
        var version = new VersionView("id", null, 0, """{"n":1}"""u8.ToArray(), VersionState.Open);
        var counted = VersionResponses.LengthOf(new ConflictView([], "", [version, version]), shape);
        Assert.InRange(answer.Length, 2 * _long.Length, counted);

        static string Defined(string more) =>
            $$"""{"leaderless":{},"conflicts":"record","columns":[{"name":"n","type":"number"}{{more}}]}""";
    }

    [Fact]
    public async Task An_answer_keeps_its_room_until_the_client_has_read_it()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("long", new string('v', 1 << 20));
        var answers = node.Services.Budgets.Responses;
        using var others = answers.Leave(1 << 20);

        using var unread = await node.Http2.GetAsync(
            new Uri("/v1/kv/long", UriKind.Relative),
            HttpCompletionOption.ResponseHeadersRead,
            Cancellation
        );

        Assert.Equal("overloaded", (await node.GetAsync("/v1/kv/long", Impatient)).Code);
        Assert.Equal(1 << 20, (await unread.Content.ReadAsByteArrayAsync(Cancellation)).Length);
        await Eventually.HoldsAsync("the room is back", () => !answers.IsFull);
    }

    /// <summary>A request without a server.</summary>
    private sealed class OpenRequest : HttpResponseFeature, IRequestBodyPipeFeature
    {
        public OpenRequest()
        {
            Http.Features.Set<IHttpResponseFeature>(this);
            Http.Features.Set<IRequestBodyPipeFeature>(this);
        }

        public HttpContext Http { get; } = new DefaultHttpContext();

        public Pipe Sent { get; } = new();

        public PipeReader Reader => Sent.Reader;
    }
}
