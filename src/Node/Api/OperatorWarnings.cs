namespace RaftCluster.Node.Api;

/// <summary>Warnings that the leader logs about requests whose effects an operator must know of.</summary>
internal static partial class OperatorWarnings
{
    /// <summary>Repeats the warning in a response for the operator, because a program may discard it.</summary>
    [LoggerMessage(34, LogLevel.Warning, "the table {Table} was defined: {Warning}")]
    public static partial void Defined(ILogger logger, string table, string warning);

    [LoggerMessage(
        35,
        LogLevel.Warning,
        "the site {Site} was removed. If it is lost, so are its writes that had reached no other site, and no site "
            + "delivers the events that its subscriptions had not finished, except to those with \"origin\":\"any\""
    )]
    public static partial void SiteRemoved(ILogger logger, string site);
}
