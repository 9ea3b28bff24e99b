using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Removes expired tokens while this node leads. The most recently expired ones stay for a day, so that their users get
/// the error "expired" rather than "unknown".
/// </summary>
internal static class TokenSweep
{
    /// <summary>How many expired tokens stay at most.</summary>
    public const int MaximumRetained = 100;

    private static readonly TimeSpan _retention = TimeSpan.FromDays(1);
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(30);

    public static IAsyncDisposable Start(NodeServices node) =>
        new BackgroundLoops().StartWhileLeading(
            "expired tokens",
            node.Consensus,
            (_, cancellation) => RunAsync(node, cancellation),
            node.Consensus.Fail
        );

    /// <summary>
    /// Removes the tokens that are due for removal at <paramref name="now"/>. A token that is replaced meanwhile stays.
    /// </summary>
    public static async Task SweepAsync(NodeServices node, DateTimeOffset now, CancellationToken cancellation)
    {
        await SweepAsync(node, SystemTables.Tokens, now, cancellation);

        // Nobody can revive a token that has expired.
        await SweepAsync(node, SystemTables.Revoked, now, cancellation);
    }

    private static async Task SweepAsync(
        NodeServices node,
        string table,
        DateTimeOffset now,
        CancellationToken cancellation
    )
    {
        var due = (await FindExpiredAsync(node, table, now, cancellation))
            .OrderByDescending(static token => token.Expires)
            .Where((token, newerCount) => newerCount >= MaximumRetained || now - token.Expires >= _retention);
        foreach (var chunk in due.Chunk(Transaction.MaximumOperations))
        {
            // If one token was replaced, the chunk's other tokens stay too, until the next sweep.
            var removal = new Transaction(
                Requires: [],
                If:
                [
                    .. chunk.Select(token =>
                        Condition.OnNumber(
                            table,
                            token.Key,
                            ConditionSubject.Revision,
                            Comparison.Equal,
                            token.Revision
                        )
                    ),
                ],
                Then: [.. chunk.Select(token => new Operation.Delete(table, token.Key))],
                Else: []
            );
            var entry = EntryCodec.EncodeTransaction(removal);
            if (await node.Consensus.ProposeAsync(entry, Durability.Quorum, cancellation) is not Proposal.Done)
            {
                return;
            }
        }
    }

    private static async Task RunAsync(NodeServices node, CancellationToken cancellation)
    {
        using var timer = new PeriodicTimer(_interval, node.Time);
        while (await timer.WaitForNextTickAsync(cancellation))
        {
            await SweepAsync(node, node.Consensus.Clock.GetUtcNow(), cancellation);
        }
    }

    private static async Task<List<Expired>> FindExpiredAsync(
        NodeServices node,
        string table,
        DateTimeOffset now,
        CancellationToken cancellation
    )
    {
        using var rows = node.Store.Read();
        // A long scan continues in time slices on other threads, so that it does not hold up the thread pool.
        var pace = new Pace(node.LongReads);
        var expired = new List<Expired>();
        foreach (var row in rows.Range(table, KeyRange.All, rows.Position.Revision))
        {
            using var json = JsonDocument.Parse(row.Value);
            if (
                json.RootElement.TryGetProperty("expires", out var at)
                && at.GetDateTimeOffset() is var end
                && end <= now
            )
            {
                expired.Add(new Expired(row.Key.ToArray(), row.Revision, end));
            }

            if (pace.ShouldYield)
            {
                await pace.YieldAsync(cancellation);
            }
        }

        await pace.EndAsync();
        return expired;
    }

    private sealed record Expired(byte[] Key, long Revision, DateTimeOffset Expires);
}
