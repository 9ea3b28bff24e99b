namespace RaftCluster.Node.Replication.Sites;

/// <content>
/// Schedules the comparisons of both sites' rows, one step between two pages of changes. Each comparison has a number,
/// its round. When site A starts round 5, B sees that number in the next page head from A, and runs round 5 in the
/// other direction.
/// </content>
internal sealed partial class SiteLink
{
    private SiteComparison? _comparison;

    /// <summary>The timestamp at which the last step ended, and how long it took.</summary>
    private (long Ended, TimeSpan Took) _lastComparedPage;

    /// <summary>How long after one comparison the next starts.</summary>
    public TimeSpan ComparisonPeriod { get; init; } = TimeSpan.FromHours(6);

    /// <summary>The number of the last comparison that an operator has requested; 0 for none.</summary>
    public Func<long> RequestedRound { get; init; } = static () => 0;

    /// <summary>
    /// Runs one step of a comparison, if one is due. <c>head</c> is that of the page of changes which was just applied,
    /// and <c>site</c> is the local row about the other site, with the link's position.
    /// </summary>
    private async Task CompareAsync(PageHead head, List<LinkedTable> followed, CancellationToken stop)
    {
        var (self, site) = ReadSites();
        var lastResult = site.Compared ?? new ComparedRows(Round: 0);
        var round = CurrentRound(site, head, lastResult, followed);
        var pageEnd = head.Next - 1;

        // Stop if this round has already finished. Also stop if the page ends before the stored position, because the
        // site's row is written below with the page's end, and the position must not move back.
        if (round == lastResult.Round || pageEnd < site.Position)
        {
            return;
        }

        // Compare at the revision that this page has reached. The stored position may be older, because it is not
        // written for every page.
        site = site with
        {
            Position = pageEnd,
            Mark = head.Last,
        };
        if (round > site.Round)
        {
            // Store the round first. The heads of this site's pages then carry it, so the other site compares too.
            _ = await local.StoreRowAsync(site with { Round = round }, stop);

            // Keep the next request from waiting for changes, so that the comparison starts at once.
            _isCaughtUp = false;
            return;
        }

        if (_comparison is null || _comparison.Findings.Round != round)
        {
            // A comparison that a newer round interrupts passes on its count of repaired rows.
            var repaired = _comparison?.Findings.Repaired ?? 0;
            _comparison = new SiteComparison(local, round, repaired, startRevision: head.Revision);
        }

        // Wait while a table is being copied, or the link has not applied all that the other site had at the start.
        // Rows would be missing then anyway.
        if (State.Copying is not null || !_comparison.IsReady(site, head) || IsComparisonPausing())
        {
            return;
        }

        var started = local.Time.GetTimestamp();
        var hasEnded = await _comparison.StepAsync(
            self,
            site,
            head,
            followed,
            query => GetCompletePageAsync(self, site, query, stop),
            stop
        );
        _lastComparedPage = (local.Time.GetTimestamp(), local.Time.GetElapsedTime(started));
        if (hasEnded)
        {
            LogFindings(_comparison.Findings);
            _comparison = null;
        }

        State = State with { Comparing = _comparison?.Findings };
    }

    /// <summary>
    /// The highest round that either site has started, an operator has requested, or the timer calls for.
    /// </summary>
    private long CurrentRound(SiteRow site, PageHead head, ComparedRows lastResult, List<LinkedTable> followed)
    {
        // The absolute value, so that a clock which was set back does not postpone the next comparison.
        var age = TimeSpan.FromMicroseconds(Math.Abs(local.Now - lastResult.Ended));
        var roundOfTimer = followed.Count > 0 && age >= ComparisonPeriod ? lastResult.Round + 1 : 0;
        var startedRound = Math.Max(site.Round, head.Round);
        return Math.Max(startedRound, Math.Max(RequestedRound(), roundOfTimer));
    }

    /// <summary>
    /// A comparison pauses as long as its last step took, so it uses at most half of the link's time.
    /// </summary>
    private bool IsComparisonPausing() => local.Time.GetElapsedTime(_lastComparedPage.Ended) < _lastComparedPage.Took;

    private void LogFindings(ComparedRows found)
    {
        if (found.Repaired + found.Left > 0)
        {
            LogDiffered(log, name, found.Repaired, found.Left);
        }

        if (found.Skipped is { First: [var first, ..] } skipped)
        {
            LogSkipped(log, name, skipped.Count, first.Table, first.Why);
        }
    }

    [LoggerMessage(
        2321,
        LogLevel.Warning,
        "rows differed from those of the site {Site}: {Repaired} were repaired, and {Left} still differ"
    )]
    private static partial void LogDiffered(ILogger log, string site, long repaired, long left);

    [LoggerMessage(
        2322,
        LogLevel.Warning,
        "the comparison with the site {Site} left out {Count} of the tables, first {Table}: {Why}"
    )]
    private static partial void LogSkipped(ILogger log, string site, int count, string table, string why);
}
