using System.Text.Json;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Merges JSON into a row (RFC 7396).</summary>
internal sealed class RowPatch(string table, byte[] key, JsonElement json) : TableWrite(table)
{
    /// <summary>A patch as the cluster can apply it. No patch may end the way back to 0.2.0.</summary>
    public static Operation.Patch ForCluster(RequestContext request, Operation.Patch patch) =>
        patch.Missing.IsEmpty || request.Node.Consensus.Status.StateVersion >= EntryFormats.OfPatchedDefaults
            ? patch
            : patch with { Missing = default };

    /// <inheritdoc/>
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.OfRow(request, caller, TableName, key);

    /// <inheritdoc/>
    protected override Plan Prepare(RequestContext request, Table found, Moment moment)
    {
        if (PatchInput.Read(found.Definition, json, out var value) is { } fault)
        {
            return Plan.Refuse(Refusals.OfInput(fault));
        }

        using var rows = request.Node.Store.Read();
        var patch = new Operation.Patch(found.Name, key, value, MustExist: true, KeepNulls: !found.Definition.IsFree);
        patch = ForCluster(request, patch with { Missing = PatchInput.MissingFor(found.Definition, json) });
        return SharedLimits.CheckPatches(rows, found.Definition, [patch], SharedLimits.MostItems) is { } many
            ? Plan.Refuse(Refusals.OfInput(many))
            : Propose(found, key, [Condition.From(found.Name, key, request.Options.When)], patch);
    }

    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome) => outcome switch
    {
        Outcome.Transacted { Succeeded: true, Results: [OperationResult.Patched { Found: true } patched] } done =>
            new Result.Written(done.Revision, patched.Version),
        Outcome.Transacted { Succeeded: true } absent => new Result.Refused(Refusals.Absent(absent.Revision)),
        Outcome.Transacted { Succeeded: false } refused =>
            new Result.Refused(Refusals.Precondition(request.Options, refused.Revision, RowRevisionOf(refused))),
        _ => throw new InvariantException($"no answer for {outcome}"),
    };
}
