using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Runs a transaction that only reads on one view of the local rows, without going through the log.</summary>
internal static class TransactionQuery
{
    // The limits for a read whose response is stored under its idempotency key.
    private const int MaxStoredRows = 256;
    private const int MaxStoredBytes = 64 << 10;
    private const int MaxBytesCompared = 8 << 20;

    /// <summary>
    /// Whether a transaction should run here rather than through the log. That holds if it only reads, with one
    /// exception: a small read with an idempotency key goes through the log, which stores its response, so that a retry
    /// gets the same one. A large read is simply repeated by a retry, which does no harm.
    /// </summary>
    public static bool AppliesTo(RequestContext request, TransactionInput input)
    {
        if (!input.OnlyReads)
        {
            return false;
        }

        // Storing a response counts as a write. A caller with a limit on written bytes must not use it up by reads.
        var wantsStoredResponse =
            request.Options.IdempotencyKey is not null && request.Caller?.Limits.WriteBytes is null;
        return !wantsStoredResponse || IsTooLargeToStore(request, input);
    }

    private static bool IsTooLargeToStore(RequestContext request, TransactionInput input)
    {
        using var rows = request.ReadRows();
        if (TransactionWrite.Bind(request, input, rows, out var transaction) is not null)
        {
            // The transaction does not fit its tables' definitions, so it can't be measured. The write path handles it.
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

    /// <summary>
    /// Runs the transaction, and yields its thread whenever its time slice (<paramref name="pace"/>) is used up.
    /// </summary>
    public static async ValueTask<Result> RunAsync(
        RequestContext request,
        TransactionInput input,
        IRowReader view,
        Pace pace
    )
    {
        var bindError = TransactionWrite.Bind(request, input, view, out var transaction);
        // A read that yields holds rows while it waits. So it is also rejected if the budget for such rows is used up.
        if ((bindError ?? Rejections.OfWaitingRows(request.Node)) is { } problem)
        {
            return new Result.Rejected(problem);
        }

        var read = new ReadTransaction(transaction, request.Options.Fences, view);
        foreach (var _ in read.Steps())
        {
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
