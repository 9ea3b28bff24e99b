namespace RaftCluster.Node.Consensus.Elections;

/// <summary>Reports a new cluster that may be replacing one whose data is only unavailable.</summary>
internal static partial class BootstrapWarnings
{
    [LoggerMessage(
        1264,
        LogLevel.Warning,
        "bootstrapping a new, empty cluster without a response from {Voters}. That is harmless at its first start. "
            + "If it has had data before, stop the empty nodes, and mount their volumes or run raftctl recover on a "
            + "node that has the data. --first-start all prevents this (docs/operate/members.md)"
    )]
    public static partial void WithoutVoters(ILogger logger, string voters);

    [LoggerMessage(
        1265,
        LogLevel.Warning,
        "bootstrapping a new, empty cluster with this node as its only voter. That is expected at its first start. "
            + "If it has had data before, stop it and mount its volume. --first-start never prevents this"
    )]
    public static partial void Alone(ILogger logger);
}
