using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Keeps the values that rows still store for dropped or omitted columns. No read shows them, and a put erases them.
/// </summary>
internal sealed class HiddenColumnValues(UndoSource live, UndoReport report, bool mayExist, bool canSet)
{
    internal static async Task<HiddenColumnValues> OpenAsync(UndoSource live, UndoReport report, CancellationToken stop)
    {
        // Most leaderless tables accept no patch, and only a put removes the expiry of a shared row.
        if (live.Definition is not { Columns: not null, Leaderless: null, Sites: null or [] })
        {
            return new(live, report, mayExist: live.Definition?.Columns is not null, canSet: false);
        }

        var mayExist = await WasRedefinedAsync(live, stop);

        // Hidden values count towards a quota, so the restored values may not fit beside them.
        var canSet = mayExist && live.Definition.MaxBytes is null;
        return new(live, report, mayExist, canSet);
    }

    /// <summary>Turns the replacement of a row into a patch of all its columns, or else reports it.</summary>
    /// <remarks>A preview has no <paramref name="warnings"/>.</remarks>
    internal UndoStep Keep(UndoStep step, TextWriter? warnings)
    {
        if (!mayExist || step is not { Present: not null, Patched: null, Target: { } target })
        {
            return step;
        }

        // Only a put fills in defaults, or gives the row a TTL.
        var row = new RowColumns(target.Value);
        if (
            canSet
            && live.Plan.TimeToLiveOf(target) is null
            && !live.Definition!.Columns!.Value.Select(static column => column.Name).Except(row.Names).Any()
            && row.ToSetSteps() is { Length: <= UndoWriter.BatchBytes } steps
        )
        {
            return step with { SetSteps = steps };
        }

        // This precedes the write, because an interrupted command prints no report.
        if (report.Replaced++ == 0)
        {
            warnings?.WriteLine("raftctl: warning: replacing rows erases any values of dropped or omitted columns.");
        }

        return step;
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
