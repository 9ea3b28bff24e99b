using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Keeps a restored or recovered cluster from repeating numbers that the old cluster has given out.
/// </summary>
/// <remarks>
/// For example, a backup ends at revision 100, and the old cluster had reached 150. Lease ids, fences and generated
/// keys derive from revisions, so those from 101 to 150 would come twice. And an etcd client that has seen 150 can't
/// detect a restore, so its watch would miss the new 101 to 150. The operator has three choices:
/// <list type="bullet">
/// <item>
/// <see cref="Raise"/> moves the revision far up, and compacts the history. The etcd client then gets the error
/// "compacted", and reads everything again.
/// </item>
/// <item><see cref="Skip"/> moves the revision up too, but keeps the history.</item>
/// <item>
/// <see cref="Keep"/> leaves the revision, and stores an offset that is added to new ids and keys. <c>Notes</c> has
/// such small replicated values.
/// </item>
/// </list>
/// A recovery has a log, and calls <see cref="RunAsync"/>. A restore has only rows so far, and calls <see cref="Run"/>
/// or <see cref="SkipRevisions"/>.
/// </remarks>
internal static class RevisionRaise
{
    /// <summary>Raises the revision, even if etcd clients have not used the cluster.</summary>
    public const string Raise = "--raise-revision";

    /// <summary>Keeps the revision and the history, even if etcd clients have used the cluster.</summary>
    public const string Keep = "--keep-revision";

    /// <summary>Raises the revision and keeps the history. Only a restore takes it.</summary>
    public const string Skip = "--skip-revisions";

    /// <summary>The hint for a cluster that may have got its first etcd clients after the backup.</summary>
    public const string NoEtcdClients =
        "the backup records no use by etcd clients: if one connected after the backup, its watches miss changes "
        + $"unless you use {Raise}";

    /// <summary>The revisions that are skipped when the clock can't bound those of the old cluster.</summary>
    private const long Margin = 1_000_000_000;

    /// <summary>Reads the switches, which exclude each other.</summary>
    /// <param name="raises">Whether to raise; null if neither switch is given.</param>
    /// <returns>A usage error, or null.</returns>
    public static string? Read(OfflineArguments arguments, out bool? raises)
    {
        raises = null;
        if (arguments.Has(Raise) || arguments.Has(Keep))
        {
            raises = arguments.Has(Raise);
        }

        var given = Array.FindAll([Raise, Keep, Skip], arguments.Has);
        return given.Length > 1 ? $"{given[0]} and {given[1]} can't be combined" : null;
    }

    public static string Describe(long raisedTo) =>
        FormattableString.Invariant(
            $"the revision is raised to {raisedTo}, and older history is dropped: etcd's clients read everything again"
        );

    public static string DescribeSkip(long skippedTo) =>
        FormattableString.Invariant(
            $"the revision continues at {skippedTo}, and the history stays: ETags of lost writes can't match new rows"
        );

    /// <summary>
    /// The revision to continue at: the time in microseconds. No cluster creates revisions that fast, so a later
    /// restore gets a higher revision than an earlier one, whichever backups they use.
    /// </summary>
    public static long TargetOf(in AppliedPosition position, DateTimeOffset now)
    {
        var clock = UnixTime.ToMicroseconds(now);

        // The position's time is that of the last entry, in microseconds too.
        if (clock > position.Revision && clock > position.Time)
        {
            return clock;
        }

        // If the clock is behind, or the revision was already raised beyond it, the time does not bound the old
        // cluster's revisions. Add a margin instead, and one revision for each microsecond since the last entry.
        var sinceLastEntry = Math.Max(0, clock - position.Time);
        return Math.Max(position.Revision, position.Time) + Margin + sinceLastEntry;
    }

    /// <summary>Applies the rest of a log, and then raises the revision or shifts the ids by one more entry.</summary>
    /// <param name="log">The node's log, all of which is treated as committed.</param>
    /// <returns>The new revision; null when it is not raised.</returns>
    public static async Task<long?> RunAsync(RowStore rows, IRaftLog log, bool raises, DateTimeOffset now)
    {
        RowReplay.Apply(rows, log, log.LastIndex);
        await AppendAsync(rows, log, ChangesOf(rows, raises, now));
        return raises ? rows.Applied.Revision : null;
    }

    /// <summary>Appends an entry to a log that the rows have applied to its end, and applies it.</summary>
    public static async Task AppendAsync(RowStore rows, IRaftLog log, byte[][] transactions)
    {
        var entry = EntryOf(rows, transactions);
        // Rows without any entry have term 0, but an entry needs at least term 1.
        var term = Math.Max(1, rows.Applied.Term);
        var index = log.Append(term, LogEntryKind.Command, entry);
        _ = await log.SyncAsync(index);
        _ = rows.Apply(index, term, entry);
    }

    /// <summary>Raises the revision of rows that have no log yet, or shifts their ids.</summary>
    /// <param name="folder">The rows.</param>
    /// <param name="hasEtcdClients">Whether etcd's clients have used the cluster. The new one remembers that.</param>
    public static AppliedPosition Run(string folder, bool hasEtcdClients, bool raises, DateTimeOffset now)
    {
        using var rows = RowStore.Open(folder);
        if (hasEtcdClients)
        {
            Apply(rows, [EntryCodec.EncodeTransaction(Notes.RecordEtcdClients)]);
        }

        Apply(rows, ChangesOf(rows, raises, now));
        return rows.Applied;
    }

    /// <summary>Raises the revision of rows that have no log yet, and keeps their history.</summary>
    public static AppliedPosition SkipRevisions(string folder, bool hasEtcdClients, DateTimeOffset now)
    {
        long target;
        using (var rows = RowStore.Open(folder))
        {
            byte[][] changes;
            using (var view = rows.Read())
            {
                target = TargetOf(view, now);

                // First reset the offset of an earlier restore, and move the subscriptions to the new revision.
                Transaction[] etcd = hasEtcdClients ? [Notes.RecordEtcdClients] : [];
                var transactions = etcd.Concat(SubscriptionMoves(view, target));
                changes = [Notes.EncodeIdOffset(0), .. transactions.Select(one => EntryCodec.EncodeTransaction(one))];
            }

            Apply(rows, changes);
        }

        using var replay = HistoryReplay.Open(folder);
        replay.SkipTo(target);
        replay.Flush();
        return replay.Position;
    }

    /// <summary>The encoded transactions that raise the revision, or else set the offset for ids.</summary>
    private static byte[][] ChangesOf(RowStore rows, bool raises, DateTimeOffset now)
    {
        using var view = rows.Read();
        var offset = Notes.IdOffsetOf(view);
        var target = TargetOf(view, now);
        if (!raises)
        {
            // An id or a generated key is the revision plus the offset, so this offset continues them at the target.
            return [Notes.EncodeIdOffset(target - rows.Applied.Revision), Notes.EncodeOffsetKeys()];
        }

        // The compaction does the raise. Ids are then high enough by themselves, so an earlier offset is reset.
        var raise = KubernetesKeyTransactions(view)
            .Concat(SubscriptionMoves(view, target))
            .Append(Compaction.Of(target, raises: true))
            .Select(one => EntryCodec.EncodeTransaction(one));
        return offset == 0 ? [.. raise] : [Notes.EncodeIdOffset(0), .. raise];
    }

    // An earlier restore may have set an offset. The target must then be above the ids too, not only the revisions.
    private static long TargetOf(IRowReader view, DateTimeOffset now) =>
        TargetOf(view.Position with { Revision = view.Position.Revision + Notes.IdOffsetOf(view) }, now);

    /// <summary>
    /// Creates Kubernetes' compaction key if it is missing. A running kube-apiserver panics when that key is gone, and
    /// a backup from before the first compaction lacks it. The value is the one that the first compaction writes.
    /// </summary>
    private static Transaction[] KubernetesKeyTransactions(IRowReader view)
    {
        // Keys below /registry/ show that Kubernetes uses this cluster.
        var key = "compact_rev_key"u8.ToArray();
        var revision = view.Position.Revision;
        return
            view.Get(TableNames.KeyValue, key, revision) is null
            && view.Range(TableNames.KeyValue, KeyRange.Prefix("/registry/"u8.ToArray()), revision).Any()
            ? [Transaction.Of(new Operation.Put(TableNames.KeyValue, key, "0"u8.ToArray(), ContentType: null))]
            : [];
    }

    /// <summary>
    /// The transactions that let each subscription that has delivered all its events continue after the new revision.
    /// One that still has a backlog is not moved, so it is lost with its undelivered events if the history is dropped.
    /// </summary>
    private static Transaction[] SubscriptionMoves(IRowReader view, long target)
    {
        // Reached is where a subscription continues to read. SaveProgress must name the revision of its definition.
        var moves =
            from name in SubscriptionRow.Names(view)
            let found = SubscriptionRow.Find(view, name)!
            let progress = found.ReadProgress(view)
            where !found.HasBacklog(view, progress)
            let moved = progress with
            {
                Reached = new EventPosition(Revision: target + 1, Position: 0),
            }
            select Transaction.Of(
                new Operation.SaveProgress(name, ProgressPart.Position, moved.ToArray(), Definition: found.Row.Revision)
            );
        return [.. moves];
    }

    public static void Apply(RowStore rows, byte[][] transactions) =>
        rows.Apply(rows.Applied.Index + 1, Math.Max(1, rows.Applied.Term), EntryOf(rows, transactions));

    // Use the history's time, because this machine's clock may be ahead of the nodes' clocks.
    public static byte[] EntryOf(RowStore rows, byte[][] transactions) =>
        EntryCodec.ComposeEntry(RequestId.From(Guid.NewGuid()), rows.Applied.Time, [.. transactions]);
}
