using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// A write that resolves a conflict in a shared table: it replaces exactly the versions that the client has read.
/// </summary>
/// <param name="value">The new value; null to delete the row.</param>
/// <param name="context">The token that identifies the versions which the client has read.</param>
internal sealed class SharedResolution(string table, byte[] key, JsonElement? value, string context) : TableWrite(table)
{
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckRow(request, caller, TableName, key);

    protected override Plan Prepare(RequestContext request, Table found, DefaultsContext moment)
    {
        var row = Array.Empty<byte>();
        if (value is { } json && RowInput.Read(found.Definition, json, moment, out row) is { } inputError)
        {
            return Plan.Reject(Rejections.OfInput(inputError));
        }

        if (CheckLength(request, row) is { } rejected)
        {
            return Plan.Reject(rejected);
        }

        // The context decodes to the version vector that the client has seen. It is valid for one row only.
        if (ContextToken.Read(context, SharedRows.RecordKeyOf(found.Name, key)) is not { } seen)
        {
            return Plan.Reject(
                Problem.Malformed(
                    HeaderNames.Resolve,
                    $"{HeaderNames.Resolve} is not a valid context for this row: read the row with ?conflicts=true to "
                        + "get one"
                )
            );
        }

        if (found.Definition.Sites.IsEmpty)
        {
            return Plan.Reject(
                new Problem(
                    ProblemCode.TableConflict,
                    $"{found.Name} is no longer shared; nothing was done",
                    HeaderNames.Resolve
                )
            );
        }

        // The version gets its stamp when the entry is applied, because another write may be applied first.
        var resolution = SharedRecord.Resolve(key, seen, value is null ? (ReadOnlyMemory<byte>?)null : row);
        return Plan.Propose(EntryCodec.EncodeTransaction(ToTransaction(request, found, resolution)));
    }

    protected override bool MayHaveCaused(Outcome first) =>
        first
            is Outcome.Transacted { Results: [OperationResult.Merged or OperationResult.Ranged] }
                or Outcome.Failed { Kind: not FailureKind.ConflictOpen }
                or Outcome.Fenced;

    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        // The request's condition has failed, and the transaction has read the row instead. Revision 0 means no row.
        if (outcome is Outcome.Transacted { Succeeded: false, Results: [OperationResult.Ranged current] })
        {
            var rowRevision = current.Rows is [var row] ? row.Revision : 0;
            return new Result.Rejected(Rejections.Precondition(request.Options, outcome.Revision, rowRevision));
        }

        if (outcome is not Outcome.Transacted { Succeeded: true } done)
        {
            throw Expect.Unhandled(outcome);
        }

        if (value is null)
        {
            return new Result.Deleted(done.Revision);
        }

        using var rows = request.ReadRows();
        // The outcome lacks the row's version, so it is read back. If that history is compacted already, report 1.
        var version = done.Revision < rows.OldestRevision ? null : rows.Get(TableName, key, done.Revision)?.Version;
        return new Result.Written(done.Revision, version ?? 1, Existed: true);
    }

    // If the request's condition fails, the transaction reads the row instead, so that the error can report its
    // revision. The range from the key to the key plus a zero byte has only that row.
    private Transaction ToTransaction(RequestContext request, Table found, SharedRecord resolution) =>
        new(
            Requires: found.Requirement is { } requirement ? [requirement] : [],
            If: Condition.From(found.Name, key, request.Options.When) is { } condition ? [condition] : [],
            Then: [new Operation.MergeRow(found.Name, resolution.ToArray())],
            Else: [new Operation.Range(found.Name, key, (byte[])[.. key, 0], Limit: 1, KeysOnly: true)]
        );
}
