using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Replication.Leaderless;

namespace RaftCluster.Node.Api;

/// <summary>
/// Keeps the promise of a session read or a bounded one in a table without a leader. No revision says what a replica
/// has, so the read asks enough of them to overlap each write with the table's w. It asks at least a majority, which
/// it repairs before it responds, so that a later read of the row can't go back.
/// </summary>
internal static class OverlappingRead
{
    /// <summary>How long a read waits for a silent replica, if it may go on without it.</summary>
    private static readonly TimeSpan _maxWait = TimeSpan.FromMilliseconds(500);

    /// <summary>Reads with enough replicas if it can, and otherwise with <paramref name="usual"/>.</summary>
    /// <param name="request">The request, which learns if the result may lack a write.</param>
    /// <param name="usual">The options that the request and the table specify.</param>
    /// <param name="read">Reads a row or a page.</param>
    /// <param name="outcomeOf">Finds the error in a result.</param>
    /// <param name="mayWeaken">Whether the response can still say that it covers less.</param>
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

        var replicas = ReplicaOptions.ReplicasOf(request, table);
        var settings = table.Definition.Leaderless!;
        var overlap = replicas - CountOf(settings.W, replicas) + 1;
        var usualCount = CountOf(usual.R ?? settings.R, replicas);
        var isSloppy = usual.Sloppy ?? settings.Sloppy;
        var options = request.Options;
        if (options.Consistency == ReadConsistency.Linearizable || options.Replicas?.R is not null)
        {
            // The caller has chosen the replicas.
            request.Covers = usualCount < overlap || isSloppy ? Coverage.SomeReplicas : null;
            return await read(usual, deadline.Token);
        }

        var needed = Math.Max(overlap, CountOf(RowOptions.Majority, replicas));
        var strict = usual with { R = usualCount >= needed ? usual.R : QuorumOf(needed, replicas), Sloppy = false };
        if (!options.FallsBackToLeader || !mayWeaken || (usualCount >= needed && !isSloppy))
        {
            return await read(strict, deadline.Token);
        }

        // A list that has lost its promise does not wait again for each page.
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

        request.Covers = Coverage.SomeReplicas;
        return await read(isSloppy || usualCount == 1 ? strict with { Sloppy = true } : usual, deadline.Token);
    }

    /// <summary>Reads a row in that way.</summary>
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
            (quorum, stop) => request.Node.Leaderless!.Rows.ReadAsync(table, key, quorum, stop),
            static outcome => outcome,
            mayWeaken: true,
            deadline
        );

    /// <summary>Whether a read specifies a level that promises anything.</summary>
    public static bool AppliesTo(RequestContext request) =>
        request.Options is { SpecifiesConsistency: true, Consistency: not ReadConsistency.Local };

    private static int CountOf(int? quorum, int replicas) =>
        quorum switch
        {
            null or RowOptions.Majority => (replicas / 2) + 1,
            RowOptions.All => replicas,
            _ => Math.Min(quorum.Value, replicas),
        };

    /// <summary>A word where one fits, because it stays right if the replicas change meanwhile.</summary>
    private static int QuorumOf(int count, int replicas)
    {
        if (count == replicas)
        {
            return RowOptions.All;
        }

        return count == CountOf(RowOptions.Majority, replicas) ? RowOptions.Majority : count;
    }
}
