namespace RaftCluster.Node.Leaderless;

/// <summary>Decides what a row's record becomes.</summary>
/// <param name="kept">The record as it is kept; empty for a row of which nothing is known.</param>
/// <returns>The new record, or <paramref name="kept"/> itself when nothing changes.</returns>
internal delegate ReadOnlyMemory<byte> RecordChange(ReadOnlyMemory<byte> kept);

/// <summary>A change of one row in this node's copy.</summary>
/// <param name="Place">The row's place.</param>
/// <param name="Change">What becomes of its record.</param>
internal readonly record struct CopyWrite(byte[] Place, RecordChange Change);

/// <summary>Changes that somebody waits for together.</summary>
/// <param name="Writes">The changes of rows.</param>
/// <param name="Ended">Told on the writer's thread whether they are on the disk; they are not when the node stops.</param>
/// <param name="Results">Takes the new records; null when nobody needs them.</param>
/// <param name="Alone">A change of the copy itself, which is made between two entries of rows; null for none.</param>
internal readonly record struct CopyWrites(IReadOnlyList<CopyWrite> Writes, Action<bool> Ended, ReadOnlyMemory<byte>[]? Results = null, Action? Alone = null);
