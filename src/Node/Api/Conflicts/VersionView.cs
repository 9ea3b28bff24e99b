namespace RaftCluster.Node.Api;

internal enum VersionState
{
    /// <summary>It is the row's only live version.</summary>
    Current,

    /// <summary>It has concurrent versions, until a write replaces them.</summary>
    Open,

    /// <summary>A later write won. This version is kept so that it can still be read.</summary>
    Lost,
}

/// <summary>A version of a row, as every response about conflicts shows it.</summary>
/// <param name="Id">Its id, which is unique among the row's versions.</param>
/// <param name="Site">The cluster that wrote it; null for one without a name.</param>
/// <param name="Time">The time of the write, in microseconds since 1970.</param>
/// <param name="Value">The stored value; null for a delete.</param>
internal sealed record VersionView(string Id, string? Site, long Time, ReadOnlyMemory<byte>? Value, VersionState State)
{
    /// <summary>
    /// In a table without a leader: the milliseconds until it expires, or 0 if it never expires although the table has
    /// a default TTL.
    /// </summary>
    public long? TtlMs { get; init; }
}

/// <summary>A row with its versions.</summary>
/// <param name="Context">The token that a write sends back to replace the live versions.</param>
/// <param name="Versions">The live versions, and then those that lost, each from newest to oldest.</param>
internal sealed record ConflictView(byte[] Key, string Context, IReadOnlyList<VersionView> Versions)
{
    /// <summary>How many bytes its values have.</summary>
    public long Length => Versions.Sum(static version => version.Value?.Length ?? 0L);
}
