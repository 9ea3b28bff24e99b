using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Finds the transactions of which an undo would revert one change, and keep another.</summary>
internal sealed class SplitTransactions(UndoHistory history, ImportPlan plan, string[] only, UndoReport report)
{
    /// <summary>A range delete, in any table, is one event of any size.</summary>
    private const int MaxEventBytes = 32 << 20;

    private readonly ILookup<string, LaterChange> _again = report.ChangedAgain.ToLookup(static row => row.Key);
    private readonly HashSet<string> _skipped =
    [
        .. report.Leased,
        .. report.Absent,
        .. report.Rejected.Select(static row => row.Key),
    ];
    private readonly List<SplitTransaction> _found = [];
    private long _lastChecked = history.Start;

    internal async Task<List<SplitTransaction>> FindAsync()
    {
        try
        {
            await CheckAsync(new());
        }
        catch (RaftClusterException denied) when (denied.Code is "forbidden")
        {
            report.Notes.Add("the token is limited, so only these rows were checked for split transactions");
            await CheckAsync(history.OwnRows);
        }

        return _found;
    }

    private async Task CheckAsync(FeedQuery query)
    {
        // --overwrite also reverts parts of later transactions.
        var last = plan.KeepsExisting || _again.Count == 0 ? history.End : history.Newest;
        try
        {
            await history.ReadAsync(query with { MaxEventBytes = MaxEventBytes }, _lastChecked, last, Check);
        }
        catch (InvalidDataException)
        {
            report.Notes.Add(
                $"deletes after revision {_lastChecked} were not checked for split transactions, "
                    + "because one transaction is too large"
            );
            await history.ReadAsync(query with { Kinds = UndoHistory.Writes }, _lastChecked, last, Check);
        }
    }

    private void Check(ChangeEvent transaction)
    {
        _lastChecked = transaction.Revision;
        string? reverted = null;
        string? kept = null;
        foreach (var change in transaction.Changes.Where(static change => !change.Table.StartsWith('$')))
        {
            foreach (var column in UndoHistory.ColumnsOf(change))
            {
                ref var example = ref Reverts(transaction.Revision, change, column) ? ref reverted : ref kept;
                example ??= $"{change.Table}/{UndoReport.Shown(change.Key)}{(column is "" ? "" : $" ({column})")}";
            }
        }

        if (reverted is not null && kept is not null)
        {
            _found.Add(new(transaction.Revision, reverted, kept));
        }
    }

    private bool Reverts(long revision, Change change, string column)
    {
        var isChosen =
            change.Table == plan.Table
            && change.Key.StartsWith(plan.Prefix, StringComparison.Ordinal)
            && (only is [] || only.Contains(column))
            && !_skipped.Contains(change.Key);
        var isChangedAgain = _again[change.Key].Any(later => later.Columns?.Contains(column) != false);
        return isChosen && (isChangedAgain ? !plan.KeepsExisting : revision <= history.End);
    }
}

/// <summary>A transaction, with one of its changes that an undo reverts and one that it keeps.</summary>
internal sealed record SplitTransaction(long Revision, string Reverted, string Kept)
{
    public override string ToString() => $"revision {Revision}: reverts {Reverted}, but keeps {Kept}";
}
