using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Core.Leases;
using RaftCluster.Node.Features.Backups;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Counts the time since the backup or the last log entry against the leases of a restored or recovered cluster. It
/// ends the overdue ones as a leader would, and carries the deadlines of the others into the new epoch. Times are in
/// milliseconds.
/// </summary>
internal static class RestoredDeadlines
{
    private const int LeasesPerEntry = 1024;

    /// <summary>
    /// A row that outlived its deadline by more than this was renewed, and not merely deleted late. Other leases get
    /// the benefit of the doubt, as after an election.
    /// </summary>
    private const long MaxExpiryDelay = 10_000;

    /// <summary>Counts the time in rows that have no log yet.</summary>
    /// <param name="reached">The position to which the backups were restored.</param>
    public static AppliedPosition Count(string folder, BackupChain chain, AppliedPosition reached, DateTimeOffset now)
    {
        using var rows = RowStore.Open(folder);
        var last = chain.Last;

        // Only the full backup has deadlines. Later files show no renewals, only that a lease still existed.
        var savedAt = DateOf(chain.Backups[0].Header);
        var aliveAt = reached.Revision == last.Revision ? DateOf(last) : reached.Time / 1000;
        foreach (var transaction in Transactions(rows, oldEpochs: [last.Epoch], savedAt, aliveAt, now))
        {
            RevisionRaise.Apply(rows, [transaction]);
        }

        return rows.Applied;
    }

    /// <summary>Counts the time in rows that have applied their whole log.</summary>
    /// <param name="stateVersion">That of the old cluster.</param>
    public static async Task CountAsync(RowStore rows, IRaftLog log, int newEpoch, int stateVersion, DateTimeOffset now)
    {
        // Each interrupted recovery has added an epoch, and may have carried only some deadlines into it.
        int[] oldEpochs = [.. Enumerable.Range(1, newEpoch - 1)];
        var (savedAt, showsEnd) = (rows.Applied.Time / 1000, stateVersion >= EntryFormats.ClockOfRenewedLeases);
        foreach (var transaction in Transactions(rows, oldEpochs, savedAt, aliveAt: null, now, showsEnd))
        {
            await RevisionRaise.AppendAsync(rows, log, [transaction]);
        }
    }

    /// <summary>A node whose clock is behind dates a backup too early, which must not end any lease.</summary>
    private static long DateOf(BackupHeader backup) =>
        Math.Max(backup.CreatedAt.ToUnixTimeMilliseconds(), backup.Time / 1000);

    /// <param name="oldEpochs">The epochs whose deadlines count. The new one follows the last.</param>
    /// <param name="savedAt">The time at which the saved lease clock is taken to stand.</param>
    /// <param name="aliveAt">When a backup last showed their leases; null for a recovery.</param>
    /// <param name="logShowsEnd">Whether the log had entries for as long as leases could be renewed.</param>
    private static IEnumerable<byte[]> Transactions(
        RowStore rows,
        int[] oldEpochs,
        long savedAt,
        long? aliveAt,
        DateTimeOffset now,
        bool logShowsEnd = false
    )
    {
        using var view = rows.Read();
        var saved = LeaseClock.Of(view);

        // A repeated recovery must not count the same time twice. The sequence number only has to rise, so it also
        // records up to which time an earlier run has counted.
        var countedUntil = Math.Max(savedAt, saved.Sequence);
        var until = Math.Max(now.ToUnixTimeMilliseconds(), Math.Max(aliveAt ?? 0, countedUntil));
        var clock = new LeaseClock(oldEpochs[^1] + 1, RevisionRaise.TermOf(rows), until, OnLeaseClock(until));

        // Shared rows have deadlines of their own, and only another site can end the lease that a proxy stands for.
        var shared = ExpiryLeases.WithReplicatedDeadline(view).ToDictionary(each => each.Id, each => each.Deadline);
        var proxies = ExpiryLeases.Proxies(view).Select(static each => each.Id).ToHashSet();
        var needsSiteId = ExpiryLeases.NeedsSiteIdToEnd(view);
        foreach (var some in LeaseRecord.All(view).Where(each => !proxies.Contains(each.Id)).Chunk(LeasesPerEntry))
        {
            List<DueLease> overdue = [];
            List<LeaseDeadline> deadlines = [];
            foreach (var (id, created, lease) in some)
            {
                var isShared = shared.TryGetValue(id, out var replicated);
                var (deadline, isRenewed) = isShared ? (OnLeaseClock(replicated / 1000), false) : DeadlineOf(id, lease);
                if (deadline <= clock.Ms && !needsSiteId(id))
                {
                    overdue.Add(new DueLease(id, created));
                }
                else if (!isShared)
                {
                    // Only a withdrawal removes the deadline that a row has had since its put.
                    if (isRenewed)
                    {
                        deadlines.Add(new LeaseDeadline(id, created, Ms: 0));
                    }

                    deadlines.Add(new LeaseDeadline(id, created, Math.Max(1, deadline)));
                }
            }

            if (deadlines.Count > 0)
            {
                clock = clock with { Sequence = clock.Sequence + 1 };
                yield return Notes.Encode(new LeaseCheckpoint(clock, deadlines));
            }

            foreach (var group in GroupByRows(view, overdue))
            {
                yield return EntryCodec.EncodeTransaction(Transaction.Of(DueLease.End(group, clock.Term)));
            }
        }

        (long Deadline, bool IsRenewed) DeadlineOf(long id, LeaseRecord lease)
        {
            var deadline = RowDeadlines.Of(view, id) is { } sincePut
                ? OnLeaseClock(sincePut.Time / 1000)
                : oldEpochs.Max(epoch => LeaseCheckpoint.DeadlineOf(view, id, epoch));
            if (aliveAt is not { } seenAt)
            {
                // Frequent renewals write no entry, so they may have continued after the log's last one.
                var silence = (long)
                    LeaseService.LongestSilence(TimeSpan.FromMilliseconds(lease.TtlMs)).TotalMilliseconds;
                var renewedAt = logShowsEnd ? Math.Min(until, savedAt + silence) : until;
                return (deadline ?? (OnLeaseClock(renewedAt) + lease.TtlMs), false);
            }

            var known = deadline ?? (OnLeaseClock(Math.Max(savedAt, lease.Created / 1000)) + lease.TtlMs);
            var isRenewed = seenAt > savedAt && known + (lease.Implicit ? MaxExpiryDelay : 0) < OnLeaseClock(seenAt);
            return (isRenewed ? OnLeaseClock(seenAt) + lease.TtlMs : known, isRenewed);
        }

        long OnLeaseClock(long time) => saved.Ms + time - countedUntil;
    }

    /// <summary>Splits leases into groups whose keys fit into memory together.</summary>
    private static List<List<DueLease>> GroupByRows(IRowReader view, List<DueLease> leases)
    {
        List<List<DueLease>> groups = [];
        var rows = 0;
        foreach (var lease in leases)
        {
            var own = view.RowsOfLease(lease.Id).Take(LeaseRecord.MaximumRows).Count();
            if (groups.Count == 0 || rows + own > LeaseRecord.MaximumRows)
            {
                groups.Add([]);
                rows = 0;
            }

            groups[^1].Add(lease);
            rows += own;
        }

        return groups;
    }
}
