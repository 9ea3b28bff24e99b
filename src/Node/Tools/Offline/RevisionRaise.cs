using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Keeps a restored or recovered cluster from repeating numbers that the old cluster has given out.
/// </summary>
/// <remarks>
/// For example, a backup ends at revision 100, and the old cluster had reached 150. ETags, positions in the feed, lease
/// ids, fences and generated keys derive from revisions, so those from 101 to 150 would come twice. The new cluster
/// therefore continues far above them, and records a <see cref="RevisionGap"/>. A recovery has a log, and adds entries
/// with <see cref="AppendAsync"/>. A restore has only rows so far, and calls <see cref="Apply"/>.
/// </remarks>
internal static class RevisionRaise
{
    /// <summary>The revisions that are skipped when the clock can't bound those of the old cluster.</summary>
    private const long Margin = 1_000_000_000;

    /// <summary>Even an absurd clock must keep revisions below 2^53, up to which JavaScript is exact.</summary>
    private const long HighestTime = Operation.Compact.HighestRaise / 3 * 2;

    public static string Describe(long restored, long raisedTo) =>
        FormattableString.Invariant($"revision {raisedTo} follows revision {restored}, so that none is used twice");

    /// <summary>
    /// The revision to continue at: the time in microseconds. No cluster creates revisions that fast, so a later
    /// restore gets a higher revision than an earlier one, whichever backups they use.
    /// </summary>
    public static long TargetOf(in AppliedPosition position, DateTimeOffset now)
    {
        // The position's time is that of the last entry, in microseconds too.
        var (clock, time) = (Math.Min(UnixTime.ToMicroseconds(now), HighestTime), Math.Min(position.Time, HighestTime));
        if (clock > position.Revision && clock > time)
        {
            return clock;
        }

        // If the clock is behind, or the revision was already raised beyond it, the time does not bound the old
        // cluster's revisions. Add a margin instead, and one revision for each microsecond since the last entry.
        return Math.Max(position.Revision, time) + Margin + Math.Max(0, clock - time);
    }

    /// <summary>
    /// The transactions that begin the new cluster. Nothing else may be written before them, because it would get a
    /// revision of the old cluster.
    /// </summary>
    /// <param name="shared">See <see cref="RevisionGap.Shared"/>.</param>
    /// <param name="latest">The old cluster's last known position, which may be after the restored one.</param>
    /// <returns>The revision at which it continues, and the transactions for one entry.</returns>
    public static (long Target, byte[][] Transactions) Skip(
        RowStore rows,
        long shared,
        in AppliedPosition latest,
        DateTimeOffset now
    )
    {
        // Ids and keys may have an offset, and the target must be above them too.
        using var view = rows.Read();
        var reached = view.Position with
        {
            Revision = Math.Max(view.Position.Revision + Notes.IdOffsetOf(view), latest.Revision),
            Time = Math.Max(view.Position.Time, latest.Time),
        };
        var target = TargetOf(reached, now);
        return (target, [Notes.EncodeSkip(target, shared), .. KubernetesKeyTransactions(view)]);
    }

    /// <summary>Appends an entry to a log that the rows have applied to its end, and applies it.</summary>
    public static async Task AppendAsync(RowStore rows, IRaftLog log, byte[][] transactions)
    {
        var entry = EntryOf(rows, transactions);
        var term = TermOf(rows);
        var index = log.Append(term, LogEntryKind.Command, entry);
        _ = await log.SyncAsync(index);
        _ = rows.Apply(index, term, entry);
    }

    public static void Apply(RowStore rows, byte[][] transactions) =>
        rows.Apply(rows.Applied.Index + 1, TermOf(rows), EntryOf(rows, transactions));

    // Use the history's time, because this machine's clock may be ahead of the nodes' clocks.
    public static byte[] EntryOf(RowStore rows, byte[][] transactions) =>
        EntryCodec.ComposeEntry(RequestId.From(Guid.NewGuid()), rows.Applied.Time, [.. transactions]);

    /// <summary>The term of the added entries. Empty rows have term 0, but an entry needs at least 1.</summary>
    public static long TermOf(RowStore rows) => Math.Max(1, rows.Applied.Term);

    /// <summary>
    /// Creates Kubernetes' compaction key if it is missing. A running kube-apiserver panics when that key is gone, and
    /// a backup from before the first compaction lacks it. The value is the one that the first compaction writes.
    /// </summary>
    private static byte[][] KubernetesKeyTransactions(IRowReader view)
    {
        // Keys below /registry/ show that Kubernetes uses this cluster.
        var key = "compact_rev_key"u8.ToArray();
        var revision = view.Position.Revision;
        var put = Transaction.Of(new Operation.Put(TableNames.KeyValue, key, "0"u8.ToArray(), ContentType: null));
        return
            view.Get(TableNames.KeyValue, key, revision) is null
            && view.Range(TableNames.KeyValue, KeyRange.Prefix("/registry/"u8.ToArray()), revision).Any()
            ? [EntryCodec.EncodeTransaction(put)]
            : [];
    }
}
