namespace RaftCluster.Node.Replication.Sites;

/// <content>The link's status, and what it logs.</content>
internal sealed partial class SiteLink
{
    /// <summary>
    /// The other site's newest revision at an earlier timestamp. Under constant writes a link never quite catches up.
    /// But once it has passed this revision, it has everything as of that timestamp, which bounds its lag.
    /// </summary>
    private (long Revision, long At) _catchUpTarget;

    /// <summary>The link's status. Safe to read from any thread.</summary>
    public LinkState State { get; private set; } = LinkState.NotContacted(local.Time);

    /// <summary>Publishes how far the link is, after it has applied a page.</summary>
    private void UpdateState(PageHead head, List<LinkedTable> followed, string? tableToCopy)
    {
        var now = local.Time.GetTimestamp();
        // head.Revision is the other site's newest revision, and head.Next the first that this link has not applied.
        var revisionsBehind = head.Revision - head.Next + 1;
        var isAtNewest = revisionsBehind == 0;
        var followsAllTables = State.Fault is null && tableToCopy is null;
        var caughtUpAt = State.CaughtUpAt;
        // The link has caught up as of now, or as of the time of the target that it has just passed. Set a new target.
        if (followsAllTables && (isAtNewest || head.Next > _catchUpTarget.Revision))
        {
            caughtUpAt = isAtNewest ? now : Math.Max(caughtUpAt, _catchUpTarget.At);
            _catchUpTarget = (head.Revision, now);
        }

        _isCaughtUp = isAtNewest && tableToCopy is null;
        State = State with
        {
            Behind = revisionsBehind,
            CaughtUpAt = caughtUpAt,
            Copying = tableToCopy,
            RemoteRound = head.Round,
            RemoteComparison = head.Compared,
            CaughtUpHead = isAtNewest ? WithOnlyTables(head, followed) : State.CaughtUpHead,
        };
    }

    private static PageHead WithOnlyTables(PageHead head, List<LinkedTable> tables) =>
        head with
        {
            Tables = [.. tables.Select(static table => table.Advertised)],
        };

    /// <summary>Records why the link is stalled (null if it works), and logs only when that changes.</summary>
    private void ReportFault(LinkException? fault)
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

    [LoggerMessage(2301, LogLevel.Warning, "the link to the site {Site} waits: {Why}")]
    private static partial void LogWaits(ILogger log, string site, string why);

    [LoggerMessage(2302, LogLevel.Information, "the link to the site {Site} works")]
    private static partial void LogWorks(ILogger log, string site);

    [LoggerMessage(2303, LogLevel.Warning, "the site {Site} {Why}: all tables that are shared with it are compared")]
    private static partial void LogCompares(ILogger log, string site, string why);

    [LoggerMessage(
        2320,
        LogLevel.Warning,
        "the folders of this site were rolled back, as the site {Site} shows: it has a new id, "
            + "and all shared tables are compared"
    )]
    private static partial void LogSetBack(ILogger log, string site);
}
