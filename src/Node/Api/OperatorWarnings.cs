namespace RaftCluster.Node.Api;

/// <summary>What the leader logs of a request whose effect an operator must know, whoever has sent it.</summary>
internal static partial class OperatorWarnings
{
    /// <summary>A warning of a definition. Older clients do not show the response's.</summary>
    [LoggerMessage(34, LogLevel.Warning, "the table {Table} was defined: {Warning}")]
    public static partial void Defined(ILogger logger, string table, string warning);

    /// <summary>A site was removed.</summary>
    [LoggerMessage(35, LogLevel.Warning,
        "the site {Site} was removed. If it is lost, so are its writes that had reached no other site, and no site "
        + "delivers the events that its subscriptions had not finished, except to those with \"origin\":\"any\"")]
    public static partial void SiteRemoved(ILogger logger, string site);
}
