using RaftCluster.Node.Features.Backups.Archive;

namespace RaftCluster.Node.Tools.Offline;

/// <summary><c>raftcluster-node backup list</c>: prints what an archive can restore.</summary>
internal static class ArchiveListing
{
    /// <summary>
    /// Prints each history of the archive (one epoch of a cluster) with the ranges of revisions that can be restored.
    /// In the text, a history comes after the one that it was restored from. The JSON keeps the order of the names,
    /// on which programs rely.
    /// </summary>
    public static void Print(List<ArchivedHistory> histories, bool asJson, TextWriter output)
    {
        if (asJson)
        {
            var archive = new ArchiveOutput([.. histories.Select(HistoryOutput.Of)]);
            output.WriteLine(OfflineJson.Format(archive, OfflineJson.Default.ArchiveOutput));
            return;
        }

        if (histories.Count == 0)
        {
            output.WriteLine("no scheduled backups");
        }

        foreach (var history in histories.OrderBy(each => each.Epoch).ThenBy(each => each.Files[0].CreatedAt))
        {
            // Without ranges, the history's own text says that it has no full backup.
            output.WriteLine(history.Ranges.Count == 0 ? history.ToString() : history.Name);
            history.Ranges.ForEach(range => output.WriteLine($"  {range}"));
            if (history.Epoch > 1)
            {
                output.WriteLine($"  it was restored or recovered from an incarnation of epoch {history.Epoch - 1}");
            }
        }
    }
}

/// <summary>The output of <c>backup list --json</c>.</summary>
internal sealed record ArchiveOutput(HistoryOutput[] Histories);

internal sealed record HistoryOutput(string Name, RangeOutput[] Ranges)
{
    public static HistoryOutput Of(ArchivedHistory history) =>
        new(history.Name, [.. history.Ranges.Select(RangeOutput.Of)]);
}

internal sealed record RangeOutput(long From, long To, string FromTime, string ToTime)
{
    public static RangeOutput Of(RestorableRange range) =>
        new(range.From, range.To, RestorableRange.Format(range.FromTime), RestorableRange.Format(range.ToTime));
}
