namespace RaftCluster.Cli;

/// <summary>A row as read from an import file.</summary>
/// <param name="Line">The file's line on which it begins, from 1.</param>
/// <param name="Key">Its key; empty when it has none that can be read.</param>
/// <param name="Value">Its bytes, or its JSON object.</param>
internal sealed record ImportedRow(long Line, string Key, ReadOnlyMemory<byte> Value)
{
    /// <summary>Its number among the rows of a JSON array, from 1. An array may have all rows on one line.</summary>
    internal long? Element { get; init; }

    /// <summary>The value's media type; null for none.</summary>
    internal string? ContentType { get; init; }

    internal bool IsLeased { get; init; }

    /// <summary>How long it had left when it was listed; null when the file does not say.</summary>
    internal TimeSpan? TimeLeft { get; init; }

    /// <summary>
    /// Whether the row was exported by raftctl or a node. Such exports include the time left, so a null
    /// <see cref="TimeLeft"/> means that the row never expires.
    /// </summary>
    internal bool IsListed { get; init; }

    /// <summary>Whether the key is from the key column of a CSV export, so that a table may have generated it.</summary>
    internal bool HasExportedKey { get; init; }

    /// <summary>Whether the row belongs to a table with columns rather than to kv.</summary>
    internal bool IsObject { get; init; }

    /// <summary>Why the row can't be written; null if it is valid.</summary>
    internal string? Error { get; init; }
}
