using RaftCluster.Node.Features.Backups;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Carries the deadlines of leases into a restored cluster's epoch, and counts the time since the backup against them.
/// Times are in milliseconds.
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
        using var view = rows.Read();
        var (last, saved) = (chain.Last, LeaseClock.Of(view));

        // Only the full backup has deadlines. Later files show no renewals, only that a lease still existed.
        var savedAt = chain.Backups[0].Header.CreatedAt.ToUnixTimeMilliseconds();
        var aliveAt = reached.Revision == last.Revision ? last.CreatedAt.ToUnixTimeMilliseconds() : reached.Time / 1000;
        var elapsed = Math.Max(now.ToUnixTimeMilliseconds(), aliveAt) - savedAt;
        var clock = saved with
        {
            Epoch = last.Epoch + 1,
            Term = Math.Max(1, rows.Applied.Term),
            Ms = saved.Ms + elapsed,
        };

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
            RevisionRaise.Apply(rows, [Notes.Encode(new LeaseCheckpoint(clock, some))]);
        }

        return rows.Applied;

        long DeadlineOf(long id, LeaseRecord lease)
        {
            var known =
                LeaseCheckpoint.DeadlineOf(view, id, last.Epoch)
                ?? (OnLeaseClock(Math.Max(savedAt, lease.Created / 1000)) + lease.TtlMs);
            return known + MaxExpiryDelay < OnLeaseClock(aliveAt) ? OnLeaseClock(aliveAt) + lease.TtlMs : known;
        }

        long OnLeaseClock(long time) => saved.Ms + time - savedAt;
    }
}
