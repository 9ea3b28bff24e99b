namespace RaftCluster.Node.Replication.Sites;

/// <content>Schedules the comparisons of both sites' rows, one step between two pages of changes.</content>
internal sealed partial class SiteLink
{
    private SiteComparison? _comparison;
    private (long Ended, TimeSpan Took) _lastComparedPage;

    /// <summary>How long after one comparison the next starts.</summary>
    public TimeSpan ComparisonPeriod { get; init; } = TimeSpan.FromHours(6);

    /// <summary>The number of the last comparison that an operator has requested; 0 for none.</summary>
    public Func<long> RequestedRound { get; init; } = static () => 0;

    // Runs one step of a comparison, if one is due. Each comparison has a number, its round. When eu starts round 5, us
    // sees that number in the next page head from eu, and runs round 5 in the other direction.
    private async Task CompareAsync(PageHead head, List<LinkedTable> followed, CancellationToken stop)
    {
        var (self, site) = ReadSites();
        var lastResult = site.Compared ?? new ComparedRows(0);
        var age = TimeSpan.FromMicroseconds(Math.Abs(local.Now - lastResult.Ended));
        var isDue = followed.Count > 0 && age >= ComparisonPeriod;
        // The current round is the highest that either site has started, an operator has requested, or the timer calls
        // for.
        var round = Math.Max(
            Math.Max(site.Round, head.Round),
            Math.Max(RequestedRound(), isDue ? lastResult.Round + 1 : 0)
        );
        // Stop if that round is finished, or the page ends before the stored position.
        if (round == lastResult.Round || head.Next - 1 < site.Position)
        {
            return;
        }

        // Compare at the revision that this page has reached. The stored position may be older, because it is not
        // written for every page.
        site = site with
        {
            Position = head.Next - 1,
            Mark = head.Last,
        };
        if (round > site.Round)
        {
            // The other site learns the number from this row, and compares too.
            _ = await local.ApplyAsync(site with { Round = round }, default, [], stop);
            _isCaughtUp = false;
            return;
        }

        if (_comparison is null || _comparison.Findings.Round != round)
        {
            _comparison = new SiteComparison(local, round, _comparison?.Findings.Repaired ?? 0, head.Revision);
        }

        // Wait while a table is being copied, or the link has not reached the revision at which the comparison started.
        if (State.Copying is not null || !_comparison.IsReady(site, head))
        {
            return;
        }

        // Pause for as long as the last step took, so that a comparison uses at most half of the link's time.
        if (local.Time.GetElapsedTime(_lastComparedPage.Ended) < _lastComparedPage.Took)
        {
            return;
        }

        var started = local.Time.GetTimestamp();
        var hasEnded = await _comparison.StepAsync(
            self,
            site,
            head,
            followed,
            query => GetPageAsync(self, site, query, stop),
            stop
        );
        _lastComparedPage = (local.Time.GetTimestamp(), local.Time.GetElapsedTime(started));
        if (hasEnded)
        {
            var found = _comparison.Findings;
            if (found.Repaired + found.Left > 0)
            {
                LogDiffered(log, name, found.Repaired, found.Left);
            }

            if (found.Skipped is { First: [var first, ..] } skipped)
            {
                LogSkipped(log, name, skipped.Count, first.Table, first.Why);
            }
        }

        _comparison = hasEnded ? null : _comparison;
        State = State with { Comparing = _comparison?.Findings };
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
