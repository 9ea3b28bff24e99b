using RaftCluster.Node.Core.Backups.Archive;

namespace RaftCluster.Node.Tools.Offline;

/// <summary><c>raftcluster-node backup list</c>: prints what an archive can restore.</summary>
internal static class ArchiveListing
{
    /// <summary>
    /// Prints each history of the archive (one epoch of a cluster) with the ranges of revisions that can be restored.
    /// </summary>
    public static void Print(List<ArchivedHistory> histories, bool asJson, TextWriter output)
    {
        if (asJson)
        {
            output.WriteLine(Json(histories));
            return;
        }

        if (histories.Count == 0)
        {
            output.WriteLine("no scheduled backups");
        }

        foreach (var history in histories)
        {
            // Without ranges, the history's own text says that it has no full backup.
            output.WriteLine(history.Ranges.Count == 0 ? history.ToString() : history.Name);
            history.Ranges.ForEach(range => output.WriteLine($"  {range}"));
        }
    }

    private static string Json(List<ArchivedHistory> histories) =>
        OfflineJson.Write(json =>
        {
            json.WriteStartArray("histories");
            foreach (var history in histories)
            {
                json.WriteStartObject();
                json.WriteString("name", history.Name);
                json.WriteStartArray("ranges");
                foreach (var range in history.Ranges)
                {
                    json.WriteStartObject();
                    json.WriteNumber("from", range.From);
                    json.WriteNumber("to", range.To);
                    json.WriteString("fromTime", RestorableRange.Format(range.FromTime));
                    json.WriteString("toTime", RestorableRange.Format(range.ToTime));
                    json.WriteEndObject();
                }

                json.WriteEndArray();
                json.WriteEndObject();
            }

            json.WriteEndArray();
        });
}
