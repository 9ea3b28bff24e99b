using System.Globalization;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Puts a JSON row under a key that the caller gives.</summary>
internal sealed class RowPut(string table, byte[] key, JsonElement json, LeaseChoice lease) : TableWrite(table)
{
    /// <summary>The length of a generated key: a revision, padded with zeros.</summary>
    private const int RevisionDigits = 19;

    /// <summary>Whether the row comes from an export.</summary>
    public bool IsImport { get; init; }

    /// <summary>
    /// Whether the row goes on an existing lease. The id is 0 for no lease, and for the new lease of a TTL.
    /// </summary>
    public override bool PutsOnLease => lease.Id > 0;

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckRow(request, caller, TableName, key, lease.Id);

    /// <summary>
    /// Validates the row against the table's definition, and builds its transaction. <paramref name="moment"/> has the
    /// time for default values.
    /// </summary>
    protected override Plan Prepare(RequestContext request, Table found, DefaultsContext moment)
    {
        if (RowInput.Read(found.Definition, json, moment, out var row) is { } fault)
        {
            return Plan.Reject(Rejections.OfInput(fault));
        }

        if ((RowLimits.Check(request, ref row, IsImport) ?? CheckImportedKey(request, found)) is { } rejected)
        {
            return Plan.Reject(rejected);
        }

        // If the keys are revisions, a put may create a row only when it imports it.
        var mustExist =
            found.Definition.Key == TableKey.Revision && !IsImport
                ? Condition.From(found.Name, key, Precondition.Exists)
                : null;
        // Condition.From returns null for a precondition that accepts any row, and Propose skips nulls.
        return Propose(
            found,
            key,
            [mustExist, Condition.From(found.Name, key, request.Options.When)],
            new Operation.Put(found.Name, key, row, SystemTables.ContentType, lease)
        );
    }

    protected override bool MayHaveCaused(Outcome first) =>
        first is not Outcome.Transacted { Results: [OperationResult.Merged] };

    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        switch (outcome)
        {
            case Outcome.Transacted { Succeeded: true, Results: [OperationResult.Written written] } put:
                return new Result.Written(put.Revision, written.Version, written.Lease);
            case Outcome.Transacted { Succeeded: false } rejected:
                var currentRevision = RowRevisionOf(rejected);
                // If the caller's own condition holds, it was the condition that the row must exist that failed.
                return new Result.Rejected(
                    request.Options.When.Accepts(currentRevision)
                        ? new Problem(
                            ProblemCode.Absent,
                            "there is no row with this key, and the table generates its own keys: POST the row"
                        )
                        {
                            Revision = rejected.Revision,
                        }
                        : Rejections.Precondition(request.Options, rejected.Revision, currentRevision)
                );
            default:
                throw Expect.Unhandled(outcome);
        }
    }

    /// <summary>
    /// The request's field to name in the error: <c>lease</c> if the put failed because of it, and otherwise null.
    /// </summary>
    public override string? FieldOf(Outcome.Failed failed) => Rejections.LeaseField(failed);

    /// <summary>
    /// Rejects an imported key that the cluster may still generate, because a later insert would overwrite its row.
    /// </summary>
    private Problem? CheckImportedKey(RequestContext request, Table found)
    {
        if (!IsImport || found.Definition.Key != TableKey.Revision)
        {
            return null;
        }

        using var rows = request.ReadRows();
        var current = Notes.LastGeneratedKeyOf(rows);
        var isPast =
            key.Length == RevisionDigits
            && long.TryParse(key, NumberStyles.None, CultureInfo.InvariantCulture, out var revision)
            && revision <= current;
        return isPast
            ? null
            : new Problem(
                ProblemCode.Conflict,
                $"the keys of {found.Name} are revisions, and this key is not a revision up to {current}, so a later "
                    + "insert could replace the row; nothing was done. Import the rows into a table whose keys are "
                    + "given by the client",
                "key"
            );
    }
}
