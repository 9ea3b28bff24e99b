using System.Collections.Immutable;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Reads from the change feed what three versions of a row can't show: that a value was changed after the mistake and
/// changed back, or that a row was created again and deleted.
/// </summary>
/// <param name="context">The command.</param>
/// <param name="live">The live table.</param>
/// <param name="start">The last revision before the mistake.</param>
/// <param name="end">The mistake's last revision.</param>
internal sealed class UndoHistory(CommandContext context, UndoSource live, long start, long end)
{
    /// <summary>Stands for the value of a row of <c>kv</c>, which has no columns.</summary>
    internal const string WholeValue = "";

    private readonly Dictionary<string, string[]> _laterWrites = [];
    private readonly Dictionary<string, ReadOnlyMemory<byte>> _inserts = [];

    /// <summary>Leaves out the deletes, because a range delete is one event of any size.</summary>
    internal static ImmutableArray<ChangeKind> Writes { get; } = [ChangeKind.Insert, ChangeKind.Update];

    internal long Start => start;

    internal long End => end;

    internal long Newest { get; private set; }

    /// <summary>The oldest revision of the history, if an earlier one was needed.</summary>
    internal long? CompactedBelow { get; private set; }

    internal FeedQuery OwnRows =>
        new() { Table = live.Plan.Table, Prefix = live.Plan.Prefix.Length > 0 ? live.Plan.Prefix : null };

    /// <summary>The columns whose values differ before and after a change.</summary>
    internal static IEnumerable<string> ColumnsOf(Change change)
    {
        if (change is not { Table: not "kv", Before: { } before, After: { } after })
        {
            var isSame =
                change.Kind is ChangeKind.Update && change.Before!.Value.Span.SequenceEqual(change.After!.Value.Span);
            return isSame ? [] : [WholeValue];
        }

        var (one, other) = (new RowColumns(before.Value), new RowColumns(after.Value));
        return one.Names.Union(other.Names).Where(name => !one.Agrees(other, name));
    }

    internal bool WasWrittenLater(string key) => _laterWrites.ContainsKey(key);

    internal bool WasChangedLater(string key, string column) =>
        _laterWrites.TryGetValue(key, out var columns) && columns.Contains(column);

    /// <summary>The chosen columns of a row as it was inserted during the mistake; null if it was not.</summary>
    internal Row? AsInserted(Row row) =>
        _inserts.TryGetValue(row.Key, out var value) ? row with { Value = value } : null;

    /// <summary>Reads the later writes, and if only some columns are reverted, the mistake's inserts.</summary>
    internal async Task LoadAsync(string[] only)
    {
        Newest = await live.GetRevisionAsync(context.Cancellation);
        await ReadAsync(OwnRows with { Kinds = Writes }, only is [] ? end : start, Newest, Add);

        void Add(ChangeEvent transaction)
        {
            foreach (var change in transaction.Changes)
            {
                if (transaction.Revision > end)
                {
                    var known = _laterWrites.GetValueOrDefault(change.Key) ?? [];
                    _laterWrites[change.Key] = [.. known.Union(ColumnsOf(change).Select(string.Intern))];
                }
                else if (change.Kind is ChangeKind.Insert)
                {
                    _inserts[change.Key] = new RowColumns(change.After!.Value).ToJson(only).ToArray();
                }
            }
        }
    }

    /// <summary>Visits the transactions after one revision up to another, as far as the history has them.</summary>
    internal async Task ReadAsync(FeedQuery query, long after, long last, Action<ChangeEvent> visit)
    {
        query = query with { WithProgress = true, Patience = context.Timeout, OnAbsentTable = static _ => { } };
        while (after < Math.Min(last, Newest))
        {
            try
            {
                var feed = live.Cluster.Follow(query with { From = after + 1 });
                await foreach (var transaction in feed.WithCancellation(context.Cancellation))
                {
                    if (transaction.Revision <= last)
                    {
                        visit(transaction);
                    }

                    if (transaction.Revision >= Math.Min(last, Newest))
                    {
                        return;
                    }
                }
            }
            catch (RaftClusterException old) when (old.Problem?.OldestRevision is { } oldest && oldest > after + 1)
            {
                (CompactedBelow, after) = (oldest, oldest - 1);
            }
        }
    }
}
