using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Replication.Leaderless;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Api;

/// <summary>
/// Serves the only kind of transaction that a table without a leader accepts: unconditional additions to the sum
/// columns of one row, in a table with <c>"conflicts":"merge"</c>.
/// </summary>
internal static class ReplicaTransaction
{
    /// <summary>Returns the table if the transaction is of this kind; otherwise null.</summary>
    public static Table? TableOf(RequestContext request, TransactionInput input)
    {
        if (input is not { If: [], Else: [], Then: [{ Parsed: Operation.Add first }, ..] })
        {
            return null;
        }

        var table = RequestRouter.Leaderless(request.Node, first.Table);
        return table is { Definition.Conflicts: ConflictRule.Merge } && AllAddToRowOf(first, input) ? table : null;
    }

    /// <summary>Runs the transaction, and responds in the same form as a table with a leader.</summary>
    /// <param name="request">The request.</param>
    /// <param name="table">What <see cref="TableOf"/> has found.</param>
    /// <param name="input">The transaction.</param>
    /// <param name="body">The request's body, in case it is forwarded to an owner of the row.</param>
    /// <param name="retry">What the client reports about earlier attempts; null if it reports nothing.</param>
    public static async ValueTask RunAsync(
        RequestContext request,
        Table table,
        TransactionInput input,
        byte[] body,
        RetryInfo? retry
    )
    {
        var adds = input.Then.Select(static one => (Operation.Add)one.Parsed).ToList();
        var steps = adds.ConvertAll(static add => new RowStep(StepKind.Add, add.Column ?? "", add.Amount));
        var inputError = steps
            .Select((step, at) => RowSteps.Check(table.Definition, step)?.In(input.Then[at].Path))
            .OfType<ValidationError>()
            .FirstOrDefault();
        RowOptions options = default;
        var problem =
            RequestAccess.CheckTransaction(request, input)
            ?? ReplicaOptions.OfWrite(request, table, n: null, out options)
            ?? (inputError is null ? null : Rejections.OfInput(inputError))
            ?? ReplicaRowRequests.CheckSteps(request, steps, retry);
        if (problem is not null)
        {
            await request.RejectAsync(problem);
            return;
        }

        // In a placed table, a node that does not own the row hands the request to an owner, which then responds.
        if (await OwnerForwarding.TryAsync(request, table, adds[0].Key.ToArray(), body))
        {
            return;
        }

        var write = ReplicaRowRequests.BuildWrite(request, table, steps) with { Retry = retry };
        var outcome = await ReplicaRowRequests.WriteAsync(request, table, adds[0].Key.ToArray(), write, options);
        // Sums has the new value of the column after each addition.
        await request.RespondAsync(
            outcome is RowOutcome.Written { Sums: { } sums, Row.Version: var version }
                ? new Result.Transacted(
                    input,
                    new Outcome.Transacted(
                        request.Node.Store.Applied.Revision,
                        Succeeded: true,
                        [.. sums.Select(sum => new OperationResult.Added(sum, version))]
                    )
                )
                : new Result.Rejected(ReplicaRejections.Of(outcome))
        );
    }

    private static bool AllAddToRowOf(Operation.Add first, TransactionInput input) =>
        input.Then.All(one =>
            one.Parsed is Operation.Add add && add.Table == first.Table && add.Key.Span.SequenceEqual(first.Key.Span)
        );
}
