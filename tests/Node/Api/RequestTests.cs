using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Routing;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Api;

/// <summary>Requests as another protocol makes them: with a context of its own, and no HTTP.</summary>
public sealed class RequestTests
{
    private const string Append = """{"then":[{"op":"append","key":"a","value":"x"}]}""";

    [Fact]
    public async Task Write_repeated_under_its_key_is_done_once_and_can_be_read()
    {
        await using var node = await TestNode.LeaderAsync();
        var (first, second, reader) = (new Request(node.Services), new Request(node.Services), new Request(node.Services));

        Result[] results = [await AppendAsync(first), await AppendAsync(second)];

        Assert.All(results, result => Assert.Equal(1, Assert.IsType<Result.Transacted>(result).Outcome.Revision));
        Assert.Equal((false, true), (first.IsReplayed, second.IsReplayed));
        using var view = node.Store.Read();
        Assert.Equal("x"u8, FoundRow.Read(reader, new RowsQuery(), view, "kv", "a"u8.ToArray()).Row!.Value.Span);
    }

    [Fact]
    public async Task Write_with_a_fence_that_nobody_holds_is_refused()
    {
        await using var node = await TestNode.LeaderAsync();

        var result = await AppendAsync(new Request(node.Services) { Terms = { Fences = [new Fence("lock", 7)] } });

        Assert.Equal(ProblemCode.Fenced, Assert.IsType<Result.Refused>(result).Problem.Code);
    }

    [Fact]
    public async Task Write_sent_to_a_silent_leader_has_an_unknown_outcome()
    {
        await using var node = await TestNode.LeaderAsync();
        var (request, leader) = (new Request(node.Services), node.Self with { Id = "n2" });
        node.Consensus.Leadership = new LeadershipInfo(Role.Follower, leader, 9);

        var result = await AppendAsync(request);

        Assert.Equal((leader, ProblemOutcome.Unknown), (request.SentTo, Assert.IsType<Result.Refused>(result).Problem.Outcome));
    }

    [Fact]
    public async Task Lock_taken_without_http_can_be_read_and_kept_alive()
    {
        await using var node = await TestNode.LeaderAsync();
        var request = new Request(node.Services);

        await LockRequests.AcquireAsync(request, new Operation.AcquireLock("jobs", "me", 3_600_000, Queue: false, []), TimeSpan.Zero);
        await LeaseRequests.KeepAliveAsync(request, Assert.IsType<Result.LockHeld>(request.Result).Holding.Lease);
        Assert.Equal(TimeSpan.FromHours(1), Assert.IsType<Result.LeaseKept>(request.Result).Ttl);

        await ReadPath.RunAsync(request, new LockLookup("jobs"));
        Assert.Equal("me", Assert.IsType<Result.LockFound>(request.Result).Row.Holder?.Owner);
    }

    [Fact]
    public void Every_operation_touches_the_keys_that_it_names_as_its_form_says() => Assert.All(OperationForm.All, form =>
    {
        var members = form.Name switch
        {
            "range" or "deleteRange" => "\"prefix\":\"a\"",
            "get" or "delete" or "add" => "\"key\":\"a\"",
            _ => "\"key\":\"a\",\"value\":\"1\"",
        };

        var keys = Assert.Single(Parse($$"""{"else":[{"op":"{{form.Name}}",{{members}}}]}""").Touches());

        Assert.Equal(form.Effect != OperationEffect.Reads, keys.Writes);
        Assert.Null(new Caller("own", Right.Write, [new Scope("kv", "a")]).Require(keys));
        Assert.NotNull(new Caller("other", Right.Write, [new Scope("kv", "b")]).Require(keys));
    });

    private static TransactionInput Parse(string json)
    {
        Assert.Null(TransactionInput.Read(JsonElement.Parse(json), longestValue: 100, out var input));
        return input;
    }

    private static async Task<Result> AppendAsync(Request request)
    {
        await WritePath.RunAsync(request, new TransactionWrite(Parse(Append)), body: default);
        return request.Result!;
    }

    private sealed class Request(NodeServices node) : RequestContext
    {
        public override NodeServices Node => node;

        public override CallerTerms Terms { get; } = new() { IdempotencyKey = "key", Wait = TimeSpan.FromMinutes(5) };

        public Result? Result { get; private set; }

        public Member? SentTo { get; private set; }

        public override bool MayChange => true;

        public override CancellationToken Aborted => TestContext.Current.CancellationToken;

        public override ValueTask AnswerAsync(Result result)
        {
            Result = result;
            return default;
        }

        public override ValueTask<Forwarded> ForwardAsync(Member to, ReadOnlyMemory<byte> body, Deadline deadline)
        {
            SentTo = to;
            return new(Forwarded.Unknown);
        }

        public override Hash128 HashOf(ReadOnlySpan<byte> body) => 0;
    }
}
