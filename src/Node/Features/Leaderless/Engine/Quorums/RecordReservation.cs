using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Reserves memory for the large records that one request works on. A record is the stored form of a row of a table
/// without a leader. A tiny request may read one of many MiB, so the budget for request bodies does not prevent running
/// out of memory here. A node that lacks the row learns its length from the first response. If no more memory is
/// available then, the request releases what it has, queues for a larger reservation, and reads again.
/// </summary>
/// <remarks>
/// For example, the local record has 1 MiB, so 3 MiB are reserved. A response of 2 MiB is still accepted. For one of
/// 5 MiB, the reservation must grow to 15 MiB. A request calls <c>AcquireAsync</c>, then <c>TryCover</c> for the
/// records that arrive, on any thread, and starts over if <c>IsTooSmall</c> is true at the end of its read.
/// </remarks>
/// <param name="length">The length of the records, as far as this node knows.</param>
internal sealed class RecordReservation(MemoryBudget pool, ConflictRule rule, long length) : IDisposable
{
    /// <summary>Records up to this length need no reservation: the request itself uses about as much.</summary>
    public const int SmallRecordBytes = 32 << 10;

    /// <summary>A request holds three records: this node's, another replica's, and their merge.</summary>
    private const int RecordsPerRequest = 3;

    /// <summary>
    /// A record may be this many times as long as the reservation was sized for, so that replicas which differ a little
    /// cause no resizing. It then still fits next to the local record.
    /// </summary>
    private const int ToleratedLengthFactor = 2;

    /// <summary>
    /// A record with merged columns decodes to several objects for each element, so it uses this many times its length.
    /// </summary>
    private const int MergedExpansionFactor = 8;

    /// <summary>
    /// The memory that a write needs for one set element or map member, in the worst case that concurrent writes have
    /// each left their own state (branch) of the row.
    /// </summary>
    private const int BytesPerItem = 2 << 10;

    private readonly Lock _gate = new();
    private Reservation? _memory;

    /// <summary>The length of the longest record so far that needs memory.</summary>
    private long _requiredLength = length;

    /// <summary>The record length that the reservation is sized for.</summary>
    private long _coveredLength;

    // False before AcquireAsync and after Dispose. A late response must then reserve nothing, because it would leak.
    private bool _isAcquired;

    /// <summary>
    /// Whether the request has met a record for which it had no memory, so that it must call <see cref="AcquireAsync"/>
    /// and read again.
    /// </summary>
    public bool IsTooSmall
    {
        get
        {
            lock (_gate)
            {
                return _requiredLength > _coveredLength;
            }
        }
    }

    /// <summary>
    /// The maximum number of set elements and map members that a write may give a row, so that one request fits the
    /// budget.
    /// </summary>
    public static int MaxItems(MemoryBudget pool) => (int)(pool.Maximum / BytesPerItem);

    /// <summary>
    /// Waits for memory for the largest record seen so far. It holds none meanwhile, or two requests could deadlock.
    /// </summary>
    /// <returns>False if the wait was cancelled.</returns>
    public async ValueTask<bool> AcquireAsync(CancellationToken cancellation)
    {
        // Release what an earlier call has reserved.
        Dispose();
        var required = Volatile.Read(ref _requiredLength);
        Reservation? memory;
        try
        {
            memory =
                required <= SmallRecordBytes
                    ? null
                    : await pool.ReserveAsync(CostOf(required), owner: null, cancellation);
        }
        catch (OperationCanceledException)
        {
            return false;
        }

        lock (_gate)
        {
            _memory = memory;
            _coveredLength = required;
            _isAcquired = true;
            return true;
        }
    }

    /// <summary>
    /// Whether the request may keep a record of this length. The reservation grows for it, unless the budget is full or
    /// another request is already waiting for memory. If not, <see cref="IsTooSmall"/> becomes true.
    /// </summary>
    public bool TryCover(long recordLength)
    {
        lock (_gate)
        {
            if (recordLength <= Math.Max(SmallRecordBytes, ToleratedLengthFactor * _coveredLength))
            {
                return true;
            }

            _requiredLength = Math.Max(_requiredLength, recordLength);
            if (!_isAcquired || pool.HasWaiters)
            {
                return false;
            }

            // With only small records so far, there is no reservation yet. Open creates an empty one.
            _memory ??= pool.Open();

            // OrAlone lets it exceed the budget if it is the only large reservation, so that one row always gets
            // through.
            if (!_memory.TryResize(CostOf(recordLength), Admission.OrAlone))
            {
                return false;
            }

            _coveredLength = recordLength;
            return true;
        }
    }

    /// <summary>Releases the memory. <see cref="AcquireAsync"/> may reserve again afterwards.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _memory?.Dispose();
            _coveredLength = 0;
            _isAcquired = false;
        }
    }

    /// <summary>The memory that a request needs for records of this length, but no more than the budget has.</summary>
    private long CostOf(long bytes)
    {
        var expansion = rule == ConflictRule.Merge ? MergedExpansionFactor : 1;
        return Math.Min(RecordsPerRequest * bytes * expansion, pool.Maximum);
    }
}
