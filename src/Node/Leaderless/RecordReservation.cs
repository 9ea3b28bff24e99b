using RaftCluster.Node.Budgets;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// The memory for the long records that one request works on. A short request may name a row of many MiB, so the budget
/// of bodies does not bound this. A node that lacks a row learns its length from the first response. If no more memory
/// is available then, the request drops what it has, waits for its turn, and asks again.
/// </summary>
/// <param name="pool">The budget.</param>
/// <param name="rule">How the table keeps its rows.</param>
/// <param name="length">How long the records are, as far as this node knows.</param>
internal sealed class RecordReservation(MemoryBudget pool, ConflictRule rule, long length) : IDisposable
{
    /// <summary>Records up to this length reserve nothing: their request takes about as much.</summary>
    public const int Short = 32 << 10;

    /// <summary>A request holds this node's record, another replica's, and the one that it makes of them.</summary>
    private const int Held = 3;

    /// <summary>
    /// A merged record that was read has several objects for each element, so it takes this many times its length.
    /// </summary>
    private const int MergedWeight = 8;

    /// <summary>
    /// What a write takes for one element or member, when concurrent writes have left the row with several branches.
    /// </summary>
    private const int PerItem = 2 << 10;

    private readonly Lock _gate = new();
    private Reservation? _memory;
    private long _wanted = length;
    private long _covered;
    private bool _isTaken;

    /// <summary>Whether it has met a record for which it had no memory.</summary>
    public bool IsTooSmall
    {
        get
        {
            lock (_gate)
            {
                return _wanted > _covered;
            }
        }
    }

    /// <summary>The most elements and members to which a write may bring a merged row: one request must fit.</summary>
    public static int MostItems(MemoryBudget pool) => (int)(pool.Maximum / PerItem);

    /// <summary>
    /// Waits for memory for the longest record so far. It holds none meanwhile, or two could block each other.
    /// </summary>
    /// <returns>False when the wait was ended.</returns>
    public async ValueTask<bool> TakeAsync(CancellationToken cancellation)
    {
        Dispose();
        var wanted = Volatile.Read(ref _wanted);
        Reservation? memory;
        try
        {
            memory = wanted <= Short
                ? null
                : await pool.ReserveAsync(CostOf(wanted), owner: null, cancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            return false;
        }

        lock (_gate)
        {
            _memory = memory;
            _covered = wanted;
            _isTaken = true;
            return true;
        }
    }

    /// <summary>Whether the request may keep a record. It grows for it, if that overtakes nobody who waits.</summary>
    public bool TryCover(long found)
    {
        lock (_gate)
        {
            // It covers several records, so replicas that differ a little need no more.
            if (found <= Math.Max(Short, 2 * _covered))
            {
                return true;
            }

            _wanted = Math.Max(_wanted, found);
            if (!_isTaken || pool.HasWaiters || !(_memory ??= pool.Open()).TryResize(CostOf(found), Admission.OrAlone))
            {
                return false;
            }

            _covered = found;
            return true;
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            _memory?.Dispose();
            _covered = 0;
            _isTaken = false;
        }
    }

    private long CostOf(long bytes) =>
        Math.Min(Held * bytes * (rule == ConflictRule.Merge ? MergedWeight : 1), pool.Maximum);
}
