namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Computes a row's new record (its encoded versions). It runs on the replica's writer thread, so no other write comes
/// between its read and its write.
/// </summary>
/// <param name="stored">The stored record; empty if there is none.</param>
/// <returns>
/// The new record; <paramref name="stored"/> itself when nothing changes; or an empty one to remove the row.
/// </returns>
internal delegate ReadOnlyMemory<byte> RecordChange(ReadOnlyMemory<byte> stored);

/// <summary>A change of one row in this node's replica.</summary>
/// <param name="Change">Computes its new record.</param>
internal readonly record struct ReplicaWrite(byte[] StorageKey, RecordChange Change);

/// <summary>A batch of changes for the replica's writer, with one completion.</summary>
/// <param name="OnCompleted">
/// Called on the writer's thread with whether they are on disk, which is false if the node is stopping.
/// </param>
/// <param name="Results">Receives the new records; null if they are not needed.</param>
/// <param name="ExclusiveAction">
/// An action on the replica itself, which runs between two batches of rows; null for none.
/// </param>
internal readonly record struct ReplicaWrites(
    IReadOnlyList<ReplicaWrite> Writes,
    Action<bool> OnCompleted,
    ReadOnlyMemory<byte>[]? Results = null,
    Action? ExclusiveAction = null
);
