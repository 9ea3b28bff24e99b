using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>A definition that an older leader would read otherwise needs a state version which excludes it.</summary>
public sealed class StoredMeaningTests
{
    private const string Typed = """
        {"columns":[{"name":"a","type":"any"},{"name":"s","type":"string"},
                    {"name":"n","type":"string","nullable":true}]}
        """;
    private const string Debezium = """ "format":"debezium","push":{"url":"https://a.example"},"keyColumn": """;

    [Theory]
    [InlineData("{}", """ "where":["s:eq:x","a.b:eq:1"] """, 501)]
    [InlineData("{}", """ "where":["a:eq: \"x\""] """, 501)]
    [InlineData("{}", """ "where":["a:eq:1.5","s:eq:null"],"by":"a.b","changed":["a.b"] """, 201)]
    [InlineData(Typed, """ "where":["a.b:ne:1"] """, 501)]
    [InlineData(Typed, """ "where":["s:eq:null"] """, 501)]
    [InlineData(Typed, """ "where":["s:ne:null","n:eq:null","s:eq:a.b","s:eq:5"] """, 201)]
    [InlineData("{}", Debezium + "false", 501)]
    [InlineData("{}", Debezium + "true", 201)]
    public async Task New_meaning_needs_state_version_7_unless_it_is_stored(string table, string members, int status)
    {
        await using var node = await TestNode.LeaderAsync();
        node.Subscriptions.Pusher = new TestPusher();
        await node.ExpectAsync(201, "PUT", "/v1/tables/t", table);
        var definition = $$"""{"table":"t",{{members}} }""";

        node.Consensus.Answer = RejectAboveSix;
        await node.ExpectAsync(status, "PUT", TestWorker.Path, definition);
        node.Consensus.Answer = null;
        await node.ExpectAsync(status == 201 ? 200 : 201, "PUT", TestWorker.Path, definition);

        node.Consensus.Answer = RejectAboveSix;
        await node.ExpectAsync(200, "PUT", TestWorker.Path, definition);
    }

    private static Proposal.TooNew? RejectAboveSix(ReadOnlyMemory<byte> transaction) =>
        EntryCodec.FormatOf(transaction.Span) is > 6 and var format ? new Proposal.TooNew(format, 6) : null;
}
