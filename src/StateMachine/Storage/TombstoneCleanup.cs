namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Rewrites a range without its tombstones once its <see cref="RewriteCredit"/> pays for its <see cref="RewriteCost"/>.
/// So a scan does not step over the same tombstones for long, and what the node writes for deleted rows does not depend
/// on the size of other tables. For one thread.
/// </summary>
internal sealed class TombstoneCleanup(Database database)
{
    /// <summary>How much of an unused budget is saved up.</summary>
    private static readonly TimeSpan _maxSavedBudget = TimeSpan.FromMinutes(1);

    /// <summary>Credit fades, because RocksDB's own compactions drop tombstones too.</summary>
    private static readonly TimeSpan _halfLife = TimeSpan.FromMinutes(10);

    private static readonly Family[] _families = Enum.GetValues<Family>();

    private readonly long _startedAt = database.Options.Time.GetTimestamp();

    // By family.
    private readonly TimeSpan[] _halvedAt = new TimeSpan[_families.Length];
    private readonly TimeSpan[] _rewrittenAt = new TimeSpan[_families.Length];

    // When the budget will have covered the rewrites so far.
    private TimeSpan _coveredAt = -_maxSavedBudget;

    /// <summary>Whether <see cref="TryRewrite(long)"/> may find something to do.</summary>
    public bool IsDue => Now >= _coveredAt && _families.Any(family => database.CreditOf(family).HasGrown);

    private TimeSpan Now => database.Options.Time.GetElapsedTime(_startedAt);

    /// <summary>Rewrites one range that is paid for and fits the free space, and returns whether it did.</summary>
    public bool TryRewrite(long freeSpace)
    {
        // The families take turns, so that lists of rows can't use up the budget that the others need.
        foreach (var family in _families.OrderBy(family => _rewrittenAt[(int)family]))
        {
            if (database.CreditOf(family).HasGrown && TryRewrite(family, freeSpace))
            {
                _rewrittenAt[(int)family] = Now;
                return true;
            }
        }

        return false;
    }

    private bool TryRewrite(Family family, long freeSpace)
    {
        var (credit, cost) = (database.CreditOf(family), new RewriteCost(database, family));
        if (credit.Take(cost, freeSpace) is not { } range)
        {
            if (Now - _halvedAt[(int)family] >= _halfLife)
            {
                _halvedAt[(int)family] = Now;
                credit.Halve();
            }

            return false;
        }

        if (family == Family.Rows)
        {
            database.Unflushed.Reset();
        }

        var bytesBefore = database.FileBytesOf(family);
        database.Rewrite(family, range.First, range.Last);

        // What the rewrite has dropped was not written again, so dropping a large table takes little of the budget.
        var freed = Math.Max(0, bytesBefore - database.FileBytesOf(family));
        var written = Math.Max(RewriteCost.MinBytes, cost.Of(range.First, range.Last) - freed);
        var unusedSince = _coveredAt > Now - _maxSavedBudget ? _coveredAt : Now - _maxSavedBudget;
        _coveredAt = unusedSince + TimeSpan.FromSeconds((double)written / database.Options.CleanupBytesPerSecond);
        return true;
    }
}
