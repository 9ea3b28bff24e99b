using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>A write of one row that is the same whatever the rows are: a value that is put, or a row that is removed.</summary>
/// <param name="transaction">The transaction, encoded.</param>
internal sealed class RowWrite(ReadOnlyMemory<byte> transaction) : PlainWrite(transaction)
{
    /// <inheritdoc/>
    public override ReadOnlyMemory<byte> Ahead(RequestContext request) => Prepare(request).Transaction;

    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome) => outcome switch
    {
        Outcome.Written written => new Result.Written(written.Revision, written.Version),
        Outcome.Deleted deleted => new Result.Deleted(deleted.Revision),
        Outcome.Absent absent => new Result.Refused(Refusals.Absent(absent.Revision)),
        Outcome.Refused refused => new Result.Refused(Refusals.Precondition(request.Terms, refused.Revision, refused.RowRevision)),
        _ => throw new InvariantException($"no answer for {outcome}"),
    };
}
