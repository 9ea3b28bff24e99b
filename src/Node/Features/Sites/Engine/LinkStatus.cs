namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Keeps the <see cref="LinkState"/> of the link that pulls another site's changes, and logs when that stalls and
/// resumes. The link reports each page (response) here. A page's head has the other site's state.
/// </summary>
internal sealed partial class LinkStatus(string name, TimeProvider time, ILogger log)
{
    private const int ClockOffsetSamples = 4;

    // A site is far behind from the first lag on, until it is below the second. The gap keeps a load balancer steady.
    public static readonly TimeSpan FarLag = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _nearLag = TimeSpan.FromSeconds(1);

    /// <summary>How far the other site's clock was ahead of this site's, in each of the last few responses.</summary>
    private readonly Queue<TimeSpan> _clockOffsets = new();

    /// <summary>
    /// The other site's newest revision at an earlier timestamp. Under constant writes a link never quite catches up.
    /// But once it has passed this revision, it has everything as of that timestamp, which bounds its lag.
    /// </summary>
    /// <remarks>
    /// For example, at 12:00:00 the other site is at revision 500. Two seconds later the link has applied 520, and the
    /// site is at 600. The link has then caught up as of 12:00:00, and its next target is 600 at 12:00:02.
    /// </remarks>
    private (long Revision, long At) _catchUpTarget = (0, long.MinValue);

    /// <summary>
    /// The timestamp of the last write of the other site that was here when the link started; null if there was none.
    /// </summary>
    private long? _storedAt;

    /// <summary>Whether <see cref="LinkState.CaughtUpAt"/> is known. Until then it is the link's start.</summary>
    private bool _knowsLag;

    /// <summary>The link's status. Safe to read from any thread.</summary>
    public LinkState State { get; private set; } = LinkState.NotContacted(time);

    private long BestKnownCaughtUpAt => _knowsLag ? State.CaughtUpAt : _storedAt ?? State.CaughtUpAt;

    /// <param name="lacksRows">
    /// Whether the copy brings rows. A copy back from a site that was just filled does not.
    /// </param>
    public void NoteCopying(string? table, bool lacksRows) =>
        State = State with { Copying = table, IsFarBehind = lacksRows || State.IsFarBehind == true };

    /// <param name="now">This site's clock, in microseconds since 1970.</param>
    public void NoteStoredPosition(SiteRow site, long now) =>
        _storedAt ??= site.Mark is { } mark ? TimestampOfAge(Between(mark.Time, now)) : null;

    /// <summary>Without a response, everything after the stored position may be missing.</summary>
    public void NoteFailure(LinkException fault)
    {
        ReportFault(fault);
        State = State with { Failures = State.Failures + 1, CaughtUpAt = BestKnownCaughtUpAt };
    }

    /// <summary>
    /// Publishes the lag that a head shows, because a page may take long to arrive and to be applied.
    /// </summary>
    public void NoteMissing(SiteRow site, PageHead head)
    {
        // Under another id, or before the first copy, the page does not continue what is here.
        if (head.Site.Id != site.Id || site.Copied.IsEmpty)
        {
            return;
        }

        if (head.Next == PageHead.Compacted)
        {
            State = State with { IsFarBehind = true, HasMissedHistory = true, CaughtUpAt = BestKnownCaughtUpAt };
        }
        else if (head.FirstTime is { } first && AgeOf(first, head) is var age && age > FarLag)
        {
            State = State with
            {
                IsFarBehind = true,
                Behind = head.Revision - (head.Before?.Revision ?? site.Position),
                CaughtUpAt = State.Fault?.Reason == LinkReason.Definition ? State.CaughtUpAt : TimestampOfAge(age),
            };
            _knowsLag = true;
        }
    }

    /// <summary>Null once the comparison has ended.</summary>
    public void NoteComparing(ComparedRows? findings) => State = State with { Comparing = findings };

    /// <summary>Tells the leader's other jobs that all tables are copied again.</summary>
    public void NoteRestart() => State = State with { CaughtUpHead = null };

    /// <summary>Publishes what a head reports.</summary>
    public void NoteResponse(PageHead head, TimeSpan clockOffset)
    {
        // A slow response makes the remote clock look late, so the greatest of the last few offsets is reported.
        _clockOffsets.Enqueue(clockOffset);
        if (_clockOffsets.Count > ClockOffsetSamples)
        {
            _clockOffsets.Dequeue();
        }

        State = State with
        {
            LastResponseAt = time.GetTimestamp(),
            Version = head.Version,
            ClockOffset = _clockOffsets.Max(),
            // The revision of this site up to which the other site has applied the changes.
            Confirmed = head.Confirmed,
            AdvertisedTables = head.Tables,
            Standing = head.Standing,
            // Time is the time of the other site's log, and Clock its wall clock. The log's time never runs backwards,
            // so it stays ahead after a fast clock was corrected.
            HistoryAhead = TimeSpan.FromMicroseconds(head.Time - head.Clock),
            // The size in bytes of the largest transaction that the other site's disks have space for.
            MaxWeight = head.MaxWeight,
        };
    }

    /// <summary>Publishes how far the link is, after it has applied a page.</summary>
    /// <param name="head">The page's head, which has the other site's state.</param>
    public void NoteApplied(PageHead head, LinkedTables tables)
    {
        var tableToCopy = tables.Uncopied.FirstOrDefault()?.Local.Name;

        // head.Revision is the other site's newest revision, and head.Next the first that this link has not applied.
        var revisionsBehind = head.Revision - head.Next + 1;
        var isAtNewest = revisionsBehind == 0;

        // The oldest write that is missing is no older than the last one that has arrived.
        var lag =
            isAtNewest ? TimeSpan.Zero
            : head.Last is { } last ? AgeOf(last.Time, head)
            : (TimeSpan?)null;

        // With a fault or a pending copy, some table lacks changes, whatever the link's position.
        var caughtUpAt =
            State.Fault is null && tableToCopy is null ? AdvanceCaughtUpAt(head, lag, isAtNewest) : State.CaughtUpAt;
        State = State with
        {
            Behind = revisionsBehind,
            IsFarBehind =
                lag > FarLag ? true
                : lag < _nearLag ? false
                : State.IsFarBehind,
            CaughtUpAt = caughtUpAt,
            Copying = tableToCopy,
            HasMissedHistory = State.HasMissedHistory && tableToCopy is not null,
            RemoteRound = head.Round,
            RemoteComparison = head.Compared,
            CaughtUpHead = isAtNewest ? WithOnlyFollowed(head, tables) : State.CaughtUpHead,
            CaughtUpHeadAt = isAtNewest ? State.LastResponseAt : State.CaughtUpHeadAt,
        };
    }

    /// <summary>The latest timestamp as of which the link has all changes: by its lag, or by its target.</summary>
    private long AdvanceCaughtUpAt(PageHead head, TimeSpan? lag, bool isAtNewest)
    {
        var (now, caughtUpAt) = (time.GetTimestamp(), State.CaughtUpAt);
        if (lag is { } known)
        {
            caughtUpAt = _knowsLag ? Math.Max(caughtUpAt, TimestampOfAge(known)) : TimestampOfAge(known);
            _knowsLag = true;
        }

        if (isAtNewest || head.Next > _catchUpTarget.Revision)
        {
            caughtUpAt = isAtNewest ? now : Math.Max(caughtUpAt, _catchUpTarget.At);
            _catchUpTarget = (head.Revision, now);
        }

        return caughtUpAt;
    }

    /// <summary>
    /// Removes the tables that are not followed from a head. Jobs such as the removal of tombstones take
    /// <see cref="LinkState.CaughtUpHead"/> as proof that all changes of its tables have arrived.
    /// </summary>
    private static PageHead WithOnlyFollowed(PageHead head, LinkedTables tables) =>
        head with
        {
            Tables = tables.Advertised,
        };

    /// <summary>
    /// Records why the link is stalled, or with null that it works again. It logs only when the reason changes, because
    /// every retry calls it.
    /// </summary>
    public void ReportFault(LinkException? fault)
    {
        if (fault is not null && fault.Reason != State.Fault?.Reason)
        {
            LogWaits(log, name, fault.Message);
        }
        else if (fault is null && State.Fault is not null)
        {
            LogWorks(log, name);
        }

        State = State with { Fault = fault };
    }

    /// <summary>The age of one of the other site's times, by its own clock or its log's.</summary>
    private static TimeSpan AgeOf(long then, PageHead head) => Between(then, Math.Max(head.Clock, head.Time));

    private static TimeSpan Between(long then, long now) =>
        TimeSpan.FromMicroseconds(now - Math.Min(Math.Max(0, then), now));

    private long TimestampOfAge(TimeSpan age) =>
        time.GetTimestamp() - (long)(age.TotalSeconds * time.TimestampFrequency);

    [LoggerMessage(2301, LogLevel.Warning, "the link to the site {Site} is stalled: {Why}")]
    private static partial void LogWaits(ILogger log, string site, string why);

    [LoggerMessage(2302, LogLevel.Information, "the link to the site {Site} works")]
    private static partial void LogWorks(ILogger log, string site);
}
