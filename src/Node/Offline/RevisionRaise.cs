using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Retention;
using RaftCluster.Node.Subscriptions;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Offline;

/// <summary>
/// Moves a restored or recovered store past every revision that the old cluster can have reached. etcd's clients know
/// no epochs: only "compacted" tells them to read everything again. Ids of leases and fences count revisions too.
/// </summary>
internal static class RevisionRaise
{
    /// <summary>Raises the revision, also of a cluster that etcd's clients have not used.</summary>
    public const string Raise = "--raise-revision";

    /// <summary>Keeps the revision and the history, also of a cluster that etcd's clients have used.</summary>
    public const string Keep = "--keep-revision";

    private const long Margin = 1_000_000_000;
    private const int ReadBytes = 4 << 20;

    /// <summary>Reads the two switches.</summary>
    /// <param name="words">The command's words.</param>
    /// <param name="raises">Whether to raise; null when neither is stated.</param>
    /// <returns>What is wrong; null when nothing is.</returns>
    public static string? Read(Words words, out bool? raises)
    {
        raises = words.Has(Raise) || words.Has(Keep) ? words.Has(Raise) : null;
        return words.Has(Raise) && words.Has(Keep) ? $"{Raise} and {Keep} exclude each other" : null;
    }

    /// <summary>Tells people what became of the revision.</summary>
    public static string Describe(long raisedTo) => FormattableString.Invariant(
        $"the revision is raised to {raisedTo}, and older history is dropped: etcd's clients read everything again");

    /// <summary>
    /// The revision to go on at: the time in microseconds. No cluster makes revisions that fast, so a later restore
    /// passes an earlier one, whichever backups they take.
    /// </summary>
    public static long TargetOf(in AppliedPosition position, DateTimeOffset now)
    {
        var clock = (now - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;

        // A slow clock, or a revision that somebody raised beyond it, says nothing of how far the old cluster came.
        return clock > position.Revision && clock > position.Time
            ? clock
            : Math.Max(position.Revision, position.Time) + Margin + Math.Max(0, clock - position.Time);
    }

    /// <summary>Applies the rest of a log, all of which counts.</summary>
    public static void ApplyRest(RowStore rows, IRaftLog log)
    {
        while (rows.Applied.Index < log.LastIndex)
        {
            foreach (var entry in log.Read(rows.Applied.Index + 1, log.LastIndex, ReadBytes))
            {
                _ = rows.Apply(entry.Index, entry.Term, entry.Kind == LogEntryKind.Command ? entry.Payload : default);
            }
        }
    }

    /// <summary>Applies the rest of a log, and then raises the revision by one more entry.</summary>
    /// <param name="rows">The rows.</param>
    /// <param name="log">Their log, all of which counts.</param>
    /// <param name="now">The time.</param>
    /// <returns>The new revision.</returns>
    public static async Task<long> RunAsync(RowStore rows, IRaftLog log, DateTimeOffset now)
    {
        ApplyRest(rows, log);
        var (raise, term) = (EntryOf(rows, RaiseOf(rows, now)), Math.Max(1, rows.Applied.Term));
        var index = log.Append(term, LogEntryKind.Command, raise);
        _ = await log.SyncAsync(index).ConfigureAwait(false);
        _ = rows.Apply(index, term, raise);
        return rows.Applied.Revision;
    }

    /// <summary>Raises the revision of rows that have no log yet.</summary>
    /// <param name="folder">The rows.</param>
    /// <param name="hasEtcdClients">Whether etcd's clients have used the cluster. The new one remembers that.</param>
    /// <param name="raises">Whether to raise.</param>
    /// <param name="now">The time.</param>
    /// <returns>Where the rows stand afterwards.</returns>
    public static AppliedPosition Run(string folder, bool hasEtcdClients, bool raises, DateTimeOffset now)
    {
        using var rows = RowStore.Open(folder);
        if (hasEtcdClients)
        {
            Apply(rows, Notes.NoteEtcdClients);
        }

        if (raises)
        {
            Apply(rows, RaiseOf(rows, now));
        }

        return rows.Applied;
    }

    /// <summary>
    /// Subscriptions that have delivered everything go on behind the new revision. The others are lost.
    /// </summary>
    private static Transaction[] RaiseOf(RowStore rows, DateTimeOffset now)
    {
        var target = TargetOf(rows.Applied, now);
        using var view = rows.Read();
        var moves =
            from name in SubscriptionRow.Names(view)
            let found = SubscriptionRow.Find(view, name)!
            let progress = found.ReadProgress(view)
            where !found.HasBacklog(view, progress)
            let moved = progress with { Reached = new EventPlace(target + 1, 0) }
            select Transaction.Of(
                new Operation.SaveProgress(
                    name, ProgressPart.Position, moved.ToArray(), Definition: found.Row.Revision));
        return [.. moves, Compaction.Of(target, raises: true)];
    }

    private static void Apply(RowStore rows, params Transaction[] transactions) =>
        rows.Apply(rows.Applied.Index + 1, Math.Max(1, rows.Applied.Term), EntryOf(rows, transactions));

    // The history's own time: this machine's clock may be ahead of the nodes' clocks.
    private static byte[] EntryOf(RowStore rows, Transaction[] transactions) => EntryCodec.ComposeEntry(
        RequestId.From(Guid.NewGuid()),
        rows.Applied.Time,
        [.. transactions.Select(static one => EntryCodec.EncodeTransaction(one))]);
}
