using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Inserts a JSON row under a generated key: the revision, or a UUID that the leader generates.</summary>
internal sealed class RowPost(string table, JsonElement json, LeaseChoice lease) : TableWrite(table)
{
    /// <summary>Whether the row is attached to an existing lease. The id 0 means no lease, or a new one.</summary>
    public override bool PutsOnLease => lease.Id > 0;

    /// <summary>Requires write access to the whole table, because the key is not known yet.</summary>
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckRows(request, caller, TableName, KeyRange.All, lease.Id);

    protected override Plan Prepare(RequestContext request, Table found, DefaultsContext moment)
    {
        if (RowInput.Read(found.Definition, json, moment, out var row) is { } fault)
        {
            return Plan.Reject(Rejections.OfInput(fault));
        }

        // The revision is not known yet, so such a key stays empty. The state machine fills it in when it applies the
        // put.
        var isRevision = found.Definition.Key == TableKey.Revision;
        var key = isRevision ? [] : Encoding.ASCII.GetBytes(moment.NewUuid());
        return CheckLength(request, row) is { } tooLong
            ? Plan.Reject(tooLong)
            : Propose(
                found,
                key,
                conditions: [],
                new Operation.Put(found.Name, key, row, SystemTables.ContentType, lease, KeyIsRevision: isRevision)
            );
    }

    public override Result Conclude(RequestContext request, Outcome outcome) => Inserted(TableName, outcome);

    /// <summary>The field of the request that the error names if the lease caused the failure.</summary>
    public override string? FieldOf(Outcome.Failed failed) => Rejections.LeaseField(failed);

    /// <summary>The result, with the generated key.</summary>
    public static Result Inserted(string table, Outcome outcome) =>
        outcome is Outcome.Transacted { Results: [OperationResult.Written written] }
            ? new Result.Inserted(
                table,
                Encoding.ASCII.GetString(written.Key.Span),
                outcome.Revision,
                written.Version,
                written.Lease
            )
            : throw Expect.Unhandled(outcome);
}

/// <summary>Inserts arbitrary bytes under a UUID that the leader generates.</summary>
internal sealed class ValuePost(string table, byte[] value, string? contentType, LeaseChoice lease) : TableWrite(table)
{
    /// <summary>Whether the row is attached to an existing lease. The id 0 means no lease, or a new one.</summary>
    public override bool PutsOnLease => lease.Id > 0;

    /// <summary>Requires write access to the whole table, because the key is not known yet.</summary>
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckRows(request, caller, TableName, KeyRange.All, lease.Id);

    protected override Plan Prepare(RequestContext request, Table found, DefaultsContext moment)
    {
        var key = Encoding.ASCII.GetBytes(moment.NewUuid());
        return Propose(found, key, conditions: [], new Operation.Put(found.Name, key, value, contentType, lease));
    }

    public override Result Conclude(RequestContext request, Outcome outcome) => RowPost.Inserted(TableName, outcome);

    /// <summary>The field of the request that the error names if the lease caused the failure.</summary>
    public override string? FieldOf(Outcome.Failed failed) => Rejections.LeaseField(failed);
}
