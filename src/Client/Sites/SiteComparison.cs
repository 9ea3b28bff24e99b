namespace RaftCluster.Client;

/// <summary>
/// The progress of comparing shared rows with another site. Each site looks for the rows that it lacks itself.
/// </summary>
public sealed record SiteComparison
{
    /// <summary>The number of the last comparison that has begun here; 0 for none.</summary>
    public long Round { get; init; }

    /// <summary>The number of the last comparison that started at the other site.</summary>
    public long RoundThere { get; init; }

    /// <summary>How many rows were found to differ, at either site, and are not known to be repaired.</summary>
    public long Differing { get; init; }

    /// <summary>Whether the other site compares too. It may be false before the first contact.</summary>
    public bool IsMutual { get; init; }

    /// <summary>What this site found in its last comparison; null for none.</summary>
    public ComparedRows? Here { get; init; }

    /// <summary>What the other site found in its last one; null for none.</summary>
    public ComparedRows? There { get; init; }
}

/// <summary>What one site found when it compared another one's rows with its own.</summary>
public sealed record ComparedRows
{
    /// <summary>The number of that comparison.</summary>
    public long Round { get; init; }

    /// <summary>How many rows and tombstones were compared.</summary>
    public long Rows { get; init; }

    /// <summary>How many of them differed, and were repaired.</summary>
    public long Repaired { get; init; }

    /// <summary>How many still differ.</summary>
    public long Left { get; init; }

    /// <summary>How many tables that one site shares with the other were not compared.</summary>
    public int Skipped { get; init; }

    /// <summary>The first ten skipped tables; null if the node does not report them.</summary>
    public IReadOnlyList<SkippedTable>? SkippedTables { get; init; }
}

/// <summary>A table that a comparison left out.</summary>
/// <param name="Table">Its name.</param>
/// <param name="Why">Why it was not compared.</param>
public sealed record SkippedTable(string Table, string Why);
