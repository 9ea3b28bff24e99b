using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Api;

/// <summary>
/// A write that resolves a conflict in a shared table: it replaces exactly the versions that the client has read.
/// </summary>
/// <param name="table">The table.</param>
/// <param name="key">The row's key.</param>
/// <param name="value">The new value; null to delete the row.</param>
/// <param name="context">The token that identifies the versions which the client has read.</param>
internal sealed class SharedResolution(string table, byte[] key, JsonElement? value, string context) : TableWrite(table)
{
    /// <inheritdoc/>
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckRow(request, caller, TableName, key);

    /// <inheritdoc/>
    protected override Plan Prepare(RequestContext request, Table found, DefaultsContext moment)
    {
        var row = Array.Empty<byte>();
        if (value is { } json && RowInput.Read(found.Definition, json, moment, out row) is { } fault)
        {
            return Plan.Reject(Rejections.OfInput(fault));
        }

        if (CheckLength(request, row) is { } rejected)
        {
            return Plan.Reject(rejected);
        }

        if (ContextToken.Read(context, SharedRows.KeyOf(found.Name, key)) is not { } seen)
        {
            return Plan.Reject(
                Problem.Malformed(
                    HeaderNames.Resolve,
                    $"{HeaderNames.Resolve} is no context of this row: ?conflicts=true shows it"
                )
            );
        }

        if (found.Definition.Sites.IsEmpty)
        {
            return Plan.Reject(
                new Problem(
                    ProblemCode.TableConflict,
                    $"{found.Name} is shared no longer; nothing was done",
                    HeaderNames.Resolve
                )
            );
        }

        // The version gets its stamp when the entry is applied, because another write may be applied first.
        return Plan.Propose(
            EntryCodec.EncodeTransactionWithFormat(
                EntryFormats.OfSharedTables,
                // If the condition fails, the transaction reads the row instead, so that the error can report its
                // revision.
                new Transaction(
                    found.Requirement is { } requirement ? [requirement] : [],
                    Condition.From(found.Name, key, request.Options.When) is { } condition ? [condition] : [],
                    [
                        new Operation.MergeRow(
                            found.Name,
                            SharedRecord.Resolve(key, seen, value is null ? (ReadOnlyMemory<byte>?)null : row).ToArray()
                        ),
                    ],
                    [new Operation.Range(found.Name, key, (byte[])[.. key, 0], Limit: 1, KeysOnly: true)]
                )
            )
        );
    }

    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        if (outcome is Outcome.Transacted { Succeeded: false, Results: [OperationResult.Ranged current] })
        {
            return new Result.Rejected(
                Rejections.Precondition(request.Options, outcome.Revision, current.Rows is [var row] ? row.Revision : 0)
            );
        }

        if (outcome is not Outcome.Transacted { Succeeded: true } done)
        {
            throw new InvariantException($"no answer for {outcome}");
        }

        if (value is null)
        {
            return new Result.Deleted(done.Revision);
        }

        using var rows = request.Node.Store.Read();
        var version = done.Revision < rows.OldestRevision ? null : rows.Get(TableName, key, done.Revision)?.Version;
        return new Result.Written(done.Revision, version ?? 1, Existed: true);
    }
}
