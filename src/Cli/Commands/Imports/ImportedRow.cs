namespace RaftCluster.Cli;

/// <summary>A row as a file has it.</summary>
/// <param name="Line">The file's line on which it begins, from 1.</param>
/// <param name="Key">Its key; empty when it has none that can be read.</param>
/// <param name="Value">Its bytes, or its JSON object.</param>
internal sealed record ImportedRow(long Line, string Key, ReadOnlyMemory<byte> Value)
{
    /// <summary>The value's media type; null for none.</summary>
    internal string? ContentType { get; init; }

    /// <summary>Whether it went away with a lease where it comes from.</summary>
    internal bool IsLeased { get; init; }

    /// <summary>How long it had left when it was listed; null when the file does not say.</summary>
    internal TimeSpan? TimeLeft { get; init; }

    /// <summary>Whether a listing printed it. Without <see cref="TimeLeft"/> it was to stay then.</summary>
    internal bool IsListed { get; init; }

    /// <summary>Whether it is of a table, and no row of kv.</summary>
    internal bool IsObject { get; init; }

    /// <summary>Whether it had flags of Consul's, for which rows here have no place.</summary>
    internal bool HasFlags { get; init; }

    /// <summary>Why it can't be written; null when nothing is known against it.</summary>
    internal string? Fault { get; init; }
}
