using System.Collections.Immutable;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus;

/// <summary>Copies of this node's rows, for backups.</summary>
public interface IRowSnapshots
{
    /// <summary>
    /// Returns a copy of the rows that includes at least all that this node had applied when it was called.
    /// </summary>
    /// <param name="token">Cancels the wait for copies that are being made for other callers.</param>
    /// <returns>The copy, which the caller must dispose.</returns>
    /// <exception cref="StateMachine.Storage.StorageException">It can't be made.</exception>
    ValueTask<RowSnapshot> TakeCopyAsync(CancellationToken token);

    /// <summary>Puts a long-lived read view under the same limit on disk space as a copy.</summary>
    ViewHold HoldView();

    /// <summary>
    /// The limit in bytes per second that all senders of snapshots and backups on this node share; null for none.
    /// </summary>
    TokenBucket? CopyRate { get; }
}

/// <summary>A copy of the rows in a folder, until it is disposed.</summary>
/// <param name="Position">The last log entry and revision that the copy includes.</param>
/// <param name="Files">Its files and their lengths, in bytes.</param>
public sealed record RowSnapshot(
    string Folder,
    AppliedPosition Position,
    ImmutableArray<(string Name, long Length)> Files,
    Action Release
) : IDisposable
{
    /// <summary>Cancelled when the node needs the copy's space. Its reader must then stop, and dispose of it.</summary>
    public CancellationToken Revoked { get; init; }

    /// <summary>
    /// The check of every block, which runs while the copy is read. It fails with a
    /// <see cref="StateMachine.Storage.StorageException"/>. A reader must await it before its result can be used.
    /// </summary>
    public Task Verified { get; init; } = Task.CompletedTask;

    public void Dispose() => Release();
}
