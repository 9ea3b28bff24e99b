namespace RaftCluster.Node.Api;

/// <summary>Which site serves a request for a row that has a home (the one site that may write it).</summary>
internal enum SiteChoice
{
    /// <summary>The site that received the request.</summary>
    Here,

    /// <summary>The row's home.</summary>
    Home,
}
