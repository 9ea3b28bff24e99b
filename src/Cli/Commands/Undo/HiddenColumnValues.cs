using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Keeps the values that rows still store for dropped columns. No read shows them, and a put erases them.
/// </summary>
internal sealed class HiddenColumnValues(UndoSource live, bool canKeep)
{
    // Most leaderless tables accept no patch, and only a put removes the expiry of a shared row. Hidden values count
    // towards a quota, so the restored values may not fit beside them.
    internal static async Task<HiddenColumnValues> OpenAsync(UndoSource live, CancellationToken stop) =>
        new(
            live,
            live.Definition is { Columns: not null, Leaderless: null, Sites: null or [], MaxBytes: null }
                && await WasRedefinedAsync(live, stop)
        );

    /// <summary>Turns the replacement of a row into a patch of all its columns, if that has the same effect.</summary>
    internal UndoStep Keep(UndoStep step)
    {
        if (!canKeep || step is not { Present: not null, Patched: null, Target: { } target })
        {
            return step;
        }

        // Only a put fills in defaults, or gives the row a TTL.
        var row = new RowColumns(target.Value);
        return
            live.Plan.TimeToLiveOf(target) is null
            && !live.Definition!.Columns!.Value.Select(static column => column.Name).Except(row.Names).Any()
            && row.ToSetSteps() is { Length: <= UndoWriter.BatchBytes } steps
            ? step with
            {
                SetSteps = steps,
            }
            : step;
    }

    private static async Task<bool> WasRedefinedAsync(UndoSource live, CancellationToken stop)
    {
        try
        {
            return live.Definition!.Revision is > 1 and { } revision
                && await live.Cluster.Tables.GetAtAsync(live.Plan.Table!, revision - 1, stop) is not null;
        }
        catch (RaftClusterException unknown) when (unknown.Code is "compacted" or "forbidden")
        {
            return true;
        }
    }
}
