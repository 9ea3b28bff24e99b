using System.Collections.Immutable;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus;

/// <summary>Copies of this node's rows, for backups.</summary>
public interface IRowSnapshots
{
    /// <summary>Takes a copy of what is applied now, or later.</summary>
    /// <param name="token">Cancels the wait for copies that are being made for other callers.</param>
    /// <returns>The copy, which the caller must dispose.</returns>
    /// <exception cref="StateMachine.Storage.StorageException">It can't be made.</exception>
    ValueTask<RowSnapshot> TakeCopyAsync(CancellationToken token);

    /// <summary>The rate limit that all senders of copies on this node share; null for none.</summary>
    TokenBucket? CopyRate { get; }
}

/// <summary>A copy of the rows in a folder, until it is disposed.</summary>
/// <param name="Folder">The folder.</param>
/// <param name="Position">The applied position of the copy.</param>
/// <param name="Files">Its files and their lengths, in bytes.</param>
/// <param name="Release">Releases the copy.</param>
public sealed record RowSnapshot(
    string Folder,
    AppliedPosition Position,
    ImmutableArray<(string Name, long Length)> Files,
    Action Release
) : IDisposable
{
    /// <inheritdoc/>
    public void Dispose() => Release();
}
