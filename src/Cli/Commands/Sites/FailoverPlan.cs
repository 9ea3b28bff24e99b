using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>The last line of <c>site failover --json</c> and <c>site failback --json</c>.</summary>
/// <param name="Site">The site that fails over or back.</param>
/// <param name="Result"><c>plan</c>, <c>standby</c> or <c>active</c>.</param>
/// <param name="Lines">The text that the command prints without <c>--json</c>.</param>
internal sealed record FailoverLine(string Site, string Result, IReadOnlyList<string> Lines);

internal static class FailoverPlan
{
    public const string Standby = "standby";

    private const int MaxNames = 10;
    private const int MaxConflicts = 1000;

    public static string LagOf(SiteInfo site) =>
        site.Copying is { } table
            ? $"it is still copying {table}"
            : $"its lag is {Durations.Short(TimeSpan.FromMilliseconds(site.LagMs))}";

    public static string StateOf(SiteFailoverInfo one) =>
        one.Phase == Standby
            ? FormattableString.Invariant(
                $"{one.Site} is a standby: {one.To} took over{(one.Forced ? " by force" : "")} at {one.At:u}"
            )
            : $"the failover of {one.Site} to {one.To} is in the phase {one.Phase}"
                + (one.Waits is null ? "" : $": {one.Waits}");

    /// <summary>The plan, given the tables that both sites share.</summary>
    public static IEnumerable<string> OfFailover(
        string self,
        SiteInfo site,
        List<TableDefinition> tables,
        bool isForced
    )
    {
        var name = site.Name;
        var homes =
            from table in tables
            where table.Home is not null
            from home in table.Home!
            where home.Value == name
            select home.Key == "" ? table.Name! : $"{table.Name}/{home.Key}";
        var owned = tables.Where(table => table.Sites![0] == name).Select(static table => table.Name!);
        yield return $"{self} takes over from {name}{(isForced ? " by force" : "")}; {LagOf(site)}";
        yield return $"  homes: {Some(homes)}";
        yield return $"  definitions: {Some(owned)}";
        if (isForced)
        {
            yield return $"  Writes and events that {name} has not sent are missing until it returns.";
            yield return $"  While {name} is partitioned, it does not know of the failover, so both sites may grant "
                + "the same key: keep clients away from it.";
        }
    }

    /// <summary>Names the rows that two sites have written at once, whether before or during the failover.</summary>
    public static async Task<List<string>> ConflictsAsync(
        RaftClusterClient client,
        IEnumerable<TableDefinition> tables,
        CancellationToken stop
    )
    {
        var lines = new List<string>();
        foreach (var table in tables)
        {
            var rows = await client
                .Conflicts.ListAsync(table.Name!, limit: MaxConflicts, cancellation: stop)
                .ToListAsync(stop);
            if (rows.Count > 0)
            {
                var keys = Some(rows.Select(static row => row.Key), isCut: rows.Count == MaxConflicts);
                var what = table.Home is null ? "open or lost versions" : "granted or written twice";
                lines.Add($"{table.Name}, {what}: {keys}; see 'raftctl conflict list {table.Name}'");
            }
        }

        return lines;
    }

    public static string Some(IEnumerable<string> names, bool isCut = false) =>
        names.ToList() switch
        {
            [] => "none",
            { Count: > MaxNames } all =>
                $"{string.Join(", ", all.Take(MaxNames))} and {(isCut ? "at least " : "")}{all.Count - MaxNames} more",
            var all => string.Join(", ", all),
        };
}
