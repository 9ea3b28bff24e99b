using System.Text.Json;

namespace RaftCluster.StateMachine.Idempotency;

/// <summary>
/// The row <c>$copies</c> of <c>$sites</c>: when each table last got rows in bulk from another site, by a table copy or
/// a repair. Such rows come without their writes' idempotency outcomes (receipts). So a retry whose first attempt began
/// before the copy may have been applied without a record here, and fails with <see cref="FailureKind.InDoubt"/>.
/// Times are in microseconds since 1970.
/// </summary>
public static class RecentCopies
{
    public static ReadOnlySpan<byte> Key => "$copies"u8;

    /// <summary>The transaction that records a copy, and forgets those whose receipts would have expired.</summary>
    public static Transaction Record(
        IRowReader rows,
        string site,
        IReadOnlyCollection<string> tables,
        long now,
        long keepForMs
    )
    {
        var row = rows.Get(SystemTables.Sites, Key, rows.Position.Revision);
        var kept = row is null ? [] : Read(row, now, keepForMs).Where(copy => !tables.Contains(copy.Table));
        var json = new RowJson();
        json.Begin('{');
        foreach (var (table, source, time) in kept.Concat(tables.Select(table => (table, site, now))))
        {
            json.Begin('{', table);
            json.Member("site", source);
            json.Member("time", time);
            json.End('}');
        }

        json.End('}');
        var key = Key.ToArray();
        return new Transaction(
            Requires: [],
            If:
            [
                Condition.OnNumber(
                    SystemTables.Sites,
                    key,
                    ConditionSubject.Revision,
                    Comparison.Equal,
                    row?.Revision ?? 0
                ),
            ],
            Then: [new Operation.Put(SystemTables.Sites, key, json.ToArray(), SystemTables.ContentType)],
            Else: []
        );
    }

    /// <summary>A site whose copy of these tables may have brought a retry's first attempt; null for none.</summary>
    internal static string? FindSource(Row row, IEnumerable<string> tables, IdempotencyOptions retry, long now) =>
        Read(row, now, retry.KeepForMs)
            .Where(copy => retry.Attempt.EarliestStart <= copy.Time && tables.Contains(copy.Table))
            .Select(static copy => copy.Site)
            .FirstOrDefault();

    private static IEnumerable<(string Table, string Site, long Time)> Read(Row row, long now, long keepForMs) =>
        JsonElement
            .Parse(row.Value.Span)
            .EnumerateObject()
            .Select(static copy =>
                (
                    Table: copy.Name,
                    Site: copy.Value.GetProperty("site").GetString()!,
                    Time: copy.Value.GetProperty("time").GetInt64()
                )
            )
            .Where(copy => (now - copy.Time) / TimeSpan.MicrosecondsPerMillisecond <= keepForMs);
}
