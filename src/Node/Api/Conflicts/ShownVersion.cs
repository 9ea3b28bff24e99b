namespace RaftCluster.Node.Api;

/// <summary>What a version of a row is to the others.</summary>
internal enum VersionState
{
    /// <summary>It is the row: nothing stands beside it.</summary>
    Current,

    /// <summary>Others stand beside it, until a write replaces them.</summary>
    Open,

    /// <summary>A later write won, and it is kept to be read.</summary>
    Lost,
}

/// <summary>A version of a row, as every answer about conflicts shows it.</summary>
/// <param name="Id">What it is called: no other version of the row has this name.</param>
/// <param name="Site">The cluster that wrote it; null for one without a name.</param>
/// <param name="Time">When, in microseconds since 1970.</param>
/// <param name="Value">The row as it is kept; null when it was removed.</param>
/// <param name="State">What it is to the others.</param>
internal sealed record ShownVersion(string Id, string? Site, long Time, ReadOnlyMemory<byte>? Value, VersionState State)
{
    /// <summary>
    /// Without a leader: the milliseconds that are left, or 0 if it stays although the table has a default ttl.
    /// </summary>
    public long? TtlMs { get; init; }
}

/// <summary>A row with its versions.</summary>
/// <param name="Key">Its key.</param>
/// <param name="Context">What a write sends back that replaces those which are not lost.</param>
/// <param name="Versions">The versions: those that are not lost first, each kind from the newest to the oldest.</param>
internal sealed record ShownConflict(byte[] Key, string Context, IReadOnlyList<ShownVersion> Versions)
{
    /// <summary>How many bytes its values have.</summary>
    public long Length => Versions.Sum(static version => version.Value?.Length ?? 0L);
}
