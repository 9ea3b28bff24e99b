using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>A write that another site applies, so that the local rows lack it for a while.</summary>
internal sealed class RemoteWrite(object id, bool isRetry)
{
    /// <summary>Equal for attempts of which only one can be applied.</summary>
    public object Id => id;

    /// <summary>Whether the rows may include an earlier attempt, so that this one needs no further space.</summary>
    public bool IsRetry => isRetry;

    /// <summary>The part of its growth that must fit; null for all of it. The rest is only counted.</summary>
    public IEnumerable<RowGrowth>? MustFit { get; init; }

    /// <summary>Whether the rows include the write, or it is no longer expected; null while it is being sent.</summary>
    public Func<IRowReader, bool>? IsOver { get; set; }
}

/// <summary>The estimated size of one scope: its last count, plus the writes that were admitted since.</summary>
internal sealed class ScopeUsage
{
    private static readonly TimeSpan _recountInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private KnownSize _counted;
    private long _countedAt;

    // The Raft term of the count; -1 before the first. A new term needs a new count, because the estimate lacks the
    // writes of other leaders.
    private long _countedInTerm = -1;

    // The bytes of writes that have ended since the count (settled), and of those in progress (pending).
    private long _settled;
    private long _pending;

    // The settled writes that a count may still miss.
    private readonly List<(long Index, long Bytes)> _unapplied = [];
    private readonly List<(RemoteWrite Write, RowGrowth[] Rows)> _remote = [];

    private long Estimate => _counted.Size.Bytes + _settled + _pending;

    /// <summary>Adds a write to the estimate, or returns its rejection.</summary>
    /// <param name="bytes">The most that the write can add.</param>
    /// <param name="needed">The part of that which must fit in the quota.</param>
    public Problem? TryAdd(
        NodeServices node,
        ScopeQuota quota,
        long bytes,
        long needed,
        RemoteWrite? remote,
        IEnumerable<RowGrowth> growths
    )
    {
        lock (_gate)
        {
            var term = node.Consensus.LedTerm;
            var isOutdated = term != _countedInTerm || node.Time.GetElapsedTime(_countedAt) > _recountInterval;
            var mustRecount = isOutdated || Estimate + bytes > quota.MaxBytes;
            var earlierAttemptBytes = mustRecount ? Recount(node, quota.Scope, term, remote) : 0;
            var sizeAfter = Estimate - earlierAttemptBytes + (remote is { IsRetry: true } ? 0 : needed);
            if (needed > 0 && sizeAfter > quota.MaxBytes)
            {
                return new Problem(
                    ProblemCode.QuotaExceeded,
                    $"{quota.Scope} may hold {quota.MaxBytes} bytes of keys and values (maxBytes of its rule), "
                        + $"and holds {Estimate}: this write could add {bytes}; nothing was done"
                );
            }

            if (remote is null)
            {
                _pending += bytes;
                return null;
            }

            // The keys are copied, because they outlive the request's buffers.
            _remote.Add((remote, [.. growths.Select(static row => row with { Key = row.Key.ToArray() })]));
            _settled += bytes;
            return null;
        }
    }

    /// <summary>Measures the scope, and adds the writes that its rows don't include yet.</summary>
    /// <returns>The bytes that are counted for an earlier attempt of <paramref name="remote"/>.</returns>
    private long Recount(NodeServices node, Scope scope, long term, RemoteWrite? remote)
    {
        using var rows = node.Store.Read();
        _counted = new(rows.Position.Revision, rows.SizeOf(scope.Table, scope.Keys, known: _counted));
        var applied = term == _countedInTerm ? rows.Position.Index : long.MaxValue;
        _ = _unapplied.RemoveAll(write => write.Index <= applied);
        _settled = _unapplied.Sum(static write => write.Bytes);

        _ = _remote.RemoveAll(held => held.Write.IsOver?.Invoke(rows) == true);
        var earlierAttemptBytes = 0L;
        foreach (var (write, growths) in _remote.DistinctBy(static held => held.Write.Id))
        {
            var bytes = growths.Sum(growth => growth.Over(rows));
            _settled += bytes;
            earlierAttemptBytes += write.Id.Equals(remote?.Id) ? bytes : 0;
        }

        (_countedAt, _countedInTerm) = (node.Time.GetTimestamp(), term);
        return earlierAttemptBytes;
    }

    public void Settle(long bytes, long untilIndex)
    {
        lock (_gate)
        {
            _pending -= bytes;
            _settled += bytes;
            if (untilIndex > 0)
            {
                _unapplied.Add((untilIndex, bytes));
            }
        }
    }
}
