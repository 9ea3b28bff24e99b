using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>A write of one row that is validated against its table's definition before it is proposed.</summary>
internal abstract class TableWrite(string table) : Write
{
    protected string TableName => table;

    /// <summary>
    /// The operation, if it writes the stored row again. A short request for a long row is then slow to apply, so its
    /// work is measured, and it is throttled like a large write.
    /// </summary>
    protected virtual Operation? RowRewrite => null;

    public override int? Part => 0;

    public override ValueTask<Decision> DecideAsync(
        RequestContext request,
        IdempotencyOptions? key,
        Deadline deadline
    ) =>
        RowRewrite is { } rewrite
            ? MeasureAndDecideAsync(rewrite, request, key, deadline)
            : base.DecideAsync(request, key, deadline);

    private async ValueTask<Decision> MeasureAndDecideAsync(
        Operation rewrite,
        RequestContext request,
        IdempotencyOptions? key,
        Deadline deadline
    )
    {
        // The check is called only to record the work in the request, so its verdict is not used.
        _ = await WriteWorkLimits.CheckAsync(request, [Transaction.Of(rewrite)], deadline);
        return await base.DecideAsync(request, key, deadline);
    }

    public sealed override Plan Prepare(RequestContext request)
    {
        using var rows = request.ReadRows();
        if (request.Node.Definitions.Find(rows, table, rows.Position.Revision) is not { } found)
        {
            return Plan.Reject(TableChecks.Absent(table));
        }

        if (found.Definition.Leaderless is not null)
        {
            // The table was created without a leader while this request was on its way. A retry is routed to its
            // replicas.
            return Plan.Reject(TableChecks.NeedsLeader(table, "table") with { Retryable = true });
        }

        return Prepare(request, found, request.CaptureMoment());
    }

    /// <summary>Decides what to propose.</summary>
    /// <param name="moment">The time that default values are computed from.</param>
    protected abstract Plan Prepare(RequestContext request, Table found, DefaultsContext moment);

    /// <summary>
    /// Builds a transaction that requires an unchanged table definition, and applies one operation if the conditions
    /// hold. Otherwise it reads the row's revision, for the error. Null conditions are skipped.
    /// </summary>
    protected static Plan Propose(
        Table found,
        ReadOnlyMemory<byte> key,
        ReadOnlySpan<Condition?> conditions,
        Operation operation
    )
    {
        var when = new List<Condition>();
        foreach (var condition in conditions)
        {
            if (condition is not null)
            {
                when.Add(condition);
            }
        }

        // The range from the key to the key plus a zero byte contains exactly that row.
        return Plan.Propose(
            EntryCodec.EncodeTransaction(
                new Transaction(
                    Requires: found.Requirement is { } requirement ? [requirement] : [],
                    If: [.. when],
                    Then: [operation],
                    Else: when.Count == 0
                        ? []
                        : [new Operation.Range(found.Name, key, (byte[])[.. key.Span, 0], Limit: 1, KeysOnly: true)]
                )
            )
        );
    }

    /// <summary>The revision of the row that failed the write's condition; 0 if the row did not exist.</summary>
    protected static long RowRevisionOf(Outcome.Transacted rejected) =>
        rejected.Results is [OperationResult.Ranged { Rows: [var row] }] ? row.Revision : 0;

    /// <summary>Rejects a value that is too long in its stored form.</summary>
    public static Problem? CheckLength(RequestContext request, byte[] value) =>
        value.Length <= request.Node.Options.MaxValue
            ? null
            : new Problem(
                ProblemCode.TooLarge,
                $"the row has more than {request.Node.Options.MaxValue} bytes (--max-value): "
                    + $"with all of its columns and "
                    + $"their defaults it has {value.Length}",
                "body"
            );
}
