using RaftCluster.Node.Core.Identity;

namespace RaftCluster.Node.Features.Sites;

/// <summary>When a link compares the rows of both sites.</summary>
/// <param name="Period">How long after one comparison the next starts.</param>
/// <param name="RequestedRound">The number of the last comparison that an operator has requested; 0 for none.</param>
internal sealed record ComparisonSchedule(TimeSpan Period, Func<long> RequestedRound);

/// <summary>
/// Step 6 of <see cref="SiteLink"/>: schedules comparisons, the checks in which this site reads another site's shared
/// rows, and repairs those that it lacks (anti-entropy). Without them, a change that the link has missed would stay
/// missing until the row is written again. The link calls <see cref="AdvanceAsync"/> after each page (response) of
/// changes, so a comparison advances in small steps beside the replication.
/// </summary>
/// <remarks>
/// Each comparison has a number, its round. When site A starts round 5, B sees that number in the head of the next page
/// from A, and runs round 5 in the other direction. The local row about the other site has the last round that this
/// site has started (<c>Round</c>), and the result of the last one that it has finished (<c>Compared</c>), which the
/// last step of a <c>SiteComparison</c> stores. Here <c>site</c> is that row.
/// </remarks>
internal sealed partial class ComparisonRounds(
    LocalSite local,
    ComparisonSchedule schedule,
    PageFetcher fetcher,
    LinkStatus status,
    ILogger log
)
{
    /// <summary>The comparison in progress; null for none.</summary>
    private SiteComparison? _comparison;

    /// <summary>The timestamp at which the last step ended, and how long it took.</summary>
    private (long Ended, TimeSpan Took) _lastComparisonStep;

    public bool IsRunning => _comparison is not null;

    /// <summary>Runs one step of a comparison, if one is due.</summary>
    /// <param name="head">The head of the page of changes that was just applied.</param>
    /// <param name="followed">The tables whose initial copy is complete. Only those are compared.</param>
    /// <returns>Whether it has started a round. The link then requests the next page without a long poll.</returns>
    public async Task<bool> AdvanceAsync(
        OwnSite self,
        SiteRow site,
        PageHead head,
        List<LinkedTable> followed,
        CancellationToken stop
    )
    {
        var lastResult = site.Compared ?? new ComparedRows(Round: 0);
        var round = CurrentRound(site, head, lastResult, followed);
        var isRoundFinished = round == lastResult.Round;
        if (isRoundFinished)
        {
            return false;
        }

        // Next is the first revision after the page. The code below stores pageEnd as the link's position, which must
        // never move back.
        var pageEnd = head.Next - 1;
        if (pageEnd < site.Position)
        {
            return false;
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
            // The heads of this site's pages then carry the round, so the other site compares too.
            _ = await local.StoreRowAsync(siteAtPageEnd with { Round = round }, stop);
            return true;
        }

        var comparison = ContinueOrCreateComparison(round, head);
        if (IsLinkReadyFor(comparison, siteAtPageEnd, head) && !IsComparisonPausing())
        {
            await StepComparisonAsync(comparison, self, siteAtPageEnd, head, followed, stop);
        }

        return false;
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
        status.State.Copying is null && comparison.IsReady(site, head);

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
            fetch: query => fetcher.GetCompletePageAsync(self, site, query, stop),
            stop
        );
        _lastComparisonStep = (local.Time.GetTimestamp(), local.Time.GetElapsedTime(started));
        if (hasEnded)
        {
            LogFindings(site.Name, comparison.Findings);
            _comparison = null;
        }

        status.NoteComparing(_comparison?.Findings);
    }

    /// <summary>
    /// The highest round that either site has started, an operator has requested, or the timer calls for.
    /// </summary>
    private long CurrentRound(SiteRow site, PageHead head, ComparedRows lastResult, List<LinkedTable> followed)
    {
        // The absolute value, so that a clock which was set back does not postpone the next comparison.
        var sinceLastEnded = TimeSpan.FromMicroseconds(Math.Abs(local.Now - lastResult.Ended));
        var isTimerDue = followed.Count > 0 && sinceLastEnded >= schedule.Period;
        var roundOfTimer = isTimerDue ? lastResult.Round + 1 : 0;
        var startedRound = Math.Max(site.Round, head.Round);
        return Math.Max(startedRound, Math.Max(schedule.RequestedRound(), roundOfTimer));
    }

    /// <summary>
    /// A comparison pauses as long as its last step took, so it uses at most half of the link's time.
    /// </summary>
    private bool IsComparisonPausing() =>
        local.Time.GetElapsedTime(_lastComparisonStep.Ended) < _lastComparisonStep.Took;

    private void LogFindings(string site, ComparedRows found)
    {
        var stillDifferent = found.Left;
        if (found.Repaired + stillDifferent > 0)
        {
            LogDiffered(log, site, found.Repaired, stillDifferent);
        }

        // Skipped counts the shared tables that were not compared, and lists the first few with their reasons.
        if (found.Skipped is { First: [var first, ..] } skipped)
        {
            LogSkipped(log, site, skipped.Count, first.Table, first.Why);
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
        "the comparison with the site {Site} skipped {Count} of the tables, starting with {Table}: {Why}"
    )]
    private static partial void LogSkipped(ILogger log, string site, int count, string table, string why);
}
