using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Merges JSON into a row (RFC 7396).</summary>
internal sealed class RowPatch(string table, byte[] rowKey, JsonElement json) : TableWrite(table)
{
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckRow(request, caller, TableName, rowKey);

    /// <summary>
    /// A stand-in for the operation, from which the base class estimates the cost of applying it. An empty patch is
    /// enough, because that cost depends on the length of the stored row.
    /// </summary>
    protected override Operation RowRewrite => new Operation.Patch(TableName, rowKey, Value: default, MustExist: true);

    /// <summary>Validates the patch against the table's definition, and builds the transaction.</summary>
    protected override Plan Prepare(RequestContext request, Table found, DefaultsContext moment)
    {
        // Steps other than set and remove are for leaderless tables. HasObjects is true for every table but kv.
        if (json.ValueKind == JsonValueKind.Array && TableNames.HasObjects(found.Name) && !PathPatchInput.Matches(json))
        {
            return Plan.Reject(
                Problem.Malformed(
                    "body",
                    "body is a list without a set or remove step. JSON Patch is not supported. "
                        + "Any other step needs a leaderless table with merge, "
                        + $"and {found.Name} has a leader: "
                        + "send a merge patch, which is an object, or a transaction with add"
                )
            );
        }

        // Bind fills in the patch's value.
        var patch = new Operation.Patch(found.Name, rowKey, Value: default, MustExist: true);
        if (PatchInput.Bind(found.Definition, json, ref patch) is { } fault)
        {
            return Plan.Reject(Rejections.OfInput(fault));
        }

        // In a table that clusters share and merge column by column, a row's sets and maps have a size limit.
        using var rows = request.ReadRows();
        return SharedLimits.CheckPatches(rows, found.Definition, [patch], SharedLimits.MaxItems) is { } tooMany
            ? Plan.Reject(Rejections.OfInput(tooMany))
            : Propose(found, rowKey, [Condition.From(found.Name, rowKey, request.Options.When)], patch);
    }

    /// <summary>
    /// Builds the response. <c>Succeeded</c> says whether the request's precondition held, and <c>Found</c> whether the
    /// row existed.
    /// </summary>
    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted { Succeeded: true, Results: [OperationResult.Patched { Found: true } patched] } done =>
                new Result.Written(done.Revision, patched.Version),
            Outcome.Transacted { Succeeded: true } absent => new Result.Rejected(Rejections.Absent(absent.Revision)),
            Outcome.Transacted { Succeeded: false } rejected => new Result.Rejected(
                Rejections.Precondition(request.Options, rejected.Revision, RowRevisionOf(rejected))
            ),
            _ => throw Expect.Unhandled(outcome),
        };
}
