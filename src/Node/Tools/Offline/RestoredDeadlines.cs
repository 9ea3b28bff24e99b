using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Features.Backups;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Carries the deadlines of leases into the epoch of a restored or recovered cluster, and counts the time since the
/// backup or the last log entry against them. Times are in milliseconds.
/// </summary>
internal static class RestoredDeadlines
{
    public const string Option = "--keep-deadlines";

    private const int DeadlinesPerEntry = 1024;

    /// <summary>A lease that outlived its deadline by more than this was renewed, and not merely ended late.</summary>
    private const long MaxExpiryDelay = 10_000;

    /// <summary>Saves a deadline for each lease, in rows that have no log yet.</summary>
    /// <param name="reached">The position to which the backups were restored.</param>
    public static AppliedPosition Keep(string folder, BackupChain chain, AppliedPosition reached, DateTimeOffset now)
    {
        using var rows = RowStore.Open(folder);
        var last = chain.Last;

        // Only the full backup has deadlines. Later files show no renewals, only that a lease still existed.
        var savedAt = chain.Backups[0].Header.CreatedAt.ToUnixTimeMilliseconds();
        var aliveAt = reached.Revision == last.Revision ? last.CreatedAt.ToUnixTimeMilliseconds() : reached.Time / 1000;
        foreach (var checkpoint in Checkpoints(rows, oldEpochs: [last.Epoch], savedAt, aliveAt, now))
        {
            RevisionRaise.Apply(rows, [checkpoint]);
        }

        return rows.Applied;
    }

    /// <summary>Saves a deadline for each lease, after the rows have applied their whole log.</summary>
    public static async Task KeepAsync(RowStore rows, IRaftLog log, int newEpoch, DateTimeOffset now)
    {
        // Each interrupted recovery has added an epoch, and may have carried only some deadlines into it.
        var endedAt = rows.Applied.Time / 1000;
        foreach (
            var checkpoint in Checkpoints(rows, [.. Enumerable.Range(1, newEpoch - 1)], endedAt, aliveAt: null, now)
        )
        {
            await RevisionRaise.AppendAsync(rows, log, [checkpoint]);
        }
    }

    /// <param name="oldEpochs">The epochs whose deadlines count. The new one follows the last.</param>
    /// <param name="savedAt">The time at which the saved lease clock is taken to stand.</param>
    /// <param name="aliveAt">When a backup last showed their leases; null for a recovery.</param>
    private static IEnumerable<byte[]> Checkpoints(
        RowStore rows,
        int[] oldEpochs,
        long savedAt,
        long? aliveAt,
        DateTimeOffset now
    )
    {
        using var view = rows.Read();
        var saved = LeaseClock.Of(view);

        // A repeated recovery must not count the same time twice. The sequence number only has to rise, so it also
        // records up to which time an earlier run has counted.
        var countedUntil = Math.Max(savedAt, saved.Sequence);
        var until = Math.Max(now.ToUnixTimeMilliseconds(), Math.Max(aliveAt ?? 0, countedUntil));
        var clock = new LeaseClock(oldEpochs[^1] + 1, Math.Max(1, rows.Applied.Term), until, OnLeaseClock(until));

        // Shared rows have deadlines of their own, which other sites may have extended.
        var shared = ExpiryLeases
            .WithReplicatedDeadline(view)
            .Select(static lease => lease.Id)
            .Concat(ExpiryLeases.Proxies(view).Select(static lease => lease.Id))
            .ToHashSet();
        var deadlines =
            from each in LeaseRecord.All(view)
            where !shared.Contains(each.Id)
            select new LeaseDeadline(each.Id, each.Created, Math.Max(1, DeadlineOf(each.Id, each.Lease)));
        foreach (var some in deadlines.Chunk(DeadlinesPerEntry))
        {
            clock = clock with { Sequence = clock.Sequence + 1 };
            yield return Notes.Encode(new LeaseCheckpoint(clock, some));
        }

        long DeadlineOf(long id, LeaseRecord lease)
        {
            var deadline = oldEpochs.Max(epoch => LeaseCheckpoint.DeadlineOf(view, id, epoch));
            if (aliveAt is not { } seenAt)
            {
                // Frequent renewals write no entry, so they may have continued long after the log's last one.
                return deadline ?? (OnLeaseClock(until) + lease.TtlMs);
            }

            var known = deadline ?? (OnLeaseClock(Math.Max(savedAt, lease.Created / 1000)) + lease.TtlMs);
            var wasRenewed = seenAt > savedAt && known + MaxExpiryDelay < OnLeaseClock(seenAt);
            return wasRenewed ? OnLeaseClock(seenAt) + lease.TtlMs : known;
        }

        long OnLeaseClock(long time) => saved.Ms + time - countedUntil;
    }
}
