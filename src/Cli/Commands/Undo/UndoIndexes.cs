using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Finds and recreates the indexes that were lost in the changes which <c>raftctl undo</c> reverts.</summary>
internal sealed class UndoIndexes(
    CommandContext context,
    RaftClusterClient live,
    UndoRequest request,
    UndoReport report
)
{
    private string Table => request.Plan.Table!;

    /// <summary>Returns the missing indexes that the mistake has cost, and names the other missing ones.</summary>
    internal async Task<List<IndexInfo>> FindLostAsync(UndoSource before, UndoSource? after, UndoSource now)
    {
        List<IndexInfo> lost = [];
        foreach (var index in before.Indexes)
        {
            var present = now.Indexes.FirstOrDefault(other => other.Name == index.Name);
            if (present?.State is IndexState.Ready)
            {
                continue;
            }

            var isLost =
                request.WithIndexes
                || (
                    after?.Indexes.All(other => other.Name != index.Name)
                    ?? await WasDroppedAsync(before.Definition!, now.Definition)
                );
            if (isLost && index.State is IndexState.Ready)
            {
                lost.Add(index);
            }
            else if (present is null)
            {
                var remedy = index.State is IndexState.Ready ? "--with-indexes" : "'raftctl index create'";
                report.Notes.Add($"the index {index.Name} is not restored: {remedy} creates it");
            }
        }

        return lost;
    }

    /// <summary>
    /// Whether the table is gone, or was created again with the same columns: by an undo that was interrupted, or by a
    /// service at its start.
    /// </summary>
    private async Task<bool> WasDroppedAsync(TableDefinition earlier, TableDefinition? existing)
    {
        try
        {
            var version = existing;
            while (version?.Revision is { } revision && revision != earlier.Revision)
            {
                var previous =
                    revision > 1 ? await live.Tables.GetAtAsync(Table, revision - 1, context.Cancellation) : null;
                if (previous is null)
                {
                    return !new ColumnChanges(earlier, version).Describe().Any();
                }

                version = previous;
            }

            return existing is null;
        }
        catch (RaftClusterException old) when (old.Code is "compacted")
        {
            // An undo that was interrupted before its last index has written no row.
            return existing?.Rows == 0;
        }
    }

    /// <summary>Creates the indexes, unless this is a preview, and notes each result in the report.</summary>
    /// <remarks>If the user has asked for the indexes (<paramref name="isAsked"/>), any failure is an error.</remarks>
    /// <returns>The failure that decides the exit code, or null.</returns>
    internal async Task<string?> RestoreAsync(List<IndexInfo> indexes, bool isAsked)
    {
        string? failure = null;
        foreach (var index in indexes)
        {
            try
            {
                _ = request.Writes ? await EnsureAsync(index) : null;
                report.Notes.Add($"the index {index.Name} {(request.Writes ? "is" : "would be")} created again");
            }
            catch (RaftClusterException unfit)
                when (unfit is not (ClusterUnavailableException or OutcomeUnknownException))
            {
                // A failed build is always an error. But a token that may only write rows can still undo them.
                report.Notes.Add($"the index {index.Name} is not restored: {RowText.Printable(unfit.Message)}");
                failure ??= isAsked || unfit.Problem is null ? report.Notes[^1] : null;
            }
        }

        return failure;
    }

    internal Task<IndexInfo> EnsureAsync(IndexInfo index) =>
        live.Table(Table)
            .Indexes.EnsureAsync(index.Name, new(index.Columns) { Unique = index.Unique }, context.Cancellation);
}
