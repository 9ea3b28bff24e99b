using RaftCluster.Client;

namespace RaftCluster.Cli;

internal enum ExportFormat
{
    /// <summary>An object on each line.</summary>
    Ndjson,

    /// <summary>An array of the same objects.</summary>
    Json,

    Csv,

    /// <summary>A workbook for a spreadsheet.</summary>
    Xlsx,
}

/// <summary>Which rows an export has, and in which form.</summary>
internal sealed record ExportPlan(string Table, RangeQuery Query, ExportFormat Format)
{
    internal CsvGuard Guard { get; init; }

    internal bool HasByteOrderMark { get; init; }

    /// <summary>Whether CSV may leave out the expiry of rows, as a listing does and a copy must not.</summary>
    internal bool IsListing { get; init; }

    internal bool IsKv => Table == "kv";
}
