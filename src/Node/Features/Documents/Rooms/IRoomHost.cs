using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// What a room, a Yjs document that is open on the leader, needs from its node besides the change feed: checks, writes,
/// and failure handling.
/// </summary>
internal interface IRoomHost
{
    /// <summary>Why a document can't stay open here; null when it can.</summary>
    /// <param name="term">The term in which this node led when the room was opened.</param>
    CloseReason? Check(DocumentName name, long term);

    /// <summary>Proposes a write.</summary>
    /// <returns>Why it was not committed, or may not have been; null when it was.</returns>
    ValueTask<CloseReason?> WriteAsync(DocumentName name, RoomWrite write);

    void Fail(StorageException failure);
}
