namespace RaftCluster.Replica;

/// <summary>Which rows a device keeps, and how it writes.</summary>
public sealed record ReplicaOptions
{
    /// <summary>
    /// The rows to keep, up to 16 scopes: <c>tasks</c> is a table, and <c>tasks/ada/</c> its keys that begin with
    /// <c>ada/</c>. A scope that is no longer listed leaves the device; its pending writes stay.
    /// </summary>
    public IReadOnlyList<string> Scopes { get; init; } = [];

    /// <summary>
    /// Whether new writes also replace values that this device has not seen. By default they are rejected.
    /// </summary>
    public bool Wins { get; init; }

    /// <summary>
    /// Whether the replica syncs by itself. If not, only <see cref="LocalReplica.SyncAsync"/> sends anything.
    /// </summary>
    public bool AutoSync { get; init; } = true;
}
