using System.Collections.Immutable;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Api;

/// <summary>
/// Estimates the processor time that applying a write will take, and rejects writes that need too much. All nodes apply
/// entries one after the other, so a slow transaction stalls every write of the cluster. Work is measured in the bytes
/// that could be committed in the same time.
/// </summary>
/// <remarks>
/// <c>TransactionWork</c> does the measuring: it goes through the rows that a transaction would touch, step by step,
/// and changes nothing. That can take long, so it shares the threads of long reads, and yields by a <c>Pace</c>. The
/// result has three uses: to reject the write, to weigh it in the write throttle (<see cref="WriteCost.Work"/>),
/// and to charge the caller's rate limits.
/// </remarks>
internal static class WriteWorkLimits
{
    /// <summary>Scanning a row takes about as long as committing this many bytes.</summary>
    private const int BytesPerRow = 16;

    /// <summary>Reading this many bytes takes about as long as committing one.</summary>
    private const int ReadBytesPerByte = 16;

    private static readonly Problem _tooMuch = new(
        ProblemCode.TooLarge,
        "the comparisons, ranges and repeated changes of this write would scan more than 1,000,000 rows together, "
            + "where a long row counts as several and rows that were just deleted count too; nothing was done: use "
            + "fewer or smaller ranges, or several requests"
    );

    /// <summary>The error for a transaction whose <see cref="ParsedRows"/> exceed their limit.</summary>
    public static Problem ParsesTooMuch { get; } =
        new(
            ProblemCode.TooLarge,
            "this write would parse more than 4 MiB of stored rows, to change or compare their columns, and all other "
                + "writes would wait for that; nothing was done: split it into several requests"
        );

    /// <summary>The error for a write whose check was not scheduled in time.</summary>
    public static Problem Busy { get; } =
        new(
            ProblemCode.Overloaded,
            "this node could not check the write in time, because it is busy with other long reads; nothing was done"
        )
        {
            Retryable = true,
        };

    /// <summary>
    /// Measures the transactions of a request, sharing time with other long reads, and records the result in
    /// <see cref="WriteCost.Work"/>. It charges the caller for the rows that are compared or rewritten.
    /// </summary>
    /// <param name="batch">
    /// The items that the transactions stand for; null for a single transaction. Each is told what it parses, because
    /// that limit applies to an item, and not to the batch.
    /// </param>
    /// <returns>Why they must not be proposed; null when they may.</returns>
    public static async ValueTask<Problem?> CheckAsync(
        RequestContext request,
        IReadOnlyList<Transaction> transactions,
        Deadline deadline,
        BatchItem[]? batch = null
    )
    {
        // This keeps ChargeAsync from measuring the write a second time.
        _ = request.Cost.TryCharge();
        if (!TransactionWork.MayTakeLong(transactions))
        {
            return null;
        }

        // A caller with limits pays for the rows, so all its writes are measured.
        var isSampled =
            request.Caller is not { Limits.IsEmpty: false }
            && transactions is [var only]
            && TransactionWork.ReadsFewRows(only);
        if (isSampled && !request.Node.RowLengths.ShouldMeasure())
        {
            return null;
        }

        using var rows = ReadWithoutCharge(request);
        var work = new TransactionWork(rows);
        var pace = request.BeginRead(checksWrite: true);
        if (transactions.Any(TransactionWork.ScansRanges))
        {
            // Even the first step of a scan can pass any number of tombstones.
            await pace.YieldAsync(request.Aborted);
        }

        Problem? problem = null;
        // Each item is one step of the measurement. The extra first one makes the loop check the deadline before any
        // work.
        foreach (var _ in transactions.SelectMany(work.Add).Prepend(true))
        {
            // The maximum applies only to the part of the work that a short request can multiply (Limited), as by
            // naming one range a hundred times. Other limits bound the rest.
            problem =
                deadline.IsExpired ? Busy
                : work.Limited > TransactionWork.Maximum ? _tooMuch
                : batch is null && work.Parsed is [{ IsTooMuch: true }] ? ParsesTooMuch
                : null;
            if (problem is not null)
            {
                break;
            }

            if (pace.IsLate)
            {
                await pace.YieldAsync(request.Aborted);
            }
        }

        await pace.EndAsync();
        Record(request, work, isRejected: problem is not null);
        for (var at = 0; batch is not null && at < work.Parsed.Count; at++)
        {
            batch[at].Parsed = work.Parsed[at];
        }

        if (isSampled)
        {
            request.Node.RowLengths.Record(isLong: work.ReadBytes / ReadBytesPerByte > WriteThrottle.Small);
        }

        return problem;
    }

    /// <summary>
    /// Charges a caller with limits for the rows of a write that <see cref="CheckAsync"/> has not seen. Every proposal
    /// passes here, so that no kind of write is free. It rejects nothing.
    /// </summary>
    /// <param name="transaction">The transaction, encoded and without an envelope.</param>
    public static ValueTask ChargeAsync(RequestContext request, ReadOnlyMemory<byte> transaction, Deadline deadline)
    {
        if (request.Caller is not { Limits.IsEmpty: false } || !request.Cost.TryCharge())
        {
            return default;
        }

        return TransactionWork.Decode(transaction.Span) is { } decoded && TransactionWork.MayTakeLong([decoded])
            ? MeasureAsync(request, decoded, deadline)
            : default;
    }

    /// <summary>
    /// Examines a write that may remove many rows, scheduled among the long reads. Applying it will scan the same keys
    /// again, so they are recorded as the request's work.
    /// </summary>
    public static async ValueTask<ExaminedWrite> ExamineRemovalAsync(
        RequestContext request,
        Func<ExaminedWrite> examine,
        Deadline deadline
    )
    {
        var pace = request.BeginRead(checksWrite: true);
        await pace.YieldAsync(CancellationToken.None);

        // The store counts the keys that it passes, so the difference is what the examination has scanned.
        var before = ScannedKeys.All;
        var examined = deadline.IsExpired ? new ExaminedWrite(default, Busy, IsLarge: false) : examine();
        request.Cost.Measure((ScannedKeys.All - before) * BytesPerRow);
        await pace.EndAsync();
        return examined;
    }

    /// <summary>
    /// Like <see cref="CheckAsync"/>, for transactions that are only parsed. It first binds them: checks them against
    /// their tables' definitions, and fills in defaults. One that fails that counts as empty, and is rejected later.
    /// </summary>
    public static ValueTask<Problem?> CheckInputsAsync(
        RequestContext request,
        IReadOnlyList<TransactionInput> inputs,
        Deadline deadline,
        BatchItem[]? batch = null
    )
    {
        request.Cost.Measure(WorkOfIndexes(request.Node.Store, inputs));

        // Unconditional puts and deletes are quick, and need no measurement.
        if (inputs.All(static input => IsPlain(input) && !input.Then.Any(IsGet)))
        {
            _ = request.Cost.TryCharge();
            return default;
        }

        var transactions = new List<Transaction>();
        using (var rows = request.ReadRows())
        {
            foreach (var input in inputs)
            {
                if (IsPlain(input))
                {
                    // Skip binding, which would hold the defaults of all rows in memory together.
                    transactions.Add(Transaction.Of([.. input.Then.Select(static operation => operation.Parsed)]));
                }
                else
                {
                    var isValid = TransactionWrite.Bind(request, input, rows, out var transaction) is null;
                    transactions.Add(isValid ? transaction : Transaction.Of());
                }
            }
        }

        return CheckAsync(request, transactions, deadline, batch);
    }

    /// <summary>Measures and charges a transaction for <see cref="ChargeAsync"/>, without a maximum.</summary>
    private static async ValueTask MeasureAsync(RequestContext request, Transaction transaction, Deadline deadline)
    {
        using var rows = ReadWithoutCharge(request);
        var work = new TransactionWork(rows);
        var pace = request.BeginRead(checksWrite: true);
        foreach (var _ in work.Add(transaction).TakeWhile(_ => !deadline.IsExpired))
        {
            if (pace.IsLate)
            {
                await pace.YieldAsync(request.Aborted);
            }
        }

        await pace.EndAsync();
        Record(request, work, isRejected: false);
    }

    /// <summary>
    /// Takes a view whose reads are not charged to the caller. <see cref="Record"/> charges for the same rows, and the
    /// caller must not pay twice.
    /// </summary>
    private static IRowReader ReadWithoutCharge(RequestContext request)
    {
        var rows = request.ReadRows();
        rows.ChargeTo(new ScanCounter(request));
        return rows;
    }

    /// <summary>Records a measurement for the write throttle, and charges it to the caller.</summary>
    private static void Record(RequestContext request, TransactionWork work, bool isRejected)
    {
        // The throttle counts committed bytes, so convert three costs to those: the rows that are visited (Total), the
        // rows that are changed in part and so stored again in full (RewrittenBytes), and the rows that are read.
        var bytes = (work.Total * BytesPerRow) + work.RewrittenBytes + (work.ReadBytes / ReadBytesPerByte);
        request.Cost.Measure(bytes);

        // The caller pays for each read of a row (ExaminedBytes), and for each change. For example, three patches of
        // one row of 1 KiB cost 3 KiB (ChangedBytes). If they are rejected, they cost only the 1 KiB that the
        // measurement has read (RewrittenBytes).
        request.ChargeRows(work.ExaminedBytes, isRejected ? work.RewrittenBytes : work.ChangedBytes);
    }

    /// <summary>
    /// Estimates the work of updating secondary indexes, in bytes. Each operation that is not a get may change one
    /// entry in each index of its table. For a short row, that costs more than writing the row.
    /// </summary>
    private static long WorkOfIndexes(IStateMachine store, IReadOnlyList<TransactionInput> inputs)
    {
        var entries = 0L;
        for (var at = 0; at < inputs.Count; at++)
        {
            entries += Math.Max(EntriesOf(store, inputs[at].Then), EntriesOf(store, inputs[at].Else));
        }

        return entries * TransactionWork.OfIndexEntry * BytesPerRow;
    }

    private static int EntriesOf(IStateMachine store, ImmutableArray<OperationInput> branch)
    {
        var entries = 0;
        foreach (var operation in branch)
        {
            entries += IsGet(operation) ? 0 : store.IndexCountOf(operation.Parsed.Table);
        }

        return entries;
    }

    private static bool IsGet(OperationInput operation) => operation.Parsed is Operation.Get;

    /// <summary>Whether a transaction has no conditions, and only puts, deletes or gets single rows.</summary>
    private static bool IsPlain(TransactionInput input) =>
        input.If.IsEmpty
        && input.Else.IsEmpty
        && input.Then.All(static operation => operation.Parsed is Operation.Put or Operation.Delete or Operation.Get);

    private sealed class ScanCounter(RequestContext request) : IRowMeter
    {
        public void ChargeRows(long read, long rewritten) { }

        public void CountScanned(long rows) => request.CountScanned(rows);
    }
}
