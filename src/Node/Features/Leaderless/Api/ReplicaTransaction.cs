using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Serves the only kind of transaction that a table without a leader accepts: unconditional additions to the sum
/// columns of one row, in a table with <c>"conflicts":"merge"</c>.
/// </summary>
internal static class ReplicaTransaction
{
    /// <summary>Returns the table if the transaction is of this kind; otherwise null.</summary>
    public static Table? TableOf(RequestContext request, TransactionInput input)
    {
        // It must have no conditions and no else branch, and start with an addition, which names the row.
        if (input is not { If: [], Else: [], Then: [{ Parsed: Operation.Add first }, ..] })
        {
            return null;
        }

        var table = RequestRouter.Leaderless(request.Node, first.Table);
        return table is { Definition.Conflicts: ConflictRule.Merge } && AllAddToRowOf(first, input) ? table : null;
    }

    /// <summary>Runs the transaction, and responds in the same form as a table with a leader.</summary>
    /// <param name="table">What <see cref="TableOf"/> has found.</param>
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
        var adds = input.Then.Select(static operation => (Operation.Add)operation.Parsed).ToList();
        var steps = adds.ConvertAll(static add => new RowStep(StepKind.Add, add.Column ?? "", add.Amount));
        var inputError = FindInvalidStep(table, steps, input);
        RowOptions options = default;
        var problem =
            RequestAccess.CheckTransaction(request, input)
            ?? StoredBytes.RejectLeaderless(request, table.Name, adds[0].Key)
            ?? RequestedQuorums.OfWrite(request, table, n: null, out options)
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
        await request.RespondAsync(ResultOf(request, input, outcome));
    }

    /// <summary>The error of the first invalid step, with the JSON path of its operation; null for none.</summary>
    private static ValidationError? FindInvalidStep(Table table, List<RowStep> steps, TransactionInput input)
    {
        for (var index = 0; index < steps.Count; index++)
        {
            if (input.Then[index].Lease.TtlMs > 0)
            {
                const string Detail =
                    "is allowed in a transaction only for a table with a leader: give this table a default ttl instead";
                return new ValidationError("ttl", Detail).In(input.Then[index].Path);
            }

            if (RowSteps.Check(table.Definition, steps[index]) is { } error)
            {
                return error.In(input.Then[index].Path);
            }
        }

        return null;
    }

    /// <summary>Converts the write's outcome. Its <c>Sums</c> has the column's new value after each addition.</summary>
    private static Result ResultOf(RequestContext request, TransactionInput input, RowOutcome outcome)
    {
        if (outcome is not RowOutcome.Written { Sums: { } sums } written)
        {
            return new Result.Rejected(ReplicaRejections.Of(outcome));
        }

        var version = written.Row.Version;
        return new Result.Transacted(
            input,
            new Outcome.Transacted(
                request.Node.Store.Applied.Revision,
                Succeeded: true,
                [.. sums.Select(sum => new OperationResult.Added(sum, version))]
            )
        );
    }

    private static bool AllAddToRowOf(Operation.Add first, TransactionInput input) =>
        input.Then.All(operation =>
            operation.Parsed is Operation.Add add
            && add.Table == first.Table
            && add.Key.Span.SequenceEqual(first.Key.Span)
        );
}
