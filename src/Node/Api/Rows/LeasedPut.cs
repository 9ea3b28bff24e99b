using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// A put of a row that is removed when its lease ends. <c>?ttl=30s</c> creates a lease for it, and <c>?lease=ID</c>
/// names an existing one.
/// </summary>
internal sealed class LeasedPut(
    string table,
    byte[] key,
    ReadOnlyMemory<byte> value,
    string? contentType,
    LeaseChoice lease,
    Precondition when
) : PlainWrite(Encode(table, key, value, contentType, lease, when))
{
    // The lease is 0 if the put creates its own.
    private readonly (string Table, byte[] Key, long Lease) _row = (table, key, lease.Id);

    public override bool PutsOnLease => _row.Lease > 0;

    public override int? Part => 0;

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckRow(request, caller, _row.Table, _row.Key, _row.Lease);

    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        switch (outcome)
        {
            case Outcome.Transacted { Succeeded: true, Results: [OperationResult.Written written] }:
                return new Result.Written(outcome.Revision, written.Version, written.Lease);
            case Outcome.Transacted { Succeeded: false, Results: [OperationResult.Ranged found] }:
                return new Result.Rejected(
                    Rejections.Precondition(
                        request.Options,
                        outcome.Revision,
                        rowRevision: found.Rows is [var row] ? row.Revision : 0
                    )
                );
            default:
                throw Expect.Unhandled(outcome);
        }
    }

    public override string? FieldOf(Outcome.Failed failed) => Rejections.LeaseField(failed);

    private static byte[] Encode(
        string table,
        byte[] key,
        ReadOnlyMemory<byte> value,
        string? contentType,
        LeaseChoice lease,
        Precondition when
    )
    {
        // If the condition fails, the response needs the row's revision but not its value. So read it as a range of
        // keys, which ends at the next possible key.
        var found = new Operation.Range(table, key, (byte[])[.. key, 0], Limit: 1, KeysOnly: true);
        return EntryCodec.EncodeTransaction(
            new Transaction(
                Requires: [],
                If: Condition.From(table, key, when) is { } condition ? [condition] : [],
                Then: [new Operation.Put(table, key, value, contentType, lease)],
                Else: [found]
            )
        );
    }
}
