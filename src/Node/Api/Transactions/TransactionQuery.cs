using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Runs a transaction that only reads on one view of the local rows, without going through the log.</summary>
internal static class TransactionQuery
{
    // With an idempotency key, a read within these limits goes through the log, so that its response is stored.
    private const int MaxStoredRows = 256;
    private const int MaxStoredBytes = 64 << 10;
    private const int MaxBytesCompared = 8 << 20;

    /// <summary>
    /// Whether a transaction should run here rather than through the log. Under an idempotency key, a small response is
    /// stored by the log and returned again to a retry. A large one is read again, which does no harm.
    /// </summary>
    public static bool AppliesTo(RequestContext request, TransactionInput input)
    {
        if (!input.OnlyReads)
        {
            return false;
        }

        // A caller with a limit on its writes stores no response, or its reads would count against that limit.
        var wantsStoredResponse =
            request.Options.IdempotencyKey is not null && request.Caller?.Limits.WriteBytes is null;
        return !wantsStoredResponse || IsTooLargeToStore(request, input);
    }

    private static bool IsTooLargeToStore(RequestContext request, TransactionInput input)
    {
        using var rows = request.ReadRows();
        if (TransactionWrite.Bind(request, input, rows, out var transaction) is not null)
        {
            // The transaction does not fit its tables' definitions. It is left to the path of writes.
            return false;
        }

        // Run it step by step, only until it exceeds a limit. Bytes is the size of the response so far, and BytesFound
        // that of the single rows which it has read, for its conditions too.
        var read = new ReadTransaction(transaction, request.Options.Fences, rows);
        return read.Steps()
            .Any(_ =>
                read.RowsScanned > MaxStoredRows || read.Bytes > MaxStoredBytes || read.BytesFound > MaxBytesCompared
            );
    }

    /// <summary>Runs the transaction, and yields to other reads when it takes long.</summary>
    public static async ValueTask<Result> RunAsync(
        RequestContext request,
        TransactionInput input,
        IRowReader view,
        Pace pace
    )
    {
        var bindError = TransactionWrite.Bind(request, input, view, out var transaction);
        // The second check rejects the read while waiting requests have used up the memory for rows.
        if ((bindError ?? Rejections.OfWaitingRows(request.Node)) is { } problem)
        {
            return new Result.Rejected(problem);
        }

        var read = new ReadTransaction(transaction, request.Options.Fences, view);
        foreach (var _ in read.Steps())
        {
            // This read has used up its time slice.
            if (pace.IsLate)
            {
                await pace.YieldAsync(read.Bytes, request.Aborted);
            }
        }

        return read.Outcome is Outcome.Transacted transacted
            ? new Result.Transacted(input, transacted)
            : new Result.Rejected(
                Rejections.Of(read.Outcome, new TransactionWrite(input), request.Options, request.Caller)!
            );
    }
}
