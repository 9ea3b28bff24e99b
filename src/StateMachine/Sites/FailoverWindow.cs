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

    internal FailoverWindow(FailoverRow row)
    {
        foreach (var (site, _, began, phase, isForced) in row.All)
        {
            var end = phase < FailoverPhase.Ended ? long.MaxValue : Math.Max(began, row.ChangedAt) + AfterFailback;
            _until = Math.Max(_until, end);

            // Once the standby is ready, its last writes have arrived.
            if (phase < FailoverPhase.Ready && isForced)
            {
                _forced.Add((site, began + AfterForce));
            }
        }
    }

    /// <summary>Whether any site has ever failed over.</summary>
    public bool Any => _until > 0;

    public static FailoverWindow Read(IRowReader rows) =>
        new(FailoverRow.Of(rows.Get(SystemTables.Sites, SharedRows.FailoversKey, rows.Position.Revision)));

    /// <summary>
    /// Whether a request is a retry if another site has applied the same one at that time. Otherwise the sites' keys
    /// are independent.
    /// </summary>
    public bool Covers(SiteAttempt attempt, long appliedAt) =>
        Any && (appliedAt <= _until || attempt.FirstTriedAt != 0);

    /// <summary>The sites that may have applied an attempt from that time, although its rows are not here.</summary>
    internal IEnumerable<string> SitesInDoubt(long triedAt) =>
        _forced.Where(forced => triedAt <= forced.Until).Select(static forced => forced.Site);
}
