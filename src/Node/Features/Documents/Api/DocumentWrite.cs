using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Builds the transaction that adds and removes rows of a Yjs document. They are ordinary rows, so quotas, locks and
/// sites treat it like any other write. The write may be conditional on a witness: an existing row of the document,
/// which proves that the document was not removed meanwhile.
/// </summary>
internal sealed class DocumentWrite(DocumentName name, RoomWrite write) : Change
{
    // Replaces the write's own witness if that row was deleted, as when old rows were merged into one.
    private ReadOnlyMemory<byte>? _otherWitness;

    /// <summary>The witness's key; empty if the document has no rows yet, so that the write has no condition.</summary>
    private ReadOnlyMemory<byte> Witness => _otherWitness ?? (write.Witness is { } id ? name.KeyOf(id) : []);

    /// <summary>Switches to another row as the witness, after a write failed because its witness was gone.</summary>
    /// <returns>False when the document has no rows any more, or its first row is the marker of its removal.</returns>
    public bool TryOtherWitness(Outcome.Transacted failed)
    {
        // The transaction's Else branch has read the document's first row.
        if (
            failed.Results is not [OperationResult.Ranged { Rows: [var row] }]
            || row.Key.Span.SequenceEqual(name.KeyOf(DocumentRow.RemovedId))
        )
        {
            return false;
        }

        _otherWitness = row.Key;
        return true;
    }

    /// <summary>
    /// Builds the transaction. It requires the table's definition to be unchanged when it is applied.
    /// </summary>
    public override Plan Prepare(RequestContext request)
    {
        var table = RequestRouter.Find(request.Node, name.Table);
        if (DocumentRequests.CheckTable(name, table) is { } problem)
        {
            return Plan.Reject(problem);
        }

        var operations = new List<Operation>(write.Removed.Count + 1);
        if (write.Updates.Count > 0)
        {
            var row = DocumentRow.Write(write.Updates);
            operations.Add(new Operation.Put(name.Table, name.KeyOf(write.Id), row, SystemTables.ContentType));
        }

        operations.AddRange(write.Removed.Select(id => new Operation.Delete(name.Table, name.KeyOf(id))));
        var witness = Witness;
        if (witness.IsEmpty)
        {
            return Propose(new Transaction([table!.Requirement!.Value], If: [], Then: [.. operations], Else: []));
        }

        // An edit must not bring back a removed document. Checking one row is cheaper than checking the range.
        var witnessExists = Condition.OnNumber(name.Table, witness, ConditionSubject.Exists, Comparison.Equal, 1);
        var keys = KeyRange.Prefix(name.Prefix());
        var findOther = new Operation.Range(name.Table, keys.Start, keys.End, Limit: 1, KeysOnly: true);
        return Propose(
            new Transaction([table!.Requirement!.Value], If: [witnessExists], Then: [.. operations], Else: [findOther])
        );
    }

    private static Plan Propose(Transaction transaction) => Plan.Propose(EntryCodec.EncodeTransaction(transaction));
}
