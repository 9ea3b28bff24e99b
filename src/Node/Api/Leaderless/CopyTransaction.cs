using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Replication.Leaderless;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Api;

/// <summary>
/// Serves the only kind of transaction that a table without a leader accepts: unconditional additions to the sum
/// columns of one merged row.
/// </summary>
internal static class CopyTransaction
{
    /// <summary>Returns the table if the transaction is of this kind; otherwise null.</summary>
    public static Table? TableOf(RequestContext request, TransactionInput input) =>
        input is { If: [], Else: [], Then: [{ Stated: Operation.Add first }, ..] }
        && RequestRouter.Leaderless(request.Node, first.Table) is { Definition.Conflicts: ConflictRule.Merge } table
        && input.Then.All(
            one => one.Stated is Operation.Add add && add.Table == first.Table
                && add.Key.Span.SequenceEqual(first.Key.Span))
            ? table
            : null;

    /// <summary>Runs the transaction, and responds in the same form as a table with a leader.</summary>
    /// <param name="request">The request.</param>
    /// <param name="table">What <see cref="TableOf"/> has found.</param>
    /// <param name="input">The transaction.</param>
    /// <param name="body">The request's body, in case it is forwarded to an owner of the row.</param>
    /// <param name="repetition">What the client reports about earlier attempts; null if it reports nothing.</param>
    public static async ValueTask RunAsync(
        RequestContext request, Table table, TransactionInput input, byte[] body, Repetition? repetition)
    {
        var adds = input.Then.Select(static one => (Operation.Add)one.Stated).ToList();
        var steps = adds.ConvertAll(static add => new RowStep(StepKind.Add, add.Column ?? "", add.Amount));
        var fault = steps.Select((step, at) => RowSteps.Check(table.Definition, step)?.In(input.Then[at].Place))
            .OfType<Fault>().FirstOrDefault();
        RowOptions options = default;
        var problem = RequestAccess.OfTransaction(request, input)
            ?? CopyOptions.OfWrite(request, table, n: null, out options)
            ?? (fault is null ? null : Refusals.OfInput(fault))
            ?? CopyRowRequests.CheckSteps(request, steps, repetition);
        if (problem is not null)
        {
            await request.RefuseAsync(problem);
            return;
        }

        if (await HolderForwarding.TryAsync(request, table, adds[0].Key.ToArray(), body))
        {
            return;
        }

        var write = CopyRowRequests.Change(request, table, steps) with { Repetition = repetition };
        var outcome = await CopyRowRequests.WriteAsync(request, table, adds[0].Key.ToArray(), write, options);
        await request.AnswerAsync(outcome is RowOutcome.Written { Sums: { } sums, Row.Version: var version }
            ? new Result.Transacted(input, new Outcome.Transacted(
                request.Node.Store.Applied.Revision, Succeeded: true,
                [.. sums.Select(sum => new OperationResult.Added(sum, version))]))
            : new Result.Refused(CopyRefusals.Of(outcome)));
    }
}
