namespace RaftCluster.Node.Replication.Sites;

/// <content>What the link logs.</content>
internal sealed partial class SiteLink
{
    // Records why the link is stalled (null if it works), and logs only when that changes.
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
