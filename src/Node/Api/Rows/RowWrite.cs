using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// A put or a delete of one row of <c>kv</c>. Its transaction does not depend on the current rows, so it is encoded in
/// advance.
/// </summary>
internal sealed class RowWrite(byte[] key, byte[] transaction) : Write
{
    public byte[] Key => key;

    public override int? Part => 0;

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckRow(request, caller, TableNames.KeyValue, key);

    public override Plan Prepare(RequestContext request) => Plan.Propose(transaction);

    /// <summary>
    /// Returns the transaction, so that a follower can forward just that. It is empty if the leader must check the
    /// write's memory needs. The follower then forwards the whole request.
    /// </summary>
    public override ReadOnlyMemory<byte> PrepareOnFollower(RequestContext request) =>
        request.Node.WriteMemoryLimits.TransactionIfForwardable(request, transaction);

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Written written => new Result.Written(written.Revision, written.Version),
            Outcome.Deleted deleted => new Result.Deleted(deleted.Revision),
            Outcome.Absent absent => new Result.Rejected(Rejections.Absent(absent.Revision)),
            Outcome.Rejected rejected => new Result.Rejected(
                Rejections.Precondition(request.Options, rejected.Revision, rejected.RowRevision)
            ),
            _ => throw Expect.Unhandled(outcome),
        };
}
