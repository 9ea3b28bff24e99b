using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Leaderless;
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
        var (first, second, reader) = (
            new Request(node.Services),
            new Request(node.Services),
            new Request(node.Services)
        );

        Result[] results = [await AppendAsync(first), await AppendAsync(second)];

        Assert.All(results, result => Assert.Equal(1, Assert.IsType<Result.Transacted>(result).Outcome.Revision));
        Assert.Equal((false, true), (first.IsReplayed, second.IsReplayed));
        using var view = node.Store.Read();
        Assert.Equal("x"u8, FoundRow.Read(reader, new RowsQuery(), view, "kv", "a"u8.ToArray()).Row!.Value.Span);
    }

    [Fact]
    public async Task Write_with_a_fence_that_nobody_holds_is_rejected()
    {
        await using var node = await TestNode.LeaderAsync();

        var result = await AppendAsync(new Request(node.Services) { Options = { Fences = [new Fence("lock", 7)] } });

        Assert.Equal(ProblemCode.Fenced, Assert.IsType<Result.Rejected>(result).Problem.Code);
    }

    [Fact]
    public async Task Write_sent_to_a_silent_leader_has_an_unknown_outcome()
    {
        await using var node = await TestNode.LeaderAsync();
        var (request, leader) = (new Request(node.Services), node.Self with { Id = "n2" });
        node.Consensus.Leadership = new LeadershipInfo(Role.Follower, leader, 9);

        var result = await AppendAsync(request);

        Assert.Equal(
            (leader, ProblemOutcome.Unknown),
            (request.SentTo, Assert.IsType<Result.Rejected>(result).Problem.Outcome)
        );
    }

    [Fact]
    public async Task Lock_taken_without_http_can_be_read_and_kept_alive()
    {
        await using var node = await TestNode.LeaderAsync();
        var request = new Request(node.Services);

        await LockRequests.AcquireAsync(
            request,
            new Operation.AcquireLock("jobs", "me", 3_600_000, Queue: false, []),
            TimeSpan.Zero
        );
        await LeaseRequests.KeepAliveAsync(request, Assert.IsType<Result.LockHeld>(request.Result).Holding.Lease);
        Assert.Equal(TimeSpan.FromHours(1), Assert.IsType<Result.LeaseTime>(request.Result).Ttl);

        await ReadPath.RunAsync(request, new LockLookup("jobs"));
        Assert.Equal("me", Assert.IsType<Result.LockFound>(request.Result).Row.Holder?.Owner);
    }

    [Fact]
    public void Every_operation_touches_the_keys_that_it_names_as_its_form_says() =>
        Assert.All(
            OperationForm.All,
            form =>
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
            }
        );

    [Theory]
    [InlineData("write", "", true, true)]
    [InlineData("write", "a", true, true)]
    [InlineData("write", "ab", false, false)]
    [InlineData("read", "a", true, false)]
    [InlineData("monitor", "", false, false)]
    public async Task Request_without_http_is_held_to_the_role_and_keys_of_its_token(
        string role,
        string prefix,
        bool mayRead,
        bool mayWrite
    )
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{}}""");
        var (key, row, carts) = (
            "a"u8.ToArray(),
            JsonElement.Parse("{}"),
            RequestRouter.Leaderless(node.Services, "carts")!
        );
        string[] tables = prefix == "" ? [] : ["kv", "users", "carts", SystemTables.Locks];
        var caller = new Caller("app", Rights.Read(role)!.Value, [.. tables.Select(table => new Scope(table, prefix))]);
        Assert.Null(
            BatchWrite.Read(JsonElement.Parse("""{"items":[{"op":"delete","key":"a"}]}"""), 100, out var items)
        );
        Write[] writes =
        [
            TableRowDelete.Of("kv", key, Precondition.None),
            TableRowDelete.Of("users", key, Precondition.None),
            new LeasedPut("kv", key, key, null, new LeaseChoice(0, 60_000), Precondition.None),
            new RowPut("users", key, row, default),
            new RowPatch("users", key, row),
            new RangeWrite("kv", KeyRange.Prefix(key)),
            new TransactionWrite(Parse(Append)),
            new LockRelease(new Operation.ReleaseLock("a", "me", 0, false, false)),
        ];

        await Assert.AllAsync(
            writes,
            write => ExpectAsync(mayWrite, request => WritePath.RunAsync(request, write, body: default))
        );
        await ExpectAsync(mayWrite, request => BatchWrite.RunAsync(request, items, []));
        await ExpectAsync(
            mayWrite,
            request => LockRequests.AcquireAsync(request, new("a", "me", 60_000, Queue: false, []), TimeSpan.Zero)
        );
        await ExpectAsync(
            mayWrite,
            request => ReplicaRowRequests.PutAsync(request, carts, key, row, ttlMs: null, retry: null, default)
        );
        await ExpectAsync(
            mayRead,
            request => ReplicaRowRequests.ReadAsync(request, carts, key, default, allVersions: false)
        );
        await ExpectAsync(mayRead, request => ReadPath.RunAsync(request, new LockLookup("a")));
        await ExpectAsync(
            mayRead && prefix == "",
            request => ConflictRequests.ListAsync(request, "carts", [], null, 1)
        );
        var others = (await node.PutAsync("z?ttl=1h", "x")).Json.GetProperty("lease").GetInt64();
        await ExpectAsync(mayRead && prefix == "", request => LeaseRequests.ReadAsync(request, others));
        await ExpectAsync(mayRead && prefix == "", request => ReplicaTableRequests.ListAsync(request, "carts"));
        await ExpectAsync(true, request => ClusterRequests.ChangeMembersAsync(request, change: null, body: default));
        await ExpectAsync(false, request => ReplicaTableRequests.CompareAsync(request, "carts", acceptsLoss: true));
        await ExpectAsync(false, request => LeadershipRequests.TransferAsync(request, to: null, []));
        await ExpectAsync(false, request => LeadershipRequests.DrainAsync(request, id: null, drained: true, []));
        await ExpectAsync(false, request => BackupRequest.RunAsync(request, since: null));
        await ExpectAsync(false, request => ReadPath.RunAsync(request, new TokenListing()));
        await ExpectAsync(
            false,
            request => WritePath.RunAsync(request, new TableDrop("carts", Precondition.None), body: default)
        );

        async Task ExpectAsync(bool isAllowed, Func<Request, ValueTask> run)
        {
            var request = new Request(node.Services) { Caller = caller, Options = { IdempotencyKey = null } };
            await run(request);
            Assert.Equal(
                isAllowed,
                request.Result is not (null or Result.Rejected { Problem.Code: ProblemCode.Forbidden })
            );
        }
    }

    private static TransactionInput Parse(string json)
    {
        Assert.Null(TransactionInput.Read(JsonElement.Parse(json), maxValueLength: 100, out var input));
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

        public override CallerOptions Options { get; } =
            new() { IdempotencyKey = "key", Wait = TimeSpan.FromMinutes(5) };

        public Result? Result { get; private set; }

        public Member? SentTo { get; private set; }

        public override bool MayChange => true;

        public override CancellationToken Aborted => TestContext.Current.CancellationToken;

        public override ValueTask RespondAsync(Result result)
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
