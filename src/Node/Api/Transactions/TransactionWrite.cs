using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// A transaction of the HTTP API that goes through the log. The write path calls the steps of a <see cref="Write"/> in
/// this order: <c>Authorize</c>; <c>DecideAsync</c>, which proposes the entry that <c>Prepare</c> encodes; and
/// <c>Conclude</c>, which turns the outcome into a result.
/// </summary>
/// <remarks>
/// Deleting a large range row by row would delay all other writes. So a transaction that ends with such a delete may be
/// proposed as a <see cref="Clearing"/>. <see cref="RangePlanner"/> covers the rest.
/// </remarks>
internal sealed class TransactionWrite(TransactionInput input) : Write
{
    /// <summary>Whether it may attach rows to an existing lease, whose end then removes them all at once.</summary>
    public override bool PutsOnLease => NamesLease(input);

    /// <summary>Whether it may remove any number of rows, each of which uses disk space as history.</summary>
    public override bool RemovesMany => DeletesRange(input);

    public override int? Part => 0;

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        RequestAccess.CheckTransaction(request, input);

    /// <summary>Proposes the transaction on the leader, unless applying it would be too much work.</summary>
    public override async ValueTask<Decision> DecideAsync(
        RequestContext request,
        IdempotencyOptions? key,
        Deadline deadline
    )
    {
        if (await WriteWorkLimits.CheckInputsAsync(request, [input], deadline) is not { } problem)
        {
            return await base.DecideAsync(request, key, deadline);
        }

        // It exceeds the limit now, but an earlier attempt may have been applied. A retry then gets the outcome that is
        // stored under its idempotency key, instead of the rejection.
        var earlier = key is null ? null : await Proposals.CatchUpAsync(request, key, deadline);
        return earlier ?? new Decision(Proposal: null, Rejection: problem);
    }

    public override Plan Prepare(RequestContext request)
    {
        using var rows = request.ReadRows();
        if ((Bind(request, input, rows, out var transaction) ?? CheckTableCount(transaction)) is { } problem)
        {
            return Plan.Reject(problem);
        }

        var clearing = AsClearing(request, transaction);
        return Plan.Propose(
            clearing is null ? EntryCodec.EncodeTransaction(transaction) : EntryCodec.EncodeTransaction(clearing)
        );
    }

    /// <summary>Whether an operation of either branch names a lease.</summary>
    public static bool NamesLease(TransactionInput input) =>
        input.Then.Any(static one => one.Lease.Id > 0) || input.Else.Any(static one => one.Lease.Id > 0);

    /// <summary>Whether an operation of either branch deletes a range.</summary>
    public static bool DeletesRange(TransactionInput input) =>
        input.Then.Any(IsRangeDelete) || input.Else.Any(IsRangeDelete);

    private static Problem? CheckTableCount(Transaction transaction) =>
        transaction.Requires.Length <= Transaction.MaximumRequirements
            ? null
            : new Problem(
                ProblemCode.TooLarge,
                $"the transaction names more than {Transaction.MaximumRequirements} tables; nothing was done",
                "body"
            );

    private static bool IsRangeDelete(OperationInput operation) => operation is DeleteRangeInput;

    /// <summary>
    /// Converts a transaction that only reads and then deletes a large range into a clearing. Returns null for any
    /// other transaction.
    /// </summary>
    private static Clearing? AsClearing(RequestContext request, Transaction transaction)
    {
        if (
            transaction.Then is not [.. var first, Operation.DeleteRange last]
            || !first.All(operation => operation is Operation.Get or Operation.Range)
            || !transaction.Else.IsEmpty
        )
        {
            return null;
        }

        var range = new KeyRange(last.Start, last.End);
        // Measure returns null for a range that is small enough to delete row by row.
        return RangeRemoval.Measure(request.Node, last.Table, range) is { } size
            ? new Clearing(transaction with { Then = [.. first] }, last.Table, range, size)
            : null;
    }

    /// <summary>Binds a transaction to its tables' current definitions and the current time, and encodes it.</summary>
    public static Plan Prepare(RequestContext request, TransactionInput input)
    {
        using var rows = request.ReadRows();
        return (Bind(request, input, rows, out var transaction) ?? CheckTableCount(transaction)) is { } problem
            ? Plan.Reject(problem)
            : Plan.Propose(EntryCodec.EncodeTransaction(transaction));
    }

    /// <summary>
    /// Binds a transaction to its tables' definitions in a view of the rows, and to the current time.
    /// </summary>
    /// <returns>The rejection; null if <paramref name="transaction"/> is valid.</returns>
    public static Problem? Bind(
        RequestContext request,
        TransactionInput input,
        IRowReader rows,
        out Transaction transaction
    )
    {
        transaction = Transaction.Of();
        var tables = new Dictionary<string, Table>(StringComparer.Ordinal);
        foreach (var (name, path) in input.Tables())
        {
            if (request.Node.Definitions.Find(rows, name, rows.Position.Revision) is not { } table)
            {
                return TableChecks.Absent(name, $"{path}.table") with { Revision = rows.Position.Revision };
            }

            if (table.Definition.Leaderless is not null)
            {
                return TableChecks.NeedsLeader(name, $"{path}.table");
            }

            tables.Add(name, table);
        }

        var fault = input.Bind(tables, request.CaptureMoment(), out transaction);
        var usesSharedTable = tables.Values.Any(static table => !table.Definition.Sites.IsEmpty);
        if (usesSharedTable)
        {
            // Tables that are shared with other clusters have two more limits: on the number of items in a row's sets
            // and maps, which patches can raise, and on the disk space that the other clusters need to apply the
            // transaction.
            fault ??=
                SharedLimits.CheckBranch(rows, tables, transaction.Then, SharedLimits.MaxItems)
                ?? SharedLimits.CheckBranch(rows, tables, transaction.Else, SharedLimits.MaxItems);
            if (fault is null)
            {
                return request.Node.Sites.CheckSize(rows, tables.Values, transaction);
            }
        }

        return fault is null ? null : Rejections.OfInput(fault);
    }

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        new Result.Transacted(input, outcome as Outcome.Transacted ?? throw Expect.Unhandled(outcome));

    public override string? FieldOf(Outcome.Failed failed) => FieldOf(failed, input);

    /// <summary>The path of the failed operation in the request body; null when no operation failed.</summary>
    public static string? FieldOf(Outcome.Failed failed, TransactionInput input)
    {
        var branch = failed.InElse ? input.Else : input.Then;
        return failed.Operation >= 0 && failed.Operation < branch.Length ? branch[failed.Operation].Path : null;
    }
}
