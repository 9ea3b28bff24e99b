using RaftCluster.StateMachine.Earlier;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Tells from the row <c>$failovers</c> which retries may have moved between sites. Times are in microseconds since
/// 1970.
/// </summary>
public sealed class FailoverWindow
{
    /// <summary>A load balancer moves its clients some time after a failback has ended.</summary>
    private const long AfterFailback = 10 * TimeSpan.MicrosecondsPerMinute;

    /// <summary>A partitioned site may still get requests after a forced failover has begun.</summary>
    private const long AfterForce = TimeSpan.MicrosecondsPerMinute;

    private readonly List<(string Site, long Until)> _forced = [];
    private readonly long _until;
    private readonly FailoverRow _row;

    internal FailoverWindow(FailoverRow row)
    {
        _row = row;
        foreach (var (site, _, began, phase, isForced) in row.All)
        {
            var end = phase < FailoverPhase.Ended ? long.MaxValue : Math.Max(began, row.ChangedAt) + AfterFailback;
            _until = Math.Max(_until, end);

            // The homes are handed back only after the standby's last writes have arrived.
            if (phase < FailoverPhase.Returned && isForced && !row.Drained.Contains((site, began)))
            {
                _forced.Add((site, began + AfterForce));
            }
        }
    }

    public static FailoverWindow Read(IRowReader rows) =>
        new(FailoverRow.Of(rows.Get(SystemTables.Sites, SharedRows.FailoversKey, rows.Position.Revision)));

    /// <summary>Whether a request's receipt is looked up. Older entries do that only after a failover.</summary>
    public bool MayCover(SiteAttempt attempt) => _until > 0 || attempt.FirstTriedAt != 0 || attempt.IsUnmarked;

    internal bool MayCover(SiteAttempt attempt, EntryRules rules) =>
        MayCover(rules.RecognizesMarkedRetries ? attempt : default);

    /// <summary>
    /// Whether a request gets the outcome of the same one that another site has applied at that time. Only the
    /// unmarked requests in older entries depend on that time.
    /// </summary>
    public bool Covers(SiteAttempt attempt, long appliedAt) =>
        attempt.FirstTriedAt != 0 || attempt.IsUnmarked || appliedAt <= _until;

    /// <summary>Whether this site has always been the home of a row, or without a key, of the whole table.</summary>
    internal bool WasAlwaysHome(string? self, SharedTable table, byte[]? key)
    {
        var hasTaken = _row.Taken.Any(home => home.Base == table.BaseOrigin);
        return table.Homes is { } homes
            && homes
                .Of(key ?? [], isPrefix: key is null)
                .All(home =>
                    home.Site == self
                    && !homes.HasMoved(home.Prefix)
                    && (!hasTaken || _row.Kept.Contains((table.BaseOrigin, home.Prefix)))
                );
    }

    /// <summary>The sites that may have applied an attempt from that time, although its rows are not here.</summary>
    internal IEnumerable<string> SitesInDoubt(long triedAt) =>
        _forced.Where(forced => triedAt <= forced.Until).Select(static forced => forced.Site);
}
