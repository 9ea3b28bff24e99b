namespace RaftCluster.Node.Replication.Sites;

/// <content>
/// The part of the link (which replicates the site <c>name</c> into this cluster, <c>local</c>) that schedules the
/// comparisons of both sites' rows, one step between two pages of changes. <c>State</c> is the link's status.
/// <para>
/// Each comparison has a number, its round. When site A starts round 5, B sees that number in the next page head from
/// A, and runs round 5 in the other direction. <c>site</c>, the local row about the other site, has the last round that
/// this site has started (<c>Round</c>), and the result of the last one that it has finished (<c>Compared</c>).
/// </para>
/// </content>
internal sealed partial class SiteLink
{
    /// <summary>The comparison in progress; null for none.</summary>
    private SiteComparison? _comparison;

    /// <summary>The timestamp at which the last step ended, and how long it took.</summary>
    private (long Ended, TimeSpan Took) _lastComparisonStep;

    /// <summary>How long after one comparison the next starts.</summary>
    public TimeSpan ComparisonPeriod { get; init; } = TimeSpan.FromHours(6);

    /// <summary>The number of the last comparison that an operator has requested; 0 for none.</summary>
    public Func<long> RequestedRound { get; init; } = static () => 0;

    /// <summary>Runs one step of a comparison, if one is due.</summary>
    /// <param name="head">The head of the page of changes that was just applied.</param>
    /// <param name="followed">The tables whose initial copy is complete. Only those are compared.</param>
    /// <param name="stop">Cancels the step.</param>
    private async Task CompareAsync(PageHead head, List<LinkedTable> followed, CancellationToken stop)
    {
        var (self, site) = ReadSites();
        var lastResult = site.Compared ?? new ComparedRows(Round: 0);
        var round = CurrentRound(site, head, lastResult, followed);
        var isRoundFinished = round == lastResult.Round;
        if (isRoundFinished)
        {
            return;
        }

        // What follows stores the row with the position at this page's end, and must never move the position back.
        var pageEnd = head.Next - 1;
        if (pageEnd < site.Position)
        {
            return;
        }

        // The comparison reads the other site's rows as of this position. Mark identifies the transaction at it.
        var siteAtPageEnd = site with
        {
            Position = pageEnd,
            Mark = head.Last,
        };
        var isNewRound = round > site.Round;
        if (isNewRound)
        {
            await AnnounceRoundAsync(siteAtPageEnd, round, stop);
            return;
        }

        var comparison = ContinueOrCreateComparison(round, head);
        if (IsLinkReadyFor(comparison, siteAtPageEnd, head) && !IsComparisonPausing())
        {
            await StepComparisonAsync(comparison, self, siteAtPageEnd, head, followed, stop);
        }
    }

    /// <summary>Stores a new round. The heads of this site's pages then carry it, so the other compares too.</summary>
    private async Task AnnounceRoundAsync(SiteRow site, long round, CancellationToken stop)
    {
        _ = await local.StoreRowAsync(site with { Round = round }, stop);

        // The first step follows the next page. A link that is caught up would long-poll for that page.
        _isCaughtUp = false;
    }

    private SiteComparison ContinueOrCreateComparison(long round, PageHead head)
    {
        if (_comparison is null || _comparison.Findings.Round != round)
        {
            // A comparison that a newer round interrupts passes on its count of repaired rows.
            var repaired = _comparison?.Findings.Repaired ?? 0;
            _comparison = new SiteComparison(local, round, repaired, startRevision: head.Revision);
        }

        return _comparison;
    }

    /// <summary>
    /// A comparison must cover all that the other site had when it started. So it waits while a table awaits its
    /// initial copy, and until the link has applied the other site's changes up to that start.
    /// </summary>
    private bool IsLinkReadyFor(SiteComparison comparison, SiteRow site, PageHead head) =>
        State.Copying is null && comparison.IsReady(site, head);

    /// <summary>Compares one page of rows, and publishes what was found so far.</summary>
    private async Task StepComparisonAsync(
        SiteComparison comparison,
        OwnSite self,
        SiteRow site,
        PageHead head,
        List<LinkedTable> followed,
        CancellationToken stop
    )
    {
        var started = local.Time.GetTimestamp();
        var hasEnded = await comparison.StepAsync(
            self,
            site,
            head,
            followed,
            fetch: query => GetCompletePageAsync(self, site, query, stop),
            stop
        );
        _lastComparisonStep = (local.Time.GetTimestamp(), local.Time.GetElapsedTime(started));
        if (hasEnded)
        {
            LogFindings(comparison.Findings);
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
        var sinceLastEnded = TimeSpan.FromMicroseconds(Math.Abs(local.Now - lastResult.Ended));
        var isTimerDue = followed.Count > 0 && sinceLastEnded >= ComparisonPeriod;
        var roundOfTimer = isTimerDue ? lastResult.Round + 1 : 0;
        var startedRound = Math.Max(site.Round, head.Round);
        return Math.Max(startedRound, Math.Max(RequestedRound(), roundOfTimer));
    }

    /// <summary>
    /// A comparison pauses as long as its last step took, so it uses at most half of the link's time.
    /// </summary>
    private bool IsComparisonPausing() =>
        local.Time.GetElapsedTime(_lastComparisonStep.Ended) < _lastComparisonStep.Took;

    private void LogFindings(ComparedRows found)
    {
        var stillDifferent = found.Left;
        if (found.Repaired + stillDifferent > 0)
        {
            LogDiffered(log, site: name, found.Repaired, stillDifferent);
        }

        // Skipped counts the shared tables that were not compared, and lists the first few with their reasons.
        if (found.Skipped is { First: [var first, ..] } skipped)
        {
            LogSkipped(log, site: name, skipped.Count, first.Table, first.Why);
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
