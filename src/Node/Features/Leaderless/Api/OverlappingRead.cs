using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Chooses how many replicas a read must ask in a table without a leader, when the client requests the consistency
/// <c>session</c> or <c>bounded</c>. Such a table has no revision that tells how fresh a replica is. So the read asks
/// enough replicas to overlap every acknowledged write: with 5 replicas and the write quorum w=2, it asks 4. It asks at
/// least a majority, and repairs those before it responds, so that a later read can't return an older value.
/// <para>
/// If too few replicas respond, the read may fall back to fewer. It then sets <c>request.Covers</c>, and a response
/// header tells the client that a write may be missing.
/// </para>
/// </summary>
internal static class OverlappingRead
{
    /// <summary>How long a read that may fall back waits for a replica that is not known to be down.</summary>
    private static readonly TimeSpan _maxWait = TimeSpan.FromMilliseconds(500);

    /// <summary>Reads with enough replicas if it can, and otherwise with <paramref name="usual"/>.</summary>
    /// <param name="request">The request. Its <c>Covers</c> is set if the result may lack a write.</param>
    /// <param name="usual">
    /// The read quorum (r) without this class, and whether it is sloppy: satisfied with fewer replicas if others are
    /// down.
    /// </param>
    /// <param name="mayWeaken">Whether a fallback is possible, because the response's headers are not sent yet.</param>
    public static async ValueTask<T> RunAsync<T>(
        RequestContext request,
        Table table,
        RowOptions usual,
        Func<RowOptions, CancellationToken, ValueTask<T>> read,
        Func<T, RowOutcome?> outcomeOf,
        bool mayWeaken,
        Deadline deadline
    )
    {
        if (!AppliesTo(request))
        {
            return await read(usual, deadline.Token);
        }

        var replicas = RequestedQuorums.ReplicasOf(request, table);
        var settings = table.Definition.Leaderless!;
        var overlap = replicas - CountOf(settings.W, replicas) + 1;
        var usualCount = CountOf(usual.R ?? settings.R, replicas);
        var isSloppy = usual.Sloppy ?? settings.Sloppy;
        var options = request.Options;
        if (options.Consistency == ReadConsistency.Linearizable || options.Replicas?.R is not null)
        {
            // The client has set the quorum itself, by r or by a linearizable read. Only report whether it overlaps.
            request.Covers = usualCount < overlap || isSloppy ? Coverage.SomeReplicas : null;
            return await read(usual, deadline.Token);
        }

        var needed = Math.Max(overlap, CountOf(RowOptions.Majority, replicas));
        var strict = usual with { R = usualCount >= needed ? usual.R : QuorumOf(needed, replicas), Sloppy = false };

        // There is no fallback if the client forbids it (Raft-Fallback: fail), or if it would ask as many replicas.
        if (!options.FallsBackToLeader || !mayWeaken || (usualCount >= needed && !isSloppy))
        {
            return await read(strict, deadline.Token);
        }

        // Try the strict quorum briefly. A range read skips that once an earlier page has fallen back.
        strict = strict with
        {
            SkipsDown = true,
        };
        if (request.Covers is null)
        {
            using var limit = Deadline.Start(
                TimeSpan.FromTicks(Math.Min(_maxWait.Ticks, options.Wait.Ticks / 2)),
                request.Node.Time
            );
            if (
                await read(strict, limit.Token) is var result
                && outcomeOf(result) is not (RowOutcome.TooFewReplicas or RowOutcome.Busy)
            )
            {
                return result;
            }
        }

        // Fall back to the usual quorum. If a single replica would do, still read as many as are reachable.
        request.Covers = Coverage.SomeReplicas;
        return await read(isSloppy || usualCount == 1 ? strict with { Sloppy = true } : usual, deadline.Token);
    }

    /// <summary>Reads one row through <c>RunAsync</c>.</summary>
    public static ValueTask<RowOutcome> RowAsync(
        RequestContext request,
        Table table,
        byte[] key,
        RowOptions usual,
        Deadline deadline
    ) =>
        RunAsync(
            request,
            table,
            usual,
            (quorum, stop) => request.Node.Get<LeaderlessNode>().Rows.ReadAsync(table, key, quorum, stop),
            static outcome => outcome,
            mayWeaken: true,
            deadline
        );

    /// <summary>Whether a read explicitly requests a consistency other than <c>local</c>.</summary>
    public static bool AppliesTo(RequestContext request) =>
        request.Options is { SpecifiesConsistency: true, Consistency: not ReadConsistency.Local };

    /// <summary>
    /// Converts a quorum, which may be the marker for a majority or for all, to a number of replicas.
    /// </summary>
    private static int CountOf(int? quorum, int replicas) =>
        quorum switch
        {
            null or RowOptions.Majority => (replicas / 2) + 1,
            RowOptions.All => replicas,
            _ => Math.Min(quorum.Value, replicas),
        };

    /// <summary>
    /// Converts a number of replicas to a quorum. It prefers the markers for all and for a majority, which stay right
    /// if the number of replicas changes meanwhile.
    /// </summary>
    private static int QuorumOf(int count, int replicas)
    {
        if (count == replicas)
        {
            return RowOptions.All;
        }

        return count == CountOf(RowOptions.Majority, replicas) ? RowOptions.Majority : count;
    }
}
