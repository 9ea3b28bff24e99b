using System.Text.Json;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Indexes;

/// <summary>Judges the workload <c>indexed</c>.</summary>
internal static class IndexCheck
{
    /// <summary>The key of a list that names no index. That of any other is its index.</summary>
    public const string Scan = "scan";

    /// <summary>Each read through an index, with a scan of the same filter at the same revision.</summary>
    public static List<(Operation Read, Operation Scan)> Pairs(IEnumerable<Operation> operations)
    {
        var lists = operations.Where(each => each is { Kind: OperationKind.List, Outcome: Outcome.Ok }).ToList();
        return
        [
            .. from read in lists
            where read.Key != Scan
            join scan in lists.Where(each => each.Key == Scan)
                on (read.Revision, read.Filter) equals (scan.Revision, scan.Filter)
            select (read, scan),
        ];
    }

    /// <summary>An index shows the rows of the scan, in the order of its column and then of their keys.</summary>
    public static IEnumerable<Violation> ReadsEqualScans(IEnumerable<(Operation Read, Operation Scan)> pairs) =>
        from pair in pairs
        let sorted = pair.Scan.Rows!.OrderBy(row => SortKey(row, pair.Read.Key), StringComparer.Ordinal).ToList()
        where !sorted.SequenceEqual(pair.Read.Rows!)
        select new Violation(
            Promise.IndexesMatchRows,
            $"{pair.Read.Filter} at revision {pair.Read.Revision}",
            Text(sorted),
            Text(pair.Read.Rows!)
        )
        {
            Evidence = [pair.Read, pair.Scan],
        };

    /// <summary>Replays the feed, so that it also sees a duplicate that lasts for only one revision.</summary>
    public static IEnumerable<Violation> ValuesAreUnique(IEnumerable<FeedRecord> feed) =>
        feed.GroupBy(record => record.Consumer).SelectMany(Duplicates).DistinctBy(violation => violation.Subject);

    /// <summary>A consumer that has missed compacted revisions goes on under a new number, and knows no row.</summary>
    private static IEnumerable<Violation> Duplicates(IEnumerable<FeedRecord> ofConsumer)
    {
        Dictionary<string, string?> emails = [];
        foreach (var record in ofConsumer)
        {
            var changes = record.Changes.Where(change => change.Table == IndexedTable.Name).ToList();
            changes.ForEach(change => emails[change.Key] = change.Value);
            foreach (var email in changes.Select(change => change.Value).OfType<string>().Distinct())
            {
                if (emails.Where(row => row.Value == email).Select(row => row.Key).ToList() is { Count: > 1 } keys)
                {
                    yield return new Violation(
                        Promise.UniqueValuesAreUnique,
                        $"'{email}' at revision {record.Revision}",
                        "one row",
                        string.Join(", ", keys)
                    );
                }
            }
        }
    }

    /// <summary>Ages are small whole numbers, so padding gives their text their order.</summary>
    private static string SortKey(ListedRow row, string column) =>
        JsonElement.Parse(row.Value).GetProperty(column) is var value && value.ValueKind == JsonValueKind.Number
            ? value.GetRawText().PadLeft(4)
            : value.GetString()!;

    private static string Text(IEnumerable<ListedRow> rows) =>
        $"[{string.Join(", ", rows.Select(row => $"{row.Key} of {row.Revision}"))}]";
}
