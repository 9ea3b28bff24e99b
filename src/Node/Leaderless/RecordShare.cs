using System.Threading.RateLimiting;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// One request's share of the <see cref="RecordMemory"/>. A node that lacks a row learns its length from the first
/// answer. If no more memory is free then, the request drops what it has, waits for its turn, and asks again.
/// </summary>
/// <param name="memory">The node's memory.</param>
/// <param name="rule">How the table keeps its rows.</param>
/// <param name="length">How long the records are, as far as this node knows.</param>
internal sealed class RecordShare(RecordMemory memory, ConflictRule rule, long length) : IDisposable
{
    private readonly Lock _gate = new();
    private List<RateLimitLease>? _leases;
    private long _wanted = length;
    private long _held;
    private bool _isTaken;

    /// <summary>Whether it has met a record for which it had no room.</summary>
    public bool IsTooSmall
    {
        get
        {
            lock (_gate)
            {
                return _wanted > _held;
            }
        }
    }

    /// <summary>
    /// Waits for room for the longest record so far. It holds none meanwhile, or two could block each other.
    /// </summary>
    /// <returns>False when the wait was ended.</returns>
    public async ValueTask<bool> TakeAsync(CancellationToken cancellation)
    {
        Dispose();
        var wanted = Volatile.Read(ref _wanted);
        var lease = await memory.TakeAsync(wanted, rule, cancellation).ConfigureAwait(false);
        lock (_gate)
        {
            return _isTaken = Keep(lease, wanted);
        }
    }

    /// <summary>Whether the request may keep a record. The share grows for it, if that needs no wait.</summary>
    public bool TryCover(long found)
    {
        lock (_gate)
        {
            // The share has room for several records, so copies that differ a little need no more.
            if (found <= Math.Max(RecordMemory.Short, 2 * _held))
            {
                return true;
            }

            _wanted = Math.Max(_wanted, found);
            return _isTaken && Keep(memory.TryTakeMore(_held, found, rule), found);
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            _leases?.ForEach(static lease => lease.Dispose());
            (_leases, _held, _isTaken) = (null, 0, false);
        }
    }

    private bool Keep(RateLimitLease? lease, long covered)
    {
        if (lease is { IsAcquired: false })
        {
            return false;
        }

        if (lease is not null)
        {
            (_leases ??= []).Add(lease);
        }

        _held = covered;
        return true;
    }
}
