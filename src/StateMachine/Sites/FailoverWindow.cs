using System.Text.Json;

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

    // The phases are stored as numbers. From the first of these on, the standby's last writes have arrived.
    private const int ReadyPhase = 5;
    private const int EndedPhase = 7;

    private readonly List<(string Site, long Until)> _forced = [];
    private readonly long _until;

    /// <param name="row">The row's value; empty for none.</param>
    internal FailoverWindow(ReadOnlySpan<byte> row)
    {
        if (row.IsEmpty)
        {
            return;
        }

        using var json = JsonDocument.Parse(row.ToArray());
        var changedAt = json.RootElement.TryGetProperty("changedAt", out var changed) ? changed.GetInt64() : 0;
        foreach (var failover in json.RootElement.GetProperty("all").EnumerateArray())
        {
            var (phase, began) = (failover.GetProperty("phase").GetInt32(), failover.GetProperty("turn").GetInt64());
            _until = Math.Max(_until, phase < EndedPhase ? long.MaxValue : Math.Max(began, changedAt) + AfterFailback);
            if (phase < ReadyPhase && failover.GetProperty("isForced").GetBoolean())
            {
                _forced.Add((failover.GetProperty("site").GetString()!, began + AfterForce));
            }
        }
    }

    /// <summary>Whether any site has ever failed over.</summary>
    public bool Any => _until > 0;

    public static FailoverWindow Read(IRowReader rows) =>
        new(
            rows.Get(SystemTables.Sites, SharedRows.FailoversKey, rows.Position.Revision) is { } row
                ? row.Value.Span
                : default
        );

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
