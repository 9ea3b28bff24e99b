using System.Text.Json;
using RaftCluster.Node.Api;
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
        var write = new TransactionWrite(Parse(Append));
        using var deadline = Deadline.Start(TimeSpan.FromMinutes(5), request.Node.Time);
        return write.ResultOf(request, await Proposals.DecideAsync(request, write, Proposals.KeyOf(request, "key", hash: 0), deadline));
    }

    private sealed class Request(NodeServices node) : RequestContext
    {
        public override NodeServices Node => node;

        public override CallerTerms Terms { get; } = new();

        public override CancellationToken Aborted => TestContext.Current.CancellationToken;
    }
}
