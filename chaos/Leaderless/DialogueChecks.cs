using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>
/// Checks the guarantees of majority quorums across rows, whichever partitions they are in. Each row is written once.
/// </summary>
internal static class DialogueChecks
{
    /// <summary>A client that reads a question after its answer was seen finds the question.</summary>
    public static IEnumerable<Violation> QuestionsComeFirst(IReadOnlyList<Operation> operations)
    {
        var reads = operations
            .Where(read => read is { Kind: OperationKind.Read, Outcome: Outcome.Ok })
            .ToLookup(read => read.Key);
        return from row in reads
            where row.Key.EndsWith(Dialogue.Answer, StringComparison.Ordinal)
            let seen = row.Where(read => read.Result is not null).MinBy(read => read.End)
            from missed in reads[row.Key[..^Dialogue.Answer.Length] + Dialogue.Question]
                .Where(read => read.Result is null && read.Begin > seen?.End)
                .Take(1)
            select new Violation(Promise.CausesComeFirst, missed.Key, "the question of a seen answer", "no row")
            {
                Evidence = [seen, missed],
            };
    }

    /// <summary>
    /// Each page continues in key order from the previous page. It has every row of its range that was acknowledged
    /// before it started, and only rows that were written.
    /// </summary>
    public static IEnumerable<Violation> ListsAreWhole(IReadOnlyList<Operation> operations)
    {
        var writes = operations
            .Where(write => write is { Kind: OperationKind.Write, Outcome: not Outcome.Failed })
            .ToList();
        return from pages in operations
                .Where(page => page is { Kind: OperationKind.List, Outcome: Outcome.Ok })
                .GroupBy(page => page.Key)
            let within = writes.FindAll(write => write.Key.StartsWith(pages.Key, StringComparison.Ordinal))
            from violation in pages.Select(page => Judge(page, within)).OfType<Violation>().Take(1)
            select violation;
    }

    private static Violation? Judge(Operation page, List<Operation> writes)
    {
        var (rows, direction) = (page.Rows!, page.Filter == ListeningClient.Descending ? -1 : 1);
        bool Follows(string key, string? other) => other is null || direction * string.CompareOrdinal(key, other) > 0;
        Violation Wrong(Promise promise, string expected, params Operation[] evidence) =>
            new(promise, page.Key, expected, string.Join(' ', rows.Select(row => row.Key)))
            {
                Evidence = [.. evidence, page],
            };

        var last = page.Expected;
        foreach (var row in rows)
        {
            if (!Follows(row.Key, last))
            {
                return Wrong(Promise.ListsAreInOrder, $"no {row.Key} after {last}");
            }

            if (!writes.Exists(write => write.Key == row.Key && write.Value == row.Value && write.Begin < page.End))
            {
                return Wrong(Promise.NothingComesFromNowhere, $"no {row.Key} with the value {row.Value}");
            }

            last = row.Key;
        }

        // A page that has a next page covers only the keys up to its last.
        var missed = writes.Find(write =>
            write.Outcome == Outcome.Ok
            && write.End < page.Begin
            && Follows(write.Key, page.Expected)
            && (page.Result is null || !Follows(write.Key, last))
            && !rows.Any(row => row.Key == write.Key)
        );
        return missed is null ? null : Wrong(Promise.NothingAcknowledgedIsLost, $"{missed.Key} too", missed);
    }
}
